// The records whose sends have resolved, and their comparison with the logs.
import type { Site } from '../site.ts'

export interface Place {
  readonly topic: string
  readonly partition: number
}

export interface Acknowledged extends Place {
  readonly offset: number
  /** Unique in the run. */
  readonly value: string
  readonly sentMs: number
  /** Names an idempotent producer. */
  readonly producer: string | undefined
}

export const keyOf = ({ topic, partition }: Place): string => `${topic}-${partition}`

export class Ledger {
  /** The values of the transactions that the application has not tried to commit. */
  readonly uncommitted = new Set<string>()
  readonly listeners: ((record: Acknowledged) => void)[] = []
  readonly #site: Site
  readonly #records = new Map<string, Acknowledged[]>()
  /** When each topic was last created. Infinite while it is being replaced. */
  readonly #createdMs = new Map<string, number>()
  readonly #newest = new Map<string, Acknowledged>()

  constructor(site: Site) {
    this.#site = site
  }

  recordsOf(topic: string): readonly Acknowledged[] {
    return this.#records.get(topic) ?? []
  }

  /** Whether the topic has been the same since that time. */
  isSameSince(topic: string, sinceMs: number): boolean {
    return sinceMs > (this.#createdMs.get(topic) ?? -1)
  }

  deleting(topic: string): void {
    this.#records.delete(topic)
    this.#createdMs.set(topic, Number.POSITIVE_INFINITY)
  }

  created(topic: string): void {
    this.#createdMs.set(topic, this.#site.nowMs)
  }

  add(record: Acknowledged): void {
    if (!this.isSameSince(record.topic, record.sentMs)) return
    if (!this.#records.has(record.topic)) this.#records.set(record.topic, [])
    this.#records.get(record.topic)!.push(record)
    if (record.producer !== undefined) this.#checkOrder(record)
    for (const each of this.listeners) each(record)
  }

  #checkOrder(record: Acknowledged): void {
    const key = `${record.producer} ${keyOf(record)} ${this.#createdMs.get(record.topic)}`
    const before = this.#newest.get(key) ?? record
    if ((record.sentMs - before.sentMs) * (record.offset - before.offset) < 0)
      this.#site.fail('send-stored', `${record.value} and ${before.value} are stored in the wrong order`)
    this.#newest.set(key, record)
  }

  /** `log` has the committed values of a partition by offset. */
  verify(place: Place, log: ReadonlyMap<number, string>, startOffset: number): void {
    const copies = new Map<string, number>()
    for (const value of log.values()) copies.set(value, (copies.get(value) ?? 0) + 1)
    for (const { partition, offset, value, producer } of this.recordsOf(place.topic)) {
      if (partition !== place.partition || offset < startOffset) continue
      if (log.get(offset) !== value)
        this.#site.fail('send-stored', `${value} got offset ${offset} of ${keyOf(place)}, which has ${log.get(offset)}`)
      if (producer !== undefined && copies.get(value) !== 1)
        this.#site.fail('send-stored', `${value} of an idempotent producer is stored ${copies.get(value)} times`)
    }
    for (const value of copies.keys())
      if (this.uncommitted.has(value)) this.#site.fail('exactly-once', `${value} is committed without a commit()`)
  }
}
