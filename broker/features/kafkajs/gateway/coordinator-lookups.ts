// Gives a starting consumer the true leaders. Its first Metadata request cannot be told from a producer's, so it has got a
// gateway. kafkajs would then have no partitions at the other brokers, and sleep for 5 s for each of them, which would
// delay every rebalance. Its look for the coordinator is the first sign of a consumer; lookup-rules.ts has the steps.
import { findClients } from '../../../../protocol/cluster/kafkajs-messages.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/schema.ts'
import type { Client } from '../clients/client.ts'
import { KAFKAJS } from '../clients/defaults.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import type { Surroundings } from '../clients/surroundings.ts'
import type { Gateways } from './gateways.ts'
import { type LookupAction, lookupActionOf } from './lookup-rules.ts'
import type { Namesakes } from './namesakes.ts'
import { RecentNames } from './recent-names.ts'

/** How long after its first request a consumer is expected to look for its coordinator. */
const STARTING_MS = 60_000
/** How long after that look it is expected to have joined. */
const JOINING_MS = KAFKAJS.maxWaitMs
/** A consumer that has no retry left closes its connections at once. */
const CRASH_MS = KAFKAJS.initialRetryMs / 2

export class CoordinatorLookups {
  readonly #broker: Surroundings
  readonly #others: OtherBrokers
  readonly #namesakes: Namesakes
  readonly #gateways: Gateways
  /** For each group, the number of consumers that have lately begun to join it. */
  readonly #joining = new Map<string, number>()
  readonly #withoutRetries = new RecentNames()

  constructor(broker: Surroundings, others: OtherBrokers, namesakes: Namesakes, gateways: Gateways) {
    this.#broker = broker
    this.#others = others
    this.#namesakes = namesakes
    this.#gateways = gateways
  }

  /** Called for a FindCoordinator request with the id of a group. */
  async decide(client: Client, groupId: string): Promise<LookupAction> {
    if (client.view === null) this.#namesakes.noteFirstRequest(client, null)
    if (client.use !== 'unknown' || !this.#gateways.areInUse) return 'answer'
    const question = { ...client.name, groupId }
    const here = this.reportOn(question)
    const hasGateway = client.view?.hasGateway === true
    if (hasGateway || here.hasStartingClient) this.#noteJoining(groupId)
    const elsewhere = await this.#others.ask(findClients, question)
    if (client.use !== 'unknown') return 'answer'
    const hasRetries = !this.#withoutRetries.has(client.name)
    const action = lookupActionOf({ hasGateway, hasRetries, here, elsewhere })
    if (action !== 'answer') client.use = 'reader'
    if (action === 'refresh-reader') this.#watchForCrash(client)
    return action
  }

  reportOn({ groupId, ...name }: RequestOf<typeof findClients>): ResponseOf<typeof findClients> {
    const { clock, groups } = this.#broker
    const sinceMs = clock.monotonicMs() - STARTING_MS
    const clients = this.#namesakes.of(name)
    return {
      isOtherLibrary: this.#gateways.otherLibraries.has(name),
      hasStartingClient: clients.some(
        each => each.use === 'unknown' && each.view?.hasGateway && each.sinceMs > sinceMs
      ),
      mayHaveAdmin: clients.some(each => each.use !== 'producer' && each.view?.allowsCreation === false),
      commitsInTransaction: clients.some(each => each.transactionGroupId === groupId),
      hasMembers: this.#joining.has(groupId) || groups.sizeOf(groupId) > 0
    }
  }

  #noteJoining(groupId: string): void {
    this.#joining.set(groupId, (this.#joining.get(groupId) ?? 0) + 1)
    this.#broker.clock.after(JOINING_MS, () => {
      const count = this.#joining.get(groupId)! - 1
      if (count > 0) this.#joining.set(groupId, count)
      else this.#joining.delete(groupId)
    })
  }

  /** With `retry: { retries: 0 }`, the refresh restarts the consumer. That must not repeat. */
  #watchForCrash({ connection, name }: Client): void {
    this.#broker.clock.after(CRASH_MS, () => {
      if (connection.isClosing) this.#withoutRetries.add(name)
    })
  }
}
