// The object store of a simulated cluster, and its faults. A request takes effect even if its process has been paused or
// has ended meanwhile, but the response reaches only a process that runs.

import type { BrokerOptions } from '../../../broker/broker.ts'
import { PURGED_FOLDER } from '../../../broker/features/backup/stored/snapshots.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { MemoryStore, type StoreFaults } from '../../../storage/store/memory-store.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import type { StoreFault } from './fault-kinds.ts'
import type { SimProcess } from './process.ts'
import { Violation } from './violation.ts'

/** So small that lists are written, merged and cut within a minute. */
const LIST_LIMITS = { inlineMax: 2, listSegments: 3, listsMax: 3 }
const HEALTHY: Partial<StoreFaults> = { latencyMs: 4, jitterMs: 30, lateMs: 20_000 }
/** In half of the runs, a few requests fail at any time. */
const UNRELIABLE: Partial<StoreFaults> = { failures: 0.01, lostAnswers: 0.01, lateWrites: 0.01, damagedReads: 0.01 }

function effectOf(kind: StoreFault, dice: number): Partial<StoreFaults> {
  const chance = dice % 2 === 0 ? 0.3 : 1
  switch (kind) {
    case 'store-slow':
      return { latencyMs: 200, jitterMs: 4000 }
    case 'store-down':
      return { down: dice % 2 === 0 ? 'refuses' : 'hangs' }
    case 'store-lost-answers':
      return { lostAnswers: chance }
    case 'store-late-writes':
      return { lateWrites: chance }
    case 'store-damaged-reads':
      return { damagedReads: chance }
  }
}

export class SimStore {
  readonly bucket: MemoryStore
  readonly #onViolation: (violation: Violation) => void
  readonly #active = new Set<Partial<StoreFaults>>()
  /** The checksum of everything that was ever sent under a key. */
  readonly #sent = new Map<string, number>()
  readonly #purged = new Set<string>()
  #isUnreliable = false

  /** `process` must live as long as the run. */
  constructor({ clock, random }: SimProcess, onViolation: (violation: Violation) => void) {
    this.bucket = new MemoryStore({ clock, random, pageSize: 20, timeoutMs: 8000 })
    this.#onViolation = onViolation
    this.#apply()
  }

  setUnreliable(isUnreliable: boolean): void {
    this.#isUnreliable = isUnreliable
    this.#apply()
  }

  /** Returns the function that ends the fault. */
  fail(kind: StoreFault, dice: number): () => void {
    const effect = effectOf(kind, dice)
    this.#active.add(effect)
    this.#apply()
    return () => {
      this.#active.delete(effect)
      this.#apply()
    }
  }

  #apply(): void {
    this.bucket.heal()
    Object.assign(this.bucket.faults, HEALTHY, this.#isUnreliable ? UNRELIABLE : {}, ...this.#active)
  }

  /** `onChange` is called when the request is sent. */
  optionsFor(
    process: SimProcess,
    onChange?: (kind: 'put' | 'delete', key: string) => void
  ): Pick<BrokerOptions, 'store' | 'listLimits'> {
    const client = this.bucket.client()
    const delivered = <T>(response: Promise<T>): Promise<T> =>
      new Promise(resolve => {
        const deliver = (): void => process.run('io', () => resolve(response))
        response.then(deliver, deliver)
      })
    const store: ObjectStore = {
      url: client.url,
      put: (key, pieces) => {
        this.#checkUnchanged(key, pieces)
        onChange?.('put', key)
        return delivered(client.put(key, pieces))
      },
      get: (key, range) => delivered(client.get(key, range)),
      async *list(folder, after) {
        const pages = client.list(folder, after)
        for (let page = await delivered(pages.next()); !page.done; page = await delivered(pages.next()))
          yield page.value
      },
      deleteObjects: keys => {
        for (const key of keys) onChange?.('delete', key)
        return delivered(client.deleteObjects(keys))
      },
      close: () => client.close()
    }
    return { store, listLimits: LIST_LIMITS }
  }

  #checkUnchanged(key: string, pieces: readonly Buffer[]): void {
    if (key.startsWith(PURGED_FOLDER)) this.#purged.add(key.slice(PURGED_FOLDER.length))
    const bytes = Buffer.concat(pieces)
    for (const [topicId, position, length] of key.endsWith('.pack') ? recordsInPack(bytes) : []) {
      const records = bytes.subarray(position, position + length)
      const isErased = this.#purged.has(topicId) && records.every(each => each === 0)
      if (!isErased) this.#checkSame(`${key} from byte ${position}`, records)
      records.fill(0)
    }
    this.#checkSame(key, bytes)
  }

  #checkSame(name: string, bytes: Buffer): void {
    const checksum = crc32c(bytes)
    if ((this.#sent.get(name) ?? checksum) === checksum) this.#sent.set(name, checksum)
    else this.#onViolation(new Violation('objects-unchanged', `${name} is written again with other bytes`))
  }
}

function recordsInPack(pack: Buffer): [topicId: string, position: number, length: number][] {
  const end = pack.length - Uint32Array.BYTES_PER_ELEMENT
  return JSON.parse(pack.toString('utf8', pack.indexOf('\n', end - pack.readUInt32BE(end)), end))
}
