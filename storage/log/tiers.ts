// The relation between a log and its remote log, the part that is in the object store. The log start offset covers both
// tiers, so it can lie below the first segment. No file says whether it does: a log that is opened presumes that it
// begins with its first segment, and keeps the recorded log start offset until the metadata has shown what is remote.
import { hasSegments, type RemoteLog } from '../../protocol/cluster/remote-log.ts'
import type { Offset } from '../../protocol/types.ts'
import { checkpointInBackground } from './checkpoint.ts'
import type { EpochEntry } from './segments/epochs.ts'
import type { LogState } from './state/state.ts'

/** What a log needs to begin at the end of a remote log. */
export interface RemoteEnd {
  /** The log start offset, if the log's own is not higher. */
  readonly startOffset: Offset
  readonly endOffset: Offset
  readonly epochs: readonly EpochEntry[]
  /** The producers at `endOffset` (`joinedProducers`). Null if the remote log has no segment. */
  readonly producers: Buffer | null
}

export function noteRemote(log: LogState, remote: RemoteLog): void {
  log.remote = remote
  if (log.recordedStart === null) return
  log.logStartOffset = Math.max(log.recordedStart, Math.min(firstStoredOffset(log), log.segments.first.baseOffset))
}

/** The offset from which the two tiers together have all records. */
export function firstStoredOffset({ remote, segments }: LogState): Offset {
  const { baseOffset } = segments.first
  return hasSegments(remote) && remote.endOffset >= baseOffset ? remote.startOffset : baseOffset
}

/** Whether the log reaches the end of the remote log, and has the same records as far as its epochs tell. */
export function continues(log: LogState, remote: RemoteLog): boolean {
  const { endOffset, lastEpoch } = remote
  if (log.logEndOffset < endOffset) return false
  // The batches of very old versions of Kafka have no epoch.
  if (!hasSegments(remote) || lastEpoch < 0) return true
  const epoch = log.epochs.epochForOffset(Math.max(endOffset - 1, log.logStartOffset))
  if (epoch !== undefined && log.logStartOffset < endOffset) return epoch === lastEpoch
  // The log start has passed that record, or its epoch is lost. Later records of the same history have no older epoch.
  return (epoch ?? log.epochs.entries[0]?.epoch ?? lastEpoch) >= lastEpoch
}

/** The log start offset with which a log begins at the end of a remote log. Its own counts too, because the remote log
 *  learns late of deleted records, unless it has passed records of a history that the store does not have. */
export function startWith({ logStartOffset, epochs }: LogState, end: RemoteEnd): Offset {
  const storedEpoch = end.epochs.findLast(each => each.startOffset < logStartOffset)?.epoch ?? -1
  const isOfOtherHistory = (epochs.epochForOffset(logStartOffset) ?? storedEpoch) < storedEpoch
  return isOfOtherHistory ? end.startOffset : Math.max(logStartOffset, end.startOffset)
}

/** The first offset at which the log has other records than the remote log, as far as the epochs tell. The log end offset
 *  if there is none. */
export function firstDifference({ epochs, localStartOffset, logEndOffset }: LogState, end: RemoteEnd): Offset {
  const from = Math.max(localStartOffset, end.startOffset)
  const differs = (offset: Offset): boolean => {
    const own = epochs.epochForOffset(offset)
    const stored = end.epochs.findLast(each => each.startOffset <= offset)?.epoch
    return own !== undefined && stored !== undefined && own !== stored
  }
  const starts = [...epochs.entries, ...end.epochs].map(each => Math.max(from, each.startOffset))
  return starts.filter(differs).reduce((first, offset) => Math.min(first, offset), logEndOffset)
}

/** Whether the epochs of some records that are only in the store are unknown. */
export function lacksEpochs(log: LogState): boolean {
  const { remote, epochs, logStartOffset, localStartOffset } = log
  if (!hasSegments(remote) || logStartOffset >= Math.min(localStartOffset, remote.endOffset)) return false
  return epochs.epochForOffset(Math.max(logStartOffset, remote.startOffset)) === undefined
}

/** Takes the epochs below `upto` from the index of a remote segment. Returns false if the log is being truncated. */
export function adoptEpochs(log: LogState, epochs: readonly EpochEntry[], upto: Offset): boolean {
  if (log.truncation.isRunning) return false
  // A log that was compacted may have no batch, and so no epoch, at its start.
  const [first = { epoch: 0 }, ...later] = epochs
  log.epochs.replaceBelow(upto, [{ epoch: first.epoch, startOffset: 0 }, ...later])
  log.epochs.truncateFromStart(log.logStartOffset)
  checkpointInBackground(log)
  return true
}
