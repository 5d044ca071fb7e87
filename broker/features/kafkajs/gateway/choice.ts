// Chooses the gateway of a producer: the broker that its Metadata names as the leader of every partition. Pure.
//
// kafkajs asks any broker for its metadata, and a change of the gateway could reorder the sends that it has in flight. So
// all brokers derive the same ranking from the client's name, by rendezvous hashing. When one of three brokers leaves,
// only its own third of the names moves, and the same third returns with it. Further producers with the same name take
// the next ranks.
import { murmur2 } from '../../../../protocol/records/partitioner.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import type { ClientName } from '../clients/client.ts'

export interface Candidate {
  readonly brokerId: BrokerId
  /** Whether it is slow, or cannot reach another broker. */
  readonly isImpaired: boolean
}

export const textOf = ({ clientHost, clientId }: ClientName): string => `${clientHost} ${clientId}`

/** The best gateway first. Impaired brokers are left out, unless all are. */
export function rankingOf(name: ClientName, candidates: readonly Candidate[]): BrokerId[] {
  const healthy = candidates.filter(each => !each.isImpaired)
  return (healthy.length > 0 ? healthy : candidates)
    .map(({ brokerId }) => ({ brokerId, score: murmur2(Buffer.from(`${brokerId} ${textOf(name)}`)) }))
    .sort((one, other) => other.score - one.score || one.brokerId - other.brokerId)
    .map(each => each.brokerId)
}

export function lowestFreeRank(taken: ReadonlySet<number | null>): number {
  let rank = 0
  while (taken.has(rank)) rank++
  return rank
}
