// The lag of the groups that this broker coordinates during the last hour, for the console's charts.
import { HISTORY_MS } from './traffic-history.ts'

export interface TopicLag {
  readonly name: string
  readonly lag: number
  /** The age of the oldest unread record; -1 if it is not known. */
  readonly behindMs: number
}

export class LagHistory {
  #groups = new Map<string, readonly { readonly atMs: number; readonly topics: readonly TopicLag[] }[]>()

  /** Adds a measurement of all groups at a monotonic time, and forgets every other group. */
  add(measured: ReadonlyMap<string, readonly TopicLag[]>, nowMs: number): void {
    const before = this.#groups
    this.#groups = new Map()
    for (const [group, topics] of measured) {
      const kept = (before.get(group) ?? []).filter(each => nowMs - each.atMs <= HISTORY_MS)
      this.#groups.set(group, [...kept, { atMs: nowMs, topics }])
    }
  }

  /** The oldest measurement comes first. */
  of(group: string, nowMs: number): { readonly ageMs: number; readonly topics: readonly TopicLag[] }[] {
    return (this.#groups.get(group) ?? []).map(({ atMs, topics }) => ({ ageMs: Math.round(nowMs - atMs), topics }))
  }
}
