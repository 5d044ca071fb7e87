// Reads whole data objects.
import { crc32c } from '../../../../protocol/records/crc32c.ts'
import { damaged, MissingObject } from '../../../../storage/remote/documents.ts'
import { dataKey } from '../../../../storage/remote/keys.ts'
import { extentsOf, type SegmentIndex, sizeOfObject } from '../../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'

/** Throws ERR_REMOTE_CORRUPT unless every byte is as it was written. */
export async function readObject(
  store: ObjectStore,
  folder: string,
  index: SegmentIndex,
  object: number
): Promise<Buffer> {
  const key = dataKey(folder, index.segment, object)
  const bytes = await store.get(key)
  if (bytes === null) throw new MissingObject(store, key)
  const size = sizeOfObject(index, object)
  if (bytes.length !== size) throw damaged(store, key, `has ${bytes.length} bytes instead of ${size}`)
  for (const { position, length, crc32c: checksum } of extentsOf(index, object)) {
    if (crc32c(bytes.subarray(position, position + length)) !== checksum)
      throw damaged(store, key, `is corrupt in the ${length} bytes from byte ${position} on`)
  }
  return bytes
}
