// The remote log of a partition during one leadership of this broker, and the steps that change it. Steps run one after
// another.
import assert from 'node:assert/strict'
import type { RemoteList, RemoteLog, RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { REMOTE_LOG } from '../../../../replication/metadata/store-state.ts'
import { keysOf } from '../../../../storage/remote/garbage.ts'
import { listKey, partitionFolder } from '../../../../storage/remote/keys.ts'
import { listAround, withStart } from '../../../../storage/remote/remote-log-changes.ts'
import { readExtents, readIndex } from '../../../../storage/remote/segment-index.ts'
import { readList } from '../../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import { partitionIdOf, SegmentWriter } from '../segment-writer.ts'
import type { UploadParts } from './parts.ts'

export class LedRemoteLog {
  /** The sequence up to which the folder is known to have no garbage; -1 if only a listing can tell. An earlier leader may
   *  have left some, and so does the controller when it empties the entry. */
  #sweptSequence = -1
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

  async segmentsIn(list: RemoteList): Promise<RemoteSegment[]> {
    return await readList(await this.#o.access.open(), this.#folder, list)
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
    const cut = listAround(remote, startOffset)
    const around = cut === undefined ? [] : await this.segmentsIn(cut)
    const next = withStart(remote, startOffset, around)
    await this.#commit(remote, next)
    const isExpired = (range: { endOffset: Offset }): boolean => range.endOffset <= startOffset
    if (remote.lists.some(isExpired)) this.suspectGarbage()
    const keys = keysOf(this.#folder, [...around, ...remote.segments].filter(isExpired))
    await this.#deleteOrLeave(next, keys)
  }

  /** Deletes all garbage in the partition's folder. */
  async sweep(): Promise<void> {
    const store = await this.#o.access.openForWriting()
    const remote = this.current
    const isTidy = await this.#writer.sweep(store, remote)
    this.#sweptSequence = isTidy ? remote.sequence : -1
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
