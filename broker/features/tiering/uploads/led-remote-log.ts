// The remote log of a partition during one leadership of this broker, and the steps that change it. Steps run one after
// another, except for the sweep.
import assert from 'node:assert/strict'
import {
  isList,
  type RemoteList,
  type RemoteLog,
  type RemoteSegment,
  rangesOf
} from '../../../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { REMOTE_LOG } from '../../../../replication/metadata/store-state.ts'
import { keysOf } from '../../../../storage/remote/garbage.ts'
import { listKey, partitionFolder } from '../../../../storage/remote/keys.ts'
import { partsAround, withStart } from '../../../../storage/remote/remote-log-changes.ts'
import { readExtents, readIndex } from '../../../../storage/remote/segment-index.ts'
import { type ListPart, readList } from '../../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import { partitionIdOf, SegmentWriter } from '../segment-writer.ts'
import type { UploadParts } from './parts.ts'

export class LedRemoteLog {
  /** The sequence up to which the folder is known to have no garbage; -1 if only a listing can tell. An earlier leader may
   *  have left some, and so does the controller when it empties the entry. */
  #sweptSequence = -1
  /** A failed attempt has written objects for the sequence after this one. */
  #failedAfterSequence = -1
  readonly #o: UploadParts
  readonly #partition: Partition
  readonly #folder: string
  readonly #writer: SegmentWriter
  #producers: { readonly offset: Offset; readonly snapshot: Buffer } | null = null
  #hasEnded = false

  constructor(o: UploadParts, partition: Partition) {
    const { topic } = partition.topicPartition
    this.#o = o
    this.#partition = partition
    this.#folder = partitionFolder(partitionIdOf(partition))
    this.#writer = new SegmentWriter(o, {
      partition,
      folder: this.#folder,
      entry: REMOTE_LOG,
      subject: 'a change of the remote log',
      hasEnded: () => this.#hasEnded || partition.log.isOffline,
      onDeletion: done => {
        o.counts.add(topic, 'deleteRequests')
        done.catch(() => o.counts.add(topic, 'deleteErrors'))
      }
    })
  }

  get isLed(): boolean {
    return this.#writer.isLed
  }

  get current(): RemoteLog {
    return this.#partition.remote
  }

  get mayHaveGarbage(): boolean {
    return this.#sweptSequence !== this.current.sequence
  }

  suspectGarbage(): void {
    this.#sweptSequence = -1
  }

  end(): void {
    this.#hasEnded = true
  }

  async partsOf(list: RemoteList, at: Offset): Promise<ListPart[]> {
    return await readList(await this.#o.access.open(), this.#folder, list, at)
  }

  /** Appends this range of the local log, or its beginning, to `remote`, which must be current. */
  async upload(remote: RemoteLog, baseOffset: Offset, endOffset: Offset): Promise<RemoteSegment> {
    const store = await this.#o.access.openForWriting()
    const range = { baseOffset, endOffset, producers: await this.#producersAt(store, remote, baseOffset) }
    const { next, segment, producers } = await this.#writer.upload(store, this.#withExpired(remote, baseOffset), range)
    await this.#commit(remote, next)
    this.#producers = producers && { offset: segment.endOffset, snapshot: producers }
    const replaced = remote.lists.filter(list => !next.lists.some(each => each.id === list.id))
    const keys = replaced.map(list => listKey(this.#folder, list))
    await this.#deleteOrLeave(next, keys)
    return segment
  }

  /** Before its first segment, a remote log takes over what the local log knows about deleted records. */
  #withExpired(remote: RemoteLog, endOffset: Offset): RemoteLog {
    if (remote.segments.length > 0 || endOffset === (remote.expired?.endOffset ?? 0)) return remote
    return { ...remote, expired: { endOffset, maxTimestamp: this.#partition.log.newestBelow(endOffset) } }
  }

  abandonUpload(): void {
    this.#writer.abandonUpload()
  }

  /** Null if the local log has to tell. */
  async #producersAt(store: ObjectStore, remote: RemoteLog, offset: Offset): Promise<Buffer | null> {
    if (this.#producers?.offset === offset) return this.#producers.snapshot
    const last = remote.segments.at(-1)
    if (last?.endOffset !== offset) return null
    try {
      const { producers } = await readIndex(store, this.#folder, last)
      return (await readExtents(store, this.#folder, last, [producers]))[0]!
    } catch (error) {
      // A damaged segment must not keep later ones on the disk.
      if (isFailure(error, 'ERR_REMOTE_CORRUPT')) return null
      throw error
    }
  }

  /** Removes the segments below `startOffset` from `remote`, which must be current, and deletes their objects. */
  async expire(remote: RemoteLog, startOffset: Offset): Promise<void> {
    assert(startOffset <= this.#partition.logStartOffset, 'only what is below the log start expires')
    const around = await partsAround(await this.#o.access.open(), this.#folder, remote, startOffset)
    const next = withStart(remote, startOffset, around)
    await this.#commit(remote, next)
    const isExpired = (range: { endOffset: Offset }): boolean => range.endOffset <= startOffset
    const expired = [...around, ...rangesOf(remote)].filter(isExpired)
    if (expired.some(isList)) this.suspectGarbage()
    const segments = expired.filter((each): each is RemoteSegment => !isList(each))
    await this.#deleteOrLeave(next, keysOf(this.#folder, segments))
  }

  /** Deletes the garbage in the partition's folder. */
  async sweep(): Promise<void> {
    const store = await this.#o.access.openForWriting()
    const remote = this.current
    // The steps during the sweep carry this forward, or reset it.
    this.#sweptSequence = this.#writer.isUploading ? -1 : remote.sequence
    try {
      const uncommitted = await this.#writer.sweep(store, remote)
      for (const { id } of rangesOf(this.current)) uncommitted.delete(id)
      if (uncommitted.size === 0) return
      this.#failedAfterSequence = remote.sequence
    } catch (error) {
      // An upload may have replaced a list meanwhile.
      const isOutdated = isFailure(error, 'ERR_REMOTE_CORRUPT') && this.current.sequence !== remote.sequence
      this.suspectGarbage()
      if (!isOutdated) throw error
    }
    this.suspectGarbage()
  }

  /** Lets the next sweep delete what the last one has found of failed attempts. */
  async giveUpFailedAttempts(): Promise<void> {
    const remote = this.current
    if (remote.sequence === this.#failedAfterSequence && this.isLed && !this.#writer.isUploading)
      await this.#writer.skipSequence(remote)
  }

  async #commit(from: RemoteLog, to: RemoteLog): Promise<void> {
    await this.#writer.commit(from, to)
    if (this.#sweptSequence === from.sequence) this.#sweptSequence = to.sequence
  }

  /** If the store refuses, the next sweep tries again, and reports that. */
  async #deleteOrLeave(committed: RemoteLog, keys: readonly string[]): Promise<void> {
    try {
      await this.#writer.delete(await this.#o.access.open(), committed, keys)
    } catch (error) {
      if (!isFailure(error)) throw error
      this.suspectGarbage()
    }
  }
}
