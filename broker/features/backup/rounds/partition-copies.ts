// Copies the partitions that this broker leads and that are not tiered, as segments. While snapshots are taken, they have the
// newest records, and a partition gets a segment only when its tail is large or old.

import assert from 'node:assert/strict'
import { NO_REMOTE_LOG } from '../../../../protocol/cluster/remote-log.ts'
import { isBug, MoldauError } from '../../../../protocol/failure.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { isRestoring, lastSnapshotNumber } from '../../../../replication/metadata/store-state.ts'
import { holdCompaction, holdTombstones, isComplete } from '../../../../storage/cleaner/holds.ts'
import { Limiter, severalAtOnce } from '../../../../storage/files/limiter.ts'
import { LocalPart } from '../../../../storage/remote/local-part.ts'
import { partsAround, withStart } from '../../../../storage/remote/remote-log-changes.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { inSlices } from '../../../runtime/slices.ts'
import { partitionIdOf, SegmentWriter } from '../../tiering/segment-writer.ts'
import { BACKUP_INTERVAL, coverageOf, TAIL_BYTES } from '../coverage.ts'
import type { BackupParts } from '../parts.ts'
import { type Copy, ENTRIES, entryOf, folderOf, topicIdsIn } from '../stored/folders.ts'
import { type CopyStep, factsOf, nextStep, type Stamp, stampOf, stepWithSmallTail } from './copy-plan.ts'
import { SweepTimes } from './rounds.ts'

const AT_ONCE = 4
const UPLOAD_AGE = 'moldau.remote.upload.max.age.ms'
/** A pack stays as long as one tail needs it. */
const TAIL_AGE_MS = 86_400_000
/** For how long a failed upload may go on. Its log is not compacted meanwhile. */
const RESUMED_MS = 600_000

/** One leadership of a partition. */
interface Led {
  readonly writer: SegmentWriter
  readonly local: LocalPart
  /** The writer takes one step at a time, and both a round and a snapshot use it. */
  readonly lock: Limiter
  /** When the copy was first found to lack records. */
  pendingSinceMs: number | null
  producers: { readonly segmentId: string; readonly snapshot: Buffer } | null
  /** An upload that has begun, and is not committed. */
  upload: { readonly stamp: Stamp; untilMs?: number; limit?: Timer; release(): void } | null
  /** Whether its folder may have garbage. */
  isUntidy: boolean
}

export class PartitionCopies {
  readonly #o: BackupParts
  readonly #hasRecentSnapshot: () => boolean
  readonly #sweeps: SweepTimes
  readonly #led = new Map<Partition, Led>()
  #isStopped = false

  constructor(o: BackupParts, hasRecentSnapshot: () => boolean) {
    this.#o = o
    this.#hasRecentSnapshot = hasRecentSnapshot
    this.#sweeps = new SweepTimes(o)
  }

  stop(): void {
    this.#isStopped = true
    this.#forgetEnded()
  }

  /** While backups are turned off, the round only deletes. Rounds must not overlap. */
  async round(): Promise<void> {
    const { metadata } = this.#o
    this.#forgetEnded()
    const failures = this.#isEnabled
      ? await this.#copyAll(async led => !this.#isDue(led) && (await this.#hasSmallTail(led)))
      : []
    await this.#suspectGarbage().catch(error => failures.push(error))
    const untidy = [...this.#led.values()].filter(each => each.isUntidy && lastSnapshotNumber(metadata.image) === 0)
    const sweepFailures = await failuresOf(untidy, led => led.lock.run(() => this.#sweep(led)))
    if (failures.length + sweepFailures.length > 0) throw failures[0] ?? sweepFailures[0]
  }

  /** Copies only what does not belong in the packs of a snapshot. A snapshot must not wait for a round: while snapshots are late, a round
   *  uploads every partition that has new records, which would keep them late. */
  async copyForSnapshot(onProgress: () => void): Promise<void> {
    if (!this.#isEnabled) throw new MoldauError('ERR_REQUEST_FAILED', 'the backup has stopped')
    this.#forgetEnded()
    const failures = await this.#copyAll(led => {
      onProgress()
      return this.#hasSmallTail(led)
    })
    if (failures.length > 0) throw failures[0]
  }

  /** `leavesTail` tells whether the records that a copy lacks are left to the snapshots. Returns the failures. */
  async #copyAll(leavesTail: (led: Led) => Promise<boolean>): Promise<unknown[]> {
    const { clock, partitions, tiering } = this.#o
    const behind: Led[] = []
    await inSlices(clock, [...partitions.all()], each => {
      if (each.isLeader && this.#stepOf(each, this.#copyOf(each)) !== 'none') behind.push(this.#ledOf(each))
    })
    let confirmed: Promise<void> | undefined
    return await failuresOf(behind, async led => {
      const isLeft = await leavesTail(led)
      const { partition } = led.writer
      if (this.#stepOf(partition, this.#copyOf(partition), isLeft) === 'none') return
      await led.lock.run(async () => {
        // A restore without a snapshot takes every whole segment that it finds, committed or not.
        confirmed ??= tiering.access.confirmOwner()
        await confirmed
        const store = await tiering.access.openForWriting()
        // The previous holder of the lock may have uploaded the tail.
        const isStillLeft = await leavesTail(led)
        if (this.#isEnabled) await this.#copy(store, led, isStillLeft)
      })
    })
  }

  #forgetEnded(): void {
    for (const [partition, led] of this.#led) {
      if (led.writer.isLed) continue
      endUpload(led)
      this.#led.delete(partition)
    }
  }

  #ledOf(partition: Partition): Led {
    const known = this.#led.get(partition)
    if (known !== undefined) return known
    const { metadata, dataClock, random } = this.#o
    const { access, state, copyLimit } = this.#o.tiering
    const writer = new SegmentWriter(
      { metadata, dataClock, random, access, state, copyLimit },
      {
        partition,
        folder: folderOf('compacted', partitionIdOf(partition)),
        entry: ENTRIES.compacted,
        subject: 'the backup',
        hasEnded: () => this.#isStopped
      }
    )
    const led = {
      writer,
      local: new LocalPart(partition.log),
      lock: new Limiter(1),
      pendingSinceMs: null,
      producers: null,
      upload: null,
      isUntidy: false
    }
    this.#led.set(partition, led)
    return led
  }

  #stepOf(partition: Partition, copy: Copy, hasSmallTail = false): CopyStep {
    const { log, epochStartOffset, topicPartition } = partition
    // Until then the high watermark may lie below records that were committed before.
    if (epochStartOffset === null || partition.highWatermark < epochStartOffset || log.isOffline) return 'none'
    if (log.config.tiering || coverageOf(this.#o, topicPartition.topic).kind !== 'compacted')
      return copy.segments.length > 0 ? 'drop' : 'none'
    return (hasSmallTail ? stepWithSmallTail : nextStep)(
      copy,
      factsOf(partition, this.#claim),
      this.#o.dataClock.nowMs()
    )
  }

  /** Whether even a small tail gets a segment. */
  #isDue(led: Led): boolean {
    const { clock, config } = this.#o
    const ageMs = config.isGiven(UPLOAD_AGE) && config.get(UPLOAD_AGE) > 0 ? config.get(UPLOAD_AGE) : TAIL_AGE_MS
    led.pendingSinceMs ??= clock.monotonicMs()
    return !this.#hasRecentSnapshot() || clock.monotonicMs() - led.pendingSinceMs >= ageMs
  }

  async #hasSmallTail(led: Led): Promise<boolean> {
    const { partition } = led.writer
    if (partition.log.sizeInBytes < TAIL_BYTES) return true
    const { segments, endOffset } = this.#copyOf(partition)
    return (
      (await led.local.bytesFrom(Math.max(segments.length > 0 ? endOffset : 0, partition.log.localStartOffset))) <
      TAIL_BYTES
    )
  }

  get #isEnabled(): boolean {
    return this.#o.config.get(BACKUP_INTERVAL) > 0 && !isRestoring(this.#o.metadata.image)
  }

  get #claim(): string {
    return this.#o.tiering.access.claim?.name ?? ''
  }

  #copyOf(partition: Partition): Copy {
    return entryOf(this.#o.metadata.image, 'compacted', partitionIdOf(partition))
  }

  async #copy(store: ObjectStore, led: Led, hasSmallTail: boolean): Promise<void> {
    const { writer } = led
    const { partition } = writer
    const wantedEnd = partition.lastStableOffset
    for (let isBehind = true; isBehind;) {
      writer.checkLed()
      const wasUntidy = led.isUntidy
      led.isUntidy = true
      const copy = this.#copyOf(partition)
      const step = this.#stepOf(partition, copy, hasSmallTail)
      const next = await this.#whileHeld(led, async stamp => {
        const changed = await this.#nextCopy(store, led, copy, step, stamp)
        if (changed !== copy) await writer.commit(copy, changed)
        if (stamp.compacts && partition.log.config.compacts && endsWithUpload(changed, copy))
          holdTombstones(partition.log, changed.endOffset, () => this.#isContinuing(writer))
        return changed
      })
      const named = new Set([...next.lists, ...next.segments].map(each => each.id))
      const hasOnlyGrown =
        next.startOffset === copy.startOffset && [...copy.lists, ...copy.segments].every(each => named.has(each.id))
      led.isUntidy = wasUntidy || !hasOnlyGrown
      const hasUploaded = endsWithUpload(next, copy)
      if (hasUploaded) led.pendingSinceMs = null
      isBehind = hasUploaded && next.endOffset < wantedEnd
    }
  }

  #isContinuing({ isLed, partition }: SegmentWriter): boolean {
    const isCopied = coverageOf(this.#o, partition.topicPartition.topic).kind === 'compacted'
    return (
      isLed &&
      isCopied &&
      this.#isEnabled &&
      this.#o.tiering.access.isNamed &&
      this.#copyOf(partition).segments.length > 0
    )
  }

  /** After a failure the log stays held for a while, so that the next round can go on with the same upload. */
  async #whileHeld(led: Led, work: (stamp: Stamp) => Promise<Copy>): Promise<Copy> {
    const { clock, dataClock } = this.#o
    const { partition } = led.writer
    led.upload ??= {
      stamp: stampOf(factsOf(partition, this.#claim), dataClock.nowMs()),
      release: holdCompaction(partition.log)
    }
    const { upload } = led
    upload.limit?.cancel()
    try {
      const next = await work(upload.stamp)
      endUpload(led)
      return next
    } catch (error) {
      upload.untilMs ??= clock.monotonicMs() + RESUMED_MS
      const leftMs = upload.untilMs - clock.monotonicMs()
      if (leftMs <= 0 || !led.writer.isLed) endUpload(led)
      else upload.limit = clock.after(leftMs, () => endUpload(led))
      throw error
    }
  }

  async #nextCopy(store: ObjectStore, led: Led, copy: Copy, step: CopyStep, stamp: Stamp): Promise<Copy> {
    const { folder, partition } = led.writer
    const { log, logStartOffset: startOffset, lastStableOffset: stableOffset } = partition
    const sequence = copy.sequence + 1
    if (step === 'none') return copy
    if (step === 'drop') return { ...NO_REMOTE_LOG, sequence, startOffset, endOffset: startOffset }
    const withUpload = async (from: Copy, baseOffset: Offset): Promise<Copy> => {
      // Only the whole of a compacted log is a table. Any other log expires by its segments, and so does its copy.
      const endOffset = log.config.compacts
        ? stableOffset
        : Math.min(stableOffset, led.local.from(baseOffset)[0]?.endOffset ?? stableOffset)
      const before =
        led.producers !== null && led.producers.segmentId === from.segments.at(-1)?.id ? led.producers.snapshot : null
      const { next, segment, producers } = await led.writer.upload(store, from, {
        baseOffset,
        endOffset,
        producers: before
      })
      led.producers = producers && { segmentId: segment.id, snapshot: producers }
      return { ...next, ...stamp, claim: this.#claim }
    }
    const mayAppend =
      step === 'append-if-complete' ? await isComplete(log, copy.endOffset, stableOffset) : step !== 'replace'
    if (!mayAppend) return await withUpload({ ...NO_REMOTE_LOG, sequence: copy.sequence }, startOffset)
    assert(
      copy.startOffset <= startOffset && startOffset < copy.endOffset,
      'a copy is continued only from its own records'
    )
    const grown = step === 'trim' ? copy : await withUpload(copy, copy.endOffset)
    if (startOffset === grown.startOffset) return grown
    return { ...withStart(grown, startOffset, await partsAround(store, folder, grown, startOffset)), sequence }
  }

  async #sweep(led: Led): Promise<void> {
    const { writer } = led
    const copy = this.#copyOf(writer.partition)
    const uncommitted = await writer.sweep(await this.#o.tiering.access.openForWriting(), copy)
    if (writer.isUploading) return
    if (uncommitted.size > 0) await writer.skipSequence(copy)
    else led.isUntidy = false
  }

  /** From time to time, notes all folders of this broker for a sweep. */
  async #suspectGarbage(): Promise<void> {
    const { tiering, metadata, partitions } = this.#o
    if (!this.#sweeps.isDue || lastSnapshotNumber(metadata.image) > 0) return
    for (const topicId of await topicIdsIn(await tiering.access.openForWriting(), 'compacted')) {
      for (const index of metadata.image.topicsById.get(topicId)?.partitions.keys() ?? []) {
        const { partition } = partitions.locate(null, topicId, index)
        if (partition !== null) this.#ledOf(partition).isUntidy = true
      }
    }
    this.#sweeps.done()
  }
}

/** A partition that fails does not keep the others from their turn. */
async function failuresOf(all: readonly Led[], work: (led: Led) => Promise<void>): Promise<unknown[]> {
  const failures: unknown[] = []
  await severalAtOnce(AT_ONCE, all, led =>
    work(led).catch(error => {
      if (led.writer.isLed || isBug(error)) failures.push(error)
    })
  )
  return failures
}

function endsWithUpload(next: Copy, previous: Copy): boolean {
  return next.segments.at(-1)?.sequence === previous.sequence + 1
}

function endUpload(led: Led): void {
  led.writer.abandonUpload()
  led.upload?.limit?.cancel()
  led.upload?.release()
  led.upload = null
}
