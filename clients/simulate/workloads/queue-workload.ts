// The queue of one run: producers and the workers of a share group. The seed chooses its plan, and when the dead-letter
// topic and a further partition appear. At the end all jobs but those of a blocked key must be delivered, and after its
// release the queue must become empty. Then its start offsets are reset, and the last records must be delivered again.
// A topic with retention is also trimmed, and a queue with a blocked key is rewound before that key's release.

import { HOLD_MS_MAX } from '../../../broker/features/shares/retention-holds.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { checkDeletedJobs } from '../checkers/groups/deleted-jobs.ts'
import { Deliveries, type QueueClocks } from '../checkers/groups/deliveries.ts'
import type { Job } from '../checkers/groups/job-order.ts'
import { QueueWatch } from '../checkers/groups/queue-watch.ts'
import { demandSoon } from '../checkers/groups/settled.ts'
import type { Tiers } from '../checkers/tiers/tiers.ts'
import type { CommitListeners } from '../faults/at-commit.ts'
import { CoordinatorLink } from '../models/coordinator-link.ts'
import { addPartitions, createOwnTopic } from '../models/delivery.ts'
import { JobWriter } from '../models/queue/job-writer.ts'
import {
  BLOCKED_KEY,
  backlogOf,
  configureQueue,
  createDeadLetterTopic,
  JOBS_TOPIC,
  QUEUE_GROUP,
  readDeadLetters,
  readJobs,
  retryNow,
  trimBefore
} from '../models/queue/jobs.ts'
import { drawPlan, groupSettingsOf, OBEYS_HEADERS, type QueuePlan, TOPIC_SETTINGS } from '../models/queue/plan.ts'
import type { WorkerParts } from '../models/queue/share-session.ts'
import { Worker } from '../models/queue/worker.ts'
import { Stoppable } from '../models/stoppable.ts'
import type { Courier } from '../world/courier.ts'
import type { Dice } from '../world/random.ts'

const WORKERS = 4
const MAX_PARTITIONS = 3
const REPEATED_RECORDS = 5
const PAUSED = 'moldau.share.paused'

export interface QueueWorkloadOptions extends Pick<QueueClocks, 'skewSince'> {
  readonly dice: Dice
  readonly tiers: Tiers | null
  /** The pauses of the producer are multiplied by this number. */
  readonly rest: number
  readonly newCourier: (name: string) => Courier
  readonly onFailed: (error: unknown) => void
}

/** One set of workers with its checker. A run has one round before the offsets are reset, and a second round after the
 *  reset. */
interface Round {
  readonly deliveries: Deliveries
  readonly workers: readonly Worker[]
  readonly running: Promise<unknown>
}

export class QueueWorkload extends Stoppable {
  readonly counts = { deliveries: 0, deadLetters: 0 }
  readonly onCommit: CommitListeners = new Set()
  readonly watch = new QueueWatch(JOBS_TOPIC, QUEUE_GROUP)
  readonly #o: QueueWorkloadOptions
  readonly #admin: Courier
  readonly #couriers: readonly Pick<WorkerParts, 'courier' | 'fetcher'>[]
  readonly #plan: QueuePlan
  /** The acknowledged jobs, except those of transactions. */
  readonly #written: Job[] = []
  #beganMs = 0
  #round: Round | null = null
  #partitionCount = MAX_PARTITIONS - 1
  #obeysHeaders = true

  constructor(options: QueueWorkloadOptions) {
    super()
    this.#o = options
    const { dice, newCourier } = options
    this.#admin = newCourier('queue-admin')
    this.#couriers = Array.from({ length: WORKERS }, (_, index) => {
      return { courier: newCourier(`worker-${index}`), fetcher: newCourier(`worker-${index}`) }
    })
    this.#plan = drawPlan(dice)
  }

  /** True if compaction or retention makes the replicas of the topic differ. */
  removesFrom(topic: string): boolean {
    return topic === JOBS_TOPIC && this.#plan.cleanup !== 'none'
  }

  /** Resolves when the producer has stopped. The workers continue until `verify`. */
  async run(): Promise<void> {
    const { dice, rest, newCourier, onFailed } = this.#o
    const admin = this.#admin
    const plan = this.#plan
    this.#beganMs = admin.room.clock.monotonicMs()
    const writer = new JobWriter(admin, dice, plan)
    // Configures the queue before creating its topic, so that every broker that knows the topic also knows the
    // settings.
    await configureQueue(admin, groupSettingsOf(plan))
    await createOwnTopic(admin, JOBS_TOPIC, TOPIC_SETTINGS[plan.cleanup], this.#partitionCount)
    this.#round = this.#startWorkers()
    if (plan.hasDelays) this.#written.push(...(await writer.blockKey()))
    const transactions =
      plan.hasTransactions &&
      writer.writeTransactions(newCourier('queue-transactions'), rest, () => this.isStopping).catch(onFailed)
    let isPaused = false
    const lettersFrom = dice.pick([0, 0, 30])
    const growthAt = dice.below(200)
    for (let batch = 0; !this.isStopping; batch++) {
      if (batch === lettersFrom) await createDeadLetterTopic(admin)
      if (batch === growthAt) await addPartitions(admin, JOBS_TOPIC, ++this.#partitionCount)
      if (dice.isOneIn(isPaused ? 5 : 60)) {
        isPaused = !isPaused
        await configureQueue(admin, { [PAUSED]: isPaused })
      }
      this.#written.push(...(await writer.write(dice.below(this.#partitionCount))))
      if (plan.cleanup === 'retention' && dice.isOneIn(80)) await this.#trim(this.#written.at(-1)!)
      await pause(admin.room.clock, dice.below(500 * rest))
    }
    await transactions
    await createDeadLetterTopic(admin)
    // Writes a last record to each partition, because the coordinator reports no lag for a partition until the
    // coordinator has stored the state of at least one record.
    for (let partition = 0; partition < this.#partitionCount; partition++) await writer.write(partition, false)
  }

  /** Called when the cluster has recovered from all faults and the producer has stopped. */
  async verify(): Promise<void> {
    await configureQueue(this.#admin, { [PAUSED]: false })
    const round = this.#round as Round
    const jobs = await readJobs(this.#admin, this.#partitionCount, each => this.watch.removalsOf(each).deletedEnd)
    await this.#demandProgress(round.deliveries, () => this.#undelivered(round.deliveries, jobs))
    const last = await this.#rewound(round, jobs)
    this.#obeysHeaders = false
    await configureQueue(this.#admin, { [OBEYS_HEADERS]: false })
    await this.#finish(last, jobs)
    if (this.#plan.cleanup === 'retention') await this.#checkDeleted(round.deliveries)
    const repeated = jobs.filter(({ partition }) => partition === 0).slice(-REPEATED_RECORDS)
    await demandSoon(this.#admin.room.clock, 'operations', () => this.#setBack(0, repeated[0]!.offset))
    await this.#finish(this.#startWorkers(), repeated)
  }

  async #trim(job: Job): Promise<void> {
    this.watch.excuse(job.partition, job.offset)
    this.#o.tiers?.trimming(JOBS_TOPIC, job.partition, job.offset)
    await trimBefore(this.#admin, job)
  }

  /** Stops the workers, and rewinds to the end of the blocked key's partition. That must lose and repeat nothing. */
  async #rewound(round: Round, jobs: readonly Job[]): Promise<Round> {
    const blocked = jobs.find(each => each.recordKey === BLOCKED_KEY)
    if (blocked === undefined) return round
    const { partition, offset } = jobs.findLast(each => each.partition === blocked.partition)!
    for (const each of round.workers) each.stop()
    await round.running
    await demandSoon(this.#admin.room.clock, 'operations', () => this.#setBack(partition, offset + 1, true))
    return this.#startWorkers(round.deliveries)
  }

  async #checkDeleted(deliveries: Deliveries): Promise<void> {
    if (this.#admin.room.clock.monotonicMs() - this.#beganMs >= HOLD_MS_MAX) {
      for (let partition = 0; partition < this.#partitionCount; partition++) this.watch.excuse(partition, Infinity)
    }
    const letters = await readDeadLetters(this.#admin)
    checkDeletedJobs(deliveries.unaccepted(this.#written), letters, each => this.watch.removalsOf(each))
  }

  async #undelivered(deliveries: Deliveries, jobs: readonly Job[]): Promise<string | null> {
    const left = deliveries.undelivered(jobs, await readDeadLetters(this.#admin))
    const due = left.find(({ recordKey }) => recordKey !== BLOCKED_KEY)
    return due === undefined ? null : `${due.key} is due, but was never delivered`
  }

  /** The backlog of a key can take any time, so the time limit starts again whenever a further job is delivered. */
  async #demandProgress(deliveries: Deliveries, lackOf: () => Promise<string | null>): Promise<void> {
    const { clock } = this.#admin.room
    while ((await lackOf()) !== null) {
      const { jobCount } = deliveries
      await pause(clock, 1000)
      await demandSoon(clock, 'queue-delivers', async () => {
        for (const { leaderId, partition, offset } of this.watch.mistimedRetries(clock.nowMs()))
          await retryNow(this.#admin, leaderId, partition, offset)
        return deliveries.jobCount > jobCount ? null : await lackOf()
      })
    }
  }

  #startWorkers(earlier?: Deliveries): Round {
    const { dice, skewSince, onFailed } = this.#o
    const clocks = { nowMs: () => this.#admin.room.clock.nowMs(), skewSince }
    const deliveries = earlier ?? new Deliveries(this.#plan, clocks, partition => this.watch.removalsOf(partition))
    const shared = {
      deliveries,
      watch: this.watch,
      obeysHeaders: () => this.#obeysHeaders,
      onCommit: this.onCommit,
      lockMs: this.#plan.lockMs,
      isCalm: () => this.isStopping
    }
    const workers = this.#couriers.map(each => new Worker({ ...shared, ...each, dice: dice.of(each.courier.clientId) }))
    return { deliveries, workers, running: Promise.all(workers.map(each => each.run().catch(onFailed))) }
  }

  async #finish({ deliveries, workers, running }: Round, jobs: readonly Job[]): Promise<void> {
    const { clock } = this.#admin.room
    await demandSoon(clock, 'group-settles', () => this.#unassigned(workers))
    await this.#demandProgress(deliveries, () => backlogOf(this.#admin, this.#partitionCount))
    for (const each of workers) each.stop()
    await running
    const letters = await readDeadLetters(this.#admin)
    deliveries.checkEnd(jobs, letters.slice(this.counts.deadLetters))
    this.counts.deliveries += deliveries.count
    this.counts.deadLetters = letters.length
  }

  #unassigned(workers: readonly Worker[]): string | null {
    const idle = workers.find(({ partitions }) => partitions.length === 0)
    if (idle !== undefined) return `${idle.name} has no partition`
    const { size } = new Set(workers.flatMap(({ partitions }) => partitions))
    return size === this.#partitionCount ? null : `the workers have ${size} of ${this.#partitionCount} partitions`
  }

  /** Resets the start offset of a partition. Returns null on success, and otherwise the reason for the failure. */
  async #setBack(partitionIndex: number, startOffset: Offset, isRewind = false): Promise<string | null> {
    const topics = [{ topicName: JOBS_TOPIC, partitions: [{ partitionIndex, startOffset }] }]
    const link = new CoordinatorLink(this.#admin, QUEUE_GROUP)
    const response = await link.ask(alterShareGroupOffsets, 0, { groupId: QUEUE_GROUP, topics, isRewind })
    const errorCode = response?.errorCode || response?.responses[0]?.partitions[0]?.errorCode
    return errorCode === ErrorCode.NONE ? null : `resetting the queue's offsets failed: ${JSON.stringify(response)}`
  }
}
