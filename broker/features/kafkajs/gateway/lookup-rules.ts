// What happens to a look for a group's coordinator on a connection whose client is not known yet. Pure.
//
// kafkajs asks the listed brokers in a random order, and goes on to the next one after any failure. For example, a
// consumer has got its metadata from its seed, broker 1, and asks broker 3 on a new connection. Broker 3 closes that, so
// the request reaches the connection to broker 1, and shows that this is a consumer's. Broker 1 names an unknown node,
// which makes kafkajs refresh its metadata on its only connection, and ask again after 0.3 s.
import type { findClients } from '../../../../protocol/cluster/kafkajs-messages.ts'
import type { ResponseOf } from '../../../../protocol/schema.ts'

type Report = ResponseOf<typeof findClients>

export interface LookupFacts {
  /** The latest Metadata response on the connection has named a gateway. */
  readonly hasGateway: boolean
  readonly hasRetries: boolean
  /** About the clients with the same name, and their group. Null for a broker that has not responded. */
  readonly here: Report
  readonly elsewhere: readonly (Report | null)[]
}

/** With any action but 'answer', the connection gets the true leaders from then on. */
export type LookupAction = 'answer' | 'close' | 'refuse' | 'answer-reader' | 'refresh-reader'

export function lookupActionOf({ hasGateway, hasRetries, here, elsewhere }: LookupFacts): LookupAction {
  const reports = [here, ...elsewhere]
  // A producer asks too, after it has added the group to its transaction.
  if (reports.some(each => each === null || each.commitsInTransaction)) return 'answer'
  // kafkajs gives up if all brokers fail. One with a starting client never does.
  if (!hasGateway && !here.hasStartingClient && elsewhere.some(each => each?.hasStartingClient)) {
    // kafkajs logs a refusal as an error. But a close would also fail the other calls that an admin makes at the time.
    return reports.some(each => each?.mayHaveAdmin) ? 'refuse' : 'close'
  }
  // A seed under another name than the advertised one, such as localhost, gets the request on a second connection.
  const mayHaveGateway = hasGateway || here.hasStartingClient
  // The first member leads its group, and so refreshes by itself.
  return mayHaveGateway && hasRetries && reports.some(each => each?.hasMembers) ? 'refresh-reader' : 'answer-reader'
}
