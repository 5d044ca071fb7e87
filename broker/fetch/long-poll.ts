// Delayed fetches. A fetch that finds fewer bytes than fetch.min.bytes waits, and is retried when one of its partitions
// has more to read. A follower's fetch is retried after every append. A consumer's fetch is retried when the high
// watermark (or, with read_committed, the last stable offset) has advanced, or when records have arrived from the object store.
import { ErrorCode } from '../../protocol/errors.ts'
import { CONSUMER } from '../partitions/local-replica.ts'
import type { Deadline } from '../runtime/deadlines.ts'
import { isWaitEnded } from '../runtime/ended-waits.ts'
import { Later } from '../runtime/later.ts'
import { type PacedWaiters, type Waiters, type Waiting, waitersFor } from '../runtime/waiters.ts'
import { type FetchPlan, locate, type Pass, readAll, readableEnd, storeDeadlineMs } from './read.ts'
import type { Result } from './result.ts'
import type { FetchTarget } from './sessions.ts'

/** A fetch that waits for memory is woken when it gets it. It also looks at its partitions again after this time. */
const MEMORY_WAIT_MS = 1000

/** A waiting fetch. It is retried until it has enough records, its timeout expires, or its connection closes. */
export class LongPoll<Response> extends Later<Response> implements Waiting {
  readonly #plan: FetchPlan
  readonly #respond: (results: readonly Result[]) => Response
  /** The waiter sets that this fetch is registered in; null while it is not waiting. */
  #among: Waiters[] | null = null
  #deadline: Deadline | null = null
  #isOver = false

  constructor(plan: FetchPlan, respond: (results: readonly Result[]) => Response) {
    super()
    this.#plan = plan
    this.#respond = respond
  }

  /** Takes the result of a read pass, and either responds or keeps waiting. */
  begin(pass: Pass | Promise<Pass>): this {
    if (pass instanceof Promise) {
      pass.then(
        done => this.#examine(done),
        error => this.fail(error)
      )
    } else if (pass.restsWith !== null) this.#rest(pass.restsWith)
    else this.#examine(pass)
    return this
  }

  #rest(consumers: PacedWaiters): void {
    const { context, idle, deadlineMs } = this.#plan
    this.#park(idle ? [waitersFor(context.signal), idle.waiters] : [waitersFor(context.signal)], deadlineMs)
    consumers.addResting(this)
    this.#among?.push(consumers)
  }

  look(): void {
    const { targets, idle } = this.#plan
    for (const target of idle?.takeWoken() ?? []) targets.push(target)
    let pass: Pass | Promise<Pass>
    try {
      pass = readAll(this.#plan, false)
    } catch (error) {
      this.fail(error)
      return
    }
    this.begin(pass)
  }

  #examine(pass: Pass): void {
    let response: Response
    try {
      if (!this.#isOver && !isDone(pass)) {
        this.#wait(pass)
        return
      }
      response = this.#respond(pass.results)
    } catch (error) {
      this.fail(error)
      return
    }
    this.settle(response)
  }

  /** Waits until a partition gets records that are newer than `results`, the timeout expires, or the connection
   *  ends. */
  #wait(pass: Pass): void {
    const { results, throttledMs, storeWaits } = pass
    const { targets, idle, services, context, responseMemory, replicaId } = this.#plan
    const among = [waitersFor(context.signal)]
    if (idle) among.push(idle.waiters)
    if (storeWaits) for (const each of storeWaits.among) among.push(each)
    let isNews = context.signal.aborted || idle?.hasWoken === true || storeWaits?.isOutdated === true
    for (let index = 0; index < targets.length; index++) {
      const { partition } = locate(targets[index]!, this.#plan)
      if (partition) among.push(replicaId < 0 ? partition.consumers : partition.followers)
      if (partition && replicaId >= 0 && needsHighWatermark(this.#plan)) {
        among.push(partition.consumers)
        if (partition.highWatermark !== results[index]?.highWatermark) isNews = true
      }
      // This partition may have received records while the pass was reading another partition from disk.
      if (partition === null || readableEnd(this.#plan, partition) !== results[index]?.readableEnd) isNews = true
      if (results[index]?.isWindowFull && !targets[index]!.window?.isFull) isNews = true
    }
    if (isNews) {
      services.wokenFetches.add(this)
      return
    }
    // This pass found too few records. Release the memory during the wait; a later pass reads the records again.
    context.holds?.letGo()
    responseMemory.clear()
    const limitMs = storeWaits ? Math.min(throttledMs, storeWaits.retryMs) : throttledMs
    this.#park(among, deadlineOf(pass), limitMs, responseMemory.isLacking)
    responseMemory.waitIfLacking(this)
  }

  #park(among: Waiters[], deadlineMs: number, limitMs = Number.POSITIVE_INFINITY, lacksMemory = false): void {
    const { services } = this.#plan
    this.#among = among
    for (const each of among) each.add(this)
    const waitMs = lacksMemory ? MEMORY_WAIT_MS : Math.min(limitMs, deadlineMs - services.clock.monotonicMs())
    this.#deadline = services.partitions.deadlines.add(waitMs, () => this.wake())
  }

  wake(): void {
    if (this.#among === null) return
    for (const each of this.#among) each.delete(this)
    this.#among = null
    const { partitions, wokenFetches } = this.#plan.services
    if (this.#deadline !== null) partitions.deadlines.cancel(this.#deadline)
    wokenFetches.add(this)
  }

  endWait(): void {
    this.#isOver = true
    this.wake()
  }
}

/** Whether to respond with the results of this pass, instead of waiting for more records. */
export function isDone(pass: Pass): boolean {
  const { services, context, responseMemory, maxBytes } = pass.plan
  // A fetch that has no memory for its first batch waits beyond its time limit, or it would lose its place in the line.
  if (responseMemory.isLacking && pass.leftBytes === maxBytes) return context.signal.aborted
  if (pass.plan.request.isContinued && isWaitEnded(context)) return true
  return isEnough(pass) || services.clock.monotonicMs() >= deadlineOf(pass) || context.signal.aborted
}

function waitsOnlyForStore({ storeWaits, leftBytes, plan }: Pass): boolean {
  return storeWaits !== null && leftBytes === plan.maxBytes
}

function deadlineOf(pass: Pass): number {
  return waitsOnlyForStore(pass) ? storeDeadlineMs(pass.plan) : pass.plan.deadlineMs
}

/** Whether to respond at once: true if there are enough bytes, if a partition has an error or a diverging epoch, or if
 *  the request is empty (ReplicaManager.fetchMessages). Also true if a follower has not been told a new log start
 *  offset, because DeleteRecords waits until all live followers have applied that offset. */
function isEnough(pass: Pass): boolean {
  const { plan, results } = pass
  const { targets, replicaId } = plan
  if (targets.length === 0 || pass.isUrgent) return true
  for (let index = 0; index < results.length; index++) {
    const result = results[index]!
    // A consumer would ask again at once, and get the same error.
    if (result.damage && replicaId === CONSUMER) continue
    if (result.errorCode !== ErrorCode.NONE || result.divergingEpoch !== null) return true
    if (replicaId < 0) continue
    const target = targets[index]!
    if (raisesLogStart(target, result)) return true
    if (needsHighWatermark(plan) && raisesHighWatermark(target, result)) return true
  }
  return !waitsOnlyForStore(pass) && hasMinBytes(pass)
}

/** Until a response has told the follower a log start offset, the one in its request counts. */
function raisesLogStart(target: FetchTarget, { logStartOffset }: Result): boolean {
  const known = target.toldLogStartOffset >= 0 ? target.toldLogStartOffset : target.logStartOffset
  return known >= 0 && known < logStartOffset
}

/** Whether a follower is told a new high watermark at once, because it serves consumers or soon may. */
function needsHighWatermark({ selectsReplicas, services }: FetchPlan): boolean {
  return selectsReplicas || services.partitions.isHandingOver
}

/** Whether the result raises the follower's high watermark, so that the follower can serve more records to its
 *  consumers. */
function raisesHighWatermark(target: FetchTarget, { highWatermark }: Result): boolean {
  const known = target.toldHighWatermark >= 0 ? target.toldHighWatermark : target.reportedHighWatermark
  return known < Math.min(highWatermark, target.fetchOffset)
}

/** Whether fetch.min.bytes is satisfied. As in DelayedFetch.scala, each partition contributes its available bytes,
 *  capped at its byte limit, and a consumer that is a segment behind does not wait. A consumer whose response is full
 *  does not wait either. The response may be smaller than the bytes counted here, because only whole batches are sent
 *  or because memory is short. */
function hasMinBytes({ plan, results, leftBytes }: Pass): boolean {
  const { targets } = plan
  const { minBytes } = plan.request
  let bytes = 0
  for (const { sizeInBytes } of results) bytes += sizeInBytes
  if (bytes >= minBytes) return true
  if (bytes === 0 && results.every(({ readEnd, readableEnd }) => readEnd >= readableEnd)) return false
  let available = 0
  let isFull = (plan.idle?.size ?? 0) === 0
  for (let index = 0; index < results.length; index++) {
    const { partition, sizeInBytes, readEnd, readableEnd } = results[index]!
    const { fetchOffset, partitionMaxBytes } = targets[index]!
    const log = partition?.log
    if (log !== undefined && fetchOffset < log.localStartOffset) {
      if (sizeInBytes > 0 || readEnd < readableEnd) return true
      // The records are on their way from the store.
      isFull = false
      continue
    }
    if (log?.isSegmentBehind(fetchOffset, readableEnd)) return true
    const limit = Math.max(0, partitionMaxBytes)
    const there = sizeInBytes + (log ? log.bytesBetween(readEnd, readableEnd, limit - sizeInBytes) : 0)
    available += Math.min(limit, there)
    if (there < limit) isFull = false
  }
  return available >= minBytes || isFull || leftBytes <= 0
}
