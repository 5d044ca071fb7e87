// Asks a controller who it is and what it has. The question is an invalid Vote request, which needs no leader and
// changes nothing on any release or on Apache Kafka. Those respond without an identity.
import { METADATA_TOPIC } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { vote } from '../../protocol/messages/vote.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import { findEntry, type Voter } from '../../replication/quorum/voters.ts'
import type { PeerLink } from '../net/peers.ts'

export type Identity = ResponseOf<typeof vote>['identity'][number]

export interface Identified {
  readonly leaderId: BrokerId
  readonly identity: Identity | null
}

/** Returns null if no controller of this cluster responds. */
export async function identify(link: Pick<PeerLink, 'send'>, clusterId: Uuid | null): Promise<Identified | null> {
  const partitions = [{ partitionIndex: 0, replicaId: -1, replicaEpoch: 0, lastOffset: -1, lastOffsetEpoch: 0 }]
  try {
    const response = await link.send(vote, 1, { clusterId, topics: [{ topicName: METADATA_TOPIC, partitions }] })
    if (response.errorCode !== ErrorCode.NONE) return null
    return { leaderId: response.topics[0]?.partitions[0]?.leaderId ?? -1, identity: response.identity[0] ?? null }
  } catch (error) {
    if (!isFailure(error)) throw error
    return null
  }
}

/** Whether the node lacks the data with which it has been one of the voters. */
export function hasLostData(identity: Identity, voters: readonly Voter[]): boolean {
  const isListed = voters.some(each => each.nodeId === identity.nodeId)
  return identity.isFresh || identity.logEndOffset === 0 || (isListed && findEntry(voters, identity) === undefined)
}
