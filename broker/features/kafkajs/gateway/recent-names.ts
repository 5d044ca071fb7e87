// A set of the names of clients that forgets its oldest ones. Pure.
import type { ClientName } from '../clients/client.ts'
import { textOf } from './choice.ts'

const NAMES_MAX = 1000
const NAME_LENGTH_MAX = 300

const keyOf = (name: ClientName): string => textOf(name).slice(0, NAME_LENGTH_MAX)

export class RecentNames {
  /** Oldest first. */
  readonly #keys = new Set<string>()

  add(name: ClientName): void {
    this.#keys.delete(keyOf(name))
    this.#keys.add(keyOf(name))
    if (this.#keys.size > NAMES_MAX) this.#keys.delete(this.#keys.values().next().value!)
  }

  delete(name: ClientName): void {
    this.#keys.delete(keyOf(name))
  }

  has(name: ClientName): boolean {
    return this.#keys.has(keyOf(name))
  }
}
