// The measurements of recently active clients. Clients choose their ids, so both the number and the length of the keys
// are limited. A client whose measurement was dropped starts again with an unused quota.
import { createHash } from 'node:crypto'
import { MemoryLimit } from '../../protocol/memory-limit.ts'

/** A measurement is kept until at least this many other keys have been used since its last use, unless memory is
 *  short. At most twice this number of measurements are kept. */
export const GENERATION_SIZE = 10_000
const KEY_LENGTH_MAX = 200
/** A measurement with its key and eleven samples. */
const METER_BYTES = 1200
/** Five kinds of quotas share the memory limit, and each has two generations. */
const GENERATIONS = 10

export class Meters<Meter> {
  readonly #create: () => Meter
  readonly #limit: MemoryLimit
  readonly #generationSize: number
  #current = new Map<string, Meter>()
  #previous = new Map<string, Meter>()

  constructor(create: () => Meter, limit: MemoryLimit = new MemoryLimit()) {
    this.#create = create
    this.#limit = limit
    this.#generationSize = Math.min(GENERATION_SIZE, limit.maxBytes / GENERATIONS / METER_BYTES)
  }

  of(name: string): Meter {
    const key = name.length > KEY_LENGTH_MAX ? createHash('sha256').update(name).digest('hex') : name
    const found = this.#current.get(key)
    if (found !== undefined) return found
    const meter = this.#previous.get(key) ?? this.#create()
    if (this.#current.size >= this.#generationSize) {
      if (this.#previous.size > 0)
        this.#limit.reached('the usage of clients that were not active recently is forgotten')
      this.#limit.usedBytes -= this.#previous.size * METER_BYTES
      this.#previous = this.#current
      this.#current = new Map()
    }
    this.#current.set(key, meter)
    this.#limit.usedBytes += METER_BYTES
    return meter
  }
}
