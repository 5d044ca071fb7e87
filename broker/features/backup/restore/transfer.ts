// Makes the entries of a topic that is to be restored. If the source is another store or another topic, the segments are
// copied first, and checked on the way.
import { formatRemoteLog, NO_REMOTE_LOG, type RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { RestoredEntry, RestoredTopic } from '../../../../replication/controller/restore.ts'
import { Limiter, severalAtOnce } from '../../../../storage/files/limiter.ts'
import { encodeDocument } from '../../../../storage/remote/documents.ts'
import { dataKey, dataKeys, indexKey } from '../../../../storage/remote/keys.ts'
import { checkRemoteLog, withSegments } from '../../../../storage/remote/remote-log-changes.ts'
import { INDEX, readIndex } from '../../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Job } from '../jobs.ts'
import type { BackupParts } from '../parts.ts'
import { type Copy, ENTRIES, folderOf, type Kind } from '../stored/folders.ts'
import { objectsIn, readObject } from '../stored/objects.ts'
import { wholeSegments } from './chain.ts'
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
      return { partition, name: ENTRIES[kind], value: formatRemoteLog(await this.#entryOf(kind, place, found, target)) }
    })
  }

  /** The sequence is above that of every object, so all that the entry does not name is garbage. */
  async #entryOf(kind: Kind, place: Place, found: FoundPartition, { leaderEpoch }: RestoredTopic): Promise<Copy> {
    const { source, own: store, acceptsLosses, job } = this.#o
    const { random, tiering } = this.#parts
    const { sequence, startOffset, endOffset } = found
    const { folder } = place
    job.check()
    if (source !== store || folder !== place.sourceFolder) await this.#copyAll(place, found.segments)
    const target = { ...place, source, store, acceptsLosses, last: found.segments.at(-1) }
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
    const segments = tail ? [...found.segments, tail.segment] : found.segments
    const log = await withSegments({ store, folder, random }, { ...NO_REMOTE_LOG, sequence }, segments, newest)
    return { ...checkRemoteLog({ ...log, startOffset }), ...filling }
  }

  async #copyAll(place: Place, segments: readonly RemoteSegment[]): Promise<void> {
    if (segments.length === 0) return
    const copied = new Set(wholeSegments(await objectsIn(this.#o.own, place.folder)).map(each => each.id))
    const missing = segments.filter(each => !copied.has(each.id))
    await severalAtOnce(AT_ONCE, missing, async segment => {
      try {
        await this.#copy(place, segment)
      } catch (error) {
        if (!this.#o.acceptsLosses || !isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
        await this.#copyUnchecked(place, segment)
      }
    })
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
