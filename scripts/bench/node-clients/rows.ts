// The workloads of `npm run bench -- clients`, and their records.

interface Named {
  readonly name: string
  readonly what: string
}

export interface SendRow extends Named {
  readonly kind: 'send'
  /** Each loop sends again when its last send was acknowledged. */
  readonly loops: number
  readonly recordsPerSend: number
  readonly isIdempotent?: boolean
  readonly codec?: 'lz4'
}

export interface ReadRow extends Named {
  readonly kind: 'read'
  readonly handler: 'eachMessage' | 'eachBatch'
  readonly recordsPerBatch: number
  /** The order for `kafka.replay()`. Clients without that method use the handler. */
  readonly replay?: 'partition' | 'timestamp'
  readonly codec?: 'lz4'
}

export type Row = SendRow | ReadRow | (Named & { readonly kind: 'idle' })

export const PARTITIONS = 6
export const PARTITIONS_PER_IDLE_CONSUMER = 12

const BATCHES = { kind: 'send', loops: 8, recordsPerSend: 200 } as const
const SINGLES = { kind: 'send', loops: 256, recordsPerSend: 1 } as const
const BACKLOG = { kind: 'read', handler: 'eachMessage', recordsPerBatch: 250 } as const

export const ROWS: readonly Row[] = [
  { ...BATCHES, name: 'batches', what: '8 concurrent sends of 200 records' },
  { ...BATCHES, name: 'batches-idempotent', what: 'the same with an idempotent producer', isIdempotent: true },
  { ...BATCHES, name: 'batches-lz4', what: 'the same with lz4', codec: 'lz4' },
  { ...SINGLES, name: 'singles', what: '256 concurrent sends of one record' },
  { ...SINGLES, name: 'singles-idempotent', what: 'the same with an idempotent producer', isIdempotent: true },
  { ...SINGLES, name: 'latency', what: 'one send of one record at a time', loops: 1 },
  { ...BACKLOG, name: 'backlog', what: 'a backlog with 250 records per batch, through eachMessage' },
  { ...BACKLOG, name: 'backlog-each-batch', what: 'the same through eachBatch', handler: 'eachBatch' },
  { ...BACKLOG, name: 'backlog-lz4', what: 'the same through eachMessage, with lz4', codec: 'lz4' },
  {
    ...BACKLOG,
    name: 'backlog-singles',
    what: 'a fifth of that backlog, with one record per batch',
    recordsPerBatch: 1
  },
  {
    ...BACKLOG,
    name: 'replay',
    what: 'the first backlog through kafka.replay(), if the client has it',
    replay: 'partition'
  },
  { ...BACKLOG, name: 'replay-merged', what: 'the same, merged by timestamp', replay: 'timestamp' },
  { kind: 'idle', name: 'idle', what: 'the network traffic of a group of 50 idle consumers of 600 partitions' }
]

export interface Outgoing {
  readonly key: string
  readonly value: string
  readonly headers: Record<string, string>
}

export const VALUE_BYTES = 200
const VALUE = Buffer.alloc(VALUE_BYTES, 'v').toString()
const KEYS = 10_000

export function recordOf(index: number): Outgoing {
  return { key: `account-${KEYS + (index % KEYS)}`, value: VALUE, headers: { kind: 'event' } }
}
