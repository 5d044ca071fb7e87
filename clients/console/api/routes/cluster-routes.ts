// GET /api/overview and /api/nodes. Both answer in an outage, from what can be reached.

import { isFailure } from '../../../../protocol/failure.ts'
import { type BrokerState, brokerOf } from '../../../operations/checks/cluster-state.ts'
import type { DiskForecast } from '../../../operations/checks/disks.ts'
import { hasExpired, RENEWAL_ADVICE } from '../../../operations/checks/expiry.ts'
import { type Finding, named, unchecked } from '../../../operations/checks/finding.ts'
import type { Diagnosis } from '../../../operations/checks/index.ts'
import { isProgressGroup } from '../../../operations/internal.ts'
import { type Broker, Overview } from '../../contract/contract.ts'
import { NodeList } from '../../contract/nodes.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { findingView, linkedFindings } from '../cluster/linked-findings.ts'
import { storeSizeOf, totalBytes } from '../cluster/topic-sizes.ts'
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
    handle: (_, cluster) => overviewOf(cluster)
  }),
  route({
    method: 'GET',
    url: '/api/nodes',
    summary: 'The condition of each node, and the causes of an outage',
    needs: 'Describe on the cluster for voters and the addresses of consoles',
    response: NodeList,
    handle: async (_, cluster) => {
      const { nodes, hasController, causes, ownId } = await surveyed(cluster)
      return {
        hasController,
        causes: causes.map(findingView),
        nodes: nodes.map(({ isFenced, ...node }) => ({ ...node, isOwn: node.id === ownId }))
      }
    }
  })
]

type Surveyed = Pick<Diagnosis, 'clusterId' | 'nodes' | 'hasController' | 'causes'> & {
  readonly ownId: number | undefined
  readonly isCurrent: boolean
}

/** If the console cannot reach its own broker, that is the cause, and the condition of every node is unknown. */
async function surveyed({ nodes: surveys }: ClusterAccess): Promise<Surveyed> {
  const ownIdIn = (found: Diagnosis | null) => found?.survey.bootstrapView.status[0]?.nodeId
  try {
    const found = await surveys.get()
    return { ...found, ownId: ownIdIn(found), isCurrent: true }
  } catch (error) {
    const { last } = surveys
    const unknown = { condition: 'unknown', isReachable: false, isController: false } as const
    return {
      clusterId: last?.clusterId ?? '',
      nodes: (last?.nodes ?? []).map(each => ({ ...each, ...unknown })),
      hasController: false,
      causes: named('addresses', [ownBrokerCause(error)]),
      ownId: ownIdIn(last),
      isCurrent: false
    }
  }
}

/** Rethrows errors that are not an outage. */
function ownBrokerCause(error: unknown): Finding {
  if (isFailure(error, 'ERR_AUTHENTICATION') && hasExpired(error)) {
    const text = 'the certificate of this broker has expired, so new connections fail, also those of the console'
    return { level: 'problem', text, advice: RENEWAL_ADVICE }
  }
  if (!isFailure(error, 'ERR_DISCONNECTED') && !isFailure(error, 'ERR_TIMEOUT')) throw error
  return {
    level: 'problem',
    text: 'this broker does not serve clients: it is starting, stopping or overloaded',
    advice:
      'a starting broker waits for a majority of the voters, so start the other nodes too; its log says what it waits for'
  }
}

/** Reads all figures. In an outage, a figure that fails or is late is missing from the result. */
async function figuresOf(cluster: ClusterAccess, beganMs: number) {
  const reads = {
    state: cluster.state.get(),
    topics: cluster.topics.get(),
    findings: cluster.findings(),
    sizes: cluster.sizes.get(),
    lags: cluster.measuredLags(),
    disks: cluster.disks.get(),
    history: cluster.history.get()
  }
  const figures: { [Name in keyof typeof reads]?: Awaited<(typeof reads)[Name]> } = {}
  const failures: unknown[] = []
  const all = Object.entries(reads).map(([name, read]) =>
    read.then(
      value => Object.assign(figures, { [name]: value }),
      error => failures.push(error)
    )
  )
  await cluster.nodes.waitUnlessOutage(Promise.all(all), beganMs).catch(error => failures.push(error))
  const bug = failures.find(each => !isFailure(each))
  if (bug !== undefined) throw bug
  return { ...figures }
}

async function overviewOf(cluster: ClusterAccess): Promise<Overview> {
  const beganMs = performance.now()
  const before = await surveyed(cluster)
  const figures = before.isCurrent ? await figuresOf(cluster, beganMs) : {}
  const { clusterId, nodes, hasController, causes } = (before.isCurrent && cluster.nodes.last) || before
  const state = figures.state ?? cluster.state.last?.value
  const disks = figures.disks ?? []
  const lacksSizes = figures.sizes === undefined || figures.topics === undefined
  const { hasFailed, readAtMs } = cluster.lagReading
  const findings =
    figures.findings ?? named('partitions', [unchecked('partitions, disks and groups', 'they cannot be read now')])
  return {
    clusterId,
    version: cluster.options.version,
    bootstrap: cluster.bootstrap,
    hasController,
    brokers: nodes
      .filter(each => each.isBroker)
      .map(node => {
        const {
          leaders = 0,
          replicas = 0,
          bytes = null,
          freeBytes = null
        } = state?.brokers.find(each => each.id === node.id) ?? {}
        return brokerView(
          { ...brokerOf(node), leaders, replicas, ...(node.isReachable && { bytes, freeBytes }) },
          disks,
          cluster
        )
      }),
    topics: cluster.topics.last?.value.filter(each => !each.isInternal).length ?? state?.topics ?? 0,
    partitions: state?.partitions ?? 0,
    findings: linkedFindings(findings, { causes, nodes, groups: cluster.lags.groups }),
    traffic: cluster.traffic.series(figures.history),
    mayDescribeCluster: cluster.mayDescribeCluster,
    largest: largestOf(cluster),
    behind: behindOf(cluster),
    old: [
      ...(figures.state ? [] : [{ part: 'brokers', readAtMs: cluster.state.last?.atMs ?? null } as const]),
      ...(lacksSizes ? [{ part: 'largest', readAtMs: cluster.sizes.last?.atMs ?? null } as const] : []),
      ...(figures.lags && !hasFailed ? [] : [{ part: 'behind', readAtMs } as const])
    ]
  }
}

/** Topic names come from the topic list, because the sizes may include topics that the caller may not describe. */
function largestOf({ topics, sizes, mayDescribeCluster }: ClusterAccess): Overview['largest'] {
  if (!mayDescribeCluster) return []
  return (topics.last?.value ?? [])
    .flatMap(({ name, isInternal }) => {
      const bytes = sizes.last?.value?.topics.get(name)
      return bytes === undefined ? [] : [{ topic: name, isInternal, bytes, ...storeSizeOf(sizes.last?.value, name) }]
    })
    .sort((a, b) => totalBytes(b) - totalBytes(a))
    .slice(0, LISTED_MAX)
}

function behindOf({ lags }: ClusterAccess): Overview['behind'] {
  return lags.groups
    .filter(each => !isProgressGroup(each) && !each.isIdle)
    .filter(each => !each.isExcused && (each.lag ?? 0) > 0 && (each.behindMs ?? LISTED_MS) >= LISTED_MS)
    .map(({ group, lag, behindMs }) => ({ group, lag: lag ?? 0, behindMs }))
    .sort((a, b) => (b.behindMs ?? 0) - (a.behindMs ?? 0) || b.lag - a.lag)
    .slice(0, LISTED_MAX)
}

function brokerView(state: BrokerState, disks: readonly DiskForecast[], { traffic }: ClusterAccess): Broker {
  const { id, address, condition, isController, leaders, replicas, bytes, freeBytes } = state
  const own = disks.filter(each => each.broker === id && !each.isOffline)
  const days = own.flatMap(each => each.daysUntilFull ?? [])
  const isRunning = state.state === 'running'
  const measures = isRunning ? traffic.measuresOf(id) : null
  const rates = isRunning ? traffic.ratesOf(id) : null
  return {
    id,
    address,
    state: state.state,
    condition,
    isController,
    ...(own.length > 0 && own.every(each => each.isCordoned) && { isCordoned: true }),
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
