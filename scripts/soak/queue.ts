// The queue in the soak with real processes. Workers with moldau's own `queue` accept, release and reject jobs, work on
// some jobs for longer than a lock lasts, and restart. At the end the queue must be empty, and each job must be
// accepted or in the dead-letter topic.
import { systemClock } from '../../broker/runtime/clock.ts'
import { pause } from '../../clients/cluster/pause.ts'
import { type Job, queue } from '../../clients/index.ts'
import type { NodeLayout } from '../../clients/launch/processes/layout.ts'
import { Deliveries } from '../../clients/simulate/checkers/groups/deliveries.ts'
import { demandSoon } from '../../clients/simulate/checkers/groups/settled.ts'
import { createOwnTopic } from '../../clients/simulate/models/delivery.ts'
import { JobWriter } from '../../clients/simulate/models/queue/job-writer.ts'
import {
  backlogOf,
  configureQueue,
  createDeadLetterTopic,
  fixedVerdictOf,
  JOBS_TOPIC,
  jobOf,
  NOT_BEFORE,
  notBeforeMsOf,
  QUEUE_GROUP,
  readDeadLetters,
  readJobs
} from '../../clients/simulate/models/queue/jobs.ts'
import { groupSettingsOf, type QueuePlan } from '../../clients/simulate/models/queue/plan.ts'
import type { Courier } from '../../clients/simulate/world/courier.ts'
import type { Dice } from '../../clients/simulate/world/random.ts'
import { demand } from '../../clients/simulate/world/violation.ts'
import { courierOf } from './load.ts'

const PARTITIONS = 4
const WORKERS = 3
const PLAN: QueuePlan = {
  lockMs: 5000,
  deliveryLimit: 4,
  pauseMs: 300,
  maxPauseMs: 1000,
  isOrdered: false,
  maxTracked: 5000,
  cleanup: 'none',
  hasDelays: true,
  hasTransactions: false
}
const NO_REMOVALS = { deletedEnd: 0, compactedEnd: 0 }
/** The tolerance for time checks. All processes share one wall clock, but brokers measure retry pauses with the
 *  monotonic clock. */
const SKEW_MS = 20

export class SoakQueue {
  readonly #layout: readonly NodeLayout[]
  readonly #dice: Dice
  readonly #onFailed: (error: unknown) => void
  readonly #admin: Courier
  readonly #deliveries = new Deliveries(PLAN, { nowMs: Date.now, skewSince: () => SKEW_MS }, () => NO_REMOVALS)
  readonly #ending = new AbortController()
  /** The values of the acknowledged jobs by their keys. */
  readonly #produced = new Map<string, string>()
  readonly #counts = { accept: 0, release: 0, reject: 0, unknown: 0 }
  #producing: Promise<void>[] = []
  #working: Promise<void>[] = []
  #isProducing = true

  constructor(layout: readonly NodeLayout[], dice: Dice, onFailed: (error: unknown) => void) {
    this.#layout = layout
    this.#dice = dice
    this.#onFailed = onFailed
    this.#admin = courierOf(layout, 'queue-admin', dice)
  }

  async start(): Promise<void> {
    await configureQueue(this.#admin, groupSettingsOf(PLAN))
    await createDeadLetterTopic(this.#admin)
    await createOwnTopic(this.#admin, JOBS_TOPIC, {}, PARTITIONS)
    this.#producing = Array.from({ length: PARTITIONS }, (_, index) => this.#produce(index).catch(this.#onFailed))
    this.#working = Array.from({ length: WORKERS }, (_, index) => this.#work(index).catch(this.#onFailed))
  }

  /** Called when the cluster has recovered. Returns a line for the summary. */
  async finish(): Promise<string> {
    this.#isProducing = false
    await Promise.all(this.#producing)
    await demandSoon(systemClock, 'queue-delivers', () => backlogOf(this.#admin, PARTITIONS)).catch(this.#onFailed)
    this.#ending.abort()
    await Promise.all(this.#working)
    const jobs = await readJobs(this.#admin, PARTITIONS, () => 0)
    const values = new Map(jobs.map(({ key, value }) => [key, value]))
    const letters = await readDeadLetters(this.#admin)
    for (const [key, value] of this.#produced) {
      demand(values.get(key) === value, 'acked-is-readable', () => `${key} has ${values.get(key)}, not ${value}`)
    }
    this.#deliveries.checkEnd(jobs, letters)
    const { accept, release, reject, unknown } = this.#counts
    return (
      `queue: ${values.size} jobs, ${this.#deliveries.count} deliveries (${accept} accepted, ${release} released, ` +
      `${reject} rejected, ${unknown} without a result), ${letters.length} dead letters`
    )
  }

  async #produce(partition: number): Promise<void> {
    const writer = new JobWriter(this.#admin, this.#dice, PLAN)
    while (this.#isProducing) {
      for (const { key, value } of await writer.write(partition)) this.#produced.set(key, value)
      await pause(this.#dice.below(300))
    }
  }

  /** The first worker restarts from time to time. The other workers have to recover from every fault by themselves. */
  async #work(index: number): Promise<void> {
    const name = `worker-${index}`
    const bootstrap = this.#layout.map(({ host, port }) => `${host}:${port}`).join(',')
    const properties = { 'client.id': name, 'request.timeout.ms': 8000 }
    const { signal } = this.#ending
    while (!signal.aborted) {
      const jobs = queue(JOBS_TOPIC, {
        group: QUEUE_GROUP,
        bootstrap,
        concurrency: 16,
        signal,
        properties,
        onWarning: () => {}
      })
      if (index === 0) setTimeout(() => void jobs.close(), this.#dice.between(2000, 30_000))
      let hasStarted = false
      try {
        await jobs.run(job => {
          hasStarted = true
          return this.#handle(name, job).catch(this.#onFailed)
        })
      } catch (error) {
        // A worker fails at its start if no broker responds.
        if (hasStarted) throw error
        await pause(500)
      }
    }
  }

  async #handle(worker: string, job: Job): Promise<void> {
    const dice = this.#dice
    // With several brokers, a delivery may come from a stale leader. So the leader is known only in a single-broker
    // cluster.
    const leaderEpoch = this.#layout.length === 1 ? 0 : null
    const lock = this.#deliveries.delivered({
      ...jobOf(job.partition, job),
      notBeforeMs: notBeforeMsOf(job.headers.find(({ key }) => key === NOT_BEFORE)?.value?.toString()),
      count: job.deliveryCount,
      sentMs: Date.now(),
      worker,
      leaderEpoch
    })
    await pause(dice.below(dice.isOneIn(300) ? 2 * PLAN.lockMs : 20))
    const drawn = dice.isOneIn(5) ? dice.pick(['release', 'release', 'reject'] as const) : 'accept'
    const verdict = fixedVerdictOf(lock.value) ?? drawn
    const sentMs = Date.now()
    this.#deliveries.acknowledging(lock, verdict)
    try {
      await job[verdict]()
      this.#deliveries.confirmed(lock, verdict, sentMs, leaderEpoch)
      this.#counts[verdict]++
    } catch (error) {
      if ((error as { code?: string }).code !== 'ERR_LOCK_LOST') throw error
      this.#counts.unknown++
    }
  }
}
