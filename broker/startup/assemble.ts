// Creates and connects all parts of a broker except its sockets. Nothing here waits for another node.

import type { MoldauError } from '../../protocol/failure.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import type { Files } from '../../storage/files/files.ts'
import { nameRulesOf } from '../../storage/files/name-rules.ts'
import { AuditLog } from '../audit/audit-log.ts'
import { advertised, advertisedControllers, type BoundListener, ownAddress } from '../config/broker-settings.ts'
import type { BrokerConfig } from '../config/config.ts'
import { followDynamicConfig, givenMinIsr } from '../config/dynamic-config.ts'
import { threadHeapMb } from '../config/process-memory.ts'
import { forgetIfSuspect, previousBrokerEpoch, storeBrokerEpoch } from '../controller/broker-epoch.ts'
import type { Channel } from '../controller/channel.ts'
import type { Controller } from '../controller/controller.ts'
import { keepUpCredentials } from '../controller/credential-upkeep.ts'
import { writeIdleRecords } from '../controller/idle-records.ts'
import { isWithoutQuorum, linkTo, openChannel, pingLinkTo, replicationOfInternal } from '../controller/links.ts'
import { openController } from '../controller/open.ts'
import { ProducerIds } from '../controller/producer-ids.ts'
import { growQuorum } from '../controller/quorum-growth.ts'
import { finishRecovery } from '../controller/recovery-upkeep.ts'
import { Registration, type RegistrationOptions } from '../controller/registration.ts'
import { growthReporter } from '../controller/replica-growth.ts'
import { Backup } from '../features/backup/backup.ts'
import type { Surroundings } from '../features/kafkajs/clients/surroundings.ts'
import { RequestBatches } from '../features/kafkajs/forwarding/request-batches.ts'
import { Kafkajs } from '../features/kafkajs/kafkajs.ts'
import { Mirrors } from '../features/mirror/mirrors.ts'
import { Repairs } from '../features/repair/repairs.ts'
import { LazyChecks } from '../features/schemas/checks/lazy-checks.ts'
import { RegistryThread } from '../features/schemas/registry-thread.ts'
import { QueueTopics } from '../features/shares/queue-topics.ts'
import { type Shares, setUpShares } from '../features/shares/setup.ts'
import { type ShareStateServices, setUpShareState } from '../features/shares/state/setup.ts'
import { Tiering, type TieringOptions } from '../features/tiering/tiering.ts'
import type { UndeleteParts } from '../features/undelete/parts.ts'
import { SoftDeletedTopics } from '../features/undelete/soft-deleted-topics.ts'
import { FetchSessions } from '../fetch/sessions.ts'
import { WokenFetches } from '../fetch/woken.ts'
import type { GroupCoordinator } from '../groups/coordinator.ts'
import { coordinateGroups } from '../groups/setup.ts'
import type { Services } from '../handlers/base/services.ts'
import { HANDLERS } from '../handlers/index.ts'
import type { ClusterClock } from '../health/cluster-clock.ts'
import { Health } from '../health/health.ts'
import type { Limits } from '../limits/limits.ts'
import { WaitingRequests } from '../limits/waiting-requests.ts'
import type { Connection } from '../net/connection.ts'
import type { Network } from '../net/network.ts'
import { countedReplication } from '../partitions/counted-replication.ts'
import { logEndsOf } from '../partitions/log-ends.ts'
import { Partitions } from '../partitions/partitions.ts'
import type { ProduceChecks } from '../partitions/produce-checks.ts'
import { Quotas } from '../quotas/quotas.ts'
import { ReplicationThrottle } from '../quotas/replication.ts'
import { Claims } from '../runtime/claims.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import { recentLoad } from '../runtime/load.ts'
import type { Logger } from '../runtime/logger.ts'
import { Measures } from '../runtime/measures.ts'
import { Stalls } from '../runtime/stalls.ts'
import { Authorizer } from '../security/acls/authorizer.ts'
import type { FirstUser } from '../security/first-users.ts'
import type { Security } from '../security/security.ts'
import { setUpTransactions, type Transactions } from '../transactions/writes/setup.ts'

export interface AssemblyOptions extends Pick<TieringOptions, 'store' | 'listLimits'> {
  readonly config: BrokerConfig
  readonly clock: Clock
  /** The clock of this machine, even if the other brokers' clocks disagree. */
  readonly ownClock: Clock
  readonly clusterClock: ClusterClock
  /** The clock that sets the timestamps of records and the timeouts of group members. */
  readonly dataClock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly files: Files
  /** The same, without the use of reserve files. */
  readonly plainFiles: Files
  readonly network: Network
  readonly security: Security
  readonly limits: Limits
  readonly firstUsers: readonly FirstUser[]
  readonly hostGateway: string | null
  readonly onFatal: (reason: MoldauError) => void
}

/** The parts of a broker that handle the requests from its sockets. */
export interface Running {
  readonly services: Services
  readonly catalog: Catalogs
  readonly controller: Controller
  readonly partitions: Partitions
  readonly groups: GroupCoordinator
  readonly transactions: Transactions
  readonly shareState: ShareStateServices
  readonly shares: Shares
  readonly registration: Registration
  readonly channel: Channel
  readonly stalls: Stalls
}

/**
 * A broker id to which no replica is assigned. A controller-only node uses this id, so that the node does not open
 * replicas left over from an earlier broker role.
 */
const NO_BROKER = -2

export async function assemble(
  o: AssemblyOptions,
  catalog: Catalogs,
  bound: readonly BoundListener[]
): Promise<Running> {
  const { config, clock, random, logger, files, security, onFatal } = o
  const toBrokers = security.networkFor(config.interBrokerListener)
  const toControllers = security.networkFor(config.controllerListener)
  const { nodeId } = config
  const incarnationId = random.uuid()
  await forgetIfSuspect(files, catalog)
  const stalls = new Stalls(clock)
  stalls.start()
  const settled = (): Promise<void> => partitions.settled()
  const controllerEndPoints = advertisedControllers(config, bound)
  const controller = await openController({
    catalog: catalog.ofMetadata,
    files,
    network: toControllers,
    toBrokers,
    nodeId,
    config,
    // Nothing expires by the times of the metadata log, and DescribeQuorum shows them to those who check this clock.
    clock: o.ownClock,
    stalls,
    random,
    logger,
    limit: o.limits.metadata,
    incarnationId,
    controllerEndPoints,
    settled,
    onFatal
  })
  const { metadata } = controller
  followDynamicConfig(config, metadata, logger)
  security.follow(metadata)
  keepUpCredentials(controller, o)
  writeIdleRecords(controller, o)
  finishRecovery(controller, o)
  growQuorum(controller, o)
  const channel = openChannel({ controller, network: toControllers, clock, config, settled })
  const measures = new Measures()
  const health = healthOf(o, { catalog, controller, stalls })
  const partitions: Partitions = new Partitions({
    nodeId: config.isBroker ? nodeId : NO_BROKER,
    catalog,
    metadata,
    config,
    clock,
    logger,
    onFatal,
    directoryChannel: channel,
    replication: countedReplication(measures, metadata, {
      brokerEpoch: () => registration.brokerEpoch,
      openLink: brokerId => linkTo(brokerId, { metadata, network: toBrokers, clock, config }),
      hasSlowSyncs: () => o.files.syncSpeed.isSlow,
      throttle: new ReplicationThrottle('follower', { nodeId, config, metadata, clock }),
      alterPartition: request => channel.alterPartition(request),
      lagMs: stalls.awakeMs
    })
  })
  const producerIds = new ProducerIds(() =>
    channel.allocateProducerIds({ brokerId: nodeId, brokerEpoch: registration.brokerEpoch })
  )
  const ofBroker = { ...o, nodeId, metadata, channel, partitions, brokerEpoch: () => registration.brokerEpoch }
  const tiering = new Tiering(ofBroker)
  const coordinators: UndeleteParts['coordinators'] = () => ({
    groups: parts.groups,
    persister: parts.shareState.persister
  })
  const softDeletedTopics = new SoftDeletedTopics({ ...ofBroker, catalog, network: toBrokers, coordinators })
  const core = { catalog, controller, channel, partitions, stalls, measures, health, producerIds }
  const base = { ...core, tiering, softDeletedTopics }
  const parts = { ...base, ...coordinatorsOf({ ...o, network: toBrokers }, base, ofBroker.brokerEpoch) }
  const identity = { incarnationId, endpoints: advertised(config, bound), controllerEndPoints }
  const registration: Registration = registrationOf(o, base, identity)
  const copies = copiesOf(o, parts, () => registration.brokerEpoch)
  const services = withKafkajs(servicesOf(o, { ...parts, ...copies }, bound), toBrokers, files, stalls)
  return { ...parts, services, registration }
}

function healthOf(
  { config, clock, clusterClock, logger, plainFiles, security }: AssemblyOptions,
  { catalog, controller, stalls }: Pick<Running, 'catalog' | 'controller' | 'stalls'>
): Health {
  const { metadata, metadataLog } = controller
  const network = security.networkFor(config.interBrokerListener)
  const health = new Health({
    config,
    metadata,
    clock,
    clusterClock,
    stalls,
    logger,
    files: plainFiles,
    directories: () => catalog.online.map(each => each.directory),
    openLink: brokerId => pingLinkTo(brokerId, { metadata, network, clock, config })
  })
  health.onLate(() => {
    if (health.hasLateDisk) metadataLog.expectDelay()
  })
  return health
}

/** The workarounds for kafkajs call handlers, which in turn use all services. */
function withKafkajs(
  others: Omit<Services, 'kafkajs' | 'produceChecks'>,
  network: Network,
  { syncSpeed }: Files,
  stalls: Stalls
): Services {
  const handlers = new Map(HANDLERS.map(each => [each.api, each]))
  const handle: Surroundings['handle'] = (api, request, context) =>
    handlers.get(api)?.handle(request, context, services) as ReturnType<Surroundings['handle']>
  const connections = () => others.measures.connections as ReadonlySet<Connection>
  const kafkajs = new Kafkajs({ ...others, network, syncSpeed, stalls, connections, handle })
  const services: Services = Object.assign(others, { kafkajs, produceChecks: produceChecksOf(others, kafkajs) })
  return services
}

function produceChecksOf(
  { softDeletedTopics, schemaChecks }: Pick<Services, 'softDeletedTopics' | 'schemaChecks'>,
  kafkajs: Kafkajs
): ProduceChecks {
  return {
    hasOutdatedMetadata: (request, context) => softDeletedTopics.outdatedProducers.refuses(request, context),
    admit: (partition, batch, context) => kafkajs.writers.admit(partition, batch, context),
    contentCheckOf: ({ log }) => (log.config.schemaChecks === undefined ? null : schemaChecks),
    forwardingOf: (request, context, timeoutMs) => RequestBatches.of(kafkajs.writes, request, context, timeoutMs)
  }
}

/** The parts that copy to the object store, from other clusters, and from other replicas for a repair. */
function copiesOf(
  o: AssemblyOptions,
  parts: Omit<Running, 'services' | 'registration'> & Pick<Services, 'measures' | 'producerIds' | 'tiering'>,
  brokerEpoch: () => number
): Pick<Services, 'backup' | 'mirrors' | 'repairs'> {
  const { config, clock, security } = o
  const { controller, shareState } = parts
  const { metadata } = controller
  const all = { ...o, ...parts, nodeId: config.nodeId, metadata, brokerEpoch, persister: shareState.persister }
  const network = security.networkFor(config.interBrokerListener)
  return {
    backup: new Backup({
      ...all,
      transactions: parts.transactions.services.transactions,
      openLink: brokerId => linkTo(brokerId, { metadata, network, clock, config }, 'backup')
    }),
    repairs: new Repairs({
      ...all,
      openLink: brokerId => linkTo(brokerId, { metadata, network, clock, config }, 'repair')
    }),
    mirrors: new Mirrors({
      ...all,
      openLink: brokerId => linkTo(brokerId, { metadata, network, clock, config }, 'mirror'),
      voters: () => controller.metadataLog.voters,
      defaultReplication: () => replicationOfInternal(controller, config)
    })
  }
}

/** The coordinators, and the parts of a partition leader that work with them. */
function coordinatorsOf(
  o: AssemblyOptions,
  base: Pick<Running, 'catalog' | 'controller' | 'channel' | 'partitions' | 'stalls'> &
    Pick<Services, 'measures' | 'producerIds' | 'tiering' | 'softDeletedTopics'>,
  brokerEpoch: () => number
) {
  const { catalog, controller, stalls } = base
  const awakeMs = (): number => o.dataClock.monotonicMs() - stalls.totalMs
  const coordination = { ...o, ...base, metadata: controller.metadata, awakeMs, snapshots: catalog.snapshots }
  const shareState = setUpShareState(coordination)
  const voters = () => controller.metadataLog.voters
  const queueTopics: QueueTopics = new QueueTopics({ ...coordination, brokerEpoch, voters, groups: () => groups })
  const persister = queueTopics.listingBefore(shareState.persister)
  const groups = coordinateGroups({ ...coordination, persister, clock: o.dataClock })
  const transactions = setUpTransactions({ ...coordination, groups })
  const shares = setUpShares({ ...coordination, brokerEpoch, persister: shareState.persister }, queueTopics)
  return { groups, transactions, shareState, shares }
}

function registrationOf(
  { config, clock, logger, files, network, limits }: AssemblyOptions,
  {
    catalog,
    partitions,
    controller,
    channel,
    measures,
    health
  }: Pick<Running, 'catalog' | 'controller' | 'channel' | 'partitions'> & Pick<Services, 'measures' | 'health'>,
  identity: Pick<RegistrationOptions, 'incarnationId' | 'endpoints' | 'controllerEndPoints'>
): Registration {
  const { metadata } = controller
  const isSyncedBeforeAck = config.get('moldau.log.flush.policy') === 'group-commit'
  const registration = new Registration({
    ...identity,
    channel,
    nodeId: config.nodeId,
    clock,
    logger,
    clusterId: () => catalog.clusterId,
    isBroker: config.isBroker,
    isController: config.isController,
    tiering: config,
    rack: config.get('broker.rack'),
    machine: config.get('moldau.machine'),
    nameRules: () =>
      nameRulesOf(
        files,
        catalog.online.map(each => each.directory)
      ),
    metadataBytesMax: limits.metadata.maxBytes,
    load: recentLoad(measures, clock),
    directories: partitions.directories,
    sickness: () => partitions.sickness,
    growth: growthReporter({ config, metadata, catalog, partitions }),
    givenMinIsr: givenMinIsr(config),
    logEndsOf: asked => logEndsOf(partitions, metadata.image, asked),
    health,
    isGateway: config.get('moldau.kafkajs.workarounds.enable'),
    metadataEndOffset: () => metadata.endOffset,
    previousBrokerEpoch: () => previousBrokerEpoch(files, catalog, isSyncedBeforeAck),
    heartbeatIntervalMs: () => config.get('broker.heartbeat.interval.ms'),
    isAlone: () => isWithoutQuorum({ controller, network, clock, config }),
    onRegistered: brokerEpoch => storeBrokerEpoch(files, catalog.directory, brokerEpoch, isSyncedBeforeAck)
  })
  registration.followMetadata(metadata)
  // The controller refuses replicas for a cordoned broker until a heartbeat says otherwise.
  config.onChange(() => registration.reportNow())
  health.onLate(() => registration.reportNow())
  return registration
}

/** What the request handlers use. */
function servicesOf(
  { config, clock, random, logger, hostGateway, security, limits }: AssemblyOptions,
  parts: Omit<Running, 'services' | 'stalls' | 'registration'> &
    Pick<
      Services,
      'measures' | 'health' | 'producerIds' | 'tiering' | 'backup' | 'mirrors' | 'repairs' | 'softDeletedTopics'
    >,
  bound: readonly BoundListener[]
): Omit<Services, 'kafkajs' | 'produceChecks'> {
  const { catalog, controller, channel, partitions, groups, transactions, shareState, shares, measures, producerIds } =
    parts
  const { nodeId } = config
  const { metadata } = controller
  const authorizer = new Authorizer({ config, metadata, logger, clock, cacheLimit: limits['acl-cache'] })
  const audit = new AuditLog(logger, clock)
  const schemas = new RegistryThread({
    audit,
    config,
    logger,
    metadata,
    authorizer,
    security,
    address: () => ownAddress(config, bound),
    clusterId: () => catalog.clusterId ?? '',
    clockOffsetMs: () => parts.health.clusterClock.offsetMs,
    replication: () => replicationOfInternal(controller, config)
  })
  return {
    nodeId,
    config,
    clock,
    random,
    logger,
    metadata,
    security,
    limits,
    audit,
    waitingRequests: new WaitingRequests(limits['waiting-requests']),
    authorizer,
    leaderThrottle: new ReplicationThrottle('leader', { nodeId, config, metadata, clock }),
    quotas: new Quotas({ config, metadata, clock, logger, limit: limits['quota-meters'] }),
    controller,
    channel,
    partitions,
    catalog,
    fetchSessions: new FetchSessions(
      () => config.get('max.incremental.fetch.session.cache.slots'),
      () => 1 + random.below(2 ** 31 - 1),
      limits['fetch-sessions']
    ),
    health: parts.health,
    tiering: parts.tiering,
    repairs: parts.repairs,
    backup: parts.backup,
    mirrors: parts.mirrors,
    softDeletedTopics: parts.softDeletedTopics,
    groups,
    shareState,
    shares,
    schemas,
    schemaChecks: new LazyChecks({
      registry: schemas,
      clock,
      logger,
      measures,
      threadHeapMb: threadHeapMb(config.memory.heapBytes)
    }),
    ...transactions.services,
    producerIds,
    wokenFetches: new WokenFetches(clock),
    measures,
    hostGateway,
    claims: new Claims(),
    console: { url: '' },
    get clusterId() {
      return catalog.clusterId ?? ''
    }
  }
}
