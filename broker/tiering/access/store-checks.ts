// Checks a store by using it.

import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { type PartitionId, partitionsAmong, remoteLogOf } from '../../../replication/metadata/store-state.ts'
import { namesIn } from '../../../storage/remote/garbage.ts'
import { BACKUP_FOLDER, dataKeys, indexKey, partitionFolder, TOPICS_FOLDER } from '../../../storage/remote/keys.ts'
import { segmentsOf } from '../../../storage/remote/segment-lists.ts'
import { batchesOf } from '../../../storage/store/calls.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import { deleteFromStore } from '../deletion.ts'

const PROBES = 'probes/'
const PROBE_TEXT = Buffer.from('moldau writes, reads and deletes this object to check the store.\n')
const PARTITIONS_AT_ONCE = 16

/** Writes, reads, lists and deletes an object, which needs every right that tiering needs. Also deletes what earlier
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
  for (const folder of [TOPICS_FOLDER, BACKUP_FOLDER])
    for await (const page of store.list(folder)) if (page.length > 0) return true
  return false
}

/** Null if the store has all objects that the remote logs name. */
export async function firstMissingObject(store: ObjectStore, image: MetadataImage): Promise<string | null> {
  const partitions = [...partitionsAmong(image.configResources())].filter(each => image.topicsById.has(each.topicId))
  for (const some of batchesOf(partitions, PARTITIONS_AT_ONCE)) {
    const missing = (await Promise.all(some.map(each => missingOf(store, image, each)))).find(each => each !== null)
    if (missing !== undefined) return missing
  }
  return null
}

async function missingOf(store: ObjectStore, image: MetadataImage, partition: PartitionId): Promise<string | null> {
  const folder = partitionFolder(partition)
  const log = remoteLogOf(image, partition)
  const present = new Set((await namesIn(store, folder)).objects.map(name => folder + name))
  try {
    for await (const segments of segmentsOf(store, folder, log)) {
      const keys = segments.flatMap(each => [...dataKeys(folder, each), indexKey(folder, each)])
      const missing = keys.find(key => !present.has(key))
      if (missing !== undefined) return missing
    }
    return null
  } catch (error) {
    if (isFailure(error, 'ERR_REMOTE_CORRUPT')) return `a list in ${folder}`
    throw error
  }
}
