// A leader whose log is empty although the partition was backed up has lost its disk. Before it leads, it adds the tail of
// the newest snapshot to the partition's entry. The log is then filled from that entry like a restored one, also after a crash.
import { hasSegments, NO_REMOTE_LOG } from '../../../../protocol/cluster/remote-log.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { resourceOf, storeEntry } from '../../../../replication/metadata/store-state.ts'
import { Limiter } from '../../../../storage/files/limiter.ts'
import { keysOf } from '../../../../storage/remote/garbage.ts'
import { hasObject } from '../../../../storage/remote/listings.ts'
import { checkRemoteLog, withSegments } from '../../../../storage/remote/remote-log-changes.ts'
import { readIndex } from '../../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Attempt, Preparation } from '../../../partitions/preparations.ts'
import { partitionIdOf } from '../../tiering/segment-writer.ts'
import { BACKUP_ENABLE, BACKUP_INTERVAL, coverageOf } from '../coverage.ts'
import type { BackupParts } from '../parts.ts'
import { commitEntry } from '../stored/entry-commit.ts'
import { type Copy, entryOf, folderOf, type Kind } from '../stored/folders.ts'
import { type BackupSnapshot, HAS_TAIL, savedEntry } from '../stored/snapshots.ts'
import { firstReadable, ownSnapshots } from './chosen-snapshot.ts'
import { appendOffsets, holdsPositions } from './lost-offsets.ts'
import { newestOf, packedPiece, writeTail } from './tails.ts'

const PARTITIONS_AT_ONCE = 8
/** To go further back would lose too much without anybody's consent. */
const SNAPSHOTS_TRIED = 3

export class LostPartitions implements Preparation {
  readonly comesFirst = true
  readonly #o: BackupParts
  readonly #limiter = new Limiter(PARTITIONS_AT_ONCE)
  readonly #prepared = new WeakMap<Partition, Attempt>()
  /** The partitions of a disk share one reading. */
  #reading: Promise<BackupSnapshot | null> | null = null

  constructor(o: BackupParts) {
    this.#o = o
  }

  isNeeded(partition: Partition): boolean {
    const { metadata, tiering } = this.#o
    // A mirror fetches its records from its source again.
    if (partition.logEndOffset > 0 || partition.isReadOnly || !tiering.access.isNamed) return false
    const id = partitionIdOf(partition)
    const copy = entryOf(metadata.image, 'compacted', id)
    const wasSaved =
      storeEntry(metadata.image, resourceOf(id), HAS_TAIL) !== null ||
      (copy.endOffset > 0 && copy.fillsUpTo === undefined)
    return wasSaved && !this.#prepared.get(partition)?.isCurrent && this.#isCovered(partition.topicPartition.topic)
  }

  #isCovered(topic: string): boolean {
    return holdsPositions(topic) ? this.#o.config.get(BACKUP_INTERVAL) > 0 : coverageOf(this.#o, topic).gap === null
  }

  async run(attempt: Attempt): Promise<void> {
    try {
      await this.#prepare(attempt)
    } catch (error) {
      if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
      const isOfGroups = holdsPositions(attempt.partition.topicPartition.topic)
      const setting = isOfGroups ? `${BACKUP_INTERVAL}=-1 for a moment` : `${BACKUP_ENABLE}=false for the topic`
      throw new MoldauError(
        error.code,
        `${error.message}; restore the object, or set ${setting} to continue without it`
      )
    }
  }

  async #prepare(attempt: Attempt): Promise<void> {
    const { tiering, logger } = this.#o
    const { partition, leaderEpoch } = attempt
    const store = await tiering.access.openForWriting()
    this.#reading ??= this.#newestSnapshot(store).finally(() => (this.#reading = null))
    const snapshot = await this.#reading
    const { topic } = partition.topicPartition
    if (holdsPositions(topic)) await appendOffsets(this.#o, attempt, snapshot?.groups ?? [])
    const { kind } = coverageOf(this.#o, topic)
    const end = kind === null ? partition.logEndOffset : await this.#completeEntry(store, attempt, kind, snapshot)
    if (end > 0) logger.warn({ ...partition.topicPartition, leaderEpoch, end }, 'lost-partition-taken-from-store')
    this.#prepared.set(partition, attempt)
  }

  /** Returns the entry's end. */
  async #completeEntry(
    store: ObjectStore,
    attempt: Attempt,
    kind: Kind,
    snapshot: BackupSnapshot | null
  ): Promise<Offset> {
    const { tiering, metadata } = this.#o
    const entry = entryOf(metadata.image, kind, partitionIdOf(attempt.partition))
    const next = await this.#limiter.run(() => this.#nextEntry(store, attempt, kind, entry, snapshot))
    if (next !== entry) await commitEntry(tiering.state, attempt, kind, entry, next)
    return next.endOffset
  }

  async #newestSnapshot(store: ObjectStore): Promise<BackupSnapshot | null> {
    const { metadata, logger, tiering } = this.#o
    await tiering.state.catchUp()
    const names = await ownSnapshots(store, metadata.image)
    const {
      snapshot,
      damages: [reason]
    } = await firstReadable(store, names.slice(-SNAPSHOTS_TRIED).reverse())
    if (reason === undefined) return snapshot
    if (snapshot === null) throw new MoldauError('ERR_REMOTE_CORRUPT', reason)
    logger.error({ reason }, 'restore-skipped-records')
    return snapshot
  }

  async #nextEntry(
    store: ObjectStore,
    attempt: Attempt,
    kind: Kind,
    entry: Copy,
    snapshot: BackupSnapshot | null
  ): Promise<Copy> {
    const claim = this.#o.tiering.access.claim!.name
    const folder = folderOf(kind, partitionIdOf(attempt.partition))
    const isHere =
      kind === 'tiered' || !hasSegments(entry) || entry.claim === claim || (await isInStore(store, folder, entry))
    const usable = isHere ? entry : { ...NO_REMOTE_LOG, sequence: entry.sequence }
    const next = (snapshot && (await this.#withTail(store, attempt, kind, usable, snapshot))) ?? usable
    if (kind === 'tiered') return next
    const last = next.segments.at(-1)
    const index = last && (await readIndex(store, folder, last))
    return {
      ...next,
      sequence: entry.sequence + 1,
      claim,
      fillsUpTo: index ? newestOf(index).batchesEnd : next.endOffset
    }
  }

  /** Null if the snapshot adds nothing. The entry may be newer than the snapshot. */
  async #withTail(
    store: ObjectStore,
    { partition, leaderEpoch }: Attempt,
    kind: Kind,
    entry: Copy,
    snapshot: BackupSnapshot
  ): Promise<Copy | null> {
    const id = partitionIdOf(partition)
    const saved = snapshot.partitions.get(resourceOf(id))
    if (saved?.kind !== kind || entry.lastEpoch > saved.leaderEpoch) return null
    const { startOffset, tailOffset, tail } = saved
    const isUnused = tailOffset === startOffset && savedEntry(saved, kind).sequence === entry.sequence
    const empty = { ...NO_REMOTE_LOG, sequence: entry.sequence, startOffset, endOffset: startOffset }
    const base = isUnused || entry.endOffset <= startOffset ? empty : entry
    if (base.endOffset < tailOffset) return null
    const folder = folderOf(kind, id)
    const sequence = entry.sequence + 1
    const target = {
      store,
      source: store,
      folder,
      of: { ...id, ...partition.topicPartition },
      last: base.segments.at(-1)
    }
    const found = {
      snapshot: snapshot.name,
      from: base.endOffset,
      pieces: tail.map(each => packedPiece(snapshot.name, each))
    }
    const index = await writeTail(this.#o, found, { ...target, sequence, leaderEpoch, acceptsLosses: false })
    if (index === null) return base === entry ? null : { ...base, sequence }
    const grown = await withSegments({ store, folder, random: this.#o.random }, base, [index.segment], newestOf(index))
    return checkRemoteLog({ ...grown, startOffset: base.startOffset })
  }
}

/** A copy with an earlier claim may be in another store. */
async function isInStore(store: ObjectStore, folder: string, { segments }: Copy): Promise<boolean> {
  for (const key of keysOf(folder, segments)) if (await hasObject(store, key)) return true
  return false
}
