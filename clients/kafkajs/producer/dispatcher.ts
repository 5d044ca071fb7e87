// Decides when a Produce request starts, and which batches it contains. An idle producer sends immediately. Under load,
// the limit on requests in flight makes batches grow, without a linger timer.

import { afterIo } from '../../cluster/waiting.ts'
import type { Place } from '../by-topic.ts'
import type { Batch } from './batch.ts'
import type { PartitionQueue } from './partition-queue.ts'
import type { RequestLimit } from './request-limit.ts'

/** For the fields around a batch in a request, without the topic's name. */
const ENTRY_BYTES = 16
/** For each broker. */
const MAX_IN_FLIGHT = 5
/** With this many sends in flight to a broker, only a full batch starts another request. A request costs a replicated
 *  cluster as much CPU time as hundreds of records, so waiting for the next response is then faster. */
const BUSY_SENDS = 16

export interface Entry extends Place {
  readonly queue: PartitionQueue
  readonly batch: Batch
}

export interface Request {
  /** Undefined if the partitions do not exist. */
  readonly leader: number | undefined
  readonly entries: Entry[]
  /** The next request to this leader waits for this call, so that it cannot overtake one that is being compressed. */
  markWritten(): void
}

interface Options {
  /** One batch per partition in flight, so that a retry keeps the order and leaves no gap in the sequence numbers. */
  readonly isSequential: boolean
  readonly limit: RequestLimit
  leaderOf(place: Place): number | undefined
  /** Never rejects. */
  deliver(request: Request): Promise<void>
}

interface Destination {
  readonly leader: number | undefined
  readonly due: Set<PartitionQueue>
  inFlight: number
  sendsInFlight: number
  unwritten: Request | undefined
}

export class Dispatcher {
  readonly #options: Options
  /** By leader. Partitions that do not exist are listed by topic, because their errors differ. */
  readonly #destinations = new Map<number | string, Destination>()
  #inFlight = 0
  #isScheduled = false

  constructor(options: Options) {
    this.#options = options
  }

  wake(queue: PartitionQueue): void {
    if (queue.waiting.length === 0) return
    const leader = this.#options.leaderOf(queue)
    let destination = this.#destinations.get(leader ?? queue.topic)
    if (destination === undefined) {
      destination = { leader, due: new Set(), inFlight: 0, sendsInFlight: 0, unwritten: undefined }
      this.#destinations.set(leader ?? queue.topic, destination)
    }
    destination.due.add(queue)
    this.#schedule(destination)
  }

  /** A partition that has moved must not wait for the requests to its previous leader. */
  followLeaders(): void {
    for (const { leader, due } of this.#destinations.values()) {
      for (const queue of due) if (this.#options.leaderOf(queue) !== leader && due.delete(queue)) this.wake(queue)
    }
  }

  #schedule(destination: Destination): void {
    if (this.#isScheduled || !mayStart(destination)) return
    this.#isScheduled = true
    // A busy producer collects the sends of the whole iteration of the event loop.
    if (this.#inFlight > 0) afterIo(this.#dispatch)
    else void Promise.resolve().then(this.#dispatch)
  }

  readonly #dispatch = (): void => {
    this.#isScheduled = false
    for (const destination of this.#destinations.values()) {
      const entries = mayStart(destination) && isWorthStarting(destination) ? this.#take(destination) : []
      if (entries.length > 0) void this.#start(destination, entries)
    }
  }

  #take({ leader, due }: Destination): Entry[] {
    const entries: Entry[] = []
    const maxBytes = this.#options.limit.bytes
    let bytes = 0
    for (const queue of due) {
      const mayOverlap = !this.#options.isSequential && queue.mayOverlapAt(leader)
      if (queue.waiting.length === 0 || queue.isBackingOff || (queue.inFlight > 0 && !mayOverlap)) {
        due.delete(queue)
        continue
      }
      const batch = queue.firstWithin(maxBytes)
      const first = entries[0]?.batch
      if (first !== undefined && bytes + batch.bytes > maxBytes) break
      if (first !== undefined && !mayShareRequest(first, batch)) continue
      bytes += batch.bytes + queue.topic.length + ENTRY_BYTES
      due.delete(queue)
      entries.push({ topic: queue.topic, partition: queue.partition, queue, batch: queue.take(leader) })
    }
    for (const { queue } of entries) if (queue.waiting.length > 0) due.add(queue)
    return entries
  }

  async #start(destination: Destination, entries: Entry[]): Promise<void> {
    const markWritten = (): void => {
      if (destination.unwritten === request) destination.unwritten = undefined
      this.#schedule(destination)
    }
    const request = { leader: destination.leader, entries, markWritten }
    destination.unwritten = request
    const sends = sendCountOf(entries)
    destination.sendsInFlight += sends
    destination.inFlight++
    this.#inFlight++
    await this.#options.deliver(request)
    destination.sendsInFlight -= sends
    destination.inFlight--
    for (const { queue } of entries) {
      queue.inFlight--
      this.wake(queue)
    }
    markWritten()
    this.#inFlight--
  }
}

function mayStart({ due, inFlight, unwritten }: Destination): boolean {
  return due.size > 0 && unwritten === undefined && inFlight < MAX_IN_FLIGHT
}

function isWorthStarting({ due, sendsInFlight }: Destination): boolean {
  if (sendsInFlight < BUSY_SENDS) return true
  for (const queue of due) if (queue.waiting.length > 1) return true
  return false
}

/** Counts no further than is needed. */
function sendCountOf(entries: Entry[]): number {
  const sends = new Set<unknown>()
  for (const { batch } of entries) {
    for (const { send } of batch.parts) if (sends.add(send).size === BUSY_SENDS) return BUSY_SENDS
  }
  return sends.size
}

function mayShareRequest(one: Batch, other: Batch): boolean {
  if (one.isIsolated || other.isIsolated) return false
  return one.identity === other.identity && one.hasSettings(other.firstSend.settings)
}
