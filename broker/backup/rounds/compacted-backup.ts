// Backs up the compacted partitions that this broker leads, and deletes the copies that are not needed any more.

import assert from 'node:assert/strict'
import { NO_REMOTE_LOG } from '../../../protocol/cluster/remote-log.ts'
import { INTERNAL_TOPICS } from '../../../protocol/constants.ts'
import { isBug } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import { isComplete, withoutNewCompaction } from '../../../storage/cleaner/holds.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { listAround, withStart } from '../../../storage/remote/remote-log-changes.ts'
import { readList } from '../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import { isFirstBroker } from '../../controller/first-broker.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { inSlices } from '../../runtime/slices.ts'
import { deleteFromStore } from '../../tiering/deletion.ts'
import { partitionIdOf, SegmentWriter, type WriterParts } from '../../tiering/segment-writer.ts'
import type { BackupParts } from '../parts.ts'
import { type Copy, ENTRIES, entryOf, folderOf, partitionsIn, topicIdsIn } from '../stored/folders.ts'
import { objectsIn } from '../stored/objects.ts'
import { type CopyStep, nextStep } from './copy-plan.ts'
import { SweepTimes } from './rounds.ts'

const AT_ONCE = 4

/** One leadership of a partition, during one round. */
interface Led {
  readonly store: ObjectStore
  readonly writer: SegmentWriter
}

export class CompactedBackup {
  readonly #o: BackupParts
  readonly #writerParts: WriterParts
  readonly #sweeps: SweepTimes
  /** The partitions whose folders may have garbage. */
  readonly #untidy = new Set<Partition>()
  readonly #producers = new WeakMap<Partition, { readonly segmentId: string; readonly snapshot: Buffer }>()
  /** How many further rounds look for the folders of deleted topics. */
  #deletionsDue = 1
  #isStopped = false

  constructor(o: BackupParts) {
    const { metadata, dataClock, random } = o
    const { access, state, copyLimit } = o.tiering
    this.#o = o
    this.#writerParts = { metadata, dataClock, random, access, state, copyLimit }
    this.#sweeps = new SweepTimes(o)
  }

  /** The second round finds what was being uploaded at the time of the deletion. */
  noteDeletion(): void {
    this.#deletionsDue = 2
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Without `copies`, the round only deletes. A partition that fails does not keep the others from their turn.
   *  Rounds must not overlap. */
  async round(copies: boolean): Promise<void> {
    const { clock, partitions, tiering } = this.#o
    const failures: unknown[] = []
    const due: Partition[] = []
    await inSlices(clock, copies ? [...partitions.all()] : [], each => {
      if (this.#stepOf(each) !== 'none') due.push(each)
    })
    const workOn = async (all: readonly Partition[], work: (led: Led) => Promise<void>): Promise<void> => {
      const store = await tiering.access.openForWriting()
      await severalAtOnce(AT_ONCE, all, partition => {
        const writer = this.#writerOf(partition)
        return work({ store, writer }).catch(error => {
          if (writer.isLed || isBug(error)) failures.push(error)
        })
      })
    }
    if (due.length > 0) {
      // A restore takes every whole segment that it finds, committed or not.
      await tiering.access.confirmOwner()
      await workOn(due, led => this.#copy(led))
    }
    await this.#findGarbage().catch(error => failures.push(error))
    if (this.#untidy.size > 0) await workOn([...this.#untidy], led => this.#sweep(led))
    if (failures.length > 0) throw failures[0]
  }

  #writerOf(partition: Partition): SegmentWriter {
    return new SegmentWriter(this.#writerParts, {
      partition,
      folder: folderOf('compacted', partitionIdOf(partition)),
      entry: ENTRIES.compacted,
      subject: 'the back-up',
      hasEnded: () => this.#isStopped
    })
  }

  #stepOf(partition: Partition, copy?: Copy): CopyStep {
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
    return nextStep(copy ?? this.#copyOf(partition), facts, this.#o.dataClock.nowMs())
  }

  get #claim(): string {
    return this.#o.tiering.access.claim?.name ?? ''
  }

  #copyOf(partition: Partition): Copy {
    return entryOf(this.#o.metadata.image, 'compacted', partitionIdOf(partition))
  }

  async #copy(led: Led): Promise<void> {
    const { writer } = led
    const { partition } = writer
    writer.checkLed()
    const wasUntidy = this.#untidy.has(partition)
    this.#untidy.add(partition)
    const copy = this.#copyOf(partition)
    const next = await withoutNewCompaction(partition.log, () => this.#nextCopy(led, copy))
    if (next !== copy) await writer.commit(copy, next)
    const named = new Set([...next.lists, ...next.segments].map(each => each.id))
    const hasOnlyGrown =
      next.startOffset === copy.startOffset && [...copy.lists, ...copy.segments].every(each => named.has(each.id))
    if (hasOnlyGrown && !wasUntidy) this.#untidy.delete(partition)
  }

  async #nextCopy(led: Led, copy: Copy): Promise<Copy> {
    const { folder, partition } = led.writer
    // A commit that seemed to have failed may have changed the entry since `copy` was read.
    const step = this.#stepOf(partition, copy)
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
    assert(
      copy.startOffset <= startOffset && startOffset < copy.endOffset,
      'a copy is continued only from its own records'
    )
    const grown =
      step === 'trim' ? copy : { ...(await this.#withUpload(led, copy, copy.endOffset, endOffset)), ...stamp }
    if (startOffset === grown.startOffset) return grown
    const cut = listAround(grown, startOffset)
    return { ...withStart(grown, startOffset, cut ? await readList(led.store, folder, cut) : []), sequence }
  }

  async #withUpload({ store, writer }: Led, copy: Copy, baseOffset: Offset, endOffset: Offset): Promise<Copy> {
    const kept = this.#producers.get(writer.partition)
    const before = kept !== undefined && kept.segmentId === copy.segments.at(-1)?.id ? kept.snapshot : null
    const { next, segment, producers } = await writer.upload(store, copy, { baseOffset, endOffset, producers: before })
    if (producers !== null) this.#producers.set(writer.partition, { segmentId: segment.id, snapshot: producers })
    return next
  }

  async #sweep({ store, writer }: Led): Promise<void> {
    const { partition } = writer
    const isDone = !writer.isLed || (await writer.sweep(store, this.#copyOf(partition)))
    if (isDone) this.#untidy.delete(partition)
  }

  /** Empties the folders of deleted topics, and from time to time notes all folders of this broker for a sweep. */
  async #findGarbage(): Promise<void> {
    const { tiering, metadata, partitions } = this.#o
    const isSweep = this.#sweeps.isDue
    const isFirst = isFirstBroker(this.#o)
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
    const keys: string[] = []
    for (const partition of await partitionsIn(store, 'compacted', topicId))
      for (const { key } of await objectsIn(store, folderOf('compacted', { topicId, partition }))) keys.push(key)
    await deleteFromStore(store, keys, { kind: 'unknown-topic', topicId, guards: this.#writerParts })
  }
}
