// An object store of any age, in simulated time. It keeps what is written to it, but of a computed segment only one bit
// for each object. Each request and each page of a listing is counted, and takes the time that a cloud store needs.
import { pause } from '../../../storage/files/pause.ts'
import type { StorageClock } from '../../../storage/files/storage-clock.ts'
import type { RequestKind } from '../../../storage/store/memory-store.ts'
import type { ByteRange, ObjectStore, StoreEntry } from '../../../storage/store/store.ts'
import type { ComputedLog } from './computed-log.ts'

const PAGE_ENTRIES = 1000
const REQUEST_MS = 20
const FULL_PAGE_MS = 100

interface Folder {
  /** Null for a subfolder. */
  readonly written: Map<string, Buffer | null>
  /** One bit for each computed object that exists. */
  computed: Uint8Array | null
}

export class ComputedStore implements ObjectStore {
  readonly url = 'file:///computed'
  readonly requests: Record<RequestKind, number> = { put: 0, get: 0, list: 0, delete: 0 }
  /** The CPU time that this store has spent on its responses, which is not the broker's. */
  ownMs = 0
  /** Called before each response, with the number of the objects in it. */
  onResponse: (objects: number) => void = () => {}
  readonly #clock: Pick<StorageClock, 'after'>
  readonly #log: ComputedLog
  readonly #folders = new Map<string, Folder>()

  constructor(clock: Pick<StorageClock, 'after'>, log: ComputedLog) {
    this.#clock = clock
    this.#log = log
  }

  /** Gives a folder all objects of the computed log. */
  fill(path: string): void {
    const folder = this.#folderAt(path)
    folder.computed = this.#noObjects().fill(0xff)
    for (const [name, bytes] of this.#log.lists) folder.written.set(name, bytes)
  }

  /** How many computed objects a folder has. */
  countIn(path: string): number {
    const folder = this.#folderAt(path)
    let count = 0
    for (let object = 0; object < 2 * this.#log.segments; object++) if (has(folder, object)) count++
    return count
  }

  /** Removes the folders below this path, without a request. */
  lose(path: string): void {
    for (const each of this.#folders.keys()) if (each.startsWith(path)) this.#folders.delete(each)
  }

  put(key: string, pieces: readonly Buffer[]): Promise<void> {
    return this.#request('put', 1, () => {
      const { folder, name, object } = this.#find(key)
      if (object === null) {
        folder.written.set(name, Buffer.concat(pieces))
        return
      }
      folder.computed ??= this.#noObjects()
      folder.computed[object >> 3]! |= 1 << (object & 7)
    })
  }

  get(key: string, range?: ByteRange): Promise<Buffer | null> {
    return this.#request('get', 1, () => {
      const { folder, name, object } = this.#find(key)
      const [, topicId = '', partition] = key.split('/')
      const isComputed = object !== null && has(folder, object)
      const whole = isComputed
        ? this.#log.bytesOf(object, { topicId, partition: Number(partition) })
        : folder.written.get(name)
      if (!whole) return null
      return Buffer.from(range ? whole.subarray(range.position, range.position + range.length) : whole)
    })
  }

  async *list(path: string, startAfter = ''): AsyncGenerator<readonly StoreEntry[]> {
    for (let after: string | null = startAfter; after !== null;) {
      const from: string = after
      const page = this.#timed(() => this.#pageOf(this.#folders.get(path), from))
      yield await this.#request('list', page.length, () => page)
      after = page.length < PAGE_ENTRIES ? null : page.at(-1)!.name
    }
  }

  async deleteObjects(keys: readonly string[]): Promise<void> {
    for (let from = 0; from < keys.length; from += PAGE_ENTRIES) {
      const some = keys.slice(from, from + PAGE_ENTRIES)
      await this.#request('delete', some.length, () => {
        for (const { folder, name, object } of some.map(key => this.#find(key))) {
          folder.written.delete(name)
          if (object !== null && folder.computed !== null) folder.computed[object >> 3]! &= ~(1 << (object & 7))
        }
      })
    }
  }

  close(): void {}

  #pageOf(folder: Folder | undefined, after: string): StoreEntry[] {
    if (folder === undefined) return []
    const page: StoreEntry[] = []
    const end = folder.computed === null ? 0 : 2 * this.#log.segments
    for (let object = this.#log.objectAfter(after); object < end && page.length < PAGE_ENTRIES; object++)
      if (has(folder, object)) page.push(this.#log.entryOfObject(object))
    for (const [name, bytes] of folder.written)
      if (name > after) page.push({ name, sizeInBytes: bytes?.length ?? null })
    return page.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, PAGE_ENTRIES)
  }

  #find(key: string): { folder: Folder; name: string; object: number | null } {
    const name = key.slice(key.lastIndexOf('/') + 1)
    return { folder: this.#folderAt(key.slice(0, -name.length)), name, object: this.#log.objectNamed(name) }
  }

  #folderAt(path: string): Folder {
    const known = this.#folders.get(path)
    if (known !== undefined) return known
    const folder = { written: new Map(), computed: null }
    this.#folders.set(path, folder)
    const name = path.split('/').at(-2)
    if (name !== undefined) this.#folderAt(path.slice(0, -name.length - 1)).written.set(name, null)
    return folder
  }

  #noObjects(): Uint8Array {
    return new Uint8Array(Math.ceil(this.#log.segments / 4))
  }

  async #request<T>(kind: RequestKind, objects: number, respond: () => T): Promise<T> {
    this.requests[kind]++
    await pause(this.#clock, Math.max(REQUEST_MS, (FULL_PAGE_MS * objects) / PAGE_ENTRIES))
    return this.#timed(() => {
      this.onResponse(objects)
      return respond()
    })
  }

  #timed<T>(work: () => T): T {
    const beganMs = threadCpuMs()
    const result = work()
    this.ownMs += threadCpuMs() - beganMs
    return result
  }
}

export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

function has({ computed }: Folder, object: number): boolean {
  return computed !== null && (computed[object >> 3]! & (1 << (object & 7))) !== 0
}
