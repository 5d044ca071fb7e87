// Compares what a kafkajs application was told with the final logs. The records of a resolved send are stored, also under
// faults. Through planned changes, the group skips nothing, and an idempotent producer doubles records only at a stop.
// moldau/kafkajs does neither, also under faults.
import type { Offset } from '../../../protocol/types.ts'
import { demand } from '../world/violation.ts'

/** The values of the committed records by their offsets, for each partition. */
export type Logs = ReadonlyMap<string, ReadonlyMap<Offset, string>>

export function copiesIn(logs: Logs): Map<string, number> {
  const copies = new Map<string, number>()
  for (const log of logs.values()) for (const value of log.values()) copies.set(value, (copies.get(value) ?? 0) + 1)
  return copies
}

export interface ResolvedSend {
  readonly service: string
  /** Counts the calls. */
  readonly number: number
  readonly values: readonly string[]
  readonly isIdempotent: boolean
  /** Whether its service sends on while any number of sends are open. */
  readonly neverWaits?: boolean | undefined
  /** How many graceful shutdowns had ended when it began. */
  readonly stopsBefore?: number
  /** Where the brokers said that its batches begin. */
  readonly batches: readonly { readonly partition: string; readonly offset: Offset }[]
}

/** For this long after its reason, a rebalance may go on: a member notices it after a fetch of 5 s and a heartbeat
 *  interval of 3 s, and then waits for its other fetches. */
export const REBALANCE_MS = 15_000

const KAFKAJS_ATTEMPTS = 6

/** The value of records that differ only in their timestamps. */
export const RECURRING = 'recurring'

export class ApplicationHistory {
  /** What the administrator did last, for the messages. */
  lastChange = 'the start'
  begunStops = 0
  endedStops = 0
  readonly isLossless: boolean
  readonly #isPlanned: boolean
  readonly #isMended: boolean
  readonly #sends: (ResolvedSend & { readonly after: string; readonly metStop: boolean })[] = []
  readonly #recurring = new Map<number, string>()
  readonly #sequenced = new Map<string, { readonly service: string; readonly number: number }>()
  readonly #handled = new Map<string, Map<Offset, string>>()
  readonly #firstCommits = new Map<string, Offset>()
  readonly #memberIds = new Map<string, string>()
  /** Members that have not joined since the coordinator moved. The former one may serve them for any time. */
  #mayFollow = new Set<string>()
  #rebalanceUntilMs = Number.POSITIVE_INFINITY
  #isClosed = false

  /** `isPlanned` is true in a run without faults, and `isMended` for moldau/kafkajs. */
  constructor({ isPlanned, isMended }: { isPlanned: boolean; isMended: boolean }) {
    this.#isPlanned = isPlanned
    this.#isMended = isMended
    this.isLossless = isPlanned || isMended
  }

  /** Called before the logs are read if the clients may never come to rest. */
  close(): void {
    this.#isClosed = true
  }

  resolved(send: ResolvedSend): void {
    const metStop = this.begunStops > (send.stopsBefore ?? 0)
    if (!this.#isClosed) this.#sends.push({ ...send, after: this.lastChange, metStop })
  }

  /** Called when a send has ended of a service that has one at a time, also across its restarts. Under faults, the request
   *  of a killed process may be delayed on its way to the leader itself, as with Apache Kafka. */
  sequenced(service: string, value: string, isConfirmed: boolean): void {
    if (isConfirmed || this.#isPlanned) this.#sequenced.set(value, { service, number: this.#sequenced.size })
  }

  /** An unused timestamp, by which `nameOf` recognises a record with the value RECURRING. */
  timestampFor(name: string, nowMs: number): number {
    let timestamp = nowMs
    while (this.#recurring.has(timestamp)) timestamp++
    this.#recurring.set(timestamp, name)
    return timestamp
  }

  nameOf(value: string, timestamp: number): string {
    return value === RECURRING ? (this.#recurring.get(timestamp) ?? value) : value
  }

  handled(partition: string, offset: Offset, value: string): void {
    if (this.#isClosed) return
    const values = this.#handled.get(partition) ?? new Map<Offset, string>()
    const before = values.get(offset) ?? value
    demand(before === value, 'reads-committed', () => `${partition}: kafkajs read ${before} and ${value} at ${offset}`)
    this.#handled.set(partition, values.set(offset, value))
  }

  committed(partition: string, offset: Offset): void {
    if (!this.#firstCommits.has(partition)) this.#firstCommits.set(partition, offset)
  }

  /** Members may join until then. They may at first, and after a new coordinator or new partitions. */
  allowJoinsUntil(ms: number): void {
    this.#rebalanceUntilMs = ms
  }

  coordinatorMoved(nowMs: number): void {
    this.#mayFollow = new Set(this.#memberIds.keys())
    this.allowJoinsUntil(nowMs + REBALANCE_MS)
  }

  joined(member: string, memberId: string, nowMs: number): void {
    const before = this.#memberIds.get(member) ?? memberId
    this.#memberIds.set(member, memberId)
    if (!this.#isPlanned) return
    demand(before === memberId, 'members-sent-on', () => `${member} lost its member id after ${this.lastChange}`)
    const hasReason = this.#mayFollow.delete(member) || nowMs <= this.#rebalanceUntilMs
    demand(hasReason, 'group-stays', () => `${member} joined again after ${this.lastChange}`)
  }

  crashed(member: string, reason: string): void {
    demand(!this.#isPlanned, 'members-sent-on', () => `${member} crashed after ${this.lastChange}: ${reason}`)
  }

  checkSends(logs: Logs): void {
    const copies = copiesIn(logs)
    for (const { values, isIdempotent, neverWaits, metStop, batches, after } of this.#sends) {
      // The sends that still wait for a stopped gateway disturb the sequence numbers of those that go to the next.
      // In a long queue, that can fail each attempt of a send.
      const copiesAtStop = neverWaits ? KAFKAJS_ATTEMPTS : 2
      const mostCopies = metStop && !this.#isMended ? copiesAtStop : 1
      const mayRepeat = !isIdempotent || !this.isLossless
      for (const value of values) {
        const count = copies.get(value) ?? 0
        const isRight = count > 0 && (mayRepeat || count <= mostCopies)
        demand(isRight, 'send-whole', () => `${value} was confirmed after ${after}, and is stored ${count} times`)
      }
      for (const { partition, offset } of batches) {
        const found = logs.get(partition)?.get(offset) ?? 'nothing'
        const text = () => `${partition}: the send of ${values[0]} got offset ${offset}, where the log has ${found}`
        demand(values.includes(found), 'acked-is-committed', text)
      }
    }
    if (this.#isMended) this.#checkOrder()
    for (const [partition, log] of logs) this.#checkSequences(partition, log)
  }

  /** Under faults, only the first copy of a record counts: an attempt that the client has given up may arrive late. */
  #checkSequences(partition: string, log: ReadonlyMap<Offset, string>): void {
    const newest = new Map<string, number>()
    for (const value of this.#isPlanned ? log.values() : new Set(log.values())) {
      const send = this.#sequenced.get(value)
      if (send === undefined) continue
      const text = () => `${partition}: ${value} is stored behind a later record of its service`
      demand(send.number >= (newest.get(send.service) ?? 0), 'send-order', text)
      newest.set(send.service, send.number)
    }
  }

  #checkOrder(): void {
    const newest = new Map<string, Offset>()
    const inOrder = this.#sends.filter(each => each.isIdempotent).sort((one, other) => one.number - other.number)
    for (const { service, values, batches } of inOrder) {
      for (const { partition, offset } of batches) {
        const key = `${service} ${partition}`
        const text = () => `${partition}: the send of ${values[0]} has overtaken an earlier one`
        demand(offset > (newest.get(key) ?? -1), 'send-order', text)
        newest.set(key, offset)
      }
    }
  }

  /** The group must have got only what is in the logs, and have left no gap after its first commit. */
  checkReads(logs: Logs): void {
    for (const [partition, handled] of this.#handled) {
      const log = logs.get(partition) ?? new Map<Offset, string>()
      let highest = 0
      for (const [offset, value] of handled) {
        const text = () => `${partition}: kafkajs read ${value} at ${offset}, where the log has ${log.get(offset)}`
        demand(log.get(offset) === value, 'reads-committed', text)
        highest = Math.max(highest, offset)
      }
      const from = this.#firstCommits.get(partition) ?? highest
      const gap = [...log.keys()].find(offset => offset >= from && offset < highest && !handled.has(offset))
      demand(gap === undefined, 'nothing-skipped', () => `${partition}: the group has skipped offset ${gap}`)
    }
  }

  /** Names a record that no handler has seen, or returns null. */
  unread(logs: Logs): string | null {
    for (const [partition, log] of logs) {
      for (const [offset, value] of log) {
        if (this.#handled.get(partition)?.has(offset)) continue
        const after = this.#sends.find(each => each.values.includes(value))?.after ?? 'an error'
        return `no handler has seen offset ${offset} of ${partition}: ${value}, sent after ${after}`
      }
    }
    return null
  }
}
