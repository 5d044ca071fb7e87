// Decides when a Produce request starts, and which batches it contains. An idle producer sends immediately. Under load,
// the limit on requests in flight makes batches grow.

import type { TopicPartition } from '../../../protocol/types.ts'
import { afterIo } from '../waiting.ts'
import type { Batch } from './batch.ts'
import { Link } from './link.ts'
import { type PartitionQueue, SHARED_BYTES } from './partition-queue.ts'
import type { RequestLimit } from './request-limit.ts'

/** For the fields around a batch in a request, without the topic's name. */
const ENTRY_BYTES = 16
/** For each broker. Only a backlog gets more, as far as the link's window allows. */
const USUAL_IN_FLIGHT = 5
/** With this many sends in flight to a broker, the requests are spread evenly over a round trip, unless there is a backlog. */
const BUSY_SENDS = 16
/** A request costs a replicated cluster as much CPU time as hundreds of records, so a busy producer is faster if it waits
 *  for the next response of a near broker. */
const SHORTEST_INTERVAL_MS = 5

export interface Entry extends TopicPartition {
  readonly queue: PartitionQueue
  readonly batch: Batch
}

export interface Request {
  /** Undefined if the partitions do not exist. */
  readonly leader: number | undefined
  readonly entries: Entry[]
  readonly link: Link
  /** The next request to this leader waits for this call, so that it cannot overtake one that is being compressed. */
  markWritten(): void
}

interface Options {
  readonly limit: RequestLimit
  /** The shorter of the timeouts of a request and of a send. */
  readonly timeoutMs: number
  leaderOf(place: TopicPartition): number | undefined
  /** Never rejects. Resolves with the bytes that the leader has acknowledged, as they were sent. */
  deliver(request: Request): Promise<number>
}

interface Destination {
  readonly leader: number | undefined
  readonly due: Set<PartitionQueue>
  readonly link: Link
  inFlight: number
  sendsInFlight: number
  /** A small request counts like a full batch, which limits their number. */
  bytesInFlight: number
  /** Of the latest request. */
  startMs: number
  unwritten?: Request | undefined
  timer?: NodeJS.Timeout | undefined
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
      const link = new Link(this.#options.timeoutMs)
      destination = { leader, due: new Set(), link, inFlight: 0, sendsInFlight: 0, bytesInFlight: 0, startMs: 0 }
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
      if (!mayStart(destination)) continue
      const waitMs = waitMsOf(destination)
      const entries = waitMs > 0 ? [] : this.#take(destination)
      if (entries.length > 0) void this.#start(destination, entries)
      else if (waitMs > 0 && Number.isFinite(waitMs)) this.#scheduleIn(waitMs, destination)
    }
  }

  #scheduleIn(ms: number, destination: Destination): void {
    destination.timer ??= setTimeout(() => {
      destination.timer = undefined
      this.#schedule(destination)
    }, Math.ceil(ms))
  }

  #take({ leader, due, link }: Destination): Entry[] {
    const entries: Entry[] = []
    const maxBytes = Math.min(this.#options.limit.bytes, link.size.limitBytes)
    const maxBatchBytes = Math.min(maxBytes, link.size.bytes)
    let bytes = 0
    for (const queue of due) {
      if (!queue.maySendTo(leader)) {
        due.delete(queue)
        continue
      }
      const batch = queue.firstWithin(maxBatchBytes)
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
    const request = { leader: destination.leader, link: destination.link, entries, markWritten }
    destination.unwritten = request
    const sends = sendCountOf(entries)
    const bytes = entries.reduce((sum, each) => sum + each.batch.bytes, 0)
    const noteEnd = destination.link.measure()
    destination.startMs = performance.now()
    destination.sendsInFlight += sends
    destination.bytesInFlight += Math.max(bytes, SHARED_BYTES)
    destination.inFlight++
    this.#inFlight++
    noteEnd(await this.#options.deliver(request))
    clearTimeout(destination.timer)
    destination.timer = undefined
    destination.sendsInFlight -= sends
    destination.bytesInFlight -= Math.max(bytes, SHARED_BYTES)
    destination.inFlight--
    for (const { queue } of entries) {
      queue.inFlight--
      this.wake(queue)
    }
    markWritten()
    this.#inFlight--
  }
}

function mayStart({ due, inFlight, unwritten, bytesInFlight, link }: Destination): boolean {
  return due.size > 0 && unwritten === undefined && (inFlight < USUAL_IN_FLIGHT || bytesInFlight < link.windowBytes)
}

/** How long the next request waits, unless a response comes first. */
function waitMsOf({ due, inFlight, sendsInFlight, startMs, link }: Destination): number {
  if (inFlight < USUAL_IN_FLIGHT && sendsInFlight < BUSY_SENDS) return 0
  for (const queue of due) if (queue.waiting.length > 1) return 0
  if (inFlight >= USUAL_IN_FLIGHT) return Number.POSITIVE_INFINITY
  return startMs + Math.max(SHORTEST_INTERVAL_MS, link.latencyMs / USUAL_IN_FLIGHT) - performance.now()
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
  return one.idAndEpoch === other.idAndEpoch && one.hasSettings(other.firstSend.settings)
}
