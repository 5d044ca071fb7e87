// What each broker says about itself. A broker that does not respond has only what the metadata says about it.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import { describeLogDirs } from '../../../../protocol/messages/describe-log-dirs.ts'
import type { ResponseOf } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import type { Nodes } from '../../../operations/checks/conditions.ts'
import { expiryLevel } from '../../../operations/checks/expiry.ts'
import { addressText } from '../../../operations/requests/addresses.ts'
import { settingsOf } from '../../../operations/requests/configs.ts'
import { unlessDenied } from '../../../operations/requests/denied.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import type { BrokerDetails, BrokerRow } from '../../contract/cluster.ts'
import { describedSettings } from './described-settings.ts'
import { OF_ONE_BROKER } from './one-broker.ts'

type Described = ResponseOf<typeof describeCluster>
type Registered = Described['brokers'][number]
type Topics = Awaited<ReturnType<Remote['metadata']>>['topics']

const UNKNOWN = { version: null, uptimeMs: null, residentBytes: null, disks: null }

export async function brokerRows(remote: Remote, nodes: Nodes): Promise<BrokerRow[]> {
  const [brokers, { topics }] = await Promise.all([registeredBrokers(remote), remote.metadata(null)])
  return await Promise.all(brokers.map(each => rowOf(remote, nodes, each, topics)))
}

export async function brokerDetails(remote: Remote, nodes: Nodes, id: BrokerId): Promise<BrokerDetails> {
  const [brokers, { topics }] = await Promise.all([registeredBrokers(remote), remote.metadata(null)])
  const registered = brokers.find(each => each.brokerId === id)
  if (registered === undefined) {
    const ids = brokers.map(each => each.brokerId).join(', ')
    throw new MoldauError('ERR_UNKNOWN_NAME', `there is no broker ${id}; there are ${ids}`)
  }
  const row = await rowOf(remote, nodes, registered, topics)
  const unknown = {
    settings: null,
    health: null,
    certificates: null,
    connections: null,
    clients: null,
    integrity: null
  }
  if (row.problem !== null) return { ...row, ...unknown }
  const { details, status } = await remote.to(id, describeCluster, { includeDetails: true, includeStatus: true })
  const [settings] = await unlessDenied(settingsOf(remote, [{ type: 'broker', name: String(id) }]), [])
  const [own] = details
  const certificates = own?.certificates.map(each => ({
    ...each,
    store: each.store === 'trust' ? ('trust' as const) : ('key' as const),
    level: expiryLevel(each.notAfterMs, Date.now())
  }))
  return {
    ...row,
    settings: settings ? describedSettings('broker', settings) : null,
    health: healthIn(status[0]),
    certificates: certificates?.sort((a, b) => a.notAfterMs - b.notAfterMs) ?? null,
    connections: own?.connections ?? null,
    clients: own ? [...own.clients] : null,
    integrity: integrityOf(own?.integrity[0])
  }
}

function healthIn(status: Described['status'][number] | undefined): BrokerDetails['health'] {
  const health = status?.health[0]
  if (health === undefined) return null
  return {
    syncMs: health.disks.length === 0 ? null : Math.max(...health.disks.map(each => each.medianMs)),
    oldestSyncMs: health.oldestSyncMs,
    clockOffsetMs: status?.clock[0]?.offsetMs ?? 0,
    links: health.links.map(({ brokerId, medianMs, waitMs }) => ({
      brokerId,
      roundTripMs: medianMs,
      unansweredMs: waitMs
    }))
  }
}

function integrityOf(told: BrokerDetails['integrity'] | undefined): BrokerDetails['integrity'] {
  if (!told) return null
  const { damagedCount, repairedCount, isScrubbing, scrubPercent, scrubAgeMs } = told
  return { damagedCount, repairedCount, isScrubbing, scrubPercent, scrubAgeMs }
}

async function registeredBrokers(remote: Remote): Promise<readonly Registered[]> {
  const { brokers } = await remote.any(describeCluster, { includeFencedBrokers: true })
  return brokers.toSorted((a, b) => a.brokerId - b.brokerId)
}

async function rowOf(
  remote: Remote,
  { nodes, hasController }: Nodes,
  broker: Registered,
  topics: Topics
): Promise<BrokerRow> {
  const { brokerId: id, rack, isFenced } = broker
  const held = topics.flatMap(each => each.partitions).filter(each => each.replicaNodes.includes(id))
  const known = {
    id,
    address: addressText(broker),
    rack,
    leaders: hasController ? held.filter(each => each.leaderId === id).length : null,
    replicas: held.length,
    outOfSync: hasController ? held.filter(each => !each.isrNodes.includes(id)).length : null
  }
  const { condition: state = 'unknown', isReachable = false } = nodes.find(each => each.id === id) ?? {}
  if (!isReachable) return { ...known, ...UNKNOWN, state, problem: `broker ${id} does not respond at ${known.address}` }
  // The metadata has no address of a fenced broker, so no request can be sent to it.
  if (isFenced) return { ...known, ...UNKNOWN, state, problem: `the controller has fenced broker ${id}` }
  try {
    const [{ measures }, { results }] = await Promise.all([
      remote.to(id, describeCluster, { includeMeasures: true }, OF_ONE_BROKER),
      remote.to(id, describeLogDirs, { topics: null }, OF_ONE_BROKER)
    ])
    const { version, uptimeMs, residentBytes } = measures[0] ?? UNKNOWN
    return { ...known, version, uptimeMs, residentBytes, disks: results.map(diskOf), state, problem: null }
  } catch (error) {
    if (!isFailure(error)) throw error
    return { ...known, ...UNKNOWN, state: 'not responding', problem: error.message }
  }
}

function diskOf(
  result: ResponseOf<typeof describeLogDirs>['results'][number]
): NonNullable<BrokerRow['disks']>[number] {
  const { errorCode, logDir, isCordoned, usableBytes, totalBytes, topics } = result
  const replicas = topics.flatMap(each => each.partitions)
  return {
    directory: logDir,
    state: errorCode !== ErrorCode.NONE ? 'offline' : isCordoned ? 'cordoned' : 'online',
    replicas: replicas.length,
    dataBytes: replicas.reduce((sum, each) => sum + each.partitionSize, 0),
    freeBytes: usableBytes < 0 ? null : usableBytes,
    totalBytes: totalBytes < 0 ? null : totalBytes
  }
}
