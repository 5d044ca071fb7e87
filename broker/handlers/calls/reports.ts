// The reports that a node gives from its memory (dispatch.ts): counters, clients, certificates, the last hour, and what the
// cluster runs.
import { ownFeaturesInUse } from '../../../replication/metadata/own-features.ts'
import { runsKafka } from '../../../replication/metadata/programs.ts'
import { integrityOf } from '../../features/repair/status.ts'
import { ownerOf } from '../../features/tiering/access/claims.ts'
import { clientCounts } from '../../runtime/client-counts.ts'
import { VERSION } from '../../version.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'nodeId' | 'measures' | 'security' | 'clock' | 'metadata' | 'partitions' | 'repairs'>

export function detailsOf(services: Needs) {
  const { connections } = services.measures
  return {
    connections: connections.size,
    clients: clientCounts(connections),
    certificates: services.security.certificates(),
    integrity: [integrityOf(services)]
  }
}

export function trafficHistoryOf({ measures, clock }: Needs) {
  const intervals = measures.trafficHistory.intervals(clock.monotonicMs())
  return { uptimeMs: Math.round(process.uptime() * 1000), intervals }
}

export function lagHistoryOf(group: string, { measures, clock }: Needs) {
  return measures.lagHistory.of(group, clock.monotonicMs())
}

export function placementOf<Node extends { readonly brokerId: number }>(
  nodes: readonly Node[],
  { metadata, partitions }: Needs
) {
  const used = [...partitions.all()].filter(({ traffic }) => traffic.requests > 0)
  return {
    brokers: nodes.map(each => ({ ...each, machine: metadata.image.brokers.get(each.brokerId)?.machine ?? null })),
    traffic: used.map(({ topicPartition, traffic }) => ({ ...topicPartition, ...traffic }))
  }
}

export function programsOf({ metadata: { image } }: Needs) {
  const programs = [...image.brokers.values(), ...image.controllers.values()].map(node => ({
    nodeId: 'brokerId' in node ? node.brokerId : node.controllerId,
    isBroker: 'brokerId' in node,
    runsKafka: runsKafka(node),
    newestLevel: node.features.find(({ name }) => name === 'metadata.version')?.maxSupportedVersion ?? 0
  }))
  return { programs, ownFeatures: ownFeaturesInUse(image), ownsStore: ownerOf(image).claim !== null }
}

export function measuresOf({ nodeId, measures }: Needs) {
  const { userCPUTime, systemCPUTime } = process.resourceUsage()
  return {
    brokerId: nodeId,
    version: VERSION,
    uptimeMs: Math.round(process.uptime() * 1000),
    cpuMs: Math.round((userCPUTime + systemCPUTime) / 1000),
    residentBytes: process.memoryUsage.rss(),
    replicationBytesIn: measures.replicationBytesIn,
    requests: [...measures.requests].map(([api, { total }]) => ({ api, counts: total.counts })),
    topics: [...measures.topics].map(([name, { recordsIn, bytesIn, bytesOut }]) => {
      return { name, recordsIn, bytesIn, bytesOut }
    })
  }
}
