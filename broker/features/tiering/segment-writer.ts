// Writes the folder of one partition in the store, during one leadership of this broker: the remote log of a tiered
// partition, or the copy of any other one. The order is always the same: upload, confirm the owner, commit the entry,
// and only then delete what the entry does not name. The caller takes one step at a time, but a sweep may
// run beside them.
import assert from 'node:assert/strict'
import { formatRemoteLog, type RemoteLog, type RemoteSegment, rangesOf } from '../../../protocol/cluster/remote-log.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { lastSnapshotNumber, type PartitionId, resourceOf } from '../../../replication/metadata/store-state.ts'
import { isGarbageOf, unnamedObjects } from '../../../storage/remote/garbage.ts'
import { newObjectId, parseObjectName } from '../../../storage/remote/keys.ts'
import { objectsIn } from '../../../storage/remote/listings.ts'
import { type ListLimits, withSegments } from '../../../storage/remote/remote-log-changes.ts'
import { SegmentUpload } from '../../../storage/remote/upload.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Clock, Random } from '../../runtime/clock.ts'
import type { CopyLimit } from './copy-limit.ts'
import { deleteFromStore } from './deletion.ts'
import type { StoreAccess, StoreState } from './ports.ts'

/** A larger producer snapshot is not kept in memory for the next upload. */
const KEPT_SNAPSHOT_BYTES = 16 * 1024

export interface WriterParts {
  readonly metadata: MetadataCache
  readonly access: StoreAccess
  readonly state: StoreState
  readonly copyLimit: CopyLimit
  /** The clock of the timestamps of records. */
  readonly dataClock: Clock
  readonly random: Random
  /** For tests and the simulator, which have few segments. */
  readonly listLimits?: ListLimits | undefined
}

export interface WriterOptions {
  readonly partition: Partition
  readonly folder: string
  /** The name of the entry in the resource of the partition. */
  readonly entry: string
  /** What the entry is, for messages. */
  readonly subject: string
  /** True ends the steps as the loss of the leadership does. */
  hasEnded(): boolean
  /** Called with each deletion as it begins. */
  onDeletion?(done: Promise<void>): void
}

export interface UploadRange {
  readonly baseOffset: Offset
  readonly endOffset: Offset
  /** The snapshot at `baseOffset`; null if the local log has to tell. */
  readonly producers: Buffer | null
}

export interface Upload {
  /** With the new segment, and not committed yet. */
  readonly next: RemoteLog
  readonly segment: RemoteSegment
  /** The snapshot at the end of the segment; null if it is too large to be kept. */
  readonly producers: Buffer | null
}

export function partitionIdOf({ topicId, topicPartition }: Partition): PartitionId {
  return { topicId, partition: topicPartition.partition }
}

export class SegmentWriter {
  readonly partition: Partition
  readonly folder: string
  readonly #parts: WriterParts
  readonly #o: WriterOptions
  readonly #leaderEpoch: LeaderEpoch
  /** An upload that is not committed, and with which the next one may go on. */
  #unfinished: SegmentUpload | null = null

  constructor(parts: WriterParts, o: WriterOptions) {
    this.#parts = parts
    this.#o = o
    this.partition = o.partition
    this.folder = o.folder
    this.#leaderEpoch = o.partition.leaderEpoch
  }

  get isLed(): boolean {
    const { isLeader, leaderEpoch, topicId, topicPartition } = this.partition
    if (!isLeader || leaderEpoch !== this.#leaderEpoch || this.#o.hasEnded()) return false
    return this.#parts.metadata.image.partition(topicId, topicPartition.partition)?.leaderEpoch === leaderEpoch
  }

  checkLed(): void {
    if (!this.isLed) throw new MoldauError('ERR_NOT_LEADER', `this broker is not the leader of ${this.partition}`)
  }

  /** Writes a range of the local log as the segment after those of `from`. If it goes on with an earlier attempt, the
   *  segment ends where that attempt was to end. */
  async upload(store: ObjectStore, from: RemoteLog, range: UploadRange): Promise<Upload> {
    const { random, dataClock, listLimits } = this.#parts
    const { folder, partition } = this
    const { baseOffset, endOffset } = range
    this.checkLed()
    assert(baseOffset < endOffset && endOffset <= partition.highWatermark, 'only committed records are uploaded')
    assert(from.segments.length === 0 || baseOffset === from.endOffset, 'an upload leaves no gap and no overlap')
    this.#unfinished = this.#uploadOf(store, from.sequence + 1, range)
    const { segment, lastEpoch, producers } = await this.#unfinished.run().catch(error => {
      if (!isFailure(error, 'ERR_REMOTE_STORE')) this.abandonUpload()
      throw error
    })
    const place = { store, folder, random, limits: listLimits }
    const next = await withSegments(place, from, [segment], { lastEpoch, uploadedMs: dataClock.nowMs() })
    return { next, segment, producers: producers.length > KEPT_SNAPSHOT_BYTES ? null : producers }
  }

  #uploadOf(store: ObjectStore, sequence: number, { baseOffset, endOffset, producers }: UploadRange): SegmentUpload {
    const { random, copyLimit } = this.#parts
    const { log, topicId } = this.partition
    if (this.#unfinished !== null) {
      const { name, ...earlier } = this.#unfinished.options
      const isNext = name.sequence === sequence && name.baseOffset === baseOffset && name.endOffset <= endOffset
      if (isNext && earlier.store === store && earlier.log === log) return this.#unfinished
    }
    return new SegmentUpload({
      store,
      folder: this.folder,
      log,
      topicId,
      producers,
      name: { baseOffset, endOffset, sequence, uploaderEpoch: this.#leaderEpoch, id: newObjectId(random) },
      limiter: copyLimit.objects,
      pace: bytes => copyLimit.pace(bytes, () => this.checkLed()),
      onPut: (done, bytes) => copyLimit.watchPut(done, bytes)
    })
  }

  /** Leaves the objects of an unfinished upload to the sweeps. */
  abandonUpload(): void {
    this.#unfinished = null
  }

  /** Rejects with ERR_NOT_LEADER unless the entry was `from`, and is `to` afterwards. */
  async commit(from: RemoteLog, to: RemoteLog): Promise<void> {
    const { access, state } = this.#parts
    assert.equal(to.sequence, from.sequence + 1, 'objects are written for the next sequence, and no other')
    // A cluster that has taken the store over may have listed it before these objects arrived.
    const hasNewObjects = rangesOf(to).some(each => each.sequence === to.sequence)
    if (hasNewObjects) await access.confirmOwner()
    this.checkLed()
    const isMade = await state.commit({
      resource: resourceOf(partitionIdOf(this.partition)),
      name: this.#o.entry,
      value: formatRemoteLog(to),
      expectedSequence: from.sequence,
      leaderEpoch: this.#leaderEpoch
    })
    this.abandonUpload()
    if (!isMade)
      throw new MoldauError('ERR_NOT_LEADER', `the controller has rejected ${this.#o.subject} of ${this.partition}`)
  }

  /** A backup snapshot may then name what the entry does not, and ../backup/history/ does the deleting. */
  get #keepsHistory(): boolean {
    return lastSnapshotNumber(this.#parts.metadata.image) > 0
  }

  /** Deletes the garbage in the folder, unless the history does. Returns the ids of the objects that were written for
   *  the next sequence, other than those of this writer's present upload. */
  async sweep(store: ObjectStore, committed: RemoteLog): Promise<Set<string>> {
    const place = { store, folder: this.folder }
    const deletes = !this.#keepsHistory
    const uncommitted = new Set<string>()
    for await (const objects of deletes ? unnamedObjects(place, committed) : objectsIn(place, committed.endOffset)) {
      this.checkLed()
      for (const { id, sequence } of objects) if (sequence === committed.sequence + 1) uncommitted.add(id)
      const keys = objects.filter(each => isGarbageOf(committed, each)).map(each => each.key)
      if (deletes) await this.delete(store, committed, keys)
    }
    uncommitted.delete(this.#unfinished?.options.name.id ?? '')
    return uncommitted
  }

  /** Whether an upload is under way, or will be resumed. */
  get isUploading(): boolean {
    return this.#unfinished !== null
  }

  /** Turns what failed attempts have written for the next sequence into garbage. */
  async skipSequence(committed: RemoteLog): Promise<void> {
    await this.commit(committed, { ...committed, sequence: committed.sequence + 1 })
  }

  /** Deletes objects that `committed` does not name. */
  async delete(store: ObjectStore, committed: RemoteLog, keys: readonly string[]): Promise<void> {
    if (keys.length === 0 || this.#keepsHistory) return
    const named = new Set(rangesOf(committed).map(each => each.id))
    for (const key of keys) {
      const object = key.startsWith(this.folder) ? parseObjectName(key.slice(this.folder.length)) : null
      assert(object !== null && !named.has(object.id), `${key} is no garbage of ${this.folder}`)
      assert(object.sequence <= committed.sequence, `${key} may still be committed`)
    }
    const done = deleteFromStore(store, keys, { kind: 'obsolete', access: this.#parts.access })
    this.#o.onDeletion?.(done)
    await done
  }
}
