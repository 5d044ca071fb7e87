// All limits on what clients can make this broker remember or build, as fractions of its memory. docs/reference/limits.md says
// what happens at each limit.
import { MemoryLimit } from '../../protocol/memory-limit.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { QuietPeriods } from '../runtime/quiet-periods.ts'

const MIB = 1024 * 1024
/** The heap of a broker without topics and clients. */
const OWN_BYTES = 32 * MIB
/** What one element of a request takes on the heap, together with its part of the response. */
export const ELEMENT_BYTES = 1024
/** A request with this many elements takes several tenths of a second, in which no other client is served. */
const QUICK_ELEMENTS = 150_000

/** A connection with TLS and its buffers. */
export const HTTP_CONNECTION_BYTES = 64 * 1024

/** The limit of each kind. `heap` is the heap that is left for clients, and `total` all memory of the process. */
function maxBytesOf(heap: number, total: number) {
  return {
    // With a larger heap, a follower must still be able to name all replicas that 'metadata' allows in one Fetch.
    request: Math.max(Math.min(heap / 6, QUICK_ELEMENTS * ELEMENT_BYTES), heap / 24),
    'waiting-requests': heap / 8,
    response: Math.min(heap / 4, 128 * MIB),
    'response-entries': Math.min(heap / 8, 384 * MIB),
    metadata: heap / 5,
    groups: heap / 6,
    segments: heap / 8,
    producers: heap / 12,
    'packed-producers': Math.min(heap / 2, total / 8),
    'fetch-sessions': heap / 16,
    'share-sessions': heap / 32,
    'share-partitions': heap / 24,
    'share-state': heap / 32,
    'quota-meters': heap / 32,
    'acl-cache': Math.min(heap / 32, 16 * MIB)
  }
}

export type LimitName = keyof ReturnType<typeof maxBytesOf> | 'transactions' | 'http-bodies' | 'http-connections'
export type Limits = Readonly<Record<LimitName, MemoryLimit>>

export interface LimitParts {
  readonly config: Pick<BrokerConfig, 'memory' | 'get'>
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly logger: Pick<Logger, 'warn'>
  readonly files?: { readonly descriptorsMax?: number }
}

export function limitsOf({ config, clock, logger, files }: LimitParts): Limits {
  const { heapBytes, totalBytes } = config.memory
  const quiet = new QuietPeriods(clock)
  const limit = (name: string, maxBytes: () => number): MemoryLimit =>
    new MemoryLimit(maxBytes, reason => {
      if (quiet.mayLog(name)) logger.warn({ limit: name, maxBytes: maxBytes(), reason }, 'limit-reached')
    })
  const fixed = Object.entries(maxBytesOf(Math.max(heapBytes - OWN_BYTES, heapBytes / 2), totalBytes))
  const httpConnections = Math.min(
    config.get('moldau.http.max.connections'),
    totalBytes / 16 / HTTP_CONNECTION_BYTES,
    // Half of the descriptors that neither logs nor Kafka connections use (storage/files/descriptors.ts).
    (files?.descriptorsMax ?? Number.POSITIVE_INFINITY) / 16
  )
  const httpBodyBytes = Math.min(Math.max(config.get('moldau.memory.bytes') / 2, 4 * MIB), heapBytes / 4)
  return {
    'http-connections': limit('http-connections', () => Math.ceil(httpConnections) * HTTP_CONNECTION_BYTES),
    'http-bodies': limit('http-bodies', () => Math.floor(httpBodyBytes)),
    ...Object.fromEntries(fixed.map(([name, bytes]) => [name, limit(name, () => Math.floor(bytes))])),
    // The transaction coordinator logs its own refusals, with the transactional id.
    transactions: new MemoryLimit(() => config.get('moldau.transactions.memory.bytes'))
  } as Limits
}
