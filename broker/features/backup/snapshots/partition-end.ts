// One partition in one snapshot: what its leader notes while commits are held back, and the tail that it then writes.
import { hasSegments } from '../../../../protocol/cluster/remote-log.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { batchesOf, checkBatch, maxTimestamp, NO_TIMESTAMP } from '../../../../protocol/records/batch.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../../protocol/types.ts'
import { resourceOf, storeEntry } from '../../../../replication/metadata/store-state.ts'
import { holdCompaction, isComplete } from '../../../../storage/cleaner/holds.ts'
import type { PackWriter } from '../../../../storage/remote/packs.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import { partitionIdOf } from '../../tiering/segment-writer.ts'
import type { Coverage } from '../coverage.ts'
import type { BackupParts } from '../parts.ts'
import { factsOf, hasAllTombstones, isContinued, type LogFacts, type Stamp, stampOf } from '../rounds/copy-plan.ts'
import { ENTRIES } from '../stored/folders.ts'
import { type SavedPartition, savedEntry } from '../stored/snapshots.ts'
import { notNow } from './steps.ts'
import { type KeptPiece, PIECE_BYTES, planTail, type TailPlan } from './tail-plan.ts'

const COMMIT_MS = 10_000

/** What the next snapshot of the same leadership can build on. */
export interface Tail {
  readonly leaderEpoch: LeaderEpoch
  readonly pieces: readonly KeptPiece[]
  /** Of the moment at which the first piece was read. */
  readonly stamp: Stamp
}

export class PartitionEnd {
  readonly partition: Partition
  /** Lets the cleaner go on. It could otherwise remove a value because of a newer one that lies after the snapshot. */
  readonly release: () => void
  readonly #o: BackupParts
  readonly #coverage: Coverage
  readonly #leaderEpoch: LeaderEpoch
  readonly #entries: SavedPartition['entries']
  readonly #facts: LogFacts
  readonly #openFrom: Offset | undefined
  readonly #notedMs: TimestampMs

  constructor(o: BackupParts, partition: Partition, coverage: Coverage) {
    const resource = resourceOf(partitionIdOf(partition))
    const { image } = o.metadata
    this.#o = o
    this.partition = partition
    this.#coverage = coverage
    this.#leaderEpoch = partition.leaderEpoch
    this.#entries = {
      tiered: storeEntry(image, resource, ENTRIES.tiered),
      compacted: storeEntry(image, resource, ENTRIES.compacted)
    }
    this.#facts = factsOf(partition, o.tiering.access.claim?.name ?? '')
    this.#openFrom = partition.log.producers.firstUndecidedOffset ?? undefined
    this.#notedMs = o.dataClock.nowMs()
    this.release = holdCompaction(partition.log)
  }

  /** `check` ends the work by throwing. */
  async save(packs: PackWriter, last: Tail | undefined, check: () => void): Promise<[SavedPartition, Tail]> {
    const { kind, gap } = this.#coverage
    const { startOffset } = this.#facts
    const leaderEpoch = this.#leaderEpoch
    const previous = last?.leaderEpoch === leaderEpoch && gap === null ? last : undefined
    let tailOffset = this.#endOfEntry()
    const endOffset = gap === null ? this.#facts.endOffset : tailOffset
    let plan = planTail(previous?.pieces ?? [], tailOffset, endOffset)
    if (plan.from < endOffset) {
      await this.#whenCommitted(endOffset)
      const since = tailOffset > startOffset ? savedEntry({ entries: this.#entries }, 'compacted') : previous?.stamp
      if (!(await this.#mayContinueAt(plan.from, since))) {
        tailOffset = startOffset
        plan = planTail([], tailOffset, endOffset)
      }
    }
    const pieces = [...plan.kept, ...(await this.#write(packs, plan, endOffset, check))]
    const stamp = previous && plan.kept.length > 0 ? previous.stamp : stampOf(this.#facts, this.#notedMs)
    const range = { startOffset, tailOffset, endOffset, openFrom: this.#openFrom, tail: pieces.map(each => each.piece) }
    return [
      { ...partitionIdOf(this.partition), leaderEpoch, entries: this.#entries, kind, ...range },
      { leaderEpoch, pieces, stamp }
    ]
  }

  /** The start of the log if the entry has none of its records. */
  #endOfEntry(): Offset {
    const { kind } = this.#coverage
    const { startOffset } = this.#facts
    if (kind === null) return startOffset
    const entry = savedEntry({ entries: this.#entries }, kind)
    const isUsed = kind === 'tiered' ? hasSegments(entry) : isContinued(entry, this.#facts)
    return isUsed ? Math.max(startOffset, entry.endOffset) : startOffset
  }

  /** False if compaction may have removed a tombstone whose key the earlier records have. */
  async #mayContinueAt(offset: Offset, since: Stamp | undefined): Promise<boolean> {
    const facts = this.#facts
    if (this.#coverage.kind === 'tiered' || offset === facts.startOffset) return true
    if (since !== undefined && hasAllTombstones(since, facts, this.#notedMs)) return true
    return await isComplete(this.partition.log, offset, facts.endOffset)
  }

  /** The end includes records that were acknowledged with acks=1, because a group may have committed for them. */
  #whenCommitted(endOffset: Offset): Promise<void> {
    const { partition } = this
    if (endOffset <= partition.highWatermark) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const fail = (): void => reject(notNow(`the newest records of ${partition} are not replicated`))
      const timer = this.#o.clock.after(COMMIT_MS, fail)
      const done = (errorCode: number): void => {
        timer.cancel()
        if (errorCode === ErrorCode.NONE) resolve()
        else fail()
      }
      partition.whenCommitted(endOffset, { done })
    })
  }

  async #write(packs: PackWriter, { from, level }: TailPlan, upto: Offset, check: () => void): Promise<KeptPiece[]> {
    const { partition } = this
    const written: KeptPiece[] = []
    for (let baseOffset = from; baseOffset < upto;) {
      this.#checkLed()
      const { records, endOffset } = await partition.log.read(baseOffset, {
        upto,
        maxBytes: PIECE_BYTES,
        minOneMessage: true
      })
      const bytes = Buffer.concat(records)
      this.#checkLed()
      if (bytes.length === 0) break
      let newest = NO_TIMESTAMP
      for (const at of batchesOf(bytes)) {
        checkBatch(bytes, at)
        newest = Math.max(newest, maxTimestamp(bytes, at))
      }
      await this.#o.tiering.copyLimit.pace(bytes.length, check)
      const extent = await packs.add(bytes, partition.topicId)
      written.push({ piece: { ...extent, endOffset, maxTimestamp: newest }, baseOffset, level })
      baseOffset = endOffset
    }
    return written
  }

  #checkLed(): void {
    const { partition } = this
    if (!partition.isLeader || partition.leaderEpoch !== this.#leaderEpoch)
      throw notNow(`the leader of ${partition} has changed`)
  }
}
