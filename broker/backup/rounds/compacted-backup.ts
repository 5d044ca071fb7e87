// Backs up the compacted partitions that this broker leads, and deletes the copies that are not needed any more. Objects
// are written first, then the entry is committed, and only then is anything deleted. Rounds never overlap.
import { formatRemoteLog, NO_REMOTE_LOG } from '../../../protocol/cluster/remote-log.ts'
import { INTERNAL_TOPICS } from '../../../protocol/constants.ts'
import { isBug, MoldauError } from '../../../protocol/failure.ts'
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'
import { isRestoring, type PartitionId, resourceOf } from '../../../replication/metadata/store-state.ts'
import { isComplete, withoutNewCompaction } from '../../../storage/cleaner/holds.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { deleteObjects, garbageIn } from '../../../storage/remote/garbage.ts'
import { newObjectId } from '../../../storage/remote/keys.ts'
import { listAround, withSegments, withStart } from '../../../storage/remote/remote-log-changes.ts'
import { readList } from '../../../storage/remote/segment-lists.ts'
import { uploadSegment } from '../../../storage/remote/upload.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { inSlices } from '../../runtime/slices.ts'
import type { BackupParts } from '../parts.ts'
import { type Copy, ENTRIES, entryOf, folderOf, partitionsIn, topicIdsIn } from '../stored/folders.ts'
import { objectsIn } from '../stored/objects.ts'
import { isFirstBroker } from './cluster-backup.ts'
import { type CopyStep, nextStep } from './copy-plan.ts'
import { SweepTimes } from './rounds.ts'

const AT_ONCE = 4
/** A larger producer snapshot is worked out from the log again. */
const KEPT_SNAPSHOT_BYTES = 16 * 1024

/** One leadership of a partition, during one round. */
interface Led {
  readonly store: ObjectStore
  readonly partition: Partition
  readonly leaderEpoch: LeaderEpoch
  readonly id: PartitionId
  readonly folder: string
}

export class CompactedBackup {
  readonly #o: BackupParts
  readonly #sweeps: SweepTimes
  /** The partitions whose folders may have garbage. */
  readonly #untidy = new Set<Partition>()
  readonly #producers = new WeakMap<Partition, { readonly segmentId: string; readonly snapshot: Buffer }>()
  /** How many further rounds look for the folders of deleted topics. */
  #deletionsDue = 1
  #isStopped = false

  constructor(o: BackupParts) {
    this.#o = o
    this.#sweeps = new SweepTimes(o)
  }

  /** The second round finds what was being uploaded at the time of the deletion. */
  noteDeletion(): void {
    this.#deletionsDue = 2
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Without `copies`, the round only deletes. A partition that fails does not keep the others from their turn. */
  async round(copies: boolean): Promise<void> {
    const { clock, partitions, tiering } = this.#o
    const failures: unknown[] = []
    const due: Partition[] = []
    await inSlices(clock, copies ? [...partitions.all()] : [], each => this.#stepOf(each) !== 'none' && due.push(each))
    const workOn = async (all: readonly Partition[], work: (led: Led) => Promise<void>): Promise<void> => {
      const store = await tiering.access.openForWriting()
      await severalAtOnce(AT_ONCE, all, partition => {
        const led = ledOf(store, partition)
        return work(led).catch(error => void ((this.#isLed(led) || isBug(error)) && failures.push(error)))
      })
    }
    if (due.length > 0) {
      await tiering.access.confirmOwner()
      await workOn(due, led => this.#copy(led))
    }
    await this.#findGarbage().catch(error => void failures.push(error))
    if (this.#untidy.size > 0) await workOn([...this.#untidy], led => this.#sweep(led))
    if (failures.length > 0) throw failures[0]
  }

  #stepOf(partition: Partition): CopyStep {
    const { log, epochStartOffset } = partition
    // Until then the high watermark may lie below records that were committed before.
    if (epochStartOffset === null || partition.highWatermark < epochStartOffset || log.isOffline) return 'none'
    if (INTERNAL_TOPICS.has(partition.topicPartition.topic)) return 'none'
    const facts = {
      claim: this.#claim,
      compacts: log.config.compacts,
      startOffset: log.logStartOffset,
      stableOffset: partition.lastStableOffset,
      endOffset: log.logEndOffset,
      sizeInBytes: log.sizeInBytes,
      deleteRetentionMs: log.config.deleteRetentionMs,
      epochAt: (offset: Offset) => log.epochs.epochForOffset(offset)
    }
    return nextStep(this.#copyOf(idOf(partition)), facts, this.#o.dataClock.nowMs())
  }

  get #claim(): string {
    return this.#o.tiering.access.claim?.name ?? ''
  }

  #copyOf(id: PartitionId): Copy {
    return entryOf(this.#o.metadata.image, 'compacted', id)
  }

  async #copy(led: Led): Promise<void> {
    const { partition } = led
    this.#checkLed(led)
    const wasUntidy = this.#untidy.has(partition)
    this.#untidy.add(partition)
    const copy = this.#copyOf(led.id)
    const next = await withoutNewCompaction(partition.log, () => this.#nextCopy(led, copy))
    if (next !== copy) await this.#commit(led, copy, next)
    const named = new Set([...next.lists, ...next.segments].map(each => each.id))
    const hasOnlyGrown =
      next.startOffset === copy.startOffset && [...copy.lists, ...copy.segments].every(each => named.has(each.id))
    if (hasOnlyGrown && !wasUntidy) this.#untidy.delete(partition)
  }

  async #nextCopy(led: Led, copy: Copy): Promise<Copy> {
    const { store, folder, partition } = led
    const step = this.#stepOf(partition)
    const { log, logStartOffset: startOffset, lastStableOffset: endOffset } = partition
    const stamp = {
      claim: this.#claim,
      uploadedMs: Math.floor(this.#o.dataClock.nowMs()),
      deleteRetentionMs: Math.min(log.config.deleteRetentionMs, Number.MAX_SAFE_INTEGER)
    }
    const sequence = copy.sequence + 1
    if (step === 'none') return copy
    if (step === 'drop') return { ...NO_REMOTE_LOG, sequence, startOffset, endOffset: startOffset }
    const mayAppend =
      step === 'append-if-complete' ? await isComplete(log, copy.endOffset, endOffset) : step !== 'replace'
    if (!mayAppend) {
      const none = { ...NO_REMOTE_LOG, sequence: copy.sequence }
      return { ...(await this.#withUpload(led, none, startOffset, endOffset)), ...stamp }
    }
    const grown =
      step === 'trim' ? copy : { ...(await this.#withUpload(led, copy, copy.endOffset, endOffset)), ...stamp }
    if (startOffset === grown.startOffset) return grown
    const cut = listAround(grown, startOffset)
    return { ...withStart(grown, startOffset, cut ? await readList(store, folder, cut) : []), sequence }
  }

  async #withUpload(led: Led, copy: Copy, baseOffset: Offset, endOffset: Offset): Promise<Copy> {
    const { random, tiering } = this.#o
    const { store, folder, partition, leaderEpoch } = led
    const kept = this.#producers.get(partition)
    const { segment, lastEpoch, producers } = await uploadSegment({
      ...{ store, folder, log: partition.log, topicId: partition.topicId },
      name: { baseOffset, endOffset, sequence: copy.sequence + 1, uploaderEpoch: leaderEpoch, id: newObjectId(random) },
      producers: kept !== undefined && kept.segmentId === copy.segments.at(-1)?.id ? kept.snapshot : null,
      limiter: tiering.copyLimit.objects,
      pace: bytes => tiering.copyLimit.pace(bytes, () => this.#checkLed(led))
    })
    if (producers.length <= KEPT_SNAPSHOT_BYTES)
      this.#producers.set(partition, { segmentId: segment.id, snapshot: producers })
    return await withSegments({ store, folder, random }, copy, [segment], { lastEpoch, uploadedMs: -1 })
  }

  async #commit(led: Led, from: Copy, to: Copy): Promise<void> {
    this.#checkLed(led)
    const entry = { resource: resourceOf(led.id), name: ENTRIES.compacted, value: formatRemoteLog(to) }
    if (await this.#o.tiering.state.commit({ ...entry, expectedSequence: from.sequence, leaderEpoch: led.leaderEpoch }))
      return
    throw new MoldauError('ERR_NOT_LEADER', `the controller has refused the back-up of ${led.partition}`)
  }

  #isLed({ partition, leaderEpoch, id }: Led): boolean {
    const registered = this.#o.metadata.image.partition(id.topicId, id.partition)
    const isLeader = partition.isLeader && partition.leaderEpoch === leaderEpoch
    return !this.#isStopped && isLeader && registered?.leaderEpoch === leaderEpoch
  }

  #checkLed(led: Led): void {
    if (!this.#isLed(led)) throw new MoldauError('ERR_NOT_LEADER', `this broker is not the leader of ${led.partition}`)
  }

  async #sweep(led: Led): Promise<void> {
    const { access } = this.#o.tiering
    const { partition } = led
    if (!this.#isLed(led)) return void this.#untidy.delete(partition)
    const copy = this.#copyOf(led.id)
    const { keys, hasUnfinished } = await garbageIn(led.store, led.folder, copy)
    if (keys.length > 0) {
      await access.confirmOwner()
      await deleteObjects(led.store, keys)
    }
    // They are from an attempt that has failed, and become garbage with the next sequence.
    if (hasUnfinished) await this.#commit(led, copy, { ...copy, sequence: copy.sequence + 1 })
    else this.#untidy.delete(partition)
  }

  /** Empties the folders of deleted topics, and from time to time notes all folders of this broker for a sweep. */
  async #findGarbage(): Promise<void> {
    const { tiering, metadata, partitions } = this.#o
    const [isSweep, isFirst] = [this.#sweeps.isDue, isFirstBroker(this.#o)]
    if (!isFirst) this.#deletionsDue = 1
    if (!isSweep && !(isFirst && this.#deletionsDue > 0)) return
    const due = this.#deletionsDue
    const store = await tiering.access.openForWriting()
    for (const topicId of await topicIdsIn(store, 'compacted')) {
      const topic = metadata.image.topicsById.get(topicId)
      if (topic === undefined && isFirst) await this.#emptyDeleted(store, topicId)
      for (const index of isSweep && topic ? topic.partitions.keys() : []) {
        const { partition } = partitions.locate(null, topicId, index)
        if (partition !== null) this.#untidy.add(partition)
      }
    }
    if (this.#deletionsDue === due) this.#deletionsDue = Math.max(0, due - 1)
    if (isSweep) this.#sweeps.done()
  }

  async #emptyDeleted(store: ObjectStore, topicId: string): Promise<void> {
    const { tiering, metadata } = this.#o
    const keys: string[] = []
    for (const partition of await partitionsIn(store, 'compacted', topicId))
      for (const { key } of await objectsIn(store, folderOf('compacted', { topicId, partition }))) keys.push(key)
    if (keys.length === 0) return
    // A topic exists before its objects do, so afterwards the metadata has the topic unless it is deleted.
    await tiering.state.catchUp()
    await tiering.access.confirmOwner()
    if (!metadata.image.topicsById.has(topicId) && !isRestoring(metadata.image)) await deleteObjects(store, keys)
  }
}

function idOf({ topicId, topicPartition }: Partition): PartitionId {
  return { topicId, partition: topicPartition.partition }
}

function ledOf(store: ObjectStore, partition: Partition): Led {
  const id = idOf(partition)
  return { store, partition, leaderEpoch: partition.leaderEpoch, id, folder: folderOf('compacted', id) }
}
