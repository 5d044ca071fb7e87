// Starts and stops one broker. Each component starts after its dependencies. The controller listeners open first.
// Then the broker opens the log directories, the metadata log, the partitions and the coordinators. It registers with
// the controller and opens its ports for clients last, because from then on clients are sent to this broker.
// The broker stops in the reverse order, after it has answered all accepted requests.

import { MoldauError } from '../protocol/failure.ts'
import { closeLogDirectory } from '../storage/catalog/directory/ownership.ts'
import { type OpenKeyStore, openLevelStore } from '../storage/catalog/directory/snapshot-cache.ts'
import type { Files } from '../storage/files/files.ts'
import { NodeFiles } from '../storage/files/files-node.ts'
import { withUnixRules } from '../storage/files/files-windows.ts'
import { ReservingFiles } from '../storage/files/reserving-files.ts'
import type { BoundListener } from './config/broker-settings.ts'
import type { BrokerConfig } from './config/config.ts'
import { tellMinInsyncReplicas } from './config/dynamic-config.ts'
import { storeBrokerEpoch } from './controller/broker-epoch.ts'
import { hostsOfNodes } from './controller/links.ts'
import { checkTieredTopics } from './features/tiering/access/access.ts'
import type { TieringOptions } from './features/tiering/tiering.ts'
import { actFor, isEnvelope } from './handlers/act-for.ts'
import type { Handler } from './handlers/base/handler.ts'
import type { Services } from './handlers/base/services.ts'
import { answerBroker } from './handlers/between-brokers.ts'
import { Dispatch } from './handlers/dispatch.ts'
import { HANDLERS } from './handlers/index.ts'
import { sendProducersAway } from './handlers/while-isolated.ts'
import { ClusterClock } from './health/cluster-clock.ts'
import { type Limits, limitsOf } from './limits/limits.ts'
import { brokerNetwork } from './net/broker-network.ts'
import type { Listeners } from './net/listener.ts'
import type { MemoryBudget } from './net/memory/budget.ts'
import type { Network } from './net/network.ts'
import { type Clock, type Random, systemClock, systemRandom } from './runtime/clock.ts'
import type { Logger } from './runtime/logger.ts'
import { type FirstUser, parseFirstUsers } from './security/first-users.ts'
import { Security } from './security/security.ts'
import { assemble, type Running } from './startup/assemble.ts'
import { checkSeveralBrokers } from './startup/check-data.ts'
import { reportFailedDirectories } from './startup/failed-directories.ts'
import { createFirstTopics, firstTopicsOf } from './startup/first-topics.ts'
import { Progress, type Readiness } from './startup/progress.ts'
import { keepReserveFiles } from './startup/reserve-files.ts'
import { checkClusterSecurity, checkSecuredDirectory, recordSecurity } from './startup/secured-directory.ts'
import { Gate, listenOn, memoryBudget, openListeners, type Ports } from './startup/sockets.ts'
import { openCatalog } from './startup/storage-setup.ts'

export interface BrokerOptions {
  readonly config: BrokerConfig
  readonly logger: Logger
  readonly clock?: Clock
  /** The clock for record timestamps and for the session timeouts of group members. Defaults to `clock`. A test can
   *  advance this clock separately, without making broker sessions expire. */
  readonly dataClock?: Clock
  readonly random?: Random
  readonly files?: Files
  readonly network?: Network
  /** Replaces the object store that moldau.remote.store names. The broker closes it. */
  readonly store?: TieringOptions['store']
  /** Lets remote logs have lists when they have few segments. */
  readonly listLimits?: TieringOptions['listLimits']
  /** If the broker runs in a container: the source address of connections from the host machine. */
  readonly hostGateway?: string | null
  /** Whether to close the directories to other accounts, to record the broker's security there, and to refuse an open
   *  start on a secured directory. */
  readonly guardsDirectory?: boolean
  /** The code that answers the requests of clients. Tests replace parts of it to cause errors. */
  readonly handlers?: readonly Handler[]
  /** Opens the cache of the coordinators' state. The cache is in the log directory, and opening the cache locks the
   *  directory against other processes. */
  readonly openKeyStore?: OpenKeyStore
  /** Called when the broker cannot continue, for example after its last log directory failed. The function should end
   *  the process. */
  readonly onFatal: (reason: MoldauError) => void
  /** Once this has resolved, the start does not wait for other nodes: the broker stops cleanly, and `startBroker`
   *  rejects with ERR_CLOSED. */
  readonly cancelled?: Promise<void>
  /** Called once, when the ports are known to be free. The rest of the startup may still wait for other nodes. */
  readonly onListening?: (outside: Outside) => void
  /** Called when all parts of the broker exist and none of them has started. The simulator's checkers observe the
   *  broker from then on. */
  readonly onAssembled?: (services: Services) => void
}

/** The state of a broker that is visible while it starts. */
export interface Outside {
  readonly readiness: Readiness
  /** One line that says what the starting broker is waiting for; null if it is not waiting. */
  readonly waitingFor: string | null
  readonly memory: MemoryBudget
  readonly limits: Limits
  readonly security: Security
  /** The sockets with their actual ports. */
  readonly listeners: readonly BoundListener[]
  readonly connectionCount: number
  /** Null before the log directory is open. */
  readonly assembled: Services | null
}

export interface Broker {
  readonly clusterId: string
  readonly dataDirectory: string
  /** The listeners for clients. On a controller-only node, the controller listeners. */
  readonly listeners: readonly BoundListener[]
  readonly services: Services
  readonly readiness: Readiness
  readonly memory: MemoryBudget
  stop(): Promise<void>
}

export async function startBroker(options: BrokerOptions): Promise<Broker> {
  const files = withUnixRules(new NodeFiles(), systemClock)
  const network = brokerNetwork(systemClock, options.logger)
  const system = { clock: systemClock, random: systemRandom, files, network }
  const unobserved = { onAssembled: () => {}, onListening: () => {} }
  const given = {
    ...system,
    hostGateway: null,
    store: null,
    listLimits: undefined,
    guardsDirectory: false,
    cancelled: new Promise<void>(() => {}),
    handlers: HANDLERS,
    openKeyStore: openLevelStore,
    ...unobserved,
    ...options,
    ...clocksOf(options)
  }
  const security = new Security(given)
  const firstUsers = await parseFirstUsers([given.config.get('moldau.first.users') ?? ''], 'moldau.first.users')
  const limits = limitsOf(given)
  const parts = {
    ...given,
    files: new ReservingFiles(given.files),
    plainFiles: given.files,
    security,
    firstUsers,
    limits
  }
  const gates = { broker: new Gate(), controller: new Gate() }
  const memory = memoryBudget(parts)
  const progress = new Progress<Running>()
  const listeners = openListeners(parts, gates, memory, () => progress.assembled?.services)
  security.onCredentialsChange = () => listeners.endRevoked()
  try {
    if (parts.guardsDirectory) await checkSecuredDirectory(parts.config, parts.files)
    await security.open()
    const firstTopics = await firstTopicsOf(parts.config, parts.files)
    const ports = await listenOn(listeners, parts, gates)
    const { bound } = ports
    parts.onListening(outsideOf(progress, listeners, bound, { memory, limits, security }))
    const running = await startBehind(parts, ports, gates.controller, progress)
    const broker = brokerOf(parts, listeners, bound, running, memory, progress)
    if (progress.stage !== 'entered') {
      await broker.stop()
      throw new MoldauError('ERR_CLOSED', 'the broker was stopped before it was ready')
    }
    const isOneOfSeveral = parts.config.get('moldau.brokers') !== '1'
    const isAwaited = parts.config.isBroker && (running.controller.metadataLog.isOnlyVoter || isOneOfSeveral)
    await Promise.race([createFirstTopics({ topics: firstTopics, isAwaited, ...running.services }), parts.cancelled])
    const { measures, health } = running.services
    measures.connections = listeners.connections
    measures.admission = listeners.admission
    health.onIsolation(() => {
      if (health.isIsolated) sendProducersAway(listeners.connections)
    })
    const dispatch = new Dispatch(running.services, parts.handlers)
    gates.broker.open((frame, connection) => {
      if (isEnvelope(frame)) return actFor(frame, connection, running.services)
      const response = answerBroker(frame, connection, running.services)
      return response === undefined ? dispatch.handle(frame, connection) : response
    })
    return broker
  } catch (error) {
    security.close()
    parts.network.names?.stop()
    await listeners.close()
    throw error
  }
}

/** All parts get the time on which most brokers agree. The nodes of a test that share a data clock cannot disagree. */
function clocksOf({ clock: ownClock = systemClock, dataClock, logger }: BrokerOptions) {
  const clusterClock = new ClusterClock(ownClock, logger)
  const clock = dataClock ? ownClock : clusterClock.corrected(ownClock)
  return { ownClock, clusterClock, clock, dataClock: dataClock ?? clock }
}

type Parts = Required<BrokerOptions> & {
  readonly ownClock: Clock
  readonly clusterClock: ClusterClock
  readonly plainFiles: Files
  readonly security: Security
  readonly limits: Limits
  readonly firstUsers: readonly FirstUser[]
}

function outsideOf(
  progress: Progress<Running>,
  listeners: Listeners,
  bound: readonly BoundListener[],
  parts: Pick<Outside, 'memory' | 'limits' | 'security'>
): Outside {
  return {
    ...parts,
    listeners: bound,
    get readiness() {
      return progress.readiness
    },
    get waitingFor() {
      return progress.waitingFor
    },
    get connectionCount() {
      return listeners.connections.size
    },
    get assembled() {
      return progress.assembled?.services ?? null
    }
  }
}

async function startBehind(
  parts: Parts,
  ports: Ports,
  controllers: Gate,
  progress: Progress<Running>
): Promise<Running> {
  const { logger, onFatal } = parts
  let running: Running | null = null
  const catalog = await openCatalog({
    ...parts,
    clock: parts.dataClock,
    onOffline: error => {
      running?.partitions.storageFailed()
      running?.shareState.coordinator.storageFailed()
      running?.groups.storageFailed()
      running?.services.transactions.storageFailed()
      // Without the log directory, no metadata can be committed, so fail all requests that are waiting for the
      // controller.
      running?.controller.stop(error)
      onFatal(error)
    }
  })
  try {
    running = await assemble(parts, catalog, ports.bound)
    progress.assembled = running
    const { services } = running
    parts.network.names?.follow(() => hostsOfNodes(services))
    reportFailedDirectories(running.services, running.registration, onFatal)
    const { health, partitions } = running.services
    health.onVerdict(() => partitions.degradedChanged(health.keptOutOfIsr))
    health.onLate(() => health.hasLateDisk && partitions.endLostLeaderships())
    parts.onAssembled(running.services)
    const dispatch = new Dispatch(running.services, HANDLERS)
    controllers.open((frame, connection) => dispatch.handle(frame, connection))
    await enter(parts, running, ports, progress)
    await keepReserveFiles(running.services)
    return running
  } catch (error) {
    if (running !== null) await stopParts(running)
    await catalog.close({ brokerEpoch: -1 }).catch(closing => logger.error({ err: closing }, 'close-failed'))
    throw error
  }
}

/** The last phase of startup: loads the metadata, opens every log, registers the broker, and only then lets the broker
 *  lead partitions. If the start is cancelled, returns before the stage is 'entered'. */
async function enter(
  { config, files, logger, security, cancelled, guardsDirectory }: Parts,
  running: Running,
  ports: Ports,
  progress: Progress<Running>
): Promise<void> {
  const { catalog, controller, partitions, registration } = running
  const isDone = (waiting: Promise<void>): Promise<boolean> =>
    Promise.race([waiting.then(() => true), cancelled.then(() => false)])
  if (guardsDirectory) {
    await Promise.all([catalog, ...catalog.online].map(each => closeLogDirectory(files, each.directory)))
    await recordSecurity(config, files, logger)
  }
  progress.stage = 'quorum'
  await controller.start()
  if (!(await isDone(controller.metadataLog.whenCaughtUp()))) return
  if (guardsDirectory) await checkClusterSecurity(config, controller.metadata.image, catalog, files)
  running.services.authorizer.loaded()
  await security.loaded()
  tellMinInsyncReplicas(config, controller.metadata.image, controller.raisesMinIsr, logger)
  const node = { nodeId: config.nodeId, clusterId: catalog.clusterId, directory: catalog.directory }
  if (!config.isBroker) {
    // A controller-only node has no broker epoch, but writes the epoch file anyway. If the metadata log is lost later,
    // the file shows that the directory has been used and is not newly formatted.
    await storeBrokerEpoch(files, catalog.directory, -1, false)
    progress.stage = 'registration'
    if (!(await isDone(registration.registerController()))) return
    progress.stage = 'entered'
    logger.info(node, 'controller-started')
    return
  }
  checkTieredTopics(config, controller.metadata.image)
  checkSeveralBrokers(config, controller.metadata.image, controller.metadataLog.voters)
  if (config.isController) {
    registration.registerController().catch(error => logger.warn({ err: error }, 'controller-registration-failed'))
  }
  progress.stage = 'logs'
  await catalog.shareClusterId()
  await Promise.all([partitions.openLogs(), running.services.health.readClocks()])
  progress.stage = 'registration'
  if (!(await isDone(registration.register()))) return
  // The ports open before the broker is unfenced, because a controller takes an unfenced broker whose port is closed
  // for dead.
  await ports.openForClients()
  partitions.allowLeading()
  if (!(await isDone(partitions.reportDirectories()))) return
  progress.stage = 'unfencing'
  if (!(await isDone(registration.unfence()))) return
  running.services.health.start()
  await partitions.settled()
  running.services.tiering.start()
  running.services.backup.start()
  running.services.mirrors.start()
  running.services.softDeletedTopics.start()
  running.services.repairs.scrub.start()
  progress.stage = 'entered'
  logger.info(node, 'broker-started')
}

/** Stops the parts that have timers, connections or threads, however far the start or `leave` has come. So stopping a part
 *  must also work if it has not started, or has stopped. A new part belongs here, or in one of the two functions below
 *  if `leave` has to stop it earlier. */
async function stopParts(running: Running): Promise<void> {
  const { services, partitions, channel, controller, stalls } = running
  await stopBackgroundWork(running)
  await closeSchemas(running)
  services.kafkajs.close()
  // A repair may be waiting for the store, until that is closed.
  const repaired = services.repairs.stop()
  services.tiering.close()
  await repaired
  partitions.directories.stop()
  channel.close()
  controller.stop()
  stalls.stop()
}

async function stopBackgroundWork({ services, partitions }: Running): Promise<void> {
  // Stop the moves between log directories first, because stopping a move may need a request to the controller.
  await partitions.moves.stop()
  services.health.stop()
  services.tiering.uploads.stop()
  services.backup.stop()
  services.mirrors.stop()
  services.softDeletedTopics.stop()
}

function closeSchemas({ services }: Running): Promise<void> {
  services.schemaChecks.close()
  return services.schemas.close()
}

/** Stops serving clients. The broker first hands its leaderships over to other brokers. During the handover it still
 *  answers requests, so that clients learn the new leaders. */
async function leave(listeners: Listeners, running: Running): Promise<void> {
  const { controller, groups, transactions, shares, shareState, partitions, registration } = running
  const { kafkajs } = running.services
  listeners.admission.isStopping = true
  kafkajs.stopBegins()
  partitions.beginHandOver()
  if (running.services.tiering.access.isNamed) await running.services.backup.takeSnapshotBeforeStop()
  await stopBackgroundWork(running)
  const hasOthers = !controller.metadataLog.isOnlyVoter || controller.metadata.image.brokers.size > 1
  if (hasOthers) {
    const isHandedOver = await registration.stop()
    await partitions.settled()
    if (isHandedOver) await kafkajs.sendClientsOn(() => listeners.closeClientPorts())
    await controller.metadataLog.handOver()
  }
  // `listeners.close` waits until all requests are answered. Some requests are waiting in a coordinator for other group
  // members or for transaction markers, so make the coordinators answer them now.
  const schemasClosed = closeSchemas(running)
  const drained = listeners.close()
  await Promise.all([shares.close(), shareState.close(), groups.close(), transactions.close(), schemasClosed])
  await drained
  if (!hasOthers) await registration.stop()
}

function brokerOf(
  parts: Parts,
  listeners: Listeners,
  bound: readonly BoundListener[],
  running: Running,
  memory: MemoryBudget,
  progress: Progress<Running>
): Broker {
  const { catalog, partitions, registration, services } = running
  let stopping: Promise<void> | null = null
  const stop = async (): Promise<void> => {
    try {
      await leave(listeners, running)
      await partitions.stop()
    } finally {
      // Release the resources even if a step above has failed. If that step failed on a sync, `catalog.close` waits
      // until the failure of the affected log is recorded on disk.
      await stopParts(running)
      parts.security.close()
      parts.network.names?.stop()
      await catalog.close({ brokerEpoch: registration.brokerEpoch })
    }
    parts.logger.info({ nodeId: services.nodeId }, 'broker-stopped')
  }
  return {
    get clusterId() {
      return services.clusterId
    },
    dataDirectory: catalog.directory,
    listeners: bound.filter(each => !each.isController || !parts.config.isBroker),
    services,
    memory,
    get readiness() {
      return progress.readiness
    },
    stop: () => {
      progress.stage = 'stopping'
      stopping ??= stop()
      return stopping
    }
  }
}
