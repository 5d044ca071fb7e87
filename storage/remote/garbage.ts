// Finds objects that no remote log names: those of expired segments, of uploads that were never committed,
// and of writes that the store made after they had failed. An object is written for one sequence of its remote log. If
// the log has reached that sequence and does not name the object, it never will, whoever leads.
import type { RemoteLog, RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import type { ObjectStore } from '../store/store.ts'
import { dataKeys, indexKey, parseObjectName } from './keys.ts'
import { segmentsOf } from './segment-lists.ts'

export interface Garbage {
  readonly keys: string[]
  /** Whether there are objects for the next sequence. They become garbage with the next change of the log. */
  readonly hasUnfinished: boolean
}

/** Objects whose names moldau does not write are left alone. */
export async function garbageIn(store: ObjectStore, folder: string, log: RemoteLog): Promise<Garbage> {
  const named = new Set(log.lists.map(each => each.id))
  for await (const segments of segmentsOf(store, folder, log)) for (const { id } of segments) named.add(id)
  const keys: string[] = []
  let hasUnfinished = false
  for await (const page of store.list(folder)) {
    for (const { name } of page) {
      const object = parseObjectName(name)
      if (object === null || named.has(object.id)) continue
      if (object.sequence <= log.sequence) keys.push(folder + name)
      else hasUnfinished = true
    }
  }
  return { keys, hasUnfinished }
}

export function keysOf(folder: string, segments: readonly RemoteSegment[]): string[] {
  return segments.flatMap(each => [indexKey(folder, each), ...dataKeys(folder, each)])
}

export async function namesIn(store: ObjectStore, folder: string): Promise<{ folders: string[]; objects: string[] }> {
  const found = { folders: [] as string[], objects: [] as string[] }
  for await (const page of store.list(folder)) {
    for (const { name, sizeInBytes } of page) (sizeInBytes === null ? found.folders : found.objects).push(name)
  }
  return found
}
