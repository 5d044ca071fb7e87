// Keeps the remote log a prefix of the log of every leader. A leader that was elected without being in sync, or has an
// empty disk, may lack what is in the store, or have other records at those offsets.
import { buildMarker } from '../../../../protocol/cluster/marker.ts'
import { hasSegments } from '../../../../protocol/cluster/remote-log.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import type { Log } from '../../../../storage/log/log.ts'
import type { SegmentIndex } from '../../../../storage/remote/segment-index.ts'
import type { Preparation } from '../../../partitions/preparations.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Logger } from '../../../runtime/logger.ts'
import type { RemoteEnds } from './remote-ends.ts'

/** Drops a log that does not continue the remote log, and begins at the end of the remote log. */
export function beginFromStore(ends: RemoteEnds, logger: Logger): Preparation {
  return {
    // A replica that was in sync has the records of the last leader, whatever its epochs say: a compacted log may lack
    // the first batches of an epoch. Its epochs are corrected, and it keeps its records (epoch-repairs.ts).
    isNeeded: ({ log, remote }, isRecovering) =>
      isRecovering ? !log.continues(remote) : log.logEndOffset < remote.endOffset,
    async run({ partition, leaderEpoch, change }) {
      const { sequence } = partition.remote
      const end = await ends.end(partition)
      if (partition.remote.sequence !== sequence) return
      const from = partition.logEndOffset
      await change(async log => {
        await log.beginAt(end)
        await log.recordLogStart()
      })
      logger.warn({ ...partition.topicPartition, leaderEpoch, from, end: end.endOffset }, 'leader-began-from-store')
    }
  }
}

/** Only records below the last stable offset are uploaded. So a transaction with records in the store has ended, and if
 *  it is open in this log, its marker was lost. The marker is appended again before any other batch. Until it is
 *  committed, the transaction limits the last stable offset. If it is lost again, the next leader finds the same. A
 *  mirror fetches the marker from its source. */
export function appendLostMarkers(ends: RemoteEnds, clock: Clock, logger: Logger): Preparation {
  return {
    isNeeded: ({ log, remote, isReadOnly }) =>
      !isReadOnly && hasSegments(remote) && (log.producers.firstUndecidedOffset ?? remote.endOffset) < remote.endOffset,
    async run({ partition, leaderEpoch, change }) {
      const { sequence } = partition.remote
      const index = await ends.lastIndex(partition)
      if (partition.remote.sequence !== sequence) return
      const markers = lostMarkers(partition.log, index)
      await change(async log => {
        const nowMs = clock.nowMs()
        const batches = Buffer.concat(markers.map(each => buildMarker(each, nowMs)))
        const result = log.appendAsLeader(batches, { leaderEpoch, origin: 'coordinator', nowMs })
        if (result.kind === 'refused') throw new MoldauError('ERR_LOG_OFFLINE', `${log.name}: ${result.errorMessage}`)
        await log.flush()
      })
      const commits = markers.filter(each => each.commits).length
      const facts = { ...partition.topicPartition, leaderEpoch, commits, aborts: markers.length - commits }
      logger.warn(facts, 'lost-markers-appended')
    }
  }
}

function lostMarkers(log: Log, { segment: { endOffset }, aborted }: SegmentIndex): Parameters<typeof buildMarker>[0][] {
  const abortedLater = new Set(aborted.filter(each => each.lastOffset >= endOffset).map(each => each.producerId))
  return [...log.producers.unpacked()]
    .filter(({ currentTxnFirstOffset: first }) => first >= 0 && first < endOffset)
    .map(({ producerId, producerEpoch, coordinatorEpoch }) => ({
      producerId,
      producerEpoch,
      coordinatorEpoch,
      commits: !abortedLater.has(producerId)
    }))
}
