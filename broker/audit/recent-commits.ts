// A consumer that assigns its partitions itself sends the same OffsetCommit as an administrator. It differs only in
// that it keeps committing, so this file remembers for which groups and topics each connection has recently committed.
import { crc32 } from 'node:zlib'
import type { Clock } from '../runtime/clock.ts'

/** A connection's commit for the same group and topic is logged again after this long without one. */
const RECENT_MS = 600_000
const TOPICS_OF_CONNECTION_MAX = 1000

/** A connection is identified by its signal. */
export class RecentCommits {
  readonly #clock: Clock
  readonly #lastMs = new WeakMap<AbortSignal, Map<number, number>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether a commit continues a series, which it then prolongs. Topics beyond the limit count as continued. */
  continues(connection: AbortSignal, group: string, topic: string): boolean {
    const known = this.#lastMs.get(connection)
    if (known === undefined) return false
    const key = keyOf(group, topic)
    const lastMs = known.get(key)
    if (lastMs === undefined) return known.size >= TOPICS_OF_CONNECTION_MAX
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - lastMs > RECENT_MS) return false
    known.set(key, nowMs)
    return true
  }

  /** Returns false if the series has begun already. */
  begin(connection: AbortSignal, group: string, topic: string): boolean {
    if (this.continues(connection, group, topic)) return false
    const known = this.#lastMs.get(connection) ?? new Map<number, number>()
    this.#lastMs.set(connection, known.set(keyOf(group, topic), this.#clock.monotonicMs()))
    return true
  }

  forget(connection: AbortSignal): void {
    this.#lastMs.delete(connection)
  }
}

/** A number, because the name of a group can take 32 KB. */
function keyOf(group: string, topic: string): number {
  return crc32(`${topic} ${group}`)
}
