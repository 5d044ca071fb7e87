// The remote log of a partition during one leadership of this broker, and the steps that change it. Steps run one after
// another. Each writes its objects first, then commits, and only then deletes what the committed entry does not name.
import {
  formatRemoteLog,
  type RemoteList,
  type RemoteLog,
  type RemoteSegment
} from '../../../protocol/cluster/remote-log.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'
import { type PartitionId, REMOTE_LOG, resourceOf } from '../../../replication/metadata/store-state.ts'
import { deleteObjects, garbageIn, keysOf } from '../../../storage/remote/garbage.ts'
import { listKey, newObjectId, partitionFolder } from '../../../storage/remote/keys.ts'
import { listAround, withSegments, withStart } from '../../../storage/remote/remote-log-changes.ts'
import { readExtents, readIndex } from '../../../storage/remote/segment-index.ts'
import { readList } from '../../../storage/remote/segment-lists.ts'
import { uploadSegment } from '../../../storage/remote/upload.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { UploadParts } from './parts.ts'

/** A larger producer snapshot is read from the store again for the next upload. */
const KEPT_SNAPSHOT_BYTES = 16 * 1024

export class LedRemoteLog {
  readonly leaderEpoch: LeaderEpoch
  /** The sequence up to which the folder is known to have no garbage; -1 if only a listing can tell. An earlier leader may
   *  have left some, and so does the controller when it empties the entry. */
  #sweptSequence = -1
  readonly #o: UploadParts
  readonly #partition: Partition
  readonly #id: PartitionId
  readonly #folder: string
  #producers: { readonly offset: Offset; readonly snapshot: Buffer } | null = null
  #hasEnded = false

  constructor(o: UploadParts, partition: Partition) {
    this.#o = o
    this.#partition = partition
    this.leaderEpoch = partition.leaderEpoch
    this.#id = { topicId: partition.topicId, partition: partition.topicPartition.partition }
    this.#folder = partitionFolder(this.#id)
  }

  get isLed(): boolean {
    const partition = this.#partition
    const isLeader = partition.isLeader && partition.leaderEpoch === this.leaderEpoch
    const registered = this.#o.metadata.image.partition(this.#id.topicId, this.#id.partition)
    return !this.#hasEnded && isLeader && !partition.log.isOffline && registered?.leaderEpoch === this.leaderEpoch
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

  /** Appends this range of the local log to `remote`, which must be current. */
  async upload(remote: RemoteLog, baseOffset: Offset, endOffset: Offset): Promise<RemoteSegment> {
    const { access, random, copyLimit, dataClock, listLimits } = this.#o
    const [folder, { log, topicId }] = [this.#folder, this.#partition]
    const store = await access.openForWriting()
    const attempt = { sequence: remote.sequence + 1, uploaderEpoch: this.leaderEpoch, id: newObjectId(random) }
    const before = await this.#producersAt(store, remote, baseOffset)
    const { segment, lastEpoch, producers } = await uploadSegment({
      ...{ store, folder, log, topicId, producers: before },
      name: { baseOffset, endOffset, ...attempt },
      limiter: copyLimit.objects,
      pace: bytes => copyLimit.pace(bytes, () => this.#checkLed())
    })
    const place = { store, folder, random, limits: listLimits }
    const next = await withSegments(place, remote, [segment], { lastEpoch, uploadedMs: dataClock.nowMs() })
    await access.confirmOwner()
    await this.#commit(remote, next)
    this.#producers = producers.length > KEPT_SNAPSHOT_BYTES ? null : { offset: endOffset, snapshot: producers }
    const replaced = remote.lists.filter(list => !next.lists.some(each => each.id === list.id))
    await this.#deleteOrLeave(replaced.map(list => listKey(folder, list)))
    return segment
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
    const cut = listAround(remote, startOffset)
    const around = cut === undefined ? [] : await this.segmentsIn(cut)
    await this.#commit(remote, withStart(remote, startOffset, around))
    const isExpired = (range: { endOffset: Offset }): boolean => range.endOffset <= startOffset
    if (remote.lists.some(isExpired)) this.suspectGarbage()
    const keys = keysOf(this.#folder, [...around, ...remote.segments].filter(isExpired))
    await this.#deleteOrLeave(keys)
  }

  /** Deletes all garbage in the partition's folder. */
  async sweep(): Promise<void> {
    const store = await this.#o.access.openForWriting()
    const remote = this.current
    const { keys, hasUnfinished } = await garbageIn(store, this.#folder, remote)
    await this.#delete(store, keys)
    // No upload of this leader is under way, so they are of an attempt that has failed.
    if (hasUnfinished) await this.#commit(remote, { ...remote, sequence: remote.sequence + 1 })
    this.#sweptSequence = hasUnfinished ? -1 : remote.sequence
  }

  async #commit(from: RemoteLog, to: RemoteLog): Promise<void> {
    this.#checkLed()
    const entry = { resource: resourceOf(this.#id), name: REMOTE_LOG, value: formatRemoteLog(to) }
    if (!(await this.#o.state.commit({ ...entry, expectedSequence: from.sequence, leaderEpoch: this.leaderEpoch })))
      throw new MoldauError(
        'ERR_NOT_LEADER',
        `the controller has refused a change of the remote log of ${this.#partition}`
      )
    if (this.#sweptSequence === from.sequence) this.#sweptSequence = to.sequence
  }

  /** If the store refuses, the next sweep tries again, and reports that. */
  async #deleteOrLeave(keys: readonly string[]): Promise<void> {
    try {
      await this.#delete(await this.#o.access.open(), keys)
    } catch (error) {
      if (!isFailure(error)) throw error
      this.suspectGarbage()
    }
  }

  async #delete(store: ObjectStore, keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return
    const { access, counts } = this.#o
    const { topic } = this.#partition.topicPartition
    counts.add(topic, 'deleteRequests')
    try {
      await access.confirmOwner()
      await deleteObjects(store, keys)
    } catch (error) {
      counts.add(topic, 'deleteErrors')
      throw error
    }
  }

  #checkLed(): void {
    if (!this.isLed) throw new MoldauError('ERR_NOT_LEADER', `this broker is not the leader of ${this.#partition}`)
  }
}
