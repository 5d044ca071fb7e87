// Checks that a partition or task of a group never has two owners at once. A removed member may not know of its removal
// yet, so the checker trusts a member's claim to a partition in only two cases: while no timeout can have removed the
// member, and up to the member's last offset commit that the coordinator has accepted.
import type { Offset } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'

/** A period in which a member owned a partition. `from` and `to` are values of the logical clock `Ownership.#step`. */
interface Period {
  readonly owner: string
  readonly from: number
  /** The step at which the newest accepted commit was sent. */
  to: number
}

/** One process of a member. */
export class Owner {
  readonly name: string
  /** What this member owns, by key: partitions, active tasks, and the task copies that its Streams process hosts. */
  readonly owned = new Map<string, Period>()
  /** Before this time, the coordinator must not reassign any of the member's partitions unless the member has given
   *  them up. */
  safeUntilMs = 0

  constructor(name: string) {
    this.name = name
  }
}

export interface Commit {
  /** The offset to commit. Within a group, each commit or seek uses a larger offset than all earlier ones. */
  readonly offset: Offset
  readonly isDuringSeek: boolean
}

const PERIODS_KEPT = 8

export class Ownership {
  readonly #groupId: string
  readonly #nowMs: () => number
  readonly #owners = new Set<Owner>()
  readonly #periods = new Map<string, Period[]>()
  readonly #committed = new Map<string, Offset>()
  #step = 0
  /** The time at which the last seek ended, or Infinity while a seek is in progress. */
  #seekEndMs = Number.NEGATIVE_INFINITY

  constructor(groupId: string, nowMs: () => number) {
    this.#groupId = groupId
    this.#nowMs = nowMs
  }

  /** Called when a member gains or loses partitions or tasks. `keys` is everything that it owns now. */
  owns(owner: Owner, keys: readonly string[]): void {
    demand(new Set(keys).size === keys.length, 'one-owner', () => `${owner.name} has something twice: ${keys}`)
    for (const key of owner.owned.keys()) if (!keys.includes(key)) owner.owned.delete(key)
    for (const key of keys) {
      if (!owner.owned.has(key)) owner.owned.set(key, { owner: owner.name, from: ++this.#step, to: 0 })
    }
    if (keys.length > 0) this.#owners.add(owner)
    else {
      this.#owners.delete(owner)
      owner.safeUntilMs = 0
    }
  }

  /** Called when the current coordinator has sent a response that revokes nothing from the member. `sentMs` is the time
   *  at which the request was sent. `timeoutMs` is the shortest timeout after which the coordinator may remove a
   *  member. */
  confirmed(owner: Owner, sentMs: number, timeoutMs: number): void {
    const nowMs = this.#nowMs()
    if (owner.owned.size === 0 || sentMs < this.#seekEndMs || sentMs + timeoutMs <= nowMs) return
    owner.safeUntilMs = sentMs + timeoutMs
    for (const other of this.#owners) {
      if (other === owner || other.safeUntilMs <= nowMs) continue
      const key = [...owner.owned.keys()].find(each => other.owned.has(each))
      demand(key === undefined, 'one-owner', () => `${this.#groupId}: ${owner.name} and ${other.name} both have ${key}`)
    }
  }

  /** Called when the current coordinator has refused the id or the epoch of a member. */
  fenced({ name, safeUntilMs }: Owner): void {
    const earlyMs = Math.ceil(safeUntilMs - this.#nowMs())
    demand(earlyMs <= 0, 'member-kept', () => `${name} was fenced at least ${earlyMs} ms before its timeout`)
  }

  committing(): Commit {
    return { offset: ++this.#step, isDuringSeek: this.#seekEndMs === Number.POSITIVE_INFINITY }
  }

  committed(owner: Owner, key: string, { offset, isDuringSeek }: Commit): void {
    const period = owner.owned.get(key) as Period
    period.to = offset
    this.#addPeriod(key, period)
    if (!isDuringSeek) this.#committed.set(key, Math.max(this.leastOffsetOf(key), offset))
  }

  /** Called before a seek is sent. A seek removes all members. Returns the offset to seek to. */
  seeking(): Offset {
    this.#seekEndMs = Number.POSITIVE_INFINITY
    for (const owner of this.#owners) owner.safeUntilMs = 0
    return ++this.#step
  }

  moved(keys: readonly string[], offset: Offset): void {
    this.#seekEndMs = this.#nowMs()
    for (const key of keys) {
      // `from` is deliberately greater than `to`, so that this period overlaps only the periods that began before the
      // seek and ended after the seek.
      this.#addPeriod(key, { owner: 'a seek', from: ++this.#step, to: offset })
      this.#committed.set(key, offset)
    }
  }

  /** The lowest committed offset that the coordinator may return to a request that is sent now. */
  leastOffsetOf(key: string): Offset {
    return this.#committed.get(key) ?? -1
  }

  #addPeriod(key: string, period: Period): void {
    const others = (this.#periods.get(key) ?? []).filter(each => each !== period)
    const other = others.find(({ from, to }) => from < period.to && period.from < to)
    demand(
      other === undefined,
      'one-owner',
      () => `${this.#groupId}: ${period.owner} and ${other?.owner} have committed ${key} as owners at the same time`
    )
    this.#periods.set(key, [...others.slice(-PERIODS_KEPT), period])
  }
}
