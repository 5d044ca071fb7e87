// Metrics of the limits on what clients can make the broker remember or build.
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import { usageOf } from '../../replication/controller/metadata-memory.ts'
import type { Services } from '../handlers/base/services.ts'
import { counter, headOf, type MetricType } from './exposition.ts'

export type LimitSources = Pick<Services, 'limits' | 'nodeId' | 'metadata' | 'transactions' | 'measures'>

export function limitLines({ limits, nodeId, metadata, transactions, measures }: LimitSources): string[] {
  // The owners of these two count for themselves.
  limits.metadata.usedBytes = usageOf(metadata.image).bytesOn(nodeId)
  limits.transactions.usedBytes = transactions.counts.bytes
  const lines = (name: string, type: MetricType, help: string, value: (limit: MemoryLimit) => number): string[] => [
    ...headOf(name, type, help),
    ...Object.entries(limits).map(([label, limit]) => `${name}{limit="${label}"} ${value(limit)}`)
  ]
  return [
    ...lines('moldau_limit_used_bytes', 'gauge', 'Estimated memory that counts towards a limit.', of => of.usedBytes),
    ...lines('moldau_limit_max_bytes', 'gauge', 'The value of each limit.', of => of.maxBytes),
    ...lines('moldau_limit_reached_total', 'counter', 'Rejections and evictions by each limit.', of => of.reachedCount),
    ...counter(
      'moldau_connections_refused_total',
      'Connections that a connection limit has refused. moldau doctor names the limit and the clients.',
      measures.admission.refusedCount
    )
  ]
}
