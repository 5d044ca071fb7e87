// Appends batches of clients to a partition. Nearly all batches are validated and appended at once. A batch waits if
// another thread has to validate it or to check its schemas, or if this turn has no more time for compression. Later
// batches for the same partition wait behind it, so that a producer's batches stay in order. A waiting batch is dropped
// when its request ends, so the memory account of the request covers it.
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { memoryPool } from '../../protocol/memory-pool.ts'
import { codecNumber } from '../../protocol/records/batch.ts'
import { expiryMs } from '../../storage/files/storage-clock.ts'
import type { AppendResult } from '../../storage/log/log.ts'
import { type Refusal, refuse, type ValidBatch, validateQuickly } from '../../storage/log/write/validate.ts'
import type { Clock } from '../runtime/clock.ts'
import { TurnBudget } from '../runtime/turn-budget.ts'
import type { Partition } from './partition/partition.ts'
import { ProducerOrder } from './producer-order.ts'
import { validateInThread, validationMs } from './validation-thread.ts'

/** The time in one turn for batches that are compressed, or that have waited. */
const TURN_MS = 10
/** A smaller batch would waste much of a slab. */
const POOLED_BYTES = 64 * 1024

const DROPPED = refuse(ErrorCode.REQUEST_TIMED_OUT, 'the broker was too busy to check the batch in time')
const EARLY = refuse(ErrorCode.NOT_ENOUGH_REPLICAS, 'an earlier batch of this producer must be sent again')

/** Appends a batch that has been validated. If the result is a promise, the function has copied the batch, and keeps the
 *  order of its producer. */
export type AppendValid = (partition: Partition, batch: Buffer) => AppendResult | Promise<AppendResult>

export function appendNow(partition: Partition, batch: Buffer): AppendResult {
  return partition.appendAsLeader(batch, 'client', true)
}

/** A further check of a batch that has been validated. Null accepts the batch. NOT_ENOUGH_REPLICAS means that it could
 *  not be checked. */
export interface BatchCheck {
  now(partition: Partition, batch: Buffer, decompressed: ValidBatch['decompressed']): Refusal | null | 'later'
  /** The batch has an ArrayBuffer that is little larger, and does not change. */
  later(partition: Partition, batch: Buffer, isWanted: () => boolean): Promise<Refusal | null>
}

/** The request of a batch. */
export interface Sender {
  readonly connectionId: number
  readonly arrivedMs: number
  /** False if the batch would not be sent again after an error. */
  readonly mayBeDropped: boolean
  /** True if the request has timed out, or its client has left. */
  readonly isGone: boolean
  /** True if work that begins now would probably end after the timeout. */
  readonly isLate: boolean
  /** Counts work of a later turn against the client's quota. */
  metered<T>(work: () => T): T
}

export interface ClientBatch {
  readonly partition: Partition
  /** At least the header of a batch. */
  readonly records: Buffer
  /** For the validation of timestamps. */
  readonly clock: Clock
  /** Null for a batch of the broker itself. */
  readonly sender: Sender | null
  readonly append: AppendValid
  readonly check: BatchCheck | null
}

/** What a batch needs next, or its result. */
type Step =
  | { readonly kind: 'validate' | 'validate-in-thread' }
  | { readonly kind: 'check'; readonly batch: Buffer }
  | { readonly kind: 'done'; readonly result: ReturnType<AppendValid> }

interface Waiting extends ClientBatch {
  readonly firstStep: Step
  readonly resolve: (result: ReturnType<AppendValid>) => void
  readonly reject: (error: unknown) => void
  /** The next waiting batch of the same connection and partition. */
  next: Waiting | null
  isBegun: boolean
  isDropped: boolean
}

interface Queue {
  readonly batches: Set<Waiting>
  readonly lastOfConnection: Map<number | undefined, Waiting>
}

const VALIDATE: Step = { kind: 'validate' }
const done = (result: ReturnType<AppendValid>): Step => ({ kind: 'done', result })

export class ClientAppends {
  readonly #clock: Clock
  readonly #budget: TurnBudget
  readonly #order = new ProducerOrder()
  readonly #queues = new Map<Partition, Queue>()
  readonly #ofSender = new WeakMap<Sender, Set<Waiting>>()

  constructor(clock: Clock) {
    this.#clock = clock
    this.#budget = new TurnBudget(clock, TURN_MS)
  }

  /** Throws or rejects with the errors of `Partition.appendAsLeader`. If the result is a promise, the caller may reuse
   *  the memory of the records at once, because they were copied. */
  append(sent: ClientBatch): AppendResult | Promise<AppendResult> {
    const step = this.#firstStep(sent)
    return step.kind === 'done' ? step.result : this.#enqueue(sent, step)
  }

  /** For an `AppendValid` that has made the batch wait. */
  appendAfterWait(partition: Partition, batch: Buffer, sender: Sender, append: AppendValid): ReturnType<AppendValid> {
    if (!sender.mayBeDropped || !sender.isGone)
      return this.#isEarly(partition, batch, sender) ? EARLY : append(partition, batch)
    this.#order.awaitRetry(partition, batch, this.#clock.monotonicMs())
    return DROPPED
  }

  /** Called when the request has timed out. */
  dropBatchesOf(sender: Sender): void {
    if (sender.mayBeDropped) for (const each of this.#ofSender.get(sender) ?? []) this.#drop(each)
  }

  #firstStep(sent: ClientBatch): Step {
    const { partition, records } = sent
    if (this.#queues.size > 0 && this.#queues.has(partition)) return VALIDATE
    const isPlain = codecNumber(records, 0) === 0 && partition.log.config.compressionType === 'producer'
    if (isPlain) return this.#validate(sent)
    return this.#budget.isSpent ? VALIDATE : this.#budget.spend(() => this.#validate(sent))
  }

  #validate(sent: ClientBatch): Step {
    const { partition, records, clock, sender } = sent
    if (this.#isEarly(partition, records, sender)) return done(EARLY)
    const valid = validateQuickly(records, partition.log.config, validationMs(partition.log.config, clock))
    return valid === 'long-work' ? { kind: 'validate-in-thread' } : this.#validated(sent, valid)
  }

  #validated(sent: ClientBatch, valid: ValidBatch | Refusal): Step {
    if (valid.kind === 'refused') return this.#refused(sent, refusalOf(valid, sent.clock))
    const verdict = sent.check?.now(sent.partition, valid.batch, valid.decompressed) ?? null
    return verdict === 'later' ? { kind: 'check', batch: valid.batch } : this.#checked(sent, valid.batch, verdict)
  }

  #checked(sent: ClientBatch, batch: Buffer, refusal: Refusal | null): Step {
    return refusal === null ? done(sent.append(sent.partition, batch)) : this.#refused(sent, refusal)
  }

  #refused({ partition, records }: ClientBatch, refusal: Refusal): Step {
    if (refusal.errorCode !== ErrorCode.NOT_ENOUGH_REPLICAS) this.#order.giveUp(partition, records)
    else this.#order.awaitRetry(partition, records, this.#clock.monotonicMs())
    return done(refusal)
  }

  #isEarly(partition: Partition, batch: Buffer, sender: Sender | null): boolean {
    if (this.#order.isEmpty || sender === null) return false
    if (this.#queues.size === 0) this.#order.expire(sender.arrivedMs)
    return this.#order.isEarly(partition, batch, sender.arrivedMs)
  }

  #enqueue(sent: ClientBatch, step: Step): Promise<AppendResult> {
    const { partition, sender } = sent
    const records = copyOf(step.kind === 'check' ? step.batch : sent.records)
    const firstStep = step.kind === 'check' ? { ...step, batch: records } : step
    return new Promise((resolve, reject) => {
      const waiting = { firstStep, resolve, reject, next: null, isBegun: false, isDropped: false, ...sent }
      waiting.records = records
      if (sender !== null) this.#ofSender.set(sender, (this.#ofSender.get(sender) ?? new Set<Waiting>()).add(waiting))
      const queue: Queue = this.#queues.get(partition) ?? { batches: new Set(), lastOfConnection: new Map() }
      const previous = queue.lastOfConnection.get(sender?.connectionId)
      if (previous !== undefined) previous.next = waiting
      queue.lastOfConnection.set(sender?.connectionId, waiting)
      queue.batches.add(waiting)
      if (!this.#queues.has(partition)) void this.#run(partition, queue)
    })
  }

  async #run(partition: Partition, queue: Queue): Promise<void> {
    this.#queues.set(partition, queue)
    for (const waiting of queue.batches) {
      waiting.isBegun = true
      try {
        let step = waiting.firstStep
        while (step.kind !== 'done') step = await this.#take(waiting, step)
        waiting.resolve(step.result)
      } catch (error) {
        waiting.reject(error)
      }
      this.#remove(waiting)
    }
    this.#queues.delete(partition)
  }

  async #take(waiting: Waiting, step: Step): Promise<Step> {
    const { partition, records, clock, sender } = waiting
    const mayBegin = (): boolean => this.#keeps(waiting, sender?.isGone || sender?.isLate)
    if (!mayBegin()) return done(DROPPED)
    if (step.kind === 'validate') return this.#resume(waiting, () => this.#validate(waiting))
    if (step.kind === 'check') {
      const refusal = await waiting.check!.later(partition, step.batch, mayBegin)
      return this.#resume(waiting, () => this.#checked(waiting, step.batch, refusal))
    }
    const valid = await validateInThread(records, partition.log.config, clock, mayBegin)
    return valid === null ? done(DROPPED) : this.#resume(waiting, () => this.#validated(waiting, valid))
  }

  #resume(waiting: Waiting, work: () => Step): Promise<Step> {
    const { partition, sender } = waiting
    return this.#budget.run(() => {
      if (!this.#keeps(waiting, sender?.isGone)) return done(DROPPED)
      if (partition.isLeader) return sender === null ? work() : sender.metered(work)
      throw new MoldauError('ERR_NOT_LEADER', `this broker is no longer the leader of ${partition}`)
    })
  }

  #keeps(waiting: Waiting, isUnwanted = false): boolean {
    if (isUnwanted && waiting.sender?.mayBeDropped) this.#drop(waiting)
    return !waiting.isDropped
  }

  /** Also drops the later batches of the connection, which would be stored ahead of the retry. */
  #drop(first: Waiting): void {
    if (first.isDropped) return
    for (let each: Waiting | null = first; each !== null; each = each.next) {
      if (each.isDropped || !each.sender?.mayBeDropped) continue
      each.isDropped = true
      this.#order.awaitRetry(each.partition, each.records, this.#clock.monotonicMs())
      each.resolve(DROPPED)
      if (!each.isBegun) this.#remove(each)
    }
  }

  #remove(waiting: Waiting): void {
    const { partition, records, sender } = waiting
    const { batches, lastOfConnection } = this.#queues.get(partition)!
    batches.delete(waiting)
    if (lastOfConnection.get(sender?.connectionId) === waiting) lastOfConnection.delete(sender?.connectionId)
    if (sender !== null) this.#ofSender.get(sender)?.delete(waiting)
    memoryPool.letGo(records)
  }
}

/** Pooled memory is reused at once, whereas a buffer that has waited stays until a full garbage collection. */
function copyOf(records: Buffer): Buffer {
  if (records.length < POOLED_BYTES) return Buffer.from(records)
  const copy = memoryPool.takeUnshared(records.length)
  records.copy(copy)
  return copy
}

/** A broker that has not heard another clock since its start may be the one that is wrong, so the producer is to retry. */
function refusalOf(refusal: Refusal, clock: Clock): Refusal {
  if (refusal.errorCode !== ErrorCode.INVALID_TIMESTAMP || expiryMs(clock) !== 0) return refusal
  const errorMessage = 'the timestamps do not fit the clock of this broker, which it has not compared with others yet'
  return { ...refusal, errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, errorMessage, recordErrors: [] }
}
