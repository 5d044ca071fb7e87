// Fills a restored or lost partition from its copy before the broker leads it. Followers fetch from the leader. All
// replicas get the same batches, so the next leader goes on where its own log ends.
import { buildMarker } from '../../../../protocol/cluster/marker.ts'
import type { RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { baseOffset, batchesOf, isControl, producerId, sizeInBytes } from '../../../../protocol/records/batch.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { restoredOf, restoreOf } from '../../../../replication/metadata/store-state.ts'
import { Limiter } from '../../../../storage/files/limiter.ts'
import type { Log } from '../../../../storage/log/log.ts'
import { type Chunk, readExtents, readIndex, type SegmentIndex } from '../../../../storage/remote/segment-index.ts'
import { segmentAt, segmentsOf } from '../../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Attempt, Preparation } from '../../../partitions/preparations.ts'
import { BACKUP_ENABLE } from '../coverage.ts'
import type { BackupParts } from '../parts.ts'
import { type Copy, entryOf, folderOf } from '../stored/folders.ts'

const PARTITIONS_AT_ONCE = 4
/** Bytes may also be damaged on their way. */
const READ_ATTEMPTS = 3

interface Task {
  readonly attempt: Attempt
  readonly store: ObjectStore
  readonly folder: string
  readonly startOffset: Offset
  readonly acceptsLosses: boolean
}

export class Filling implements Preparation {
  readonly #o: BackupParts
  readonly #limiter = new Limiter(PARTITIONS_AT_ONCE)
  /** These have all that can be read, which may be less than the copy should have. */
  readonly #filled = new WeakSet<Partition>()
  readonly #damages = new Map<Partition, { readonly attempt: Attempt; readonly message: string }>()

  constructor(o: BackupParts) {
    this.#o = o
  }

  /** What keeps partitions from being filled until somebody puts objects back or accepts their loss. */
  get damages(): string[] {
    const current = [...this.#damages].filter(([, { attempt }]) => attempt.isCurrent)
    const accepts = restoreOf(this.#o.metadata.image)?.acceptsLosses ?? false
    return accepts ? [] : current.map(([partition, { message }]) => `${partition}: ${message}`)
  }

  isNeeded(partition: Partition): boolean {
    const copy = this.#copyOf(partition)
    if (copy === null) return false
    const { log } = partition
    return (
      this.#lacksBatches(partition, copy) ||
      log.logStartOffset < copy.startOffset ||
      openTransactions(log, copy).length > 0
    )
  }

  async run(attempt: Attempt): Promise<void> {
    try {
      await this.#limiter.run(() => this.#fill(attempt))
      this.#damages.delete(attempt.partition)
    } catch (error) {
      if (isFailure(error, 'ERR_REMOTE_CORRUPT'))
        this.#damages.set(attempt.partition, { attempt, message: error.message })
      throw error
    }
  }

  get #restore() {
    const { image } = this.#o.metadata
    return restoreOf(image) ?? restoredOf(image)
  }

  #copyOf({ topicId, topicPartition: { topic, partition } }: Partition): Copy | null {
    const copy = entryOf(this.#o.metadata.image, 'compacted', { topicId, partition })
    // Excluding the topic from the back-up is the way to go on without its copy.
    const own = this.#o.metadata.image.configs(ResourceType.TOPIC, topic)
    return copy.fillsUpTo === undefined || own.get(BACKUP_ENABLE) === 'false' ? null : copy
  }

  #lacksBatches(partition: Partition, { fillsUpTo = 0, lastEpoch }: Copy): boolean {
    const { logEndOffset, epochs } = partition.log
    const hasNewRecords = (epochs.epochForOffset(logEndOffset - 1) ?? -1) > lastEpoch
    return logEndOffset < fillsUpTo && !hasNewRecords && !this.#filled.has(partition)
  }

  async #fill(attempt: Attempt): Promise<void> {
    const { partition } = attempt
    const copy = this.#copyOf(partition)
    if (copy === null || !attempt.isCurrent) return
    const folder = folderOf('compacted', { topicId: partition.topicId, partition: partition.topicPartition.partition })
    const store = await this.#o.tiering.access.open()
    const task = {
      attempt,
      store,
      folder,
      startOffset: copy.startOffset,
      acceptsLosses: copy.acceptsLosses ?? this.#restore?.acceptsLosses ?? false
    }
    const lacksBatches = this.#lacksBatches(partition, copy)
    for await (const segments of lacksBatches ? segmentsOf(store, folder, copy, partition.logEndOffset) : [])
      for (const segment of segments) await this.#appendSegment(task, segment)
    await attempt.change(async log => {
      if (log.logEndOffset < copy.startOffset) await log.truncateFullyAndStartAt(copy.startOffset)
      log.advanceLogStartOffset(copy.startOffset)
      await log.recordLogStart()
    })
    await this.#endTransactions(task, copy)
    if (task.acceptsLosses && partition.logEndOffset < (copy.fillsUpTo ?? 0)) this.#filled.add(partition)
    this.#o.logger.info({ ...partition.topicPartition, end: partition.logEndOffset }, 'partition-restored')
  }

  async #appendSegment(task: Task, segment: RemoteSegment): Promise<void> {
    const { attempt, store, folder, acceptsLosses } = task
    const index = await this.#read(task, () => readIndex(store, folder, segment))
    if (index === null) return
    const wanted = index.chunks.filter(each => each.endOffset > attempt.partition.logEndOffset)
    for (const key of new Set(wanted.map(each => each.object))) {
      const ofObject = wanted.filter(each => each.object === key)
      for (const chunks of acceptsLosses ? ofObject.map(each => [each]) : [ofObject]) {
        // Also before the download, which a full disk would repeat with every attempt.
        requireSpace(
          attempt.partition.log,
          chunks.reduce((sum, each) => sum + each.length, 0)
        )
        const pieces = await this.#read(task, () => readExtents(store, folder, segment, chunks as [Chunk, ...Chunk[]]))
        // If a marker is lost, an aborted transaction could become a part of its producer's next one.
        const batches = (pieces ?? []).flatMap(splitBatches).filter(each => !acceptsLosses || !isAborted(each, index))
        await attempt.change(log => append(log, batches, task))
      }
    }
  }

  async #endTransactions(task: Task, copy: Copy): Promise<void> {
    const { attempt, store, folder } = task
    const nowMs = this.#o.dataClock.nowMs()
    const indexes = new Map<string, SegmentIndex | null>()
    const markers: Buffer[] = []
    for (const { currentTxnFirstOffset: first, ...producer } of openTransactions(attempt.partition.log, copy)) {
      const segment = (await segmentAt(store, folder, copy, first)) ?? copy.segments.at(-1)!
      if (!indexes.has(segment.id))
        indexes.set(segment.id, await this.#read(task, () => readIndex(store, folder, segment)))
      const index = indexes.get(segment.id)
      const commits = index != null && !isAbortedAt(index, producer.producerId, first)
      markers.push(buildMarker({ ...producer, commits }, nowMs))
    }
    if (markers.length === 0) return
    await attempt.change(async log => {
      const result = log.appendAsLeader(Buffer.concat(markers), {
        leaderEpoch: attempt.leaderEpoch,
        origin: 'coordinator',
        nowMs
      })
      if (result.kind === 'refused') throw new MoldauError('ERR_LOG_OFFLINE', `${log.name}: ${result.errorMessage}`)
      await log.flush()
    })
  }

  /** Null if the object is damaged and the restore accepts that. */
  async #read<T>({ attempt, acceptsLosses }: Task, read: () => Promise<T>): Promise<T | null> {
    for (let count = 1; ; count++) {
      try {
        return await read()
      } catch (error) {
        if (!isFailure(error, 'ERR_REMOTE_CORRUPT') || (count === READ_ATTEMPTS && !acceptsLosses)) throw error
        if (count < READ_ATTEMPTS) continue
        this.#o.logger.error({ ...attempt.partition.topicPartition, reason: error.message }, 'restore-skipped-records')
        return null
      }
    }
  }
}

/** Those with records of the copy. They had ended, or their records would not be in it. */
function openTransactions(log: Log, { fillsUpTo = 0, lastEpoch }: Copy) {
  if (log.producers.firstUndecidedOffset == null) return []
  const isCopied = (offset: Offset): boolean =>
    offset >= 0 && offset < fillsUpTo && (log.epochs.epochForOffset(offset) ?? -1) <= lastEpoch
  return [...log.producers.unpacked()].filter(each => isCopied(each.currentTxnFirstOffset))
}

function splitBatches(bytes: Buffer): Buffer[] {
  return Array.from(batchesOf(bytes), at => bytes.subarray(at, at + sizeInBytes(bytes, at)))
}

function isAbortedAt({ aborted }: SegmentIndex, id: number, offset: Offset): boolean {
  return aborted.some(each => each.producerId === id && each.firstOffset <= offset && offset <= each.lastOffset)
}

function isAborted(batch: Buffer, index: SegmentIndex): boolean {
  return !isControl(batch, 0) && isAbortedAt(index, producerId(batch, 0), baseOffset(batch, 0))
}

function requireSpace(log: Log, bytes: number): void {
  if (log.spareDiskBytes >= bytes) return
  throw new MoldauError('ERR_NO_SPACE', 'the disk has too little free space; free some, or delete the restored topic')
}

async function append(log: Log, batches: readonly Buffer[], { attempt, startOffset }: Task): Promise<void> {
  const [first] = batches
  // The first batch may begin below the log start, which an empty follower has taken from an earlier leader. After
  // compaction it may begin above, and the offsets of groups in between must stay in range.
  const from = first && Math.min(startOffset, baseOffset(first, 0))
  if (from !== undefined && log.sizeInBytes === 0 && log.logEndOffset !== from) await log.truncateFullyAndStartAt(from)
  requireSpace(
    log,
    batches.reduce((sum, each) => sum + each.length, 0)
  )
  for (const batch of batches) {
    if (baseOffset(batch, 0) < log.logEndOffset) continue
    log.noteDiskUse(batch.length)
    log.appendAsFollower(batch, attempt.leaderEpoch)
  }
  await log.flush()
}
