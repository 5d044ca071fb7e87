// Compares the leader epoch in a request with the leader epoch that this broker knows. If they differ, the request gets
// an error (KIP-320).
import { ErrorCode } from '../../protocol/errors.ts'
import type { LeaderEpoch } from '../../protocol/types.ts'
import type { Located } from './partitions.ts'

const NO_EPOCH = -1

/** `claimed` is the leader epoch in the request, or -1 if the request has none. */
function epochError(claimed: LeaderEpoch, leaderEpoch: LeaderEpoch): number {
  if (claimed === NO_EPOCH || claimed === leaderEpoch) return ErrorCode.NONE
  return claimed < leaderEpoch ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH
}

/** Returns the error for a request with this epoch, or NONE. An epoch error takes precedence over
 *  NOT_LEADER_OR_FOLLOWER (Partition.scala, getLocalLog). */
export function refusalOf(claimed: LeaderEpoch, { errorCode, leaderEpoch }: Located): number {
  if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER) return errorCode
  return epochError(claimed, leaderEpoch) || errorCode
}
