// The measurements of recently active clients. Clients choose their ids, so both the number and the length of the keys
// are limited. A client whose measurement was dropped starts again with an unused quota.
import { createHash } from 'node:crypto'

/** A measurement is kept until at least this many other keys have been used since its last use. At most twice this
 *  number of measurements are kept. */
export const GENERATION_SIZE = 10_000
const KEY_LENGTH_MAX = 200

export class Meters<Meter> {
  readonly #create: () => Meter
  #current = new Map<string, Meter>()
  #previous = new Map<string, Meter>()

  constructor(create: () => Meter) {
    this.#create = create
  }

  of(name: string): Meter {
    const key = name.length > KEY_LENGTH_MAX ? createHash('sha256').update(name).digest('hex') : name
    const found = this.#current.get(key)
    if (found !== undefined) return found
    const meter = this.#previous.get(key) ?? this.#create()
    if (this.#current.size >= GENERATION_SIZE) {
      this.#previous = this.#current
      this.#current = new Map()
    }
    this.#current.set(key, meter)
    return meter
  }
}
