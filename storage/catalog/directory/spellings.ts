// On a file system that ignores case, `orders-0` and `Orders-0` are one directory. Of such partitions, the one that has
// used the name first keeps it, and the others stay offline until it is removed.
import { MoldauError } from '../../../protocol/failure.ts'

export interface SpellingsOptions {
  readonly ignoresCase: boolean
  /** Whether the partition has a directory, or an open log that will create one. */
  readonly isInUse: (name: string) => boolean
  /** Called once when a partition goes offline. */
  readonly onBlocked: (name: string, error: MoldauError) => void
}

export class Spellings {
  readonly #o: SpellingsOptions
  /** The partition that has taken a name most recently, by the key of the name. */
  readonly #owners = new Map<string, string>()
  readonly #blocked = new Set<string>()

  /** `found` are the partition directories as the file system spells them. */
  constructor(o: SpellingsOptions, found: Iterable<string>) {
    this.#o = o
    if (o.ignoresCase) for (const name of found) this.#owners.set(this.keyOf(name), name)
  }

  /** Equal for all names that mean the same directory. Topic names are ASCII. */
  keyOf(name: string): string {
    return this.#o.ignoresCase ? name.toLowerCase() : name
  }

  /** The partitions that are offline because another one had their directory. */
  get blocked(): ReadonlySet<string> {
    return this.#blocked
  }

  /** The reason why the partition cannot use its name, or null if it can. */
  conflictOf(name: string): MoldauError | null {
    const owner = this.#owners.get(this.keyOf(name))
    if (owner === undefined || owner === name || !this.#o.isInUse(owner)) return null
    return new MoldauError(
      'ERR_LOG_OFFLINE',
      `${name}: the file system ignores case, and the directory belongs to ${owner}; delete one of the two topics`
    )
  }

  /** Gives the name to the partition. If another partition has it, marks this one as blocked and returns the reason. */
  take(name: string): MoldauError | null {
    if (!this.#o.ignoresCase) return null
    const conflict = this.conflictOf(name)
    if (conflict === null) {
      this.#owners.set(this.keyOf(name), name)
      this.#blocked.delete(name)
    } else if (!this.#blocked.has(name)) {
      this.#blocked.add(name)
      this.#o.onBlocked(name, conflict)
    }
    return conflict
  }

  /** Called when the partition was removed. */
  forget(name: string): void {
    this.#blocked.delete(name)
    if (this.#owners.get(this.keyOf(name)) === name && !this.#o.isInUse(name)) this.#owners.delete(this.keyOf(name))
  }

  /** Returns the blocked partitions whose name has become free. They count as blocked no more. */
  takeUnblocked(): string[] {
    const free = [...this.#blocked].filter(name => this.conflictOf(name) === null)
    for (const name of free) this.#blocked.delete(name)
    return free
  }
}
