// The share session of a worker with one broker. It fetches records, and accepts, releases, rejects, renews or ignores
// each record. Acknowledgements go with the next fetch or in a request of their own, sometimes after the lock has
// expired. A pipelined session has several fetches open, withdraws some, and gets its results with later responses.
import { ErrorCode, errorName, isRetriable } from '../../../../protocol/errors.ts'
import { shareAcknowledge } from '../../../../protocol/messages/share-acknowledge.ts'
import { shareFetch, WITHDRAWN_FETCHES_MAX } from '../../../../protocol/messages/share-fetch.ts'
import type { RequestDraft, ResponseOf } from '../../../../protocol/schema.ts'
import type { LeaderEpoch, Offset } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { Delays, Deliveries, Lock, Verdict } from '../../checkers/groups/deliveries.ts'
import type { QueueWatch } from '../../checkers/groups/queue-watch.ts'
import type { CommitListeners } from '../../faults/at-commit.ts'
import type { Courier } from '../../world/courier.ts'
import type { Dice } from '../../world/random.ts'
import { demand } from '../../world/violation.ts'
import {
  fixedVerdictOf,
  headerOf,
  JOBS_TOPIC,
  jobKeyOf,
  jobOf,
  NOT_BEFORE,
  notBeforeMsOf,
  QUEUE_GROUP,
  recordsIn
} from './jobs.ts'

const VERSION = 2
const MAX_WAIT_MS = 800
const RESPONSE_TIMEOUT_MS = 5000
const CLOSE = -1
const TYPES = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 }
const OTHER_VERDICTS: readonly Verdict[] = ['release', 'release', 'reject', 'renew']
/** The errors for acknowledging a record that the member has not locked. INVALID_REQUEST comes from a leader that has
 *  not read the record yet. */
const NOT_LOCKED: readonly ErrorCode[] = [ErrorCode.INVALID_RECORD_STATE, ErrorCode.INVALID_REQUEST]

type Fetched = ResponseOf<typeof shareFetch>['responses'][number]['partitions'][number]

interface Job {
  readonly partition: number
  readonly offset: Offset
  readonly lock: Lock
}

interface Acknowledgement extends Job {
  readonly verdict: Verdict
}

/** An acquired offset whose record compaction has removed. */
interface Gap extends Omit<Job, 'lock'> {
  readonly verdict: 'gap'
}

interface RequestTopic {
  readonly topicId: string
  readonly partitions: { partitionIndex: number; acknowledgementBatches: Range[] }[]
}

interface Range extends Delays {
  readonly firstOffset: Offset
  lastOffset: Offset
  acknowledgeTypes: number[]
}

/** The acknowledgements of one request. */
interface Sent {
  readonly acknowledgements: readonly Acknowledgement[]
  readonly sentMs: number
  readonly delays: Delays
}

export interface WorkerParts {
  /** The client for heartbeats and metadata, which must not wait behind a fetch. */
  readonly courier: Courier
  readonly fetcher: Courier
  readonly deliveries: Deliveries
  readonly onCommit: CommitListeners
  readonly dice: Dice
  readonly lockMs: number
  readonly watch: QueueWatch
  readonly obeysHeaders: () => boolean
  /** True in the final phase, in which workers must stop delaying the queue. */
  readonly isCalm: () => boolean
}

export class ShareSession {
  readonly #o: WorkerParts
  readonly #nodeId: number
  readonly #memberId: string
  readonly #isPipelined: boolean
  /** The pipelined requests with acknowledgements, by their epoch. */
  readonly #unreported = new Map<number, Sent>()
  #epoch = 0
  #partitions: readonly number[] = []
  /** Jobs from a fetch, or jobs whose locks were renewed. */
  #jobs: (Job | Acknowledgement)[] = []
  #gaps: Gap[] = []

  constructor(parts: WorkerParts, nodeId: number, memberId: string) {
    this.#o = parts
    this.#nodeId = nodeId
    this.#memberId = memberId
    this.#isPipelined = parts.dice.isOneIn(2)
  }

  /** Works on the jobs of the last fetch, and sends one request, or a few pipelined ones. */
  async step(assigned: readonly number[]): Promise<void> {
    const { courier, dice, lockMs, isCalm } = this.#o
    const { clock } = courier.room
    const partitions = assigned.filter(each => courier.leaderOf(JOBS_TOPIC, each)?.nodeId === this.#nodeId)
    const isSlow = !isCalm() && dice.isOneIn(this.#jobs.some(job => 'verdict' in job) ? 5 : 20)
    if (this.#jobs.length > 0) await pause(clock, dice.below(isSlow ? 1.5 * lockMs : 100))
    const acknowledgements = this.#decide()
    const isSeparate = partitions.length === 0 || acknowledgements.some(isRenewal) || dice.isOneIn(2)
    if (acknowledgements.length + this.#gaps.length > 0 && isSeparate) await this.#acknowledge(acknowledgements)
    else if (partitions.length === 0) await pause(clock, 400)
    else if (!(await this.#fetchSome(partitions, acknowledgements))) this.#reset()
  }

  async close(): Promise<void> {
    if (this.#epoch === 0) return
    this.#epoch = CLOSE
    await this.#acknowledge(this.#decide())
  }

  #decide(): Acknowledgement[] {
    const { dice, deliveries, isCalm } = this.#o
    return this.#jobs.splice(0).flatMap(job => {
      if (!isCalm() && dice.isOneIn(40)) return []
      const drawn = dice.isOneIn(4) ? dice.pick(OTHER_VERDICTS) : 'accept'
      const verdict = fixedVerdictOf(job.lock.value) ?? drawn
      if (verdict === 'renew' && this.#epoch === CLOSE) return []
      deliveries.acknowledging(job.lock, verdict)
      return { ...job, verdict }
    })
  }

  get #identity(): { groupId: string; memberId: string; shareSessionEpoch: number } {
    return { groupId: QUEUE_GROUP, memberId: this.#memberId, shareSessionEpoch: this.#epoch }
  }

  /** Sends each fetch without waiting for the previous one. The last one may withdraw those before it. Returns false if
   *  the session is lost. */
  async #fetchSome(partitions: readonly number[], acknowledgements: readonly Acknowledgement[]): Promise<boolean> {
    const { fetcher, dice } = this.#o
    if (!this.#isPipelined || this.#epoch === 0) return await this.#fetch(partitions, acknowledgements)
    const last = dice.between(0, WITHDRAWN_FETCHES_MAX)
    const withdrawn = dice.between(0, last)
    // If an earlier fetch acquires a record again, the acknowledgement of its expired lock would end the new one.
    const acknowledging = withdrawn === last ? dice.pick([0, last]) : 0
    const fetches: Promise<boolean>[] = []
    for (let index = 0; index <= last; index++) {
      if (index > 0) await pause(fetcher.room.clock, dice.pick([0, 2, 20, 200]))
      const own = index === acknowledging ? acknowledgements : []
      const fields = {
        isPipelined: true,
        awaitsResults: dice.isOneIn(2),
        withdrawnFetches: index === last ? withdrawn : 0,
        ...(dice.isOneIn(5) && { maxRecords: 0 })
      }
      const fetch = this.#fetch(partitions, own, fields, index < last && index >= last - withdrawn)
      // A violation is thrown below, after the pauses.
      fetch.catch(() => {})
      fetches.push(fetch)
    }
    return (await Promise.all(fetches)).every(Boolean)
  }

  async #fetch(
    partitions: readonly number[],
    acknowledgements: readonly Acknowledgement[],
    pipelining?: RequestDraft<typeof shareFetch>,
    isWithdrawn = false
  ): Promise<boolean> {
    const { courier, fetcher, dice, watch } = this.#o
    const delays = pipelining ? drawDelays(dice) : {}
    const added = partitions.filter(each => !this.#partitions.includes(each))
    const forgotten = this.#partitions.filter(each => !partitions.includes(each))
    this.#partitions = partitions
    const maxRecords = dice.between(1, 20)
    const request = {
      ...this.#identity,
      maxWaitMs: MAX_WAIT_MS,
      minBytes: 1,
      maxBytes: dice.between(100, 5000),
      maxRecords,
      batchSize: dice.between(1, maxRecords),
      shareAcquireMode: dice.below(2),
      topics: this.#topicsOf(added, acknowledgements, delays),
      forgottenTopicsData:
        forgotten.length === 0 ? [] : [{ topicId: courier.topicIdOf(JOBS_TOPIC), partitions: forgotten }],
      ...pipelining
    }
    const sentMs = fetcher.room.clock.nowMs()
    if (pipelining && acknowledgements.length > 0)
      this.#unreported.set(this.#epoch, { acknowledgements, sentMs, delays })
    this.#epoch++
    const epochs = new Map(partitions.map(each => [each, watch.leaderEpochOf(each, this.#nodeId)]))
    const pauseBefore = watch.pauseOf(this.#nodeId)
    const answer = await fetcher.ask(this.#nodeId, shareFetch, VERSION, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered' || !this.#isSuccess(answer.response.errorCode)) return false
    const results = answer.response.responses.flatMap(topic => topic.partitions)
    const codes = new Map(results.map(each => [each.partitionIndex, each.acknowledgeErrorCode]))
    if (pipelining) this.#settleReported(answer.response.results)
    else this.#settle(acknowledgements, sentMs, codes)
    const wasPaused = pauseBefore !== undefined && pauseBefore === watch.pauseOf(this.#nodeId)
    const isEmpty = results.every(each => each.acquiredRecords.length === 0)
    demand(isEmpty || !wasPaused, 'queue-delay', () => `node ${this.#nodeId} has delivered from a paused queue`)
    for (const fetched of results) {
      const { partitionIndex, errorCode } = fetched
      const epoch = watch.leaderEpochOf(partitionIndex, this.#nodeId)
      if (!this.#isSuccess(errorCode)) courier.forgetLeader(JOBS_TOPIC, partitionIndex)
      else if (!isWithdrawn) this.#take(fetched, sentMs, epoch === epochs.get(partitionIndex) ? epoch : null)
    }
    return true
  }

  #settleReported(results: ResponseOf<typeof shareFetch>['results']): void {
    for (const { shareSessionEpoch, partitionIndex, errorCode } of results) {
      // The request may have acknowledged only gaps.
      const sent = this.#unreported.get(shareSessionEpoch)
      if (sent === undefined) continue
      const own = sent.acknowledgements.filter(each => each.partition === partitionIndex)
      this.#settle(own, sent.sentMs, new Map([[partitionIndex, errorCode]]), sent.delays)
    }
  }

  async #acknowledge(acknowledgements: readonly Acknowledgement[]): Promise<void> {
    const { fetcher, dice } = this.#o
    const delays = drawDelays(dice)
    const topics = this.#topicsOf([], acknowledgements, delays)
    const request = { ...this.#identity, isRenewAck: acknowledgements.some(isRenewal), topics }
    const sentMs = fetcher.room.clock.nowMs()
    const answer = await fetcher.ask(this.#nodeId, shareAcknowledge, VERSION, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered' || !this.#isSuccess(answer.response.errorCode)) return this.#reset()
    this.#epoch++
    const results = answer.response.responses.flatMap(topic => topic.partitions)
    this.#settle(acknowledgements, sentMs, new Map(results.map(each => [each.partitionIndex, each.errorCode])), delays)
  }

  #topicsOf(added: readonly number[], ofJobs: readonly Acknowledgement[], delays: Delays = {}): RequestTopic[] {
    const acknowledgements = [...ofJobs, ...this.#gaps.splice(0)].sort((a, b) => a.offset - b.offset)
    const indexes = new Set([...added, ...acknowledgements.map(({ partition }) => partition)])
    const partitions = Array.from(indexes, partitionIndex => ({
      partitionIndex,
      acknowledgementBatches: rangesOf(
        acknowledgements.filter(({ partition }) => partition === partitionIndex),
        delays
      )
    }))
    return indexes.size === 0 ? [] : [{ topicId: this.#o.courier.topicIdOf(JOBS_TOPIC), partitions }]
  }

  #settle(
    acknowledgements: readonly Acknowledgement[],
    sentMs: number,
    codes: ReadonlyMap<number, ErrorCode>,
    delays: Delays = {}
  ): void {
    const { deliveries, watch } = this.#o
    for (const each of acknowledgements) {
      const { lock, verdict, partition } = each
      const errorCode = codes.get(partition)
      demand(
        errorCode !== undefined,
        'member-errors',
        () => `a response has no result for the ${verdict} of ${lock.key}`
      )
      // The response to a renewal does not prove that the session is alive: the session may have ended while the
      // response was in flight.
      if (verdict !== 'renew') deliveries.sessionLasted(lock)
      if (NOT_LOCKED.includes(errorCode)) deliveries.refused(lock, verdict)
      else if (this.#isSuccess(errorCode)) {
        deliveries.confirmed(lock, verdict, sentMs, watch.leaderEpochOf(partition, this.#nodeId), delays)
        if (verdict === 'renew') this.#jobs.push(each)
        else for (const listener of this.#o.onCommit) listener()
      }
    }
  }

  #take(fetched: Fetched, sentMs: number, leaderEpoch: LeaderEpoch | null): void {
    const { deliveries, courier, watch, obeysHeaders } = this.#o
    const partition = fetched.partitionIndex
    const records = new Map(recordsIn(fetched.records).map(record => [record.offset, record]))
    for (const { firstOffset, lastOffset, deliveryCount: count } of fetched.acquiredRecords) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const key = jobKeyOf(partition, offset)
        const record = records.get(offset)
        if (record === undefined && offset < watch.removalsOf(partition).compactedEnd) {
          this.#gaps.push({ partition, offset, verdict: 'gap' })
          continue
        }
        // The response must contain the record of each other offset. Otherwise data would be lost: real clients
        // acknowledge the offset as a gap, and the broker then drops the record.
        demand(record !== undefined, 'queue-delivers', () => `${key} is acquired, but not in the response`)
        const notBeforeMs = obeysHeaders() ? notBeforeMsOf(headerOf(record, NOT_BEFORE)) : 0
        const content = { ...jobOf(partition, record), notBeforeMs }
        demand(content.value !== 'aborted', 'isolation', () => `${key} is delivered, but its transaction never commits`)
        const lock = deliveries.delivered({ ...content, worker: courier.clientId, count, sentMs, leaderEpoch })
        const unstored = deliveries.predecessorsOf(lock).find(each => watch.isBeingStored(each))
        demand(
          unstored === undefined,
          'queue-order',
          () => `${key} came before the outcome of ${unstored?.key} was stored`
        )
        // A pipelined fetch can bring a record whose lock from the previous fetch has ended.
        this.#jobs = this.#jobs.filter(each => each.lock.key !== key)
        this.#jobs.push({ partition, offset, lock })
      }
    }
  }

  #isSuccess(errorCode: ErrorCode): boolean {
    if (errorCode === ErrorCode.NONE) return true
    const message = (): string =>
      `${this.#o.courier.clientId}: node ${this.#nodeId} has returned ${errorName(errorCode)}`
    demand(isRetriable(errorCode), 'member-errors', message)
    return false
  }

  #reset(): void {
    for (const partition of this.#partitions) this.#o.courier.forgetLeader(JOBS_TOPIC, partition)
    this.#epoch = 0
    this.#partitions = []
    this.#jobs = []
    this.#gaps = []
    this.#unreported.clear()
  }
}

function drawDelays(dice: Dice): Delays {
  return {
    ...(dice.isOneIn(3) && { delayMs: dice.pick([0, 300, 5000]) }),
    ...(dice.isOneIn(2) && { defaultDelayMs: dice.pick([0, 1000, 3_600_000]) })
  }
}

function isRenewal({ verdict }: Acknowledgement): boolean {
  return verdict === 'renew'
}

/** Joins adjacent offsets. If all offsets of a range have the same acknowledgement type, the range lists the type once.
 *  Otherwise it lists one type per offset. */
function rangesOf(acknowledgements: readonly (Acknowledgement | Gap)[], delays: Delays): Range[] {
  const ranges: Range[] = []
  for (const { offset, verdict } of acknowledgements) {
    const last = ranges.at(-1)
    if (last?.lastOffset === offset - 1) {
      last.lastOffset = offset
      last.acknowledgeTypes.push(TYPES[verdict])
    } else ranges.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [TYPES[verdict]], ...delays })
  }
  for (const { acknowledgeTypes } of ranges) if (new Set(acknowledgeTypes).size === 1) acknowledgeTypes.length = 1
  return ranges
}
