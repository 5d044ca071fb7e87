// What one run of `moldau consume` owes. It prints each acknowledged record, says that it was deleted, or fails.
import type { Reading } from '../plan/plan.ts'
import { BROKER_SIDE_SESSION_MS } from '../plan/times.ts'
import type { Machine } from '../process/machine.ts'
import { METADATA_POLL_MS, RESUME_MS, TICK_MS } from './group.ts'
import { type Acknowledged, keyOf } from './ledger.ts'
import { seconds } from './promises.ts'

interface Debt {
  readonly record: Acknowledged
  /** On the clock `#idleMs`. */
  sinceMs: number
  isDeleted: boolean
}

export class Printed {
  /** From then on, the command knows where the logs began. */
  hasFetched = false
  hasReportedDeletion = false
  readonly #machine: Machine
  readonly #part: Reading
  readonly #startedMs: number
  readonly #values = new Set<string>()
  /** By partition and value. */
  readonly #owed = new Map<number, Map<string, Debt>>()
  readonly #offsets = new Map<number, number>()
  /** Advances only while the command could read. */
  #idleMs = 0
  #disturbedMs = 0
  #hasPrintedDebt = false

  constructor(machine: Machine, part: Reading) {
    const { ledger, nowMs } = machine.site
    this.#machine = machine
    this.#part = part
    this.#startedMs = nowMs
    for (const record of ledger.recordsOf(part.topic)) this.#owe(record)
    // Once the topic is being replaced, it cannot be told what its retention had deleted.
    for (const debt of this.#debts) this.#noteIfDeleted(debt)
    if (part.follows) ledger.listeners.push(record => record.topic === part.topic && this.#owe(record))
  }

  get isSameTopic(): boolean {
    return this.#machine.site.ledger.isSameSince(this.#part.topic, this.#startedMs)
  }

  get isDone(): boolean {
    return this.#debts.every(each => each.isDeleted)
  }

  get #debts(): Debt[] {
    return [...this.#owed.values()].flatMap(each => [...each.values()])
  }

  #owe(record: Acknowledged): void {
    if (this.#values.has(record.value) || this.#machine.isDead) return
    if (!this.#owed.has(record.partition)) this.#owed.set(record.partition, new Map())
    this.#owed.get(record.partition)!.set(record.value, { record, sinceMs: this.#idleMs, isDeleted: false })
  }

  add(partition: number, offset: number, value: string): void {
    const { site } = this.#machine
    const before = this.#offsets.get(partition) ?? -1
    const owed = this.#owed.get(partition)
    if (site.ledger.uncommitted.has(value)) this.#fail(`has printed the uncommitted ${value}`)
    if (offset <= before && this.isSameTopic && !this.#part.hasGroup) this.#fail(`has gone back to ${value}`)
    this.#offsets.set(partition, offset)
    this.#values.add(value)
    if (owed?.delete(value)) this.#hasPrintedDebt = true
    if (offset > before + 1 && this.isSameTopic)
      for (const debt of owed?.values() ?? []) if (debt.record.offset < offset) this.#passOver(debt)
  }

  #passOver(debt: Debt): void {
    const { record } = debt
    this.#noteIfDeleted(debt)
    if (!debt.isDeleted || !this.hasReportedDeletion)
      this.#fail(`has passed over ${record.value} (${keyOf(record)}@${record.offset}) in silence`)
    this.#owed.get(record.partition)!.delete(record.value)
  }

  #noteIfDeleted(debt: Debt): void {
    const { site } = this.#machine
    const { record } = debt
    if (!site.ledger.isSameSince(record.topic, record.sentMs)) return
    debt.isDeleted ||= record.offset < site.logStartOf(record)
  }

  /** Called for each of its fetches. What is deleted before the first may not be in its range. */
  fetches(): void {
    if (this.hasFetched) return
    this.hasFetched = true
    for (const debt of this.#debts) {
      this.#noteIfDeleted(debt)
      if (debt.isDeleted) this.#owed.get(debt.record.partition)!.delete(debt.record.value)
    }
  }

  /** An export has ended with the exit code 0. */
  exported(): void {
    this.fetches()
    // It may have begun with the new topic.
    if (!this.isSameTopic && !this.#hasPrintedDebt) return
    const [missing] = this.#debts
    if (missing !== undefined) this.#fail(`has succeeded without ${missing.record.value}`)
  }

  tick(): void {
    const machine = this.#machine
    const { site } = machine
    if (!this.#part.follows) return
    if (!site.isServing || machine.isCutOff) this.#disturbedMs = this.#idleMs
    else if (!machine.transfer.isExcused) this.#idleMs += TICK_MS
    // After a lost response, the coordinator waits for the member's former self.
    const mostMs = METADATA_POLL_MS + RESUME_MS + (this.#part.hasGroup ? BROKER_SIDE_SESSION_MS : 0)
    for (const debt of this.#debts) {
      const { record } = debt
      if (!site.ledger.isSameSince(record.topic, record.sentMs)) this.#owed.get(record.partition)!.delete(record.value)
      this.#noteIfDeleted(debt)
      if (debt.isDeleted || record.offset >= (site.leaderOf(record)?.lastStableOffset ?? 0)) debt.sinceMs = this.#idleMs
      const waitedMs = this.#idleMs - Math.max(debt.sinceMs, this.#disturbedMs)
      if (waitedMs > mostMs)
        this.#fail(`has not printed ${record.value} (${keyOf(record)}@${record.offset}) in ${seconds(waitedMs)}`)
    }
  }

  #fail(what: string): void {
    this.#machine.site.fail('consume-whole', `${this.#machine.name} ${what}`)
  }
}
