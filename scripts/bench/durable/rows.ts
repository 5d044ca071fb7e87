// The workloads of `npm run bench -- durable`.

export type Row = {
  readonly name: string
  readonly what: string
  /** A log keeps its records for every group of readers. A job goes to one worker, and is acknowledged singly. */
  readonly store: 'log' | 'queue'
} & (
  | { readonly kind: 'write'; readonly callers: number; readonly perCall: number }
  | { readonly kind: 'backlog'; readonly concurrency: number }
  | { readonly kind: 'latency'; readonly concurrency: number; readonly isBusy: boolean }
)

export const PAYLOAD_BYTES = 200
export const LIGHT_RATE = 200

function writeRows(store: Row['store'], verb: string, noun: string): Row[] {
  const rowOf = (suffix: string, what: string, callers: number, perCall: number): Row => {
    return { name: `${verb}-${suffix}`, what: `${verb} ${what}`, store, kind: 'write', callers, perCall }
  }
  return [
    rowOf('one', `one ${noun} at a time`, 1, 1),
    rowOf('256', `256 concurrent single ${noun}s`, 256, 1),
    rowOf('bulk', `200 ${noun}s per call, 8 calls at a time`, 8, 200)
  ]
}

const DRAIN = { store: 'queue', kind: 'backlog' } as const
const WAITING_WORKER = { store: 'queue', kind: 'latency', concurrency: 4 } as const

export const ROWS: readonly Row[] = [
  ...writeRows('log', 'send', 'record'),
  { name: 'read', what: 'read a backlog of records', store: 'log', kind: 'backlog', concurrency: 1 },
  {
    name: 'send-latency',
    what: "from a record's send to its handler",
    store: 'log',
    kind: 'latency',
    concurrency: 1,
    isBusy: false
  },
  ...writeRows('queue', 'add', 'job'),
  { name: 'drain-1', what: 'finish a backlog of jobs, one at a time', ...DRAIN, concurrency: 1 },
  { name: 'drain-64', what: 'the same, 64 at a time', ...DRAIN, concurrency: 64 },
  { name: 'add-latency', what: 'from adding a job to its handler', ...WAITING_WORKER, isBusy: false },
  { name: 'add-latency-busy', what: 'the same while a long job runs', ...WAITING_WORKER, isBusy: true }
]
