// Makes the entries of a topic that is to be restored. If the source is another store, the segments are copied first, and
// checked on the way.
import { formatRemoteLog, NO_REMOTE_LOG, type RemoteSegment } from '../../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../../protocol/failure.ts'
import type { RestoredEntry } from '../../../replication/controller/restore.ts'
import { Limiter, severalAtOnce } from '../../../storage/files/limiter.ts'
import { encodeDocument } from '../../../storage/remote/documents.ts'
import { dataKey, indexKey } from '../../../storage/remote/keys.ts'
import { checkRemoteLog, withSegments } from '../../../storage/remote/remote-log-changes.ts'
import { INDEX, readIndex } from '../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import type { Random } from '../../runtime/clock.ts'
import type { Job } from '../jobs.ts'
import { type Copy, ENTRIES, folderOf, type Kind } from '../stored/folders.ts'
import { objectsIn, readObject } from '../stored/objects.ts'
import { wholeSegments } from './chain.ts'
import type { FoundPartition, FoundTopic } from './source.ts'

/** Each is in memory while it is copied. */
const OBJECTS_AT_ONCE = 8
const AT_ONCE = 8

export interface TransferOptions {
  readonly source: ObjectStore
  readonly own: ObjectStore
  readonly claim: string
  readonly random: Random
  readonly job: Job
  /** Damaged objects are then copied as they are, and missing ones left out. */
  readonly acceptsLosses: boolean
}

export class Transfer {
  copiedBytes = 0
  readonly #o: TransferOptions
  readonly #objects = new Limiter(OBJECTS_AT_ONCE)

  constructor(o: TransferOptions) {
    this.#o = o
  }

  async entriesOf({ kind, topicId, partitions }: FoundTopic): Promise<RestoredEntry[]> {
    if (kind === null) return []
    return await severalAtOnce(AT_ONCE, [...partitions.entries()], async ([partition, found]) => {
      const entry = await this.#entryOf(kind, folderOf(kind, { topicId, partition }), found)
      return { partition, name: ENTRIES[kind], value: formatRemoteLog(entry) }
    })
  }

  /** The sequence is above that of every object, so all that the entry does not name is garbage. */
  async #entryOf(kind: Kind, folder: string, found: FoundPartition): Promise<Copy> {
    const { source, own, random } = this.#o
    const { segments, newest, sequence, startOffset, endOffset } = found
    if (newest === null) return { ...NO_REMOTE_LOG, sequence: sequence + 1, startOffset, endOffset }
    if (source !== own) await this.#copyAll(folder, segments)
    const log = await withSegments({ store: own, folder, random }, { ...NO_REMOTE_LOG, sequence }, segments, newest)
    return {
      ...checkRemoteLog({ ...log, startOffset }),
      ...(kind === 'compacted' && { claim: this.#o.claim, fillsUpTo: newest.batchesEnd })
    }
  }

  async #copyAll(folder: string, segments: readonly RemoteSegment[]): Promise<void> {
    const copied = new Set(wholeSegments(await objectsIn(this.#o.own, folder)).map(each => each.id))
    const missing = segments.filter(each => !copied.has(each.id))
    await severalAtOnce(AT_ONCE, missing, async segment => {
      try {
        await this.#copy(folder, segment)
      } catch (error) {
        if (!this.#o.acceptsLosses || !isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
        await this.#copyUnchecked(folder, segment)
      }
    })
  }

  async #copy(folder: string, segment: RemoteSegment): Promise<void> {
    const { source, own } = this.#o
    const index = await readIndex(source, folder, segment)
    await severalAtOnce(AT_ONCE, objectsOf(segment), object =>
      this.#put(dataKey(folder, segment, object), () => readObject(source, folder, index, object))
    )
    await own.put(indexKey(folder, segment), encodeDocument(INDEX, index))
  }

  async #copyUnchecked(folder: string, segment: RemoteSegment): Promise<void> {
    const keys = [...objectsOf(segment).map(object => dataKey(folder, segment, object)), indexKey(folder, segment)]
    for (const key of keys) await this.#put(key, () => this.#o.source.get(key))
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
