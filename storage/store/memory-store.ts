// An object store in memory, with the faults of a real one, for tests and the simulator. Given the same clock and random
// numbers, it behaves the same.
import assert from 'node:assert/strict'
import { MoldauError } from '../../protocol/failure.ts'
import type { ByteRange, ObjectStore, StoreEntry } from './store.ts'

export type RequestKind = 'put' | 'get' | 'list' | 'delete'

/** Chances are from 0 to 1, and apply to each request. */
export interface StoreFaults {
  /** A request takes this long. It takes effect after half of the time. */
  latencyMs: number
  /** A random time up to this one is added, so that requests overtake each other. */
  jitterMs: number
  /** `refuses`: requests fail after their latency. `hangs`: they fail after `timeoutMs`. Neither has an effect. */
  down: false | 'refuses' | 'hangs'
  /** The request fails without effect. */
  failures: number
  /** The request takes effect, but fails. */
  lostAnswers: number
  /** A put or delete fails, and takes effect up to `lateMs` afterwards, perhaps after a later request. */
  lateWrites: number
  lateMs: number
  /** One bit in the result of a get is wrong. The object stays whole. */
  damagedReads: number
  /** The faults apply only to the requests for which this is true. The latency applies to all. */
  only: (kind: RequestKind, key: string) => boolean
}

export interface MemoryStoreOptions {
  readonly clock: { after(ms: number, fn: () => void): unknown }
  readonly random: { below(limit: number): number }
  readonly url?: string
  readonly pageSize?: number
  readonly timeoutMs?: number
}

const NO_FAULTS: StoreFaults = {
  latencyMs: 0,
  jitterMs: 0,
  down: false,
  failures: 0,
  lostAnswers: 0,
  lateWrites: 0,
  lateMs: 60_000,
  damagedReads: 0,
  only: () => true
}
const CHANCE_STEPS = 1_000_000

/** What all clients of one store share. */
interface Bucket {
  readonly objects: Map<string, Buffer>
  readonly requests: Record<RequestKind, number>
  readonly bytes: { put: number; get: number }
  readonly faults: StoreFaults
  readonly holds: Set<Hold>
  lateWrites: number
}

interface Hold {
  readonly matches: StoreFaults['only']
  readonly waiting: (() => void)[]
  readonly onRequest: (key: string) => void
}

/** A purge puts zeros into packs. Of two purges that overlap, each may lack the zeros of the other. */
function mayReplace(key: string, old: Buffer | undefined, bytes: Buffer): boolean {
  if (old === undefined || old.equals(bytes)) return true
  if (!key.endsWith('.pack') || old.length !== bytes.length) return false
  return bytes.every((byte, at) => byte === old[at] || byte === 0 || old[at] === 0)
}

export class MemoryStore implements ObjectStore {
  readonly url: string
  readonly #o: MemoryStoreOptions
  readonly #bucket: Bucket
  readonly #calls = new Set<(error: Error) => void>()

  constructor(options: MemoryStoreOptions, sameAs?: MemoryStore) {
    this.url = options.url ?? 'memory://store'
    this.#o = options
    this.#bucket = sameAs
      ? sameAs.#bucket
      : {
          objects: new Map(),
          requests: { put: 0, get: 0, list: 0, delete: 0 },
          bytes: { put: 0, get: 0 },
          faults: { ...NO_FAULTS },
          holds: new Set(),
          lateWrites: 0
        }
  }

  /** A test may read, change and delete these directly. */
  get objects(): Map<string, Buffer> {
    return this.#bucket.objects
  }

  /** Of all clients, with those that failed. Each page of a listing counts. */
  get requests(): Readonly<Record<RequestKind, number>> {
    return this.#bucket.requests
  }

  get bytes(): Readonly<Bucket['bytes']> {
    return this.#bucket.bytes
  }

  /** Changes apply to the following requests of all clients. */
  get faults(): StoreFaults {
    return this.#bucket.faults
  }

  /** The failed writes that are still going to take effect. */
  get lateWrites(): number {
    return this.#bucket.lateWrites
  }

  /** Sorted. */
  keys(prefix = ''): string[] {
    return [...this.objects.keys()].filter(key => key.startsWith(prefix)).sort()
  }

  heal(): void {
    Object.assign(this.faults, NO_FAULTS)
  }

  /** Another client of the same objects, faults and counts, whose `close` ends only its own calls. */
  client(): MemoryStore {
    return new MemoryStore(this.#o, this)
  }

  /** Matching requests wait until `release` is called, and then go on, even if their client was closed meanwhile.
   *  `reached` resolves with the key of the first one. */
  hold(matches: StoreFaults['only']): { readonly reached: Promise<string>; release(): void } {
    let onRequest!: Hold['onRequest']
    const reached = new Promise<string>(resolve => (onRequest = resolve))
    const hold: Hold = { matches, waiting: [], onRequest }
    this.#bucket.holds.add(hold)
    const release = (): void => {
      this.#bucket.holds.delete(hold)
      for (const goOn of hold.waiting.splice(0)) goOn()
    }
    return { reached, release }
  }

  async put(key: string, pieces: readonly Buffer[]): Promise<void> {
    assert.match(key, /^[\w.-]+(\/[\w.-]+)*$/)
    const bytes = Buffer.concat(pieces)
    assert(mayReplace(key, this.objects.get(key), bytes), `${key} is overwritten with other bytes`)
    await this.#request('put', key, () => {
      this.#bucket.bytes.put += bytes.length
      this.objects.set(key, bytes)
    })
  }

  get(key: string, range?: ByteRange): Promise<Buffer | null> {
    return this.#request('get', key, () => {
      const whole = this.objects.get(key)
      if (whole === undefined) return null
      const bytes = Buffer.from(range ? whole.subarray(range.position, range.position + range.length) : whole)
      this.#bucket.bytes.get += bytes.length
      if (bytes.length > 0 && this.faults.only('get', key) && this.#happens(this.faults.damagedReads))
        bytes[this.#o.random.below(bytes.length)]! ^= 1 << this.#o.random.below(8)
      return bytes
    })
  }

  async *list(folder: string, startAfter = ''): AsyncGenerator<readonly StoreEntry[]> {
    const pageSize = this.#o.pageSize ?? 1000
    for (let after = startAfter; ;) {
      const page = await this.#request('list', folder, () => this.#entries(folder, after).slice(0, pageSize))
      const last = page.at(-1)
      // Reversed, because callers must not rely on the order within a page.
      yield page.map(([, entry]) => entry).reverse()
      if (last === undefined || page.length < pageSize) return
      after = last[0]
    }
  }

  async deleteObjects(keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return
    const all = [...keys]
    await this.#request('delete', all[0]!, () => {
      for (const key of all) this.objects.delete(key)
    })
  }

  /** Later calls work, so that a store outlives the brokers that use it. */
  close(): void {
    for (const end of this.#calls) end(new MoldauError('ERR_CLOSED', `${this.url} was closed`))
    this.#calls.clear()
  }

  #entries(folder: string, after: string): [string, StoreEntry][] {
    const found = new Map<string, StoreEntry>()
    for (const [key, { length }] of this.objects) {
      if (!key.startsWith(folder)) continue
      const slash = key.indexOf('/', folder.length)
      const name = key.slice(folder.length, slash < 0 ? undefined : slash)
      const place = slash < 0 ? name : `${name}/`
      if (place > after) found.set(place, { name, sizeInBytes: slash < 0 ? length : null })
    }
    return [...found].sort(([a], [b]) => (a < b ? -1 : 1))
  }

  #request<T>(kind: RequestKind, key: string, effect: () => T): Promise<T> {
    this.#bucket.requests[kind]++
    return new Promise<T>((resolve, reject) => {
      this.#calls.add(reject)
      this.#serve(kind, key, effect)
        .then(resolve, reject)
        .finally(() => this.#calls.delete(reject))
        .catch(reject)
    })
  }

  async #serve<T>(kind: RequestKind, key: string, effect: () => T): Promise<T> {
    for (const hold of [...this.#bucket.holds]) {
      if (!this.#bucket.holds.has(hold) || !hold.matches(kind, key)) continue
      hold.onRequest(key)
      await new Promise<void>(resolve => hold.waiting.push(resolve))
    }
    const { latencyMs, jitterMs } = this.faults
    const faults = this.faults.only(kind, key) ? { ...this.faults } : NO_FAULTS
    const failure = (why: string) => new MoldauError('ERR_REMOTE_STORE', `${this.url}: ${kind} ${key}: ${why}`)
    const halfMs = (latencyMs + (jitterMs > 0 ? this.#o.random.below(jitterMs + 1) : 0)) / 2
    await this.#wait(faults.down === 'hangs' ? (this.#o.timeoutMs ?? 60_000) : halfMs)
    if (faults.down) throw failure(faults.down === 'hangs' ? 'no response in time' : 'the object store is down')
    if (this.#happens(faults.failures)) throw failure('the object store has failed')
    if ((kind === 'put' || kind === 'delete') && this.#happens(faults.lateWrites)) {
      this.#bucket.lateWrites++
      this.#o.clock.after(this.#o.random.below(faults.lateMs + 1), () => {
        this.#bucket.lateWrites--
        effect()
      })
      throw failure('no response in time')
    }
    const result = effect()
    await this.#wait(halfMs)
    if (this.#happens(faults.lostAnswers)) throw failure('the connection was lost')
    return result
  }

  #happens(chance: number): boolean {
    return chance > 0 && this.#o.random.below(CHANCE_STEPS) < chance * CHANCE_STEPS
  }

  async #wait(ms: number): Promise<void> {
    if (ms > 0) await new Promise<void>(resolve => this.#o.clock.after(ms, resolve))
  }
}
