// Checks a store by using it.

import type { RemoteLog, RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { partitionsAmong, remoteLogOf } from '../../../../replication/metadata/store-state.ts'
import { Limiter, severalAtOnce } from '../../../../storage/files/limiter.ts'
import { damaged, MissingObject } from '../../../../storage/remote/documents.ts'
import {
  BACKUP_FOLDER,
  dataKeys,
  partitionFolder,
  SNAPSHOTS_FOLDER,
  TOPICS_FOLDER
} from '../../../../storage/remote/keys.ts'
import { compareWithListing, hasEntries, namesIn } from '../../../../storage/remote/listings.ts'
import { readIndex, sizeOfObject } from '../../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { deleteFromStore } from '../deletion.ts'

const PROBES = 'probes/'
const PROBE_TEXT = Buffer.from('moldau writes, reads and deletes this object to check the store.\n')
const PARTITIONS_AT_ONCE = 16
const INDEXES_AT_ONCE = 64

/** Writes, reads, lists and deletes an object, which needs every permission that tiering needs. Also deletes what earlier
 *  probes have left, except those for which `isInUse` holds. */
export async function probe(store: ObjectStore, name: string, isInUse: (name: string) => boolean): Promise<void> {
  const wrong = (what: string) => new MoldauError('ERR_REMOTE_STORE', `${store.url} ${what} that was just written`)
  await store.put(PROBES + name, [PROBE_TEXT])
  const bytes = await store.get(PROBES + name, { position: 1, length: PROBE_TEXT.length })
  if (!bytes?.equals(PROBE_TEXT.subarray(1))) throw wrong('does not return an object')
  const { objects } = await namesIn(store, PROBES)
  if (!objects.includes(name)) throw wrong('does not list an object')
  const keys = objects.filter(each => each === name || !isInUse(each)).map(each => PROBES + each)
  await deleteFromStore(store, keys, { kind: 'no-data' })
}

export async function hasClusterData(store: ObjectStore): Promise<boolean> {
  for (const folder of [TOPICS_FOLDER, BACKUP_FOLDER, SNAPSHOTS_FOLDER])
    if (await hasEntries(store, folder)) return true
  return false
}

/** Null if the store has all objects that the remote logs name, each with its full size. Beyond `indexesMax`
 *  segments, only the listing is checked. */
export async function firstFaultOfCopy(
  store: ObjectStore,
  image: MetadataImage,
  indexesMax = Infinity
): Promise<string | null> {
  const partitions = [...partitionsAmong(image.configResources())].filter(each => image.topicsById.has(each.topicId))
  const reads = { limiter: new Limiter(INDEXES_AT_ONCE), left: indexesMax }
  try {
    await severalAtOnce(PARTITIONS_AT_ONCE, partitions, each =>
      checkObjects(store, partitionFolder(each), remoteLogOf(image, each), reads)
    )
    return null
  } catch (error) {
    if (isFailure(error, 'ERR_REMOTE_CORRUPT')) return error.message
    throw error
  }
}

/** Only the index of a segment has the sizes of its objects. */
async function checkObjects(
  store: ObjectStore,
  folder: string,
  log: RemoteLog,
  reads: { readonly limiter: Limiter; left: number }
): Promise<void> {
  const check = async (segment: RemoteSegment, sizes: ReadonlyMap<string, number>): Promise<void> => {
    const index = reads.left-- <= 0 ? null : await readIndex(store, folder, segment)
    for (const [object, key] of dataKeys(folder, segment).entries()) {
      const expected = index ? sizeOfObject(index, object) : sizes.get(key)
      if (sizes.get(key) !== expected) throw damaged(store, key, `has ${sizes.get(key)} bytes instead of ${expected}`)
    }
  }
  await compareWithListing({ store, folder }, log, 0, async comparisons => {
    let missing: string | undefined
    for await (const { segments, objects, unreadable } of comparisons) {
      if (unreadable[0] !== undefined) throw unreadable[0].error
      const sizes = new Map(objects.map(each => [each.key, each.sizeInBytes]))
      missing ??= segments.flatMap(each => dataKeys(folder, each)).find(key => !sizes.has(key))
      if (missing === undefined)
        await severalAtOnce(INDEXES_AT_ONCE, segments, each => reads.limiter.run(() => check(each, sizes)))
    }
    if (missing !== undefined) throw new MissingObject(store, missing)
  })
}
