// What a group owes, and whether it keeps up. A record is owed if the manual promises it to the group. The time that it
// waits counts only while nothing excuses the wait.
import type { ConsumerStatus } from '../../../../clients/kafkajs/options.ts'
import { type Consuming, DEAD_LETTERS, LATE_TOPIC, RECEIPTS, type Service, TOPICS } from '../plan/plan.ts'
import { offsetsRetentionMsOf, timesOf } from '../plan/times.ts'
import { RECOVERY_MS, type Site } from '../site.ts'
import { CommittedOffsets } from './commits.ts'
import { type Acknowledged, keyOf, type Place } from './ledger.ts'
import { seconds } from './promises.ts'
import type { Transfer } from './transfer.ts'

export const TICK_MS = 500
export const RESUME_MS = 16_000
/** An idle consumer asks for metadata this often. */
export const METADATA_POLL_MS = 15_000

export interface Member {
  readonly name: string
  /** Cut off, frozen or stopping. */
  readonly isAbsent: boolean
  /** A handler or callback is running, or the application has paused a partition. */
  readonly isBusy: boolean
  /** The start of its oldest running handler or callback, or else the present. */
  readonly workingSinceMs: number
  readonly transfer: Transfer
  status(): ConsumerStatus
}

interface Debt {
  readonly record: Acknowledged
  sinceMs: number
  /** Owed again because of a seek, which ends with its process. */
  readonly isRepeat: boolean
}

export class GroupHistory {
  readonly groupId: string
  readonly members = new Set<Member>()
  readonly commits: CommittedOffsets
  readonly topics: readonly string[]
  readonly times: ReturnType<typeof timesOf>
  /** The last start or end of a member. */
  changedMs = 0
  /** As in Kafka, a classic group is stored when a rebalance ends. A new coordinator may wait for who has left before. */
  hasUnstoredLeave = false
  readonly #site: Site
  readonly #part: Consuming
  /** With `autoCommitThreshold`, a handled record may be followed by a round trip for its commit. */
  readonly #commitMs: number
  readonly #owed = new Map<string, Debt>()
  readonly #handled = new Set<string>()
  /** Done if they are in the topic of the receipts or the dead letters. */
  readonly #written = new Set<string>()
  /** Deleted while the group's offset was before them. */
  readonly #lost = new Map<string, Acknowledged>()
  /** By topic: records that are sent later are owed. */
  readonly #coveredMs = new Map<string, number>()
  /** By topic: until then, only the running members know where to start. */
  readonly #fragileUntilMs = new Map<string, number>()
  readonly #abandoned = new Set<string>()
  /** By partition. */
  readonly #skips = new Map<string, { offset: number; untilMs: number }>()
  readonly #progress = new Map<string, { atMs: number; offset: number }>()
  /** Advances only while the group could work. The times of debts, skips and progress are on this clock. */
  #idleMs = 0
  #disturbedMs = 0
  #blockedUntilMs = 0
  #committingUntilMs = 0
  /** Until then, the coordinator may keep a member that has gone. */
  #sessionsEndMs = 0
  #aliveMs = 0
  #mayRepeat = false

  constructor(site: Site, groupId: string, service: Service) {
    this.#site = site
    this.groupId = groupId
    this.#part = service.consumer!
    const { autoCommitThreshold, autoCommitInterval } = this.#part.run ?? {}
    this.#commitMs = (autoCommitThreshold ?? autoCommitInterval) === undefined ? 0 : 2 * (service.distanceMs ?? 0)
    this.times = timesOf(service)
    const { topics, hasPattern, fromBeginning } = this.#part
    this.topics = hasPattern && topics.includes(TOPICS[0]) ? [...topics, LATE_TOPIC] : topics
    this.commits = new CommittedOffsets(site, groupId, this.topics)
    if (service.mistake) return
    if (fromBeginning) for (const topic of this.topics) this.#coveredMs.set(topic, Number.NEGATIVE_INFINITY)
    site.ledger.listeners.push(record => this.#acknowledged(record))
  }

  /** For how long the group has been able to work since the last disturbance. */
  get settledMs(): number {
    return this.#idleMs - this.#disturbedMs
  }

  get isDone(): boolean {
    return this.#owed.size === 0
  }

  /** Whether the next owner of a partition continues where the group has begun. */
  get #storesItsStart(): boolean {
    const { fromBeginning, commits, options } = this.#part
    return Boolean(fromBeginning || (options?.commitInitialOffsets ?? commits === undefined))
  }

  /** The group need not work for `ms`, and then has its whole time to resume. */
  disturb(ms = 0): void {
    for (const each of this.members) each.transfer.restart()
    this.#disturbedMs = this.#idleMs
    this.#blockedUntilMs = Math.max(this.#blockedUntilMs, this.#site.nowMs + ms)
  }

  membersChanged(excusedMs: number): void {
    this.changedMs = this.#site.nowMs
    this.#awaitSession(excusedMs)
    for (const [value, { isRepeat }] of this.#owed) if (isRepeat) this.#owed.delete(value)
    for (const topic of this.topics) if (!this.#storesItsStart || this.#isFragile(topic)) this.#uncover(topic)
  }

  #awaitSession(ms: number): void {
    this.#sessionsEndMs = Math.max(this.#sessionsEndMs, this.#site.nowMs + ms)
    this.disturb(ms)
  }

  /** Each partition that has a position is covered from then on. Also called when `run()` resolves. */
  noteStarts(): void {
    const site = this.#site
    const open = this.topics.filter(
      topic => !this.#coveredMs.has(topic) && !this.#abandoned.has(topic) && site.sizeOf(topic) > 0
    )
    const isAlone = this.members.size === 1 && this.#blockedUntilMs <= site.nowMs
    if (open.length === 0 || !site.isCalmSince(site.nowMs) || !(this.#storesItsStart || isAlone)) return
    const held = [...this.members].flatMap(each => (each.isAbsent ? [] : each.status().partitions))
    const located = new Set(held.filter(each => each.position !== null).map(keyOf))
    const isBusy = [...this.members].some(each => each.isBusy)
    for (const topic of open) {
      // A busy member may still have the positions of an earlier topic with this name.
      if (isBusy && this.#isFragile(topic)) continue
      if (site.placesOf(topic).every(each => located.has(keyOf(each)))) this.#coveredMs.set(topic, site.nowMs)
    }
  }

  handled(value: string, place: Place & { offset: number }): void {
    this.#handled.add(value)
    this.#owed.delete(value)
    this.#lost.delete(value)
    this.#progress.set(keyOf(place), { atMs: this.#idleMs, offset: place.offset })
    this.#committingUntilMs = this.#site.nowMs + this.#commitMs
  }

  /** The record is done if a write has succeeded whose outcome the application does not know. */
  mayBeWritten(value: string): void {
    this.#written.add(value)
    this.#owed.delete(value)
  }

  lossReported(place: Place): void {
    for (const [value, record] of this.#lost) if (keyOf(record) === keyOf(place)) this.#lost.delete(value)
    for (const { record } of this.#debtsIn(place)) if (this.#isDeleted(record)) this.#owed.delete(record.value)
  }

  /** The offset -1 is the end at the time when the consumer gets to the seek. */
  sought(place: Place, offset: number, isOnlyOwner: boolean): void {
    this.lossReported(place)
    const skip = { offset, untilMs: offset === -1 ? this.#idleMs + RESUME_MS : -1 }
    const before = this.#skips.get(keyOf(place)) ?? skip
    this.#skips.set(keyOf(place), {
      offset: Math.max(offset, before.offset),
      untilMs: Math.max(skip.untilMs, before.untilMs)
    })
    for (const { record } of this.#debtsIn(place))
      if (offset === -1 || record.offset < offset) this.#owed.delete(record.value)
    if (offset === -1 || !isOnlyOwner || this.#blockedUntilMs > this.#site.nowMs || !this.#coveredMs.has(place.topic))
      return
    for (const record of this.#site.ledger.recordsOf(place.topic)) {
      if (record.partition === place.partition && record.offset >= offset && !this.#owed.has(record.value))
        this.#owed.set(record.value, { record, sinceMs: this.#idleMs, isRepeat: true })
    }
  }

  /** For a change of the offsets whose effect is not followed. */
  forget(topic: string): void {
    this.#uncover(topic)
    this.#mayRepeat = true
    this.commits.forget(topic)
  }

  /** The group's offsets in the topic mean nothing from now on. */
  abandon(topic: string): void {
    this.forget(topic)
    this.#abandoned.add(topic)
    this.commits.mayRewindAll(topic)
  }

  topicDeleted(topic: string): void {
    this.#dropDebts(topic)
    this.commits.forget(topic)
    for (const key of this.#skips.keys()) if (key.startsWith(`${topic}-`)) this.#skips.get(key)!.offset = 0
  }

  topicChanged(topic: string, how: 'grown' | 'created'): void {
    this.disturb(METADATA_POLL_MS)
    const isKnownToBrokers = this.#site.hasWorkarounds && (how === 'grown' || this.#site.keepsDeletedTopics)
    if (this.#part.fromBeginning || (isKnownToBrokers && this.#storesItsStart)) return
    if (this.members.size === 0 || this.#site.nowMs < this.changedMs + RESUME_MS) this.#uncover(topic)
    this.#fragileUntilMs.set(topic, this.#idleMs + RESUME_MS)
  }

  tick(): void {
    const site = this.#site
    const members = [...this.members]
    // A new coordinator starts each session again.
    const hasFormerMember = this.hasUnstoredLeave || site.nowMs < this.#sessionsEndMs
    if (!site.isCalmSince(site.nowMs) && hasFormerMember) this.#awaitSession(this.times.sessionMs)
    const isWaiting = site.nowMs <= this.#blockedUntilMs || site.nowMs < this.#committingUntilMs
    if (!site.isServing || members.some(each => each.isAbsent)) this.disturb(this.times.longestPauseMs)
    else if (members.length === 0) this.disturb()
    else if (!isWaiting && !members.some(each => each.isBusy || each.transfer.isExcused)) this.#idleMs += TICK_MS
    if (site.isServing && members.some(each => !each.isAbsent && each.status().state === 'running'))
      this.#aliveMs = site.nowMs
    if (site.nowMs - this.#aliveMs > offsetsRetentionMsOf(site.plan) - RECOVERY_MS) this.#mayHaveExpired()
    this.noteStarts()
    this.commits.check()
    for (const debt of this.#owed.values()) this.#checkDebt(debt)
  }

  /** Resolves with a complaint, which later work may still settle. */
  async unwritten(): Promise<string | undefined> {
    const site = this.#site
    const isTransactional = this.#part.commits === 'transaction' || this.#part.commits === 'later'
    const prefix = isTransactional ? `${this.groupId} ` : ''
    const found = new Set<string>()
    for (const place of site.placesOf(isTransactional ? RECEIPTS : DEAD_LETTERS)) {
      for (const text of (await site.read(place)).values()) {
        if (!text.startsWith(prefix)) continue
        // A receipt also names the offset, because a producer may have stored the value twice.
        const name = text.slice(prefix.length)
        if (found.has(name) && isTransactional && !this.#mayRepeat)
          site.fail('exactly-once', `${this.groupId} has written two receipts for ${name}`)
        found.add(name).add(name.split(' ')[0]!)
      }
    }
    const missing = [...this.#written].find(
      each => !found.has(each) && !this.#handled.has(each) && !this.#isExcused(each)
    )
    const [lost] = this.#lost.keys()
    if (missing !== undefined) return `${this.groupId} has neither handled nor written ${missing}`
    return lost && `${this.groupId} has not reported that ${lost} was deleted`
  }

  /** Whether the group has since lost its claim to the record, or the record has gone. */
  #isExcused(value: string): boolean {
    const record = this.topics.flatMap(topic => this.#site.ledger.recordsOf(topic)).find(each => each.value === value)
    return record === undefined || this.#isDeleted(record) || !this.#isCovered(record)
  }

  #isCovered(record: Acknowledged): boolean {
    const skip = this.#skips.get(keyOf(record))
    if (skip !== undefined && (record.offset < skip.offset || this.#idleMs <= skip.untilMs)) return false
    return record.sentMs > (this.#coveredMs.get(record.topic) ?? Number.POSITIVE_INFINITY)
  }

  #acknowledged(record: Acknowledged): void {
    if (this.#isCovered(record) && !this.#handled.has(record.value) && !this.#written.has(record.value))
      this.#owed.set(record.value, { record, sinceMs: this.#idleMs, isRepeat: false })
  }

  #checkDebt(debt: Debt): void {
    const { record } = debt
    const site = this.#site
    if (this.#isDeleted(record)) {
      const committed = this.commits.offsetOf(record) ?? -1
      const isFollowed = this.#part.commits === undefined && !debt.isRepeat
      if (isFollowed && committed >= 0 && committed <= record.offset) this.#lost.set(record.value, record)
      this.#owed.delete(record.value)
      return
    }
    if (record.offset >= (site.leaderOf(record)?.lastStableOffset ?? 0)) debt.sinceMs = this.#idleMs
    const progress = this.#progress.get(keyOf(record))
    const isPassed = progress !== undefined && progress.offset > record.offset
    const waitedMs = this.#idleMs - Math.max(debt.sinceMs, this.#disturbedMs, isPassed ? 0 : (progress?.atMs ?? 0))
    if (waitedMs <= RESUME_MS) return
    const held = [...this.members]
      .flatMap(each => each.status().partitions)
      .filter(each => keyOf(each) === keyOf(record))
    // A fetch that stays below `minBytes` waits for `maxWaitTimeInMs`, also if it only brings a transaction's marker.
    const read = Math.max(...held.map(each => Number(each.position ?? -1))) - 1
    if (this.#part.options?.minBytes !== undefined && read < record.offset && read > (progress?.offset ?? -1)) {
      this.#progress.set(keyOf(record), { atMs: this.#idleMs, offset: read })
      return
    }
    const isSkipped = held.some(each => Number(each.position ?? -1) > record.offset)
    const what = `${this.groupId} has not handled ${record.value} (${keyOf(record)}@${record.offset})`
    const states = [...this.members].map(each => `${each.name} is ${each.status().state}`).join(', ')
    site.fail(isSkipped ? 'nothing-skipped' : 'work-resumes', `${what} in ${seconds(waitedMs)} of idle time; ${states}`)
  }

  #isDeleted(record: Acknowledged): boolean {
    return record.offset < (this.#site.leaderOf(record)?.logStartOffset ?? 0)
  }

  #isFragile(topic: string): boolean {
    return this.#idleMs < (this.#fragileUntilMs.get(topic) ?? 0)
  }

  #debtsIn(place: Place): Debt[] {
    return [...this.#owed.values()].filter(({ record }) => keyOf(record) === keyOf(place))
  }

  #mayHaveExpired(): void {
    for (const topic of this.topics) {
      if (!this.#part.fromBeginning) this.#uncover(topic)
      this.commits.forget(topic)
    }
    this.#lost.clear()
    this.#mayRepeat = true
  }

  #uncover(topic: string): void {
    this.#coveredMs.delete(topic)
    this.#dropDebts(topic)
  }

  #dropDebts(topic: string): void {
    for (const [value, { record }] of this.#owed) if (record.topic === topic) this.#owed.delete(value)
    for (const [value, record] of this.#lost) if (record.topic === topic) this.#lost.delete(value)
  }
}
