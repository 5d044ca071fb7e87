// Two ways to send requests. `saturate` keeps a fixed number of requests in flight, one per lane. `paced` sends at a
// fixed rate and measures latency from the time at which the request was due, so a late sender does not hide a slow
// broker.
import { Histogram } from '../histogram.ts'
import type { Outcome } from '../workload.ts'
import type { Pipe } from './pipe.ts'

export interface Tally {
  requests: number
  records: number
  bytes: number
}

/** A sequence of requests on one connection, with one request in flight at a time. Lanes can share a connection. */
export interface Lane {
  readonly pipe: Pipe
  /** Returns the next request. Its buffers stay unchanged until the response has come. */
  next(): readonly Buffer[]
  /** Checks the response and adds its records to the tally. Throws if the response is wrong, because otherwise an error
   *  would count as a fast response. */
  check(frame: Buffer, size: number, tally: Tally): void
}

/** The thread sleeps this long before it reads the clock again. Without the sleep, the thread would use a whole core. A
 *  timer is not used, because timers cannot wait this briefly. */
const NAP_MS = 0.1
const nap = new Int32Array(new SharedArrayBuffer(4))

/** Calls `due(n, dueMs)` for n = 0, 1, ... at a fixed rate. Resolves after the last call. */
export function atRate(perSecond: number, seconds: number, due: (n: number, dueMs: number) => void): Promise<void> {
  const startedMs = performance.now()
  const total = Math.round(perSecond * seconds)
  let sent = 0
  return new Promise(resolve => {
    const turn = () => {
      const dueCount = Math.min(total, Math.floor(((performance.now() - startedMs) / 1000) * perSecond) + 1)
      for (; sent < dueCount; sent++) due(sent, startedMs + (sent / perSecond) * 1000)
      if (sent >= total) return resolve()
      Atomics.wait(nap, 0, 0, NAP_MS)
      setImmediate(turn)
    }
    turn()
  })
}

function wireBytes(lanes: readonly Lane[]): number {
  let sum = 0
  for (const pipe of new Set(lanes.map(each => each.pipe))) sum += pipe.sentBytes + pipe.receivedBytes
  return sum
}

export async function saturate(lanes: readonly Lane[], seconds: number): Promise<Outcome> {
  const tally: Tally = { requests: 0, records: 0, bytes: 0 }
  const latency = new Histogram()
  const wireBefore = wireBytes(lanes)
  const startedMs = performance.now()
  const endMs = startedMs + seconds * 1000
  await Promise.all(lanes.map(lane => keepBusy(lane, endMs, tally, latency)))
  const tookSeconds = (performance.now() - startedMs) / 1000
  return { ...tally, seconds: tookSeconds, wireBytes: wireBytes(lanes) - wireBefore, latency }
}

function keepBusy(lane: Lane, endMs: number, tally: Tally, latency: Histogram): Promise<void> {
  return new Promise(resolve => {
    let sentMs = performance.now()
    const send = () => lane.pipe.send(lane.next(), answered)
    const answered = (frame: Buffer, size: number) => {
      const now = performance.now()
      latency.record(now - sentMs)
      tally.requests++
      lane.check(frame, size, tally)
      if (now >= endMs) return resolve()
      sentMs = now
      send()
    }
    send()
  })
}

/** Sends requests at a fixed rate, round-robin over the connections. */
export async function paced(pools: readonly LanePool[], perSecond: number, seconds: number): Promise<Outcome> {
  const tally: Tally = { requests: 0, records: 0, bytes: 0 }
  const latency = new Histogram()
  const sample = pools.map(each => each.sample)
  const wireBefore = wireBytes(sample)
  const startedMs = performance.now()
  let open = 0
  let wake = () => {}
  await atRate(perSecond, seconds, (n, dueMs) => {
    const pool = pools[n % pools.length]!
    const lane = pool.take()
    open++
    lane.pipe.send(lane.next(), (frame, size) => {
      latency.record(performance.now() - dueMs)
      tally.requests++
      lane.check(frame, size, tally)
      pool.giveBack(lane)
      if (--open === 0) wake()
    })
  })
  await new Promise<void>(resolve => {
    wake = resolve
    if (open === 0) resolve()
  })
  const tookSeconds = (performance.now() - startedMs) / 1000
  return { ...tally, seconds: tookSeconds, wireBytes: wireBytes(sample) - wireBefore, latency }
}

/** The lanes of one connection. If all lanes are waiting for a response, the next request gets a new lane. */
export class LanePool {
  readonly sample: Lane
  readonly #make: () => Lane
  readonly #free: Lane[] = []

  constructor(make: () => Lane) {
    this.#make = make
    this.sample = make()
    this.#free.push(this.sample)
  }

  take(): Lane {
    return this.#free.pop() ?? this.#make()
  }

  giveBack(lane: Lane): void {
    this.#free.push(lane)
  }
}
