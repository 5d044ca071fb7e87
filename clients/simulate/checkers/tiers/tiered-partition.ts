// Checks one tiered partition: its remote log, the disks of its replicas, and the log of each of its leaders.
import type { Partition } from '../../../../broker/partitions/partition/partition.ts'
import {
  hasSegments,
  NO_REMOTE_LOG,
  type RemoteLog,
  type RemoteSegment
} from '../../../../protocol/cluster/remote-log.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'
import { Mirror, type ReadAt } from '../replicas/mirror.ts'
import { type Row, Rows, shown } from '../replicas/rows.ts'
import { Stored } from '../replicas/stored.ts'
import { LeaderLog, type Result } from './leader-log.ts'

/** One replica in one process. */
interface Replica {
  readonly mirror: Mirror
  directory: string
  localStart: Offset
  truncations: number
}

export class TieredPartition {
  readonly name: string
  readonly stored: Stored
  readonly leaders = new Map<LeaderEpoch, LeaderLog>()
  /** The newest that any replica knows. */
  remote: RemoteLog = NO_REMOTE_LOG
  newest: LeaderLog | null = null
  /** The highest offset for which DeleteRecords was sent. */
  deletedBelow: Offset = 0
  /** True once tiering may have been turned off, which leaves only the records on the leader's disk. */
  wasTurnedOff = false
  /** True from the first request to delete the topic on. */
  isDeleted = false
  /** The epoch of the leader that has last uploaded each batch. */
  readonly uploaded = new Map<Row, LeaderEpoch>()
  readonly #known: Rows
  readonly #results = new Map<Row, Result>()
  readonly #checkedSegments = new Set<string>()
  readonly #replicas = new WeakMap<Partition, Replica>()
  readonly #highest = { start: 0, localStart: 0, remoteEnd: 0, uploaderEpoch: -1 }

  constructor(name: string, objects: ReadonlyMap<string, Buffer>, folder: string) {
    this.name = name
    this.#known = new Rows(name)
    this.stored = new Stored(objects, folder, this.#known)
  }

  get segmentCount(): number {
    return this.#checkedSegments.size
  }

  #seeRemote(remote: RemoteLog): void {
    if (remote.sequence <= this.remote.sequence) return
    this.remote = remote
    this.stored.checkWhole(remote)
    const segments = this.stored.segmentsOf(remote)
    const bounds = segments.map(each => `${each.baseOffset}-${each.endOffset}`)
    const isContiguous = segments.every(
      (each, index) => each.endOffset === (segments[index + 1]?.baseOffset ?? remote.endOffset)
    )
    demand(isContiguous, 'copy-whole', () => `${this.name} ends at ${remote.endOffset} in the store, with ${bounds}`)
    for (const segment of segments) if (!this.#checkedSegments.has(segment.id)) this.#checkUpload(segment)
  }

  /** A segment has all batches of its uploader in its range, and they are committed and stable. */
  #checkUpload(segment: RemoteSegment): void {
    const { baseOffset, endOffset, uploaderEpoch } = segment
    const name = `${this.name}: the segment ${baseOffset}-${endOffset} of epoch ${uploaderEpoch}`
    const leader = this.leaders.get(uploaderEpoch) ?? this.#refilled(name, segment)
    const isCommitted = endOffset <= leader.highWatermark
    demand(isCommitted, 'one-history', () => `${name} ends above the high watermark`)
    const rows = this.stored.rowsOf(segment)
    const expected = leader.rows.filter(row => row.last >= baseOffset && row.base < endOffset)
    const isEqual = rows.length === expected.length && rows.every((row, index) => row === expected[index])
    demand(isEqual, 'copy-whole', () => `${name} has ${rows.map(shown)}, and its leader ${expected.map(shown)}`)
    for (const row of rows) {
      this.uploaded.set(row, uploaderEpoch)
      if (!row.isTransactional || row.isControl) continue
      const result = leader.results.get(row)
      demand(result !== undefined, 'isolation', () => `${name} has ${shown(row)} of an open transaction`)
      this.#results.set(row, result)
    }
    this.#checkedSegments.add(segment.id)
    this.#highest.remoteEnd = Math.max(this.#highest.remoteEnd, endOffset)
    this.#highest.uploaderEpoch = Math.max(this.#highest.uploaderEpoch, uploaderEpoch)
  }

  /** A broker with an empty log adds the tail of a backup snapshot before it leads. That has the committed batches of one earlier
   *  leader, and then only markers. Returns the log with which the broker is going to begin. */
  #refilled(name: string, segment: RemoteSegment): LeaderLog {
    const { baseOffset, endOffset, uploaderEpoch } = segment
    const rows = this.stored.rowsOf(segment)
    const copied = rows.slice(0, rows.findLastIndex(row => row.epoch < uploaderEpoch || !row.isControl) + 1)
    const isContiguous = rows.every((row, index) => row.base === (rows[index - 1]?.last ?? baseOffset - 1) + 1)
    const wasCommitted = [...this.leaders.values()].some(each =>
      copied.every(row => row.last < each.highWatermark && each.at(row.base) === row)
    )
    demand(
      isContiguous && wasCommitted,
      'one-history',
      () => `${name} has ${rows.map(shown)}, which no leader has committed`
    )
    const log = new LeaderLog(this.name, uploaderEpoch, rows, this.#results)
    log.highWatermark = endOffset
    return log
  }

  /** `latestMs` is the latest time that the clock of any broker has shown. */
  seeReplica(partition: Partition, nodeId: number, readAt: ReadAt, latestMs: TimestampMs): void {
    const { log, remote } = partition
    this.#seeRemote(remote)
    const replica = this.#replicas.get(partition) ?? this.#firstSeen(partition, nodeId)
    if (replica.directory !== log.directory) replica.mirror.reread()
    replica.directory = log.directory
    if (log.localStartOffset > replica.localStart) this.#checkLocalStart(partition, replica)
    replica.localStart = log.localStartOffset
    replica.truncations = log.state.truncation.count
    this.#highest.localStart = Math.max(this.#highest.localStart, log.localStartOffset)
    replica.mirror.update(log.state, readAt, () => {})
    if (!partition.isLeader) return
    const leader = this.leaders.get(partition.leaderEpoch) ?? this.#elected(partition, replica.mirror)
    leader.extend(replica.mirror.rows)
    leader.highWatermark = partition.highWatermark
    leader.startOffset = partition.logStartOffset
    if (leader.startOffset > this.#highest.start) this.#checkStart(partition, leader, latestMs)
  }

  #firstSeen(partition: Partition, nodeId: number): Replica {
    const { directory, localStartOffset: localStart, state } = partition.log
    const mirror = new Mirror(`${this.name} on node ${nodeId}`, this.#known)
    const replica = { mirror, directory, localStart, truncations: state.truncation.count }
    this.#replicas.set(partition, replica)
    return replica
  }

  /** Records above the log start leave a disk only when the store has them. */
  #checkLocalStart({ log }: Partition, { mirror, localStart, truncations }: Replica): void {
    const { logStartOffset, localStartOffset, state } = log
    const { start, remoteEnd } = this.#highest
    demand(
      localStartOffset <= Math.max(logStartOffset, remoteEnd),
      'copy-whole',
      () => `${mirror.name} begins at ${localStartOffset} on its disk, and the store has never ended above ${remoteEnd}`
    )
    if (state.truncation.isRunning || state.truncation.count !== truncations) return
    const from = Math.max(localStart, logStartOffset, start, this.remote.startOffset)
    const lost = mirror.rows.find(row => row.base >= from && row.last < localStartOffset && !this.uploaded.has(row))
    const isExcused = lost === undefined || this.wasTurnedOff
    demand(isExcused, 'copy-whole', () => `${mirror.name} has deleted ${shown(lost!)}, which was never uploaded`)
  }

  #elected(partition: Partition, mirror: Mirror): LeaderLog {
    const { leaderEpoch, remote, logEndOffset, logStartOffset, leadership, log } = partition
    const stored = this.stored.segmentsOf(remote).flatMap(each => this.stored.rowsOf(each))
    const leader = new LeaderLog(this.name, leaderEpoch, stored, this.#results)
    this.leaders.set(leaderEpoch, leader)
    // A broker can learn of its election after later leaders have changed the store.
    if (leaderEpoch < (this.newest?.epoch ?? -1)) return leader
    const dead = mirror.rows.find(row => row.last >= logStartOffset && (leader.at(row.base) ?? row) !== row)
    demand(
      dead === undefined && (logEndOffset >= remote.endOffset || !hasSegments(remote)),
      'one-history',
      () =>
        `${leader.name} ends at ${logEndOffset}, the store at ${remote.endOffset}; ${dead ? shown(dead) : 'nothing'} differs`
    )
    leader.extend(mirror.rows)
    if (this.newest !== null && !leadership?.isRecovering && !log.config.uncleanLeaderElectionEnable) {
      const { rows, highWatermark } = this.newest
      const lost = rows.find(
        row => row.last >= logStartOffset && row.last < highWatermark && leader.at(row.base) !== row
      )
      demand(lost === undefined, 'complete-leader', () => `${leader.name} has ${shown(lost!)} in neither tier`)
    }
    this.newest = leader
    return leader
  }

  /** The log start passes only records that were deleted, or are beyond the total retention. */
  #checkStart({ log }: Partition, leader: LeaderLog, latestMs: TimestampMs): void {
    const { startOffset, rows } = leader
    const { retentionBytes, retentionMs } = log.config
    const excused = Math.max(this.#highest.start, this.deletedBelow, this.wasTurnedOff ? this.#highest.localStart : 0)
    this.#highest.start = startOffset
    if (startOffset <= excused) return
    const passed = rows.filter(row => row.last >= excused && row.base < startOffset)
    const isOld = passed.length > 0 && passed.every(row => latestMs - row.maxTimestamp! >= retentionMs)
    const queued = [...log.state.segments].reduce((sum, each) => sum + each.sizeInBytes - each.writtenBytes, 0)
    const keptBytes = rows.reduce((sum, row) => sum + (row.last >= startOffset ? row.bytes! : 0), queued)
    demand(
      (retentionMs >= 0 && isOld) || (retentionBytes >= 0 && keptBytes >= retentionBytes),
      'retention-kept',
      () =>
        `${leader.name} begins at ${startOffset} and keeps ${keptBytes} bytes, with retention.bytes=${retentionBytes} ` +
        `and retention.ms=${retentionMs}; only the records below ${excused} were deleted before`
    )
  }
}
