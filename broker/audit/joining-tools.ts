// The admin client of kafkajs moves a group as a member of it: it makes sure that the group is empty, joins, and commits
// once for each partition. Consumers do not look first, and one that does costs only a line for each partition.
import { crc32 } from 'node:zlib'
import type { Clock } from '../runtime/clock.ts'

/** A member's first commit may be an offset reset if its connection has seen the group empty within this time. */
const JOIN_MS = 60_000
/** A tool may move several groups at once, and a monitor looks at all. */
const GROUPS_OF_CONNECTION_MAX = 100

interface Look {
  readonly atMs: number
  readonly moved: Set<string>
}

/** A connection is identified by its signal. */
export class JoiningTools {
  readonly #clock: Clock
  /** By the checksum of the group's name, which can take 32 KB. */
  readonly #looks = new WeakMap<AbortSignal, Map<number, Look>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  sawEmpty(connection: AbortSignal, group: string): void {
    const looks = this.#looks.get(connection) ?? new Map<number, Look>()
    const key = crc32(group)
    looks.delete(key)
    if (looks.size >= GROUPS_OF_CONNECTION_MAX) looks.delete(looks.keys().next().value!)
    this.#looks.set(connection, looks.set(key, { atMs: this.#clock.monotonicMs(), moved: new Set() }))
  }

  /** The partitions whose commits are logged already; the caller adds to them. Null for an ordinary member. */
  movedBy(connection: AbortSignal, group: string): Set<string> | null {
    const look = this.#looks.get(connection)?.get(crc32(group))
    return look !== undefined && this.#clock.monotonicMs() - look.atMs <= JOIN_MS ? look.moved : null
  }
}
