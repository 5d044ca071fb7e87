// What an application has sent, what the cluster has stored, and what the handlers have seen. An application reports
// in lines that begin with the time in milliseconds:
//   TIME sending SEND COUNT      SEND is SERVICE:NUMBER, and its records have the values SEND:0, SEND:1, ...
//   TIME confirmed SEND
//   TIME failed SEND REASON
//   TIME handled VALUE
//   TIME joined MEMBER
//   TIME crashed MEMBER REASON
import { type Violation, violationsOf } from '../../harness/ledger.ts'

/** From `fromMs` until before `toMs`. A record belongs to the period in which its send began. */
export interface Period {
  readonly fromMs: number
  readonly toMs: number
}

export interface Counts {
  confirmed: number
  /** Confirmed, and not in the log. */
  lost: number
  /** Those of `lost` that were the only record of their send. */
  lostSingles: number
  /** Confirmed and in the log, and no handler has seen it. */
  skipped: number
  /** In the log more than once. A plain producer may cause that by a retry. */
  twice: number
  /** Those of `twice` whose producer is idempotent or transactional. */
  twiceIdempotent: number
  /** Confirmed to an idempotent or transactional producer, and stored after one that it sent later. */
  outOfOrder: number
  failedSends: number
  joins: number
  crashes: number
}

export interface Tally extends Counts {
  longestDelayMs: number
  /** The service of the record with the longest delay, and how long its send took. */
  slowest: string
  readonly notes: Set<string>
}

interface SentRecord {
  readonly value: string
  /** Counts the records in the order of their sends. */
  readonly rank: number
  readonly send: Send
  /** The partition of its first copy, once that has been read. */
  partition?: string
  handledMs?: number
}

interface Send {
  readonly service: string
  readonly beganMs: number
  readonly records: SentRecord[]
  endedMs?: number
  failure?: string
}

/** Services that send only when they are told to. */
const OCCASIONAL = ['rare', 'quiet', 'new']
const IDEMPOTENT = ['idempotent', 'idempotent-awaited', 'idempotent-concurrent', 'transactional']
const MEMBERS = ['first', 'second']

export const NO_COUNTS: Readonly<Counts> = {
  confirmed: 0,
  lost: 0,
  lostSingles: 0,
  skipped: 0,
  twice: 0,
  twiceIdempotent: 0,
  outOfOrder: 0,
  failedSends: 0,
  joins: 0,
  crashes: 0
}

const isConfirmed = (send: Send): boolean => send.endedMs !== undefined && send.failure === undefined
const isHandled = (record: SentRecord): boolean => record.handledMs !== undefined
const isIdempotent = ({ send }: SentRecord): boolean => IDEMPOTENT.includes(send.service)
const isIn = ({ fromMs, toMs }: Period, ms: number): boolean => ms >= fromMs && ms < toMs

export class Reports {
  readonly #sends = new Map<string, Send>()
  readonly #records = new Map<string, SentRecord>()
  /** The first copies of the records in each partition, in the order of the log. */
  readonly #logs = new Map<string, SentRecord[]>()
  /** The values of all copies, in the order in which they were read. */
  readonly #stored: string[] = []
  readonly #joins: { readonly ms: number; readonly member: string }[] = []
  readonly #crashes: { readonly ms: number; readonly reason: string }[] = []

  /** Takes a line of the application. */
  report(line: string): void {
    const [time, word, name = '', ...rest] = line.split(' ')
    const ms = Number(time)
    if (word === 'sending') this.#begin(name, ms, Number(rest[0]))
    else if (word === 'confirmed') this.#sends.get(name)!.endedMs = ms
    else if (word === 'failed') Object.assign(this.#sends.get(name)!, { endedMs: ms, failure: rest.join(' ') })
    else if (word === 'handled') this.#records.get(name)!.handledMs ??= ms
    else if (word === 'joined') this.#joins.push({ ms, member: name })
    else if (word === 'crashed') this.#crashes.push({ ms, reason: `${name}: ${rest.join(' ')}` })
  }

  /** True if the application has reported the send of this record. */
  knows(value: string): boolean {
    return this.#records.has(value)
  }

  /** Takes the next committed record of a partition's log. */
  stored(partition: string, value: string): void {
    const record = this.#records.get(value)!
    this.#stored.push(value)
    if (record.partition !== undefined) return
    record.partition = partition
    if (!this.#logs.has(partition)) this.#logs.set(partition, [])
    this.#logs.get(partition)!.push(record)
  }

  storedValues(): string[] {
    return [...new Set(this.#stored)]
  }

  hasJoined(member: string): boolean {
    return this.#joins.some(each => each.member === member)
  }

  /** True once all consumers read. Until then they skip records, because they begin at the ends of the logs. */
  get isWarm(): boolean {
    return MEMBERS.every(each => this.hasJoined(each)) && this.flowsSince(this.#joins.at(-1)!.ms)
  }

  haveSendsEnded(beforeMs: number): boolean {
    return [...this.#sends.values()].every(each => each.beganMs >= beforeMs || each.endedMs !== undefined)
  }

  /** True if all earlier sends have ended, and a later send of each steady service was handled whole. */
  flowsSince(ms: number): boolean {
    const sends = [...this.#sends.values()]
    if (sends.length === 0 || !this.haveSendsEnded(ms)) return false
    const through = sends.filter(each => each.beganMs >= ms && each.records.every(isHandled))
    const flowing = new Set([...OCCASIONAL, ...through.map(each => each.service)])
    return sends.every(each => flowing.has(each.service))
  }

  /** True if a stored record of the period may still be handled: the group has not passed it. */
  awaitsHandler(period: Period): boolean {
    return [...this.#logs.values()].some(log =>
      log.slice(log.findLastIndex(isHandled) + 1).some(({ send }) => isIn(period, send.beganMs))
    )
  }

  /** `auditedMs` is when the last reading of the logs began. Sends that had not ended by then cannot be judged. */
  tally(period: Period, auditedMs: number): Tally {
    const tally: Tally = { ...NO_COUNTS, longestDelayMs: 0, slowest: '', notes: new Set() }
    const acknowledged: SentRecord[] = []
    for (const send of this.#sends.values()) {
      if (!isIn(period, send.beganMs)) continue
      const hasEnded = send.endedMs !== undefined && send.endedMs <= auditedMs
      if (hasEnded && isConfirmed(send)) acknowledged.push(...send.records)
      else {
        tally.failedSends++
        tally.notes.add(`${send.service}: ${send.failure ?? 'a send has not ended'}`)
      }
      for (const record of send.records) noteDelay(record, tally)
    }
    this.#countViolations(period, acknowledged, tally)
    tally.joins = this.#joins.filter(({ ms }) => isIn(period, ms)).length
    const crashes = this.#crashes.filter(({ ms }) => isIn(period, ms))
    tally.crashes = crashes.length
    for (const { reason } of crashes) tally.notes.add(`a consumer crashed: ${reason}`)
    return tally
  }

  #countViolations(period: Period, acknowledged: readonly SentRecord[], tally: Tally): void {
    const recordOf = (value: string) => this.#records.get(value)!
    const violations = violationsOf({
      log: this.#stored.entries(),
      acknowledged,
      orderOf: value => orderOf(recordOf(value))
    })
    const recordsThatWere = (kind: Violation<string>['kind']) => {
      const records = violations.filter(each => each.kind === kind).map(({ value }) => recordOf(value!))
      return [...new Set(records)].filter(({ send }) => isIn(period, send.beganMs))
    }
    const countAndNote = (what: string, records: readonly SentRecord[]) => {
      for (const { send } of records) tally.notes.add(`${send.service}: records were ${what}`)
      return records.length
    }
    const lost = recordsThatWere('lost')
    const duplicated = recordsThatWere('duplicated')
    const skipped = acknowledged.filter(each => each.partition !== undefined && !isHandled(each))
    tally.confirmed = acknowledged.length
    tally.lost = countAndNote('lost', lost)
    tally.lostSingles = lost.filter(({ send }) => send.records.length === 1).length
    tally.skipped = countAndNote('skipped', skipped)
    tally.twice = duplicated.length
    tally.twiceIdempotent = countAndNote('stored twice', duplicated.filter(isIdempotent))
    tally.outOfOrder = recordsThatWere('reordered').length
  }

  #begin(name: string, beganMs: number, count: number): void {
    const send: Send = { service: name.split(':')[0]!, beganMs, records: [] }
    this.#sends.set(name, send)
    for (let index = 0; index < count; index++) {
      const record = { value: `${name}:${index}`, rank: this.#records.size, send }
      send.records.push(record)
      this.#records.set(record.value, record)
    }
  }
}

function noteDelay({ send, handledMs }: SentRecord, tally: Tally): void {
  if (handledMs === undefined || handledMs - send.beganMs <= tally.longestDelayMs) return
  tally.longestDelayMs = handledMs - send.beganMs
  tally.slowest = `${send.service}, sent in ${(send.endedMs ?? handledMs) - send.beganMs} ms`
}

function orderOf(record: SentRecord): { producer: string; sequence: number } | undefined {
  if (!isIdempotent(record) || !isConfirmed(record.send)) return undefined
  return { producer: `${record.send.service} in ${record.partition}`, sequence: record.rank }
}
