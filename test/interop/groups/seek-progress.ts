// Compares what the members of a group read and commit with the target offset of a seek. Performs no I/O; the caller
// passes in the current time.
import { type GroupRecord, isSeekGeneration } from '../../../broker/groups/state/records.ts'
import type { ReadRange } from './group-members.ts'

/** Tracks what the members of one group read. Each member has one partition. */
export class Progress {
  readonly #members: number
  /** For each partition, the offset that its member will read next unless a seek moves it. */
  readonly #next = new Map<number, number>()
  #place = 0
  #previousPlace = 0
  #beganMs = 0
  /** For each partition, the time from the seek until the record at the target offset was read. */
  #continued = new Map<number, number>()
  /** For each member, the time from the seek until it read its first record at the new position. */
  #returned = new Map<string, number>()
  readonly faults: string[] = []

  constructor(members: number) {
    this.#members = members
  }

  /** True if every partition was read up to this offset. */
  hasReached(offset: number): boolean {
    return this.#next.size === this.#members && [...this.#next.values()].every(next => next >= offset)
  }

  /** Called before a seek. */
  begin(place: number, nowMs: number): void {
    this.#previousPlace = this.#place
    this.#place = place
    this.#beganMs = nowMs
    this.#continued = new Map()
    this.#returned = new Map()
  }

  read({ member, partition, first, last }: ReadRange, nowMs: number): void {
    const next = this.#next.get(partition) ?? this.#place
    const afterMs = nowMs - this.#beganMs
    this.#next.set(partition, last + 1)
    if (first === this.#place && !this.#continued.has(partition)) this.#continued.set(partition, afterMs)
    const hasContinued = this.#continued.has(partition)
    if (hasContinued && !this.#returned.has(member)) this.#returned.set(member, afterMs)
    // After a rebalance, a member reads again what the previous owner of the partition has read and not committed.
    const from = hasContinued ? this.#place : this.#previousPlace
    if (first === this.#place || (first >= from && first <= next)) return
    this.faults.push(`${member} read partition ${partition} from ${first} on, expected ${this.#place} or ${next}`)
  }

  /** The time from the seek until all members and partitions had resumed at the target offset. Undefined until all have
   *  resumed. */
  get slowestMs(): number | undefined {
    if (this.#continued.size < this.#members || this.#returned.size < this.#members) return undefined
    return Math.max(...this.#continued.values(), ...this.#returned.values())
  }

  toString(): string {
    const list = (times: ReadonlyMap<unknown, number>): string =>
      [...times].map(([name, afterMs]) => `${name} after ${Math.round(afterMs)} ms`).join(', ')
    return [
      `seek to ${this.#place}: partitions ${list(this.#continued)}; members ${list(this.#returned)}`,
      `next offsets: ${[...this.#next].map(each => each.join(': ')).join(', ')}`,
      ...this.faults
    ].join('\n')
  }
}

/** Returns the commits that undid a seek, from all records of the group in the order of the log. Between two seeks, the
 *  committed offset of a partition only increases. A seek stores one offset for each partition, then a generation
 *  that has a protocol but no members, or the new states of the members of a consumer group. */
export function undoneSeeks(records: readonly GroupRecord[], partitions: number): readonly string[] {
  const undone: string[] = []
  const committed = new Map<number, number>()
  for (const [index, record] of records.entries()) {
    if (record.kind !== 'offset' || record.value === null) continue
    const isOfSeek = records.slice(index + 1, index + 1 + partitions).some(isSeek)
    const { partition, value } = record
    const before = committed.get(partition) ?? 0
    if (value.offset < before && !isOfSeek) undone.push(`partition ${partition}: ${value.offset} after ${before}`)
    committed.set(partition, value.offset)
  }
  return undone
}

const isSeek = (record: GroupRecord): boolean =>
  record.kind === 'assigned' || (record.kind === 'group' && record.value !== null && isSeekGeneration(record.value))
