// The producers of the queue's jobs.
import { buildBatch, type RecordDraft } from '../../../../protocol/records/builder.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { Job } from '../../checkers/groups/job-order.ts'
import type { Courier } from '../../world/courier.ts'
import type { Dice } from '../../world/random.ts'
import { deliver } from '../delivery.ts'
import { TransactionalProducer } from '../transactional-producer.ts'
import { BLOCKED_KEY, JOBS_TOPIC, jobOf, NOT_BEFORE, recordsIn } from './jobs.ts'
import { LEAST_TRACKED, type QueuePlan } from './plan.ts'

/** The other partitions can become empty, so that their state returns from pages to batches. */
const BLOCKED_PARTITION = 1
/** Longer than any clock is wrong. */
const BLOCKED_MS = 20 * 365 * 86_400_000
/** One key at a time gets a third of the jobs. It changes, so that its backlog ends. */
const BATCHES_PER_BUSY_KEY = 20
const OTHER_KEYS = 30
const TRANSACTION_TIMEOUT_MS = 5000
/** The bytes of the other codecs depend on the version of Node.js, and a seed would not repeat its run. */
const CODECS = ['none', 'none', 'snappy', 'lz4'] as const

export class JobWriter {
  readonly #courier: Courier
  readonly #dice: Dice
  readonly #plan: QueuePlan
  #batches = 0

  constructor(courier: Courier, dice: Dice, plan: QueuePlan) {
    this.#courier = courier
    this.#dice = dice
    this.#plan = plan
  }

  write(partition: number, hasDelays = this.#plan.hasDelays): Promise<Job[]> {
    return this.#send(partition, this.#drawJobs(hasDelays))
  }

  /** Writes a job that waits until the group ignores its header, and further jobs with its key. */
  blockKey(): Promise<Job[]> {
    const { isOrdered, maxTracked } = this.#plan
    const timestamp = this.#courier.room.clock.nowMs()
    const job = { timestamp, key: Buffer.from(BLOCKED_KEY), value: Buffer.from('easy') }
    const headers = [{ key: NOT_BEFORE, value: Buffer.from(String(timestamp + BLOCKED_MS)) }]
    const backlog = isOrdered && maxTracked === LEAST_TRACKED ? maxTracked + 5 : 5
    return this.#send(BLOCKED_PARTITION, [{ ...job, headers }, ...Array(backlog).fill(job)])
  }

  /** Writes to the first partition, and aborts a third of the transactions. */
  async writeTransactions(courier: Courier, rest: number, isStopping: () => boolean): Promise<void> {
    const dice = this.#dice
    const { clock } = courier.room
    while (!isStopping()) {
      const producer = new TransactionalProducer(courier, JOBS_TOPIC, 0)
      for (let isWell = await producer.init(TRANSACTION_TIMEOUT_MS); isWell && !isStopping();) {
        const commits = !dice.isOneIn(3)
        const jobs = this.#drawJobs(false).map(job => (commits ? job : { ...job, value: Buffer.from('aborted') }))
        isWell = await producer.addPartition(JOBS_TOPIC)
        isWell &&= await producer.send(JOBS_TOPIC, producer.batchOf(JOBS_TOPIC, jobs))
        await pause(clock, dice.below(1000))
        isWell &&= (await producer.endTxn(commits)) && !producer.hasUnanswered
        await pause(clock, Math.min(dice.below(2000 * rest), 20_000))
      }
      await pause(clock, 200)
    }
    courier.close()
  }

  async #send(partition: number, records: readonly RecordDraft[]): Promise<Job[]> {
    const batch = buildBatch({ records, compression: this.#dice.pick(CODECS) })
    const base = await deliver(this.#courier, JOBS_TOPIC, batch, () => false, partition)
    return recordsIn(batch).map(record => jobOf(partition, { ...record, offset: base! + record.offset }))
  }

  #drawJobs(hasDelays: boolean): RecordDraft[] {
    const dice = this.#dice
    const timestamp = this.#courier.room.clock.nowMs()
    this.#batches++
    return Array.from({ length: dice.between(1, 8) }, () => {
      const value = Buffer.from(`${dice.isOneIn(20) ? 'failing' : 'job'} ${dice.next()}`)
      const dueMs = timestamp + dice.between(-1000, 8000)
      const due = dice.isOneIn(2) ? String(dueMs) : new Date(dueMs).toISOString()
      const headers = hasDelays && dice.isOneIn(8) ? [{ key: NOT_BEFORE, value: Buffer.from(due) }] : []
      return { timestamp, key: this.#drawKey(), value, headers }
    })
  }

  #drawKey(): Buffer | null {
    const dice = this.#dice
    if (this.#plan.cleanup !== 'compaction' && dice.isOneIn(5)) return null
    const busy = OTHER_KEYS + Math.floor(this.#batches / BATCHES_PER_BUSY_KEY)
    const index = dice.isOneIn(3) ? busy : dice.below(OTHER_KEYS)
    // Long keys differ from the blocked key only at their end, of which the leader keeps only a digest.
    return Buffer.from(index === 0 ? '' : `${index % 3 === 0 ? BLOCKED_KEY : 'key'} ${index}`)
  }
}
