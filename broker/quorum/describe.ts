// The replicas in a DescribeQuorum response, as the leader knows them (raft/.../LeaderState.java, KIP-836). Converts
// the quorum's monotonic times to wall-clock times.
import type { BrokerId, Offset, TimestampMs, Uuid } from '../../protocol/types.ts'
import { OBSERVER_SESSION_MS } from '../../replication/quorum/leader.ts'
import type { Quorum, Replica } from '../../replication/quorum/state.ts'
import type { Clock } from '../runtime/clock.ts'

export interface ReplicaView {
  readonly replicaId: BrokerId
  readonly replicaDirectoryId: Uuid
  readonly logEndOffset: Offset
  /** -1 means never. */
  readonly lastFetchTimestamp: TimestampMs
  readonly lastCaughtUpTimestamp: TimestampMs
}

/** Null if this node is not the leader. */
export function describeReplicas(
  { nodeId, directoryId, role, timeouts, voterSet: { voters } }: Quorum,
  logEndOffset: Offset,
  clock: Pick<Clock, 'nowMs' | 'monotonicMs'>
): { readonly currentVoters: ReplicaView[]; readonly observers: ReplicaView[] } | null {
  if (role.kind !== 'leader') return null
  const nowMs = clock.nowMs()
  const monotonicMs = clock.monotonicMs()
  const at = (ms: number): TimestampMs => (ms < 0 ? -1 : Math.round(nowMs - (monotonicMs - ms)))
  const view = ({ nodeId, directoryId, logEndOffset, lastFetchMs, lastCaughtUpMs }: Replica): ReplicaView => ({
    replicaId: nodeId,
    replicaDirectoryId: directoryId,
    logEndOffset,
    lastFetchTimestamp: at(lastFetchMs),
    lastCaughtUpTimestamp: at(lastCaughtUpMs)
  })
  // The leader never has a lag.
  const self = { replicaId: nodeId, logEndOffset, lastFetchTimestamp: nowMs, lastCaughtUpTimestamp: nowMs }
  const currentVoters = voters.map(voter => {
    const replica = role.replicas.get(voter.nodeId)
    // As in Kafka, a static voter is shown without a directory.
    return { ...(replica ? view(replica) : self), replicaDirectoryId: voter.directoryId }
  })
  const all = [...role.replicas.values(), ...role.observers.values()]
  // A node that has replaced its disk fetches under another directory id.
  const isReplaced = (former: Replica): boolean =>
    all.some(each => each.nodeId === former.nodeId && each.lastFetchMs > former.lastFetchMs + timeouts.fetchMs)
  const observers = [...role.observers.values()]
    .filter(each => monotonicMs - each.lastFetchMs < OBSERVER_SESSION_MS && !isReplaced(each))
    .map(view)
  if (!voters.some(voter => voter.nodeId === nodeId)) observers.push({ ...self, replicaDirectoryId: directoryId })
  return { currentVoters, observers }
}
