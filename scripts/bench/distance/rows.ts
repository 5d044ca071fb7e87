// The workloads of `npm run bench -- distance`, and their records.
import { type Outgoing, recordOf } from '../node-clients/rows.ts'

export interface Row {
  readonly name: string
  readonly what: string
  /** `send` and `read` work with every client, and the others only with moldau. */
  readonly kind: 'send' | 'read' | 'replay' | 'add' | 'work' | 'produce' | 'consume' | 'copy'
  /** A steady stream of single records, or the number of records that the row writes or finds in its topic. */
  readonly load: 'busy' | number
  readonly isIdempotent?: boolean
}

export const SENDS_PER_TRIP = 40
export const CONCURRENCY = 100
const RECORDS_PER_SEND = 10
const LARGE_VALUE = 'v'.repeat(10_000)
const RECORDS_PER_MB = 100

const MB_10 = { load: 10 * RECORDS_PER_MB }
const MB_40 = { load: 40 * RECORDS_PER_MB }
const IDEMPOTENT = { kind: 'send', what: 'the same with an idempotent producer', isIdempotent: true } as const

export const ROWS: readonly Row[] = [
  { name: 'busy-send', kind: 'send', load: 'busy', what: `mean latency at ${SENDS_PER_TRIP} sends per round trip` },
  { ...IDEMPOTENT, name: 'busy-send-idempotent', load: 'busy' },
  { ...MB_10, name: 'send-10mb', kind: 'send', what: '100 concurrent sends of 100 KB, by a connected producer' },
  { ...MB_10, ...IDEMPOTENT, name: 'send-10mb-idempotent' },
  { name: 'first-message', kind: 'read', load: 1, what: "a new group's consumer, from its start to its first record" },
  { ...MB_40, name: 'read-40mb', kind: 'read', what: 'the same to the end of 40 MB' },
  { name: 'replay-1', kind: 'replay', load: 1, what: 'kafka.replay() of one record, with the start' },
  { ...MB_40, name: 'replay-40mb', kind: 'replay', what: 'the same with 40 MB' },
  { name: 'queue-busy-add', kind: 'add', load: 'busy', what: 'as busy-send, with add() of moldau/queue' },
  { name: 'queue-add-1mb', kind: 'add', load: RECORDS_PER_MB, what: '10 concurrent addAll() calls of 100 KB' },
  { name: 'queue-work-1', kind: 'work', load: 1, what: "a new group's worker, from its start to its first job" },
  { ...MB_10, name: 'queue-work-10mb', kind: 'work', what: `the same to job 1,000, with concurrency ${CONCURRENCY}` },
  { name: 'command-produce-1', kind: 'produce', load: 1, what: 'moldau produce with one record' },
  { ...MB_10, name: 'command-produce-10mb', kind: 'produce', what: 'the same with 10 MB' },
  { name: 'command-consume-1', kind: 'consume', load: 1, what: 'moldau consume --exit with one record' },
  { ...MB_40, name: 'command-consume-40mb', kind: 'consume', what: 'the same with 40 MB' },
  { name: 'command-replay-1', kind: 'copy', load: 1, what: 'moldau replay of one record into its own topic' },
  { ...MB_10, name: 'command-replay-10mb', kind: 'copy', what: 'the same with 10 MB' }
]

/** Divides records into sends. A single record has 200 bytes, and each of several has 10 KB. */
export function sendsOf(records: number): Outgoing[][] {
  if (records === 1) return [[recordOf(0)]]
  return Array.from({ length: records / RECORDS_PER_SEND }, (_, send) =>
    Array.from({ length: RECORDS_PER_SEND }, (_, n) => ({
      ...recordOf(send * RECORDS_PER_SEND + n),
      value: LARGE_VALUE
    }))
  )
}
