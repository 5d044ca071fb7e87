// Makes the entries of a topic that is to be restored. If the source is another store or another topic, the segments are
// copied first, and checked on the way.
import {
  formatRemoteLog,
  NO_REMOTE_LOG,
  type RemoteLog,
  type RemoteSegment
} from '../../../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { RestoredEntry, RestoredTopic } from '../../../../replication/controller/restore.ts'
import { Limiter, severalAtOnce } from '../../../../storage/files/limiter.ts'
import { encodeDocument } from '../../../../storage/remote/documents.ts'
import { dataKey, dataKeys, indexKey } from '../../../../storage/remote/keys.ts'
import { hasEntries, hasObject } from '../../../../storage/remote/listings.ts'
import {
  checkRemoteLog,
  partsAround,
  withPagesOfSegments,
  withSegments,
  withStart
} from '../../../../storage/remote/remote-log-changes.ts'
import { INDEX, readIndex } from '../../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Job } from '../jobs.ts'
import type { BackupParts } from '../parts.ts'
import { type Copy, ENTRIES, folderOf, type Kind } from '../stored/folders.ts'
import { readObject } from '../stored/objects.ts'
import type { FoundPartition } from './found-partition.ts'
import type { FoundTopic } from './source.ts'
import { newestOf, type TailTarget, writeTail } from './tails.ts'

/** Each is in memory while it is copied. */
const OBJECTS_AT_ONCE = 8
const AT_ONCE = 8

export interface TransferOptions {
  readonly source: ObjectStore
  readonly own: ObjectStore
  readonly job: Job
  /** Damaged objects are then copied as they are, and missing ones left out. */
  readonly acceptsLosses: boolean
}

/** The partition that is restored, and the folder that has its segments in the source. */
interface Place {
  readonly of: TailTarget['of']
  readonly folder: string
  readonly sourceFolder: string
}

export class Transfer {
  copiedBytes = 0
  readonly #parts: BackupParts
  readonly #o: TransferOptions
  readonly #objects = new Limiter(OBJECTS_AT_ONCE)
  /** Each has a list in memory. */
  readonly #partitions = new Limiter(AT_ONCE)

  constructor(parts: BackupParts, o: TransferOptions) {
    this.#parts = parts
    this.#o = o
  }

  async entriesOf({ kind, topicId, partitions }: FoundTopic, target: RestoredTopic): Promise<RestoredEntry[]> {
    if (kind === null) return []
    const used = [...partitions.entries()].filter(
      ([, each]) => each.sequence > 0 || each.endOffset > 0 || each.tail !== null
    )
    return await severalAtOnce(AT_ONCE, used, async ([partition, found]) => {
      const of = { topic: target.name, topicId: target.topicId, partition }
      const place = { of, folder: folderOf(kind, of), sourceFolder: folderOf(kind, { topicId, partition }) }
      const entry = await this.#partitions.run(() => this.#entryOf(kind, place, found, target))
      return { partition, name: ENTRIES[kind], value: formatRemoteLog(entry) }
    })
  }

  /** The sequence is above that of every object, so all that the entry does not name is garbage. */
  async #entryOf(kind: Kind, place: Place, found: FoundPartition, { leaderEpoch }: RestoredTopic): Promise<Copy> {
    const { source, own: store, acceptsLosses, job } = this.#o
    const { random, tiering } = this.#parts
    const { sequence, startOffset, endOffset } = found
    const { folder } = place
    job.check()
    const earlier = await this.#logOfSegments(place, found)
    const target = { ...place, source, store, acceptsLosses, last: earlier.segments.at(-1) }
    const tail =
      found.tail &&
      (await writeTail(this.#parts, found.tail, {
        ...target,
        sequence: sequence + 1,
        // If the take-over is undone, this segment with its aborts must not pass for an upload of the old cluster.
        leaderEpoch: leaderEpoch - 1
      }))
    const newest = tail ? newestOf(tail) : found.newest
    const filling = kind === 'compacted' && {
      claim: tiering.access.claim?.name ?? '',
      fillsUpTo: newest?.batchesEnd ?? endOffset,
      ...(acceptsLosses && { acceptsLosses })
    }
    if (newest === null) return { ...NO_REMOTE_LOG, sequence: sequence + 1, startOffset, endOffset, ...filling }
    const log = tail
      ? await withSegments({ store, folder, random }, { ...earlier, sequence }, [tail.segment], newestOf(tail))
      : earlier
    return { ...checkRemoteLog({ ...log, startOffset }), ...filling }
  }

  /** The remote log without the tail. If the objects stay in their place, so do the lists of the snapshot. */
  async #logOfSegments(place: Place, found: FoundPartition): Promise<RemoteLog> {
    const { source, own: store } = this.#o
    const { folder } = place
    const { sequence, startOffset, runs, scan, newest } = found
    if (scan === null || newest === null) return { ...NO_REMOTE_LOG, sequence }
    const isInPlace = source === store && folder === place.sourceFolder
    const entry = isInPlace ? found.intactEntry : null
    const trimmed = entry && withStart(entry, startOffset, await partsAround(store, folder, entry, startOffset))
    const lists = trimmed?.lists ?? []
    const base = {
      ...NO_REMOTE_LOG,
      sequence,
      startOffset,
      lists,
      ...(trimmed?.expired && { expired: trimmed.expired })
    }
    const count = runs.reduce((sum, each) => sum + each.count, 0) - lists.reduce((sum, each) => sum + each.count, 0)
    return await scan.withSegmentsOf(runs, lists.at(-1)?.endOffset ?? 0, pages => {
      const added = { count, pages: isInPlace ? pages : this.#copied(place, pages) }
      return withPagesOfSegments({ store, folder, random: this.#parts.random }, base, added, newest)
    })
  }

  /** Passes each page on when its segments are copied. An interrupted restore may have copied some. */
  async *#copied(
    place: Place,
    pages: AsyncIterable<readonly RemoteSegment[]>
  ): AsyncGenerator<readonly RemoteSegment[]> {
    const { own, acceptsLosses } = this.#o
    const isResumed = await hasEntries(own, place.folder)
    for await (const segments of pages) {
      await severalAtOnce(AT_ONCE, segments, async segment => {
        if (isResumed && (await hasObject(own, indexKey(place.folder, segment)))) return
        try {
          await this.#copy(place, segment)
        } catch (error) {
          if (!acceptsLosses || !isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
          await this.#copyUnchecked(place, segment)
        }
      })
      yield segments
    }
  }

  async #copy({ of, folder, sourceFolder }: Place, segment: RemoteSegment): Promise<void> {
    const { source, own } = this.#o
    const index = await readIndex(source, sourceFolder, segment)
    await severalAtOnce(AT_ONCE, objectsOf(segment), object =>
      this.#put(dataKey(folder, segment, object), () => readObject(source, sourceFolder, index, object))
    )
    await own.put(indexKey(folder, segment), encodeDocument(INDEX, { ...index, ...of }))
  }

  async #copyUnchecked({ folder, sourceFolder }: Place, segment: RemoteSegment): Promise<void> {
    for (const name of [...dataKeys('', segment), indexKey('', segment)])
      await this.#put(folder + name, () => this.#o.source.get(sourceFolder + name))
  }

  #put(key: string, read: () => Promise<Buffer | null>): Promise<void> {
    const { own, job } = this.#o
    return this.#objects.run(async () => {
      job.reached(`copied ${Math.floor(this.copiedBytes / 2 ** 20)} MB`)
      const bytes = await read()
      if (bytes !== null) await own.put(key, [bytes])
      this.copiedBytes += bytes?.length ?? 0
    })
  }
}

function objectsOf(segment: RemoteSegment): number[] {
  return Array.from({ length: segment.objects }, (_, object) => object)
}
