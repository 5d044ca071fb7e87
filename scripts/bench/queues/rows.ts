// The workloads of `npm run bench -- queues`. Each is compared with its `baseline`.
import type { Message } from 'kafkajs'

export interface Row {
  readonly name: string
  readonly what: string
  readonly baseline: string
  readonly reader: 'consumer' | 'queue' | 'ordered'
  readonly handlerMs: number
  readonly jobsPerRound: number
  /** If set, the topic has a partition on each of this many brokers, and jobs arrive singly at a default worker. */
  readonly idleLeaders?: number
  /** Before the rounds, this many jobs are left unfinished, with an ordinary job after every `run` of them. */
  readonly unfinished?: { readonly count: number; readonly run: number; readonly job: () => Message }
}

export const CONCURRENCY = 64
export const HOUR_MS = 3_600_000
/** The value of a job that the handler releases. */
export const FAILING = 'failing'
const KEYS = 1000
const VALUE = 'v'.repeat(200)

export const ordinaryJob = (): Message => ({ key: `key-${Math.floor(Math.random() * KEYS)}`, value: VALUE })

function delayedJob(leastMs: number, spreadMs: number): Message {
  const dueMs = Date.now() + leastMs + Math.round(spreadMs * Math.random())
  return { ...ordinaryJob(), headers: { 'moldau.not.before': String(dueMs) } }
}

const SLOW = { baseline: 'consumer', handlerMs: 10, jobsPerRound: 10_000 } as const
const FAST = { baseline: 'fast', reader: 'queue', handlerMs: 0, jobsPerRound: 30_000 } as const

export const ROWS: readonly Row[] = [
  { ...SLOW, name: 'consumer', what: 'stock kafkajs with a handler of 10 ms', reader: 'consumer', jobsPerRound: 200 },
  { ...SLOW, name: 'unordered', what: 'queue() with that handler', reader: 'queue' },
  { ...SLOW, name: 'ordered', what: 'the same, ordered by 1,000 random keys', reader: 'ordered' },
  {
    ...SLOW,
    name: 'blocked-key',
    what: 'the same after a blocked key with a million jobs',
    reader: 'ordered',
    unfinished: { count: 1_000_000, run: 50, job: () => ({ key: 'blocked', value: FAILING }) }
  },
  { ...FAST, name: 'fast', what: 'queue() with a handler that returns immediately' },
  {
    ...FAST,
    name: 'delayed',
    what: 'the same after 100,000 delayed jobs that alternate with ordinary ones',
    unfinished: { count: 100_000, run: 1, job: () => delayedJob(HOUR_MS, HOUR_MS) }
  },
  {
    ...FAST,
    name: 'coming-due',
    what: 'the same while these come due at random times within 15 minutes',
    unfinished: { count: 100_000, run: 1, job: () => delayedJob(0, HOUR_MS / 4) }
  },
  {
    ...FAST,
    name: 'retrying',
    what: 'the same with 100,000 jobs that instead wait for a retry',
    unfinished: { count: 100_000, run: 1, job: () => ({ value: FAILING }) }
  }
]

const IDLE = { baseline: 'idle', reader: 'queue', handlerMs: 0, jobsPerRound: 60 } as const

export const IDLE_ROWS: readonly Row[] = [
  { ...IDLE, name: 'idle', what: 'a default worker that gets about 20 jobs a second', idleLeaders: 1 },
  { ...IDLE, name: 'idle-3', what: 'the same with three leaders', idleLeaders: 3 }
]
