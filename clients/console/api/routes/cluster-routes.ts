// GET /api/overview
import type { BrokerState } from '../../../admin/brokers.ts'
import type { DiskForecast } from '../../../admin/checks/disks.ts'
import { type Broker, Overview } from '../../contract/contract.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { type Route, route } from './route.ts'

/** How many topics and groups the overview names. */
const LISTED_MAX = 5
/** The overview lists only groups whose time lag is at least this long. */
const LISTED_MS = 5000

export const clusterRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/overview',
    summary: 'The state of the cluster: brokers, traffic, disks, and what needs attention',
    needs: 'Describe on the cluster for traffic, disks and certificates',
    response: Overview,
    handle: async (_, cluster) => {
      const [state, topics, findings, sizes, lags, disks] = await Promise.all([
        cluster.state.get(),
        cluster.topics.get(),
        cluster.findings(),
        cluster.sizes.get(),
        cluster.measuredLags(),
        cluster.disks.get()
      ])
      return {
        clusterId: state.clusterId,
        version: cluster.options.version,
        bootstrap: cluster.bootstrap,
        brokers: state.brokers.map(each => brokerView(each, disks, cluster)),
        topics: state.topics,
        partitions: state.partitions,
        findings: [...findings],
        traffic: cluster.traffic.series(),
        mayDescribeCluster: cluster.mayDescribeCluster,
        // Topic names come from the topic list, because the sizes may include topics that the caller may not describe.
        largest: topics
          .flatMap(({ name, isInternal }) => {
            const bytes = sizes?.topics.get(name)
            return bytes === undefined ? [] : [{ topic: name, isInternal, bytes }]
          })
          .sort((a, b) => b.bytes - a.bytes)
          .slice(0, LISTED_MAX),
        behind: lags.groups
          .filter(each => (each.lag ?? 0) > 0 && (each.behindMs ?? LISTED_MS) >= LISTED_MS)
          .map(({ group, lag, behindMs }) => ({ group, lag: lag ?? 0, behindMs }))
          .sort((a, b) => (b.behindMs ?? 0) - (a.behindMs ?? 0) || b.lag - a.lag)
          .slice(0, LISTED_MAX)
      }
    }
  })
]

function brokerView(state: BrokerState, disks: readonly DiskForecast[], { traffic }: ClusterAccess): Broker {
  const { id, address, isController, leaders, replicas, bytes, freeBytes } = state
  const own = disks.filter(each => each.broker === id && !each.isOffline)
  const days = own.flatMap(each => each.daysUntilFull ?? [])
  const measures = traffic.measuresOf(id)
  const rates = state.state === 'running' ? traffic.ratesOf(id) : null
  return {
    id,
    address,
    state: state.state,
    isController,
    leaders,
    replicas,
    dataBytes: bytes,
    freeBytes,
    totalBytes: own.length === 0 ? null : own.reduce((sum, each) => sum + each.totalBytes, 0),
    daysUntilFull: days.length === 0 ? null : Math.min(...days),
    version: measures?.version ?? null,
    uptimeMs: measures?.uptimeMs ?? null,
    cpu: rates?.cpu ?? null,
    residentBytes: measures?.residentBytes ?? null,
    recordsIn: rates?.recordsIn ?? null,
    bytesIn: rates?.bytesIn ?? null,
    bytesOut: rates?.bytesOut ?? null
  }
}
