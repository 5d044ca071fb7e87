// The parts of a DescribeCluster response that only the console asks for: clients, certificates, and the last hour.
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { clientCounts } from '../../runtime/client-counts.ts'
import type { Services } from '../base/services.ts'

export type DetailNeeds = Pick<Services, 'measures' | 'security' | 'clock'>

export function detailsFor(request: RequestOf<typeof describeCluster>, { measures, security, clock }: DetailNeeds) {
  const { connections, trafficHistory, lagHistory } = measures
  const nowMs = clock.monotonicMs()
  return {
    ...(request.includeDetails && {
      details: [
        { connections: connections.size, clients: clientCounts(connections), certificates: security.certificates() }
      ]
    }),
    ...(request.includeTrafficHistory && {
      trafficHistory: [{ uptimeMs: Math.round(process.uptime() * 1000), intervals: trafficHistory.intervals(nowMs) }]
    }),
    ...(request.lagHistoryOf !== null && { lagHistory: lagHistory.of(request.lagHistoryOf, nowMs) })
  }
}
