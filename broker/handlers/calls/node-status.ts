// What a broker knows first-hand, for the tools that look for the cause of an outage. Nothing here needs a controller.

import type { ProbeOutcome } from '../../../protocol/calls/node-reports.ts'
import { ignoreFailure, isFailure } from '../../../protocol/failure.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { isOfOldRelease } from '../../../replication/metadata/programs.ts'
import { countStrayLogs } from '../../../storage/catalog/quarantine.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { VoterAddress } from '../../config/config.ts'
import { addressText } from '../../config/endpoints.ts'
import { integrityOf } from '../../features/repair/status.ts'
import { PeerLink } from '../../net/peers.ts'
import { hasLostData, identify } from '../../quorum/identify.ts'
import { troubleOf } from '../../quorum/peers.ts'
import { redundancyOf } from '../../quorum/redundancy.ts'
import type { Services } from '../base/services.ts'
import { refusalsOf, saturationOf } from './overload-status.ts'
import { type StoreNeeds, storeStatusOf } from './store-status.ts'

type StatusNeeds = Pick<
  Services,
  | 'nodeId'
  | 'config'
  | 'clock'
  | 'metadata'
  | 'controller'
  | 'security'
  | 'catalog'
  | 'console'
  | 'repairs'
  | 'health'
  | 'measures'
  | 'kafkajs'
> &
  StoreNeeds

/** Short enough for the tools to answer within two seconds although a controller is paused. */
const PROBE_MS = 700
/** An open console asks every few seconds, and requests to the store cost money. */
const STORE_AGE_MS = 30_000
const REFUSED_LOGS_MAX = 5

type Status = Awaited<ReturnType<typeof readStatus>>
/** Requests that arrive together share one reading, so that callers cannot multiply the connections to controllers. */
const readings = new WeakMap<StatusNeeds, Promise<Status>>()

export function statusOf(services: StatusNeeds): Promise<Status> {
  const reading = readings.get(services) ?? readStatus(services).finally(() => readings.delete(services))
  readings.set(services, reading)
  return reading
}

async function readStatus(services: StatusNeeds) {
  const { nodeId, controller, metadata, security, catalog, console } = services
  const { health, clock } = services
  const { clusterClock } = health
  const { names } = security.networkFor(services.config.controllerListener)
  const [controllers, isChecked, truncatedRecords, strayLogs, saturation] = await Promise.all([
    Promise.all(controllersOf(services).map(each => probed(each, services))),
    services.tiering.access.refresh(STORE_AGE_MS, PROBE_MS),
    truncatedRecordsOf(services),
    strayLogsOf(services),
    saturationOf(services),
    names?.check(),
    // A broker checks its free space only while records arrive. The disk may hang.
    ...catalog.online.map(each => Promise.race([each.diskSpace.check(), pause(clock, PROBE_MS)]))
  ])
  return {
    nodeId,
    leaderId: controller.activeControllerId,
    metadataOffset: metadata.endOffset,
    knowsVoters: controller.metadataLog.voters.length > 0,
    controllers,
    fullDirectories: catalog.online.flatMap(({ directory, diskSpace: { wasLow, usage } }) =>
      wasLow && usage ? [{ directory, freeBytes: usage.freeBytes, reserveBytes: usage.reserveBytes }] : []
    ),
    // Trust stores often hold expired authorities that nothing depends on.
    certificates: security.certificates().filter(each => each.store === 'key'),
    consoleUrl: console.url,
    integrity: [integrityOf(services)],
    refusedLogs: [...catalog.refusals()]
      .slice(0, REFUSED_LOGS_MAX)
      .map(([name, error]) => ({ name, reason: isFailure(error) ? error.message : String(error) })),
    nameTroubles: names?.troubles ?? [],
    truncatedRecords,
    uncommittedTruncations: catalog.online.reduce((sum, each) => sum + each.parts.truncatedRecords.uncommittedCount, 0),
    strayLogs,
    supersededLogs: catalog.online.reduce((sum, each) => sum + each.supersededLogs.size, 0),
    redundancy: [redundancyOf(metadata.image, services.config)],
    saturation,
    refusals: refusalsOf(services),
    health: [
      {
        oldestSyncMs: health.oldestSyncMs,
        disks: health.disks,
        links: health.links,
        degraded: health.degraded,
        forwardedProducers: health.ownDegradation ? services.kafkajs.forwardedProducers : []
      }
    ],
    clock: [{ clockMs: clusterClock.ownNow(), offsetMs: clusterClock.offsetMs, doubtMs: clusterClock.doubtMs }],
    store: await storeStatusOf(services, !isChecked)
  }
}

/** Does not wait for a disk that hangs. */
async function truncatedRecordsOf({ catalog, clock }: StatusNeeds) {
  const summaries = catalog.online.map(each =>
    Promise.race([each.parts.truncatedRecords.summary(), pause(clock, PROBE_MS)])
  )
  return (await Promise.all(summaries)).flatMap(each => each ?? [])
}

async function strayLogsOf({ catalog, clock }: StatusNeeds): Promise<number> {
  const counts = catalog.online.map(each =>
    Promise.race([countStrayLogs(each).catch(ignoreFailure), pause(clock, PROBE_MS)])
  )
  return (await Promise.all(counts)).reduce((sum: number, each) => sum + (each ?? 0), 0)
}

/** The voters. At kraft.version 0, a broker with bootstrap servers knows only the registered controllers. */
function controllersOf({ controller, metadata }: StatusNeeds): readonly VoterAddress[] {
  const { voters, addresses } = controller.metadataLog
  if (voters.length > 0) return voters.map(nodeId => ({ nodeId, host: '', port: 0, ...addresses.of(nodeId) }))
  return [...metadata.image.controllers.values()].flatMap(({ controllerId, endPoints }) => {
    const address = addresses.among(endPoints)
    return address === null ? [] : [{ nodeId: controllerId, ...address }]
  })
}

async function probed(node: VoterAddress, { nodeId, config, clock, security, controller, metadata }: StatusNeeds) {
  const registration = metadata.image.controllers.get(node.nodeId)
  const result = (outcome: ProbeOutcome, reason = '') => ({
    nodeId: node.nodeId,
    address: addressText(node),
    outcome,
    reason,
    hasLostData: false,
    mayFoundCluster: false,
    isOfOldRelease: outcome === 'answered' && registration !== undefined && isOfOldRelease(registration)
  })
  if (node.nodeId === nodeId) return { ...result('answered'), mayFoundCluster: controller.metadataLog.mayFoundCluster }
  const network = security.networkFor(config.controllerListener)
  const link = new PeerLink({
    network,
    clock,
    clientId: `broker-${nodeId}-status`,
    address: () => (node.port === 0 ? null : node),
    timeoutMs: () => PROBE_MS
  })
  try {
    await link.send(apiVersions, 0, {})
    const { clusterId, voterSet } = controller.metadataLog
    const identity = (await identify(link, clusterId))?.identity
    return {
      ...result('answered'),
      hasLostData: identity?.nodeId === node.nodeId && hasLostData(identity, voterSet.voters),
      mayFoundCluster: identity?.nodeId === node.nodeId && identity.mayFoundCluster
    }
  } catch (error) {
    if (!isFailure(error)) throw error
    if (isFailure(error.cause, 'ERR_AUTHENTICATION')) return result('rejected', error.message)
    const nameTrouble = network.names?.troubleOf(node.host) ?? null
    if (error.code === 'ERR_TIMEOUT')
      return result('silent', `no response within ${PROBE_MS} ms${nameTrouble === null ? '' : `: ${nameTrouble}`}`)
    return result(error.code === 'ERR_REFUSED' ? 'refused' : 'silent', troubleOf(error))
  } finally {
    link.close()
  }
}
