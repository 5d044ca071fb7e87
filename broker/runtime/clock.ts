// The source of time and randomness. The broker receives both as parameters, so that tests can run the broker with a
// simulated clock and a seed. Code below broker.ts never calls Date or setTimeout.
import { randomBytes, randomInt } from 'node:crypto'
import { performance } from 'node:perf_hooks'
import type { WallClock } from '../../storage/files/storage-clock.ts'

export interface Timer {
  cancel(): void
}

/** Totals since the start of the process. */
export interface Usage {
  /** The time in which the event loop had work. It includes waits for a CPU, as under a container's limit. */
  readonly busyMs: number
  /** The CPU time of all threads. */
  readonly cpuMs: number
}

export interface Clock extends WallClock {
  /** Monotonic time in milliseconds, for deadlines and durations. */
  monotonicMs(): number
  /** Calls `fn` once, after at least `ms` milliseconds. The timer does not keep the process alive. */
  after(ms: number, fn: () => void): Timer
  /** Calls `fn` at the end of the current turn of the event loop, when everything that was received in this turn has
   *  been handled. */
  endOfTurn(fn: () => void): void
  /** Called at the end of a turn: calls `fn` at the end of the next one, after the sockets were read again and the
   *  callbacks of `endOfTurn` have run. A clock whose `endOfTurn` does this anyway needs no such method. */
  nextTurn?(fn: () => void): void
  /** Without this method, the process counts as idle. */
  usage?(): Usage
}

/** Called at the end of a turn: calls `fn` at the end of the next turn. */
export function inNextTurn(clock: Clock, fn: () => void): void {
  if (clock.nextTurn) clock.nextTurn(fn)
  else clock.endOfTurn(fn)
}

export interface Random {
  /** 16 random bytes as a Kafka uuid (22 characters), never the zero uuid and never beginning with '-'. */
  uuid(): string
  /** A random integer with 0 <= n < limit. */
  below(limit: number): number
}

const LONGEST_TIMER_MS = 2 ** 31 - 1

export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after(ms, fn) {
    const timer = setTimeout(fn, Math.min(Math.max(0, ms), LONGEST_TIMER_MS))
    timer.unref()
    return { cancel: () => clearTimeout(timer) }
  },
  endOfTurn,
  nextTurn
}

/** For a broker that has its process to itself. The usage of a shared process says nothing about the broker. */
export const processClock: Clock = {
  ...systemClock,
  usage() {
    const { user, system } = process.cpuUsage()
    return { busyMs: performance.eventLoopUtilization().active, cpuMs: (user + system) / 1000 }
  }
}

/** Maximum rounds of end-of-turn callbacks per turn; further rounds run in the next turn. Several rounds are needed
 *  because callbacks schedule more callbacks: a file write completes Produce requests, whose responses then need socket
 *  writes. */
const ROUNDS = 4
let due: (() => void)[] = []
const dueNextTurn: (() => void)[] = []
/** True from the call of setImmediate until its callback has ended. */
let isScheduled = false

/** Runs all callbacks in a single setImmediate. With one setImmediate for each partition, responses would be sent one
 *  turn later. */
function endOfTurn(fn: () => void): void {
  due.push(fn)
  schedule()
}

function nextTurn(fn: () => void): void {
  dueNextTurn.push(fn)
  schedule()
}

function schedule(): void {
  if (isScheduled) return
  isScheduled = true
  setImmediate(runDue)
}

function runDue(): void {
  const lateCount = dueNextTurn.length
  try {
    runRounds()
    if (lateCount === 0) return
    due = due.concat(dueNextTurn.splice(0, lateCount))
    runRounds()
  } finally {
    isScheduled = false
    if (due.length > 0 || dueNextTurn.length > 0) schedule()
  }
}

function runRounds(): void {
  let running = due
  let at = running.length
  try {
    for (let round = 0; round < ROUNDS && due.length > 0; round++) {
      running = due
      due = []
      for (at = 0; at < running.length;) (running[at++] as () => void)()
    }
  } finally {
    // If a callback has thrown, the other callbacks still run.
    if (at < running.length) due = [...running.slice(at), ...due]
  }
}

export const systemRandom: Random = {
  uuid() {
    for (;;) {
      const text = randomBytes(16).toString('base64url')
      // Retry if the id starts with '-', which Kafka's tools would parse as an option (as in Uuid.randomUuid).
      if (!text.startsWith('-') && text !== 'AAAAAAAAAAAAAAAAAAAAAA' && text !== 'AAAAAAAAAAAAAAAAAAAAAQ') return text
    }
  },
  below: limit => randomInt(limit)
}

/** Keeps the process alive until `work` has settled. Without an open socket, Node would exit while `work` waits for a
 *  timer of the clock. */
export function keepingAlive<T>(work: Promise<T>): Promise<T> {
  const interval = setInterval(() => {}, LONGEST_TIMER_MS)
  return work.finally(() => clearInterval(interval))
}
