// The reports of a node: its status, counters, clients, certificates, the last hour, and what the cluster runs.

import { ownFeaturesInUse } from '../../../replication/metadata/own-features.ts'
import { runsKafka } from '../../../replication/metadata/programs.ts'
import { factorOfGoal, goalOf } from '../../../replication/metadata/replication-goals.ts'
import { integrityOf } from '../../features/repair/status.ts'
import { ownerOf } from '../../features/tiering/access/claims.ts'
import { clientCounts } from '../../runtime/client-counts.ts'
import { VERSION } from '../../version.ts'
import type { Services } from '../base/services.ts'
import type { CallCheck, CallHandler } from './call.ts'
import { statusOf } from './node-status.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<
  Services,
  'nodeId' | 'measures' | 'security' | 'clock' | 'metadata' | 'partitions' | 'repairs' | 'config'
>

export const onStatus: CallHandler<'includeStatus'> = {
  permissions: ['describe'],
  audit: null,
  handle: async (_, { services }) => ({ status: [await statusOf(services)] })
}

export const onDetails: CallHandler<'includeDetails'> = {
  permissions: ['describe'],
  audit: null,
  handle: (_, { services }) => ({ details: [detailsOf(services)] })
}

export const onTrafficHistory: CallHandler<'includeTrafficHistory'> = {
  permissions: ['describe'],
  audit: null,
  handle: (_, { services }) => ({ trafficHistory: [trafficHistoryOf(services)] })
}

export const onLagHistory: CallHandler<'lagHistoryOf'> = {
  permissions: group => ['describe', { key: 'group', name: group }],
  audit: null,
  handle: (group, { services }) => ({ lagHistory: lagHistoryOf(group, services) }),
  visible: ({ lagHistory }, check) => ({ lagHistory: lagHistory?.map(each => withVisibleTopics(each, check)) })
}

export const onMeasures: CallHandler<'includeMeasures'> = {
  permissions: ['describe'],
  audit: null,
  handle: (_, { services }) => ({ measures: [measuresOf(services)] }),
  visible: ({ measures }, check) => ({ measures: measures?.map(each => withVisibleTopics(each, check)) })
}

export const onPrograms: CallHandler<'includePrograms'> = {
  permissions: ['describe'],
  audit: null,
  handle: (_, { services }) => programsOf(services),
  visible: ({ ownFeatures }, check) => ({
    ownFeatures: ownFeatures?.map(({ kind, name = '', text }) => {
      const isHidden = (kind === 'topic' || kind === 'group') && !check.has(kind, name)
      return { kind, name: isHidden ? '' : name, text }
    })
  })
}

export const onPlacement: CallHandler<'includePlacement'> = {
  permissions: ['describe'],
  audit: null,
  handle: (_, { services, nodes }) => placementOf(nodes(), services),
  visible: ({ traffic, followingTopics }, check) => ({
    traffic: traffic?.filter(({ topic = '' }) => check.has('topic', topic)),
    followingTopics: followingTopics?.filter(({ name = '' }) => check.has('topic', name))
  })
}

interface WithTopics {
  readonly topics?: readonly { readonly name?: string | undefined }[] | undefined
}

function withVisibleTopics<Entry extends WithTopics>(entry: Entry, check: CallCheck): Entry {
  return { ...entry, topics: entry.topics?.filter(({ name = '' }) => check.has('topic', name)) }
}

function detailsOf(services: Needs) {
  const { connections } = services.measures
  return {
    connections: connections.size,
    clients: clientCounts(connections),
    certificates: services.security.certificates(),
    integrity: [integrityOf(services)]
  }
}

function trafficHistoryOf({ measures, clock }: Needs) {
  const intervals = measures.trafficHistory.intervals(clock.monotonicMs())
  return { uptimeMs: Math.round(process.uptime() * 1000), intervals }
}

function lagHistoryOf(group: string, { measures, clock }: Needs) {
  return measures.lagHistory.of(group, clock.monotonicMs())
}

function placementOf<Node extends { readonly brokerId: number }>(nodes: readonly Node[], services: Needs) {
  const { metadata, partitions } = services
  const used = [...partitions.all()].filter(({ traffic }) => traffic.requests > 0)
  return {
    brokers: nodes.map(each => ({ ...each, machine: metadata.image.brokers.get(each.brokerId)?.machine ?? null })),
    traffic: used.map(({ topicPartition, traffic }) => ({ ...topicPartition, ...traffic })),
    followingTopics: followingTopicsOf(services)
  }
}

function followingTopicsOf({ metadata: { image }, config }: Needs): { name: string; factor: number }[] {
  const given = config.isGiven('default.replication.factor') ? config.get('default.replication.factor') : null
  return [...image.topicsById.values()].flatMap(({ name, topicId }) => {
    const goal = goalOf(image, topicId)
    return goal === null ? [] : { name, factor: factorOfGoal(goal, given) }
  })
}

function programsOf({ metadata: { image } }: Needs) {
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
