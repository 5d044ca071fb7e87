// The queue of one run: a producer and the workers of a share group. The seed chooses the delivery limit, whether there
// are pauses and not-before times, and when the dead-letter topic and a further partition appear. At the end the queue
// must become empty. Then its start offsets are reset, and the last records must be delivered again.
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { Deliveries, type QueueClocks, type QueueRules } from '../checkers/groups/deliveries.ts'
import { demandSoon } from '../checkers/groups/settled.ts'
import type { CommitListeners } from '../faults/at-commit.ts'
import { CoordinatorLink } from '../models/coordinator-link.ts'
import { addPartitions, createOwnTopic, deliver } from '../models/delivery.ts'
import {
  backlogOf,
  configureQueue,
  createDeadLetterTopic,
  drawJobs,
  JOBS_TOPIC,
  jobKeyOf,
  QUEUE_GROUP,
  readDeadLetters,
  readJobs
} from '../models/queue/jobs.ts'
import type { WorkerParts } from '../models/queue/share-session.ts'
import { Worker } from '../models/queue/worker.ts'
import type { Courier } from '../world/courier.ts'
import type { Dice } from '../world/random.ts'

const WORKERS = 4
const MAX_PARTITIONS = 3
const REPEATED_RECORDS = 5

export interface QueueWorkloadOptions extends Pick<WorkerParts, 'leaderEpochOf'>, Pick<QueueClocks, 'skewSince'> {
  readonly dice: Dice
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

export class QueueWorkload {
  readonly counts = { deliveries: 0, deadLetters: 0 }
  readonly onCommit: CommitListeners = new Set()
  readonly #o: QueueWorkloadOptions
  readonly #admin: Courier
  readonly #couriers: readonly Pick<WorkerParts, 'courier' | 'fetcher'>[]
  readonly #rules: QueueRules
  #round: Round | null = null
  #partitionCount = MAX_PARTITIONS - 1
  #isStopping = false

  constructor(options: QueueWorkloadOptions) {
    this.#o = options
    const { dice, newCourier } = options
    this.#admin = newCourier('queue-admin')
    this.#couriers = Array.from({ length: WORKERS }, (_, index) => {
      return { courier: newCourier(`worker-${index}`), fetcher: newCourier(`worker-${index}`) }
    })
    this.#rules = {
      lockMs: 3000,
      deliveryLimit: dice.between(2, 5),
      pauseMs: dice.pick([0, 400, 2500]),
      maxPauseMs: 4000
    }
  }

  /** Resolves when the producer has stopped. The workers continue until `verify`. */
  async run(): Promise<void> {
    const { dice, rest } = this.#o
    const admin = this.#admin
    const hasDelays = !dice.isOneIn(3)
    // Configures the queue before creating its topic, so that every broker that knows the topic also knows the
    // settings.
    await configureQueue(admin, this.#rules, hasDelays)
    await createOwnTopic(admin, JOBS_TOPIC, { 'segment.ms': '20000' }, this.#partitionCount)
    this.#round = this.#startWorkers()
    const lettersFrom = dice.pick([0, 0, 30])
    const growthAt = dice.below(200)
    for (let batch = 0; !this.#isStopping; batch++) {
      if (batch === lettersFrom) await createDeadLetterTopic(admin)
      if (batch === growthAt) await addPartitions(admin, JOBS_TOPIC, ++this.#partitionCount)
      await this.#produce(dice.below(this.#partitionCount), hasDelays)
      await pause(admin.room.clock, dice.below(500 * rest))
    }
    await createDeadLetterTopic(admin)
    // Writes a last record to each partition, because the coordinator reports no lag for a partition until the
    // coordinator has stored the state of at least one record.
    for (let partition = 0; partition < this.#partitionCount; partition++) await this.#produce(partition, false)
  }

  stop(): void {
    this.#isStopping = true
  }

  /** Called when the cluster has recovered from all faults and the producer has stopped. */
  async verify(): Promise<void> {
    const values = await readJobs(this.#admin, this.#partitionCount)
    await this.#finish(this.#round as Round, values)
    const first = [...values].filter(([key], offset) => key === jobKeyOf(0, offset))
    const startOffset = Math.max(0, first.length - REPEATED_RECORDS)
    await demandSoon(this.#admin.room.clock, 'operations', () => this.#setBack(startOffset))
    await this.#finish(this.#startWorkers(), new Map(first.slice(startOffset)))
  }

  async #produce(partition: number, hasDelays: boolean): Promise<void> {
    const jobs = drawJobs(this.#o.dice, this.#admin.room.clock.nowMs(), hasDelays)
    await deliver(this.#admin, JOBS_TOPIC, jobs, () => false, partition)
  }

  #startWorkers(): Round {
    const { dice, leaderEpochOf, skewSince, onFailed } = this.#o
    const deliveries = new Deliveries(this.#rules, { nowMs: () => this.#admin.room.clock.nowMs(), skewSince })
    const shared = {
      deliveries,
      leaderEpochOf,
      onCommit: this.onCommit,
      lockMs: this.#rules.lockMs,
      isCalm: () => this.#isStopping
    }
    const workers = this.#couriers.map(each => new Worker({ ...shared, ...each, dice: dice.of(each.courier.clientId) }))
    return { deliveries, workers, running: Promise.all(workers.map(each => each.run().catch(onFailed))) }
  }

  async #finish({ deliveries, workers, running }: Round, values: ReadonlyMap<string, string>): Promise<void> {
    const { clock } = this.#admin.room
    await demandSoon(clock, 'group-settles', () => this.#unassigned(workers))
    await demandSoon(clock, 'queue-delivers', () => backlogOf(this.#admin, this.#partitionCount))
    for (const each of workers) each.stop()
    await running
    const letters = await readDeadLetters(this.#admin)
    deliveries.checkEnd(values, letters.slice(this.counts.deadLetters))
    this.counts.deliveries += deliveries.count
    this.counts.deadLetters = letters.length
  }

  #unassigned(workers: readonly Worker[]): string | null {
    const idle = workers.find(({ partitions }) => partitions.length === 0)
    if (idle !== undefined) return `${idle.name} has no partition`
    const { size } = new Set(workers.flatMap(({ partitions }) => partitions))
    return size === this.#partitionCount ? null : `the workers have ${size} of ${this.#partitionCount} partitions`
  }

  /** Resets the start offset of the first partition. Returns null on success, and otherwise the reason for the
   *  failure. */
  async #setBack(startOffset: Offset): Promise<string | null> {
    const topics = [{ topicName: JOBS_TOPIC, partitions: [{ partitionIndex: 0, startOffset }] }]
    const link = new CoordinatorLink(this.#admin, QUEUE_GROUP)
    const response = await link.ask(alterShareGroupOffsets, 0, { groupId: QUEUE_GROUP, topics })
    const errorCode = response?.errorCode || response?.responses[0]?.partitions[0]?.errorCode
    return errorCode === ErrorCode.NONE ? null : `resetting the queue's offsets failed: ${JSON.stringify(response)}`
  }
}
