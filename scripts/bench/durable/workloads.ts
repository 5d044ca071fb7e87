// Runs the rounds of a row on one store. Payloads are numbered, so a round cannot end while one is missing.
import assert from 'node:assert/strict'
import { pause } from '../../../clients/cluster/pause.ts'
import { Latch } from '../../../clients/cluster/waiting.ts'
import { Histogram } from '../histogram.ts'
import { LIGHT_RATE, PAYLOAD_BYTES, type Row } from './rows.ts'
import type { Store } from './store.ts'

export type Figures = Record<string, number>

export interface Workload {
  round(seconds: number): Promise<Figures>
  /** Is repeated during the warm-up. By default, that consists of rounds. */
  warmUp?(): Promise<unknown>
  /** Throws if the store has lost a payload. */
  check?(): Promise<void>
}

const DIGITS = 9
const FILLER = '.'.repeat(PAYLOAD_BYTES - DIGITS)
const FILL_PER_CALL = 200
/** For each second of a round. */
const LOG_BACKLOG = 200_000
const QUEUE_BACKLOG_MAX = 80_000

const payloadOf = (number: number): string => String(number).padStart(DIGITS, '0') + FILLER
const payloadsFrom = (first: number, length: number) => Array.from({ length }, (_, index) => payloadOf(first + index))

function numberOf(payload: string | Buffer): number {
  assert(payload.length === PAYLOAD_BYTES)
  return Number(typeof payload === 'string' ? payload.slice(0, DIGITS) : payload.toString('latin1', 0, DIGITS))
}

export async function workloadOf(store: Store, row: Row): Promise<Workload> {
  if (row.kind === 'write') return writing(store, row.callers, row.perCall)
  if (row.kind === 'latency') return await waiting(store, row.concurrency, row.isBusy)
  return row.store === 'log' ? rereading(store) : draining(store, row.concurrency)
}

function writing(store: Store, callers: number, perCall: number): Workload {
  let written = 0
  return {
    async round(seconds) {
      const before = written
      const startMs = performance.now()
      const call = async (): Promise<void> => {
        while (performance.now() < startMs + 1000 * seconds) {
          const first = written
          written += perCall
          await (perCall === 1 ? store.write(payloadOf(first)) : store.writeAll(payloadsFrom(first, perCall)))
        }
      }
      await Promise.all(Array.from({ length: callers }, call))
      return { perSecond: (1000 * (written - before)) / (performance.now() - startMs) }
    },
    check: async () => assert.equal(await store.count(), written, 'the server does not have what it has acknowledged')
  }
}

/** Writes the payloads from `first` on, and returns their number, which is at least `wanted`. */
async function fill(store: Store, first: number, wanted: number): Promise<number> {
  let count = 0
  for (; count < wanted; count += FILL_PER_CALL) await store.writeAll(payloadsFrom(first + count, FILL_PER_CALL))
  return count
}

/** The first tenth does not count, because it includes the start of the reader. */
async function readBacklog(store: Store, first: number, count: number, concurrency: number): Promise<Figures> {
  const isSeen = new Uint8Array(count)
  const measured = Math.floor(0.9 * count)
  const done = new Latch()
  let left = count
  let startMs = 0
  let perSecond = 0
  const stop = await store.read(payload => {
    const index = numberOf(payload) - first
    if (isSeen[index] !== 0) return
    isSeen[index] = 1
    if (--left === measured) startMs = performance.now()
    if (left > 0) return
    perSecond = (1000 * measured) / (performance.now() - startMs)
    done.open()
  }, concurrency)
  await done.opened
  await stop()
  return { perSecond }
}

function rereading(store: Store): Workload {
  let count = 0
  return {
    async round(seconds) {
      count ||= await fill(store, 0, LOG_BACKLOG * seconds)
      return await readBacklog(store, 0, count, 1)
    }
  }
}

/** The rate of each round determines the backlog of the next one. */
function draining(store: Store, concurrency: number): Workload {
  let written = 0
  let figures: Figures = { perSecond: 200 * concurrency }
  return {
    async round(seconds) {
      const count = await fill(store, written, Math.min(figures.perSecond!, QUEUE_BACKLOG_MAX) * seconds)
      figures = await readBacklog(store, written, count, concurrency)
      written += count
      return figures
    }
  }
}

async function waiting(store: Store, concurrency: number, isBusy: boolean): Promise<Workload> {
  const onArrival = new Map<number, () => void>()
  await store.read(payload => {
    const number = numberOf(payload)
    onArrival.get(number)?.()
    onArrival.delete(number)
    return isBusy && number === 0 ? new Latch().opened : undefined
  }, concurrency)
  let written = 0
  const timeOne = async (latencies?: Histogram): Promise<void> => {
    const startMs = performance.now()
    const arrived = new Latch()
    onArrival.set(written, () => {
      latencies?.record(performance.now() - startMs)
      arrived.open()
    })
    await Promise.all([store.write(payloadOf(written++)), arrived.opened])
  }
  await timeOne()
  return {
    // At the light rate, the JIT compilers would take minutes.
    warmUp: timeOne,
    async round(seconds) {
      const latencies = new Histogram()
      const calls: Promise<void>[] = []
      while (calls.length < LIGHT_RATE * seconds) {
        calls.push(timeOne(latencies))
        // Regular calls could fall into step with a reader that polls.
        await pause((1000 / LIGHT_RATE) * (0.5 + Math.random()))
      }
      await Promise.all(calls)
      return { p50Ms: latencies.at(0.5), p99Ms: latencies.at(0.99) }
    }
  }
}
