// The commits that are written but not acknowledged. Their syncs end in any order. Invariant: a commit is acknowledged
// only when its own sync and those of all earlier commits have succeeded, because a replay ends at a missing commit.
import assert from 'node:assert/strict'

export class CommitOrder<Commit> {
  readonly #open: { readonly commit: Commit; isSynced: boolean }[] = []
  #hasFailed = false

  get size(): number {
    return this.#open.length
  }

  add(commit: Commit): void {
    assert(!this.#hasFailed, 'no commit follows a failure')
    this.#open.push({ commit, isSynced: false })
  }

  /** Returns the commits that can be acknowledged now, the oldest first. */
  synced(commit: Commit): Commit[] {
    if (this.#hasFailed) return []
    const own = this.#open.find(each => each.commit === commit)
    assert(own?.isSynced === false)
    own.isSynced = true
    const durable: Commit[] = []
    while (this.#open[0]?.isSynced) durable.push(this.#open.shift()!.commit)
    return durable
  }

  /** Returns all open commits. Each of them has failed, because an error does not tell whose pages were lost. */
  fail(): Commit[] {
    this.#hasFailed = true
    return this.#open.splice(0).map(each => each.commit)
  }
}
