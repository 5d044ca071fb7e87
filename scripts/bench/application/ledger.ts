// What an application has sent, what the cluster has stored, and what the handlers have seen. An application reports
// in lines that begin with the time in milliseconds:
//   TIME sending SEND COUNT      SEND is SERVICE:NUMBER, and its records have the values SEND:0, SEND:1, ...
//   TIME confirmed SEND
//   TIME failed SEND REASON
//   TIME handled VALUE
//   TIME joined MEMBER
//   TIME crashed MEMBER REASON

/** From `fromMs` until before `toMs`. A record belongs to the period in which its send began. */
export interface Period {
  readonly fromMs: number
  readonly toMs: number
}

export interface Counts {
  confirmed: number
  /** Confirmed, and not in the log. */
  lost: number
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
}

export interface Tally extends Counts {
  longestDelayMs: number
  /** The service of the record with the longest delay, and how long its send took. */
  slowest: string
  readonly notes: Set<string>
}

interface SentRecord {
  /** Counts the records in the order of their sends. */
  readonly rank: number
  readonly send: Send
  copies: number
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
const IDEMPOTENT = ['idempotent', 'transactional']
const MEMBERS = 2

export const NO_COUNTS: Readonly<Counts> = {
  confirmed: 0,
  lost: 0,
  skipped: 0,
  twice: 0,
  twiceIdempotent: 0,
  outOfOrder: 0,
  failedSends: 0,
  joins: 0
}

const isConfirmed = (send: Send): boolean => send.endedMs !== undefined && send.failure === undefined
const isHandled = (record: SentRecord): boolean => record.handledMs !== undefined
const isIn = ({ fromMs, toMs }: Period, ms: number): boolean => ms >= fromMs && ms < toMs

export class Ledger {
  readonly #sends = new Map<string, Send>()
  readonly #records = new Map<string, SentRecord>()
  /** The first copies of the records in each partition, in the order of the log. */
  readonly #logs = new Map<string, SentRecord[]>()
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
    else if (word === 'crashed') this.#crashes.push({ ms, reason: rest.join(' ') })
  }

  /** True if the application has reported the send of this record. */
  knows(value: string): boolean {
    return this.#records.has(value)
  }

  /** Takes the next committed record of a partition's log. */
  stored(partition: string, value: string): void {
    const record = this.#records.get(value)!
    if (++record.copies > 1) return
    if (!this.#logs.has(partition)) this.#logs.set(partition, [])
    this.#logs.get(partition)!.push(record)
  }

  storedValues(): string[] {
    return [...this.#records].flatMap(([value, { copies }]) => (copies > 0 ? [value] : []))
  }

  /** True once the whole group reads. Until then it skips records, because it begins at the ends of the logs. */
  get isWarm(): boolean {
    return new Set(this.#joins.map(each => each.member)).size === MEMBERS && this.flowsSince(this.#joins.at(-1)!.ms)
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
    for (const send of this.#sends.values()) {
      if (!isIn(period, send.beganMs)) continue
      const hasEnded = send.endedMs !== undefined && send.endedMs <= auditedMs
      if (hasEnded && isConfirmed(send)) countConfirmed(send, tally)
      else {
        tally.failedSends++
        tally.notes.add(`${send.service}: ${send.failure ?? 'a send has not ended'}`)
      }
      for (const record of send.records) countCopiesAndDelay(record, tally)
    }
    const late = [...this.#logs.values()].flatMap(overtaken)
    tally.outOfOrder = late.filter(({ send }) => isIn(period, send.beganMs)).length
    tally.joins = this.#joins.filter(({ ms }) => isIn(period, ms)).length
    for (const { ms, reason } of this.#crashes) if (isIn(period, ms)) tally.notes.add(`a consumer crashed: ${reason}`)
    return tally
  }

  #begin(name: string, beganMs: number, count: number): void {
    const send: Send = { service: name.split(':')[0]!, beganMs, records: [] }
    this.#sends.set(name, send)
    for (let index = 0; index < count; index++) {
      const record = { rank: this.#records.size, send, copies: 0 }
      send.records.push(record)
      this.#records.set(`${name}:${index}`, record)
    }
  }
}

function countConfirmed({ service, records }: Send, tally: Tally): void {
  tally.confirmed += records.length
  for (const record of records) {
    if (record.copies > 0 && isHandled(record)) continue
    const fate = record.copies === 0 ? 'lost' : 'skipped'
    tally[fate]++
    tally.notes.add(`${service}: records were ${fate}`)
  }
}

function countCopiesAndDelay({ send, copies, handledMs }: SentRecord, tally: Tally): void {
  if (copies > 1) tally.twice++
  if (copies > 1 && IDEMPOTENT.includes(send.service)) {
    tally.twiceIdempotent++
    tally.notes.add(`${send.service}: records were stored twice`)
  }
  if (handledMs === undefined || handledMs - send.beganMs <= tally.longestDelayMs) return
  tally.longestDelayMs = handledMs - send.beganMs
  tally.slowest = `${send.service}, sent in ${(send.endedMs ?? handledMs) - send.beganMs} ms`
}

function overtaken(log: readonly SentRecord[]): SentRecord[] {
  const highest = new Map<string, number>()
  return log.filter(({ rank, send }) => {
    if (!IDEMPOTENT.includes(send.service) || !isConfirmed(send)) return false
    const before = highest.get(send.service) ?? -1
    highest.set(send.service, Math.max(before, rank))
    return rank < before
  })
}
