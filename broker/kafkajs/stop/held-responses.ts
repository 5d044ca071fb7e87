// A producer that awaits its sends goes on during a hold, as long as they go only to the stopping broker. It must not be
// taken for one that never pauses: the error that such a producer gets can store a part of its send twice.
import { findProducer } from '../../../protocol/cluster/kafkajs-messages.ts'
import { type Client, NEVER } from '../clients/client.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import { REACTION_MS, type Waits } from './waits.ts'

/** Leaves out the producers that have begun no send since another broker holds back a response for them. */
export async function withoutWaiting(busy: readonly Client[], others: OtherBrokers, waits: Waits): Promise<Client[]> {
  const askedMs = waits.nowMs
  const heldSinceMs = new Map<Client, number>()
  const asked = busy.map(async producer => {
    const { clientId, producerId } = producer
    const found = await others.ask(findProducer, { clientId, producerId })
    const heldForMs = Math.max(-1, ...found.map(each => each?.heldForMs ?? -1))
    if (heldForMs >= 0) heldSinceMs.set(producer, askedMs - heldForMs)
  })
  await Promise.all(asked)
  const mayWait = (each: Client) => each.wroteMs < (heldSinceMs.get(each) ?? NEVER) + REACTION_MS
  const isWaiting = (each: Client) => mayWait(each) && each.connection.isIdle(REACTION_MS)
  // One whose response is held back only since a moment gets the time to show that it goes on.
  await waits.until(() => busy.filter(mayWait).every(isWaiting), 2 * REACTION_MS)
  return busy.filter(each => !isWaiting(each))
}
