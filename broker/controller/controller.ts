// The active controller, which runs on the leader of the quorum. It derives each decision from the newest metadata
// image (replication/controller), appends the records of the decision, and responds when these records are committed
// and applied on this node. The controller also watches the sessions of brokers.

import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import type { alterPartition } from '../../protocol/messages/alter-partition.ts'
import type { brokerHeartbeat } from '../../protocol/messages/broker-heartbeat.ts'
import type { brokerRegistration } from '../../protocol/messages/broker-registration.ts'
import type { controllerRegistration } from '../../protocol/messages/controller-registration.ts'
import type { createPartitions } from '../../protocol/messages/create-partitions.ts'
import type { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import type { RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import {
  awaitedVoters,
  type ControllerFacts,
  clusterIdOf,
  decideActivation,
  decideRegisterController
} from '../../replication/controller/activation.ts'
import {
  decideFence,
  decideHeartbeat,
  decideRegisterBroker,
  decideUnregisterBroker
} from '../../replication/controller/brokers/brokers.ts'
import {
  type ConfigAlteration,
  type ConfigReplacement,
  decideAlterConfigs,
  decideIncrementalAlterConfigs
} from '../../replication/controller/configs/configs.ts'
import { type Decision, isActive, type Outcome, type Rules } from '../../replication/controller/decision.ts'
import type { SoftDeletion } from '../../replication/controller/deletions/soft-deleted-entries.ts'
import { mustDelayDeparture, WAITS_FOR_OTHERS } from '../../replication/controller/elections/isr-departure.ts'
import {
  decideAllocateProducerIds,
  type ElectionRequest,
  producerIdsToSkip
} from '../../replication/controller/elections/leaders.ts'
import { decideDemotions } from '../../replication/controller/health/demotions.ts'
import { isFull } from '../../replication/controller/health/sick-replicas.ts'
import { decideAlterPartition } from '../../replication/controller/partitions/alter-partition.ts'
import {
  type AdmitsPartitions,
  decideCreatePartitions,
  decideCreateTopics,
  decideDeleteTopics
} from '../../replication/controller/topics/topics.ts'
import type { Broker, MetadataImage } from '../../replication/metadata/image.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { isOfOldRelease, runsKafka } from '../../replication/metadata/programs.ts'
import type { MetadataRecord } from '../../replication/metadata/records.ts'
import { pause } from '../../storage/files/pause.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Address, Network } from '../net/network.ts'
import type { MetadataLog } from '../quorum/metadata-log.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import type { LogEvent } from '../runtime/log-events.ts'
import type { Logger } from '../runtime/logger.ts'
import { Machine, type MachineState } from '../runtime/machine.ts'
import type { Stalls } from '../runtime/stalls.ts'
import { BrokerHealth } from './broker-health.ts'
import { BrokerSessions, type Caller, interBrokerAddress } from './broker-sessions.ts'
import { LeaderlessElections } from './leaderless-elections.ts'
import { listEnds } from './listed-ends.ts'
import { MetadataLimit } from './metadata-limit.ts'
import { ReplicaGrowth } from './replica-growth.ts'
import { rulesOf } from './rules.ts'
import { TimedElections } from './timed-elections.ts'

export interface ControllerOptions {
  readonly metadataLog: MetadataLog
  readonly nodeId: BrokerId
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly stalls: Stalls
  readonly random: Random
  readonly logger: Logger
  /** The memory of this node for the metadata and its replicas. */
  readonly limit: MemoryLimit
  /** The registration of this controller (KIP-919). */
  readonly self: ControllerFacts
  /** The id for a new cluster. */
  readonly newClusterId: () => Uuid
  /** Resolves when this broker has applied all committed metadata that it has read, so that a new topic can be used. */
  readonly settled: () => Promise<void>
  /** Checks whether a process responds at the registered address of a broker. */
  readonly probe: (address: Address) => Promise<'answered' | 'refused' | 'silent'>
  /** For connections to the inter-broker listeners. */
  readonly toBrokers: Network
}

/** The longest time that a response is delayed so that the other brokers can fetch the metadata change. */
const KNOWN_MS = 1000
/** For this long after an election, the creation of a topic waits for the brokers of voters that have never registered. */
const VOTERS_MS = 3000
const VOTERS_CHECK_MS = 20
/** Clients do not wait for the disk of a controller, so it gets this many times moldau.progress.timeout.ms. */
const SYNC_LAG_FACTOR = 3

export class Controller implements MachineState<MetadataRecord> {
  readonly metadata: MetadataCache
  readonly metadataLog: MetadataLog
  readonly #o: ControllerOptions
  readonly #sessions: BrokerSessions
  readonly #elections: TimedElections
  readonly #leaderless: LeaderlessElections
  readonly #limit: MetadataLimit
  readonly #onActivation = new Set<() => void>()
  /** The metadata with all appended records, even those that are not committed yet. Decisions are based on this image.
   *  The image is separate from the committed image only while this node is the active controller. */
  #newest: MetadataImage
  /** The first records of a new cluster. They are written if this node is the cluster's first controller. */
  #bootstrap: readonly MetadataRecord[] = []
  #machine: Machine<MetadataRecord> | null = null
  #health: BrokerHealth | null = null
  #growth: ReplicaGrowth | null = null
  #demotedFor = ''
  #activatedMs = 0
  #hasAllocatedProducerIds = false
  /** The processes of old releases whose refusal is in the log. They repeat their requests many times a second. */
  readonly #refusedProcesses = new Map<string, Uuid>()

  constructor(o: ControllerOptions) {
    const { metadataLog, clock, stalls, logger, config, probe } = o
    this.#o = o
    this.#limit = new MetadataLimit(o.limit, o.nodeId)
    this.metadataLog = metadataLog
    this.metadata = metadataLog.cache
    this.#newest = this.metadata.image
    this.#sessions = new BrokerSessions({
      nodeId: o.nodeId,
      clock,
      stalls,
      logger,
      probe,
      timeoutMs: () => this.#health?.sessionTimeoutMs ?? config.get('broker.session.timeout.ms'),
      addressOf: brokerId => this.#addressOf(this.#newest.brokers.get(brokerId)?.endPoints ?? []),
      mustDelayDeparture: (brokerId, awaitsContact) =>
        mustDelayDeparture(this.#newest, brokerId, id => id !== o.nodeId && awaitsContact(id), this.#rules()),
      fence: (brokerId, why) => this.#fence(brokerId, why)
    })
    this.#elections = new TimedElections({
      clock,
      config,
      decide: decide => this.decide(decide),
      electUnclean: () => this.#leaderless.electWherePossible(),
      onFailure: error => this.#failed(error, 'election-failed')
    })
    this.#leaderless = new LeaderlessElections({
      clock,
      logger,
      image: () => this.#newest,
      rules: () => this.#rules(),
      awakeMs: stalls.awakeMs,
      listEnds: (brokerId, asked) => {
        const address = this.#addressOf(this.#newest.brokers.get(brokerId)?.endPoints ?? [])
        return listEnds({ network: o.toBrokers, clock }, address, this.#newest, asked)
      },
      decide: decide => this.decide(decide),
      onFailure: error => this.#failed(error, 'election-failed')
    })
    this.metadata.onChange((image, delta) => this.#leaderless.changed(image, delta))
  }

  /** The unclean elections that this process has decided. */
  get uncleanElections(): number {
    return this.#leaderless.uncleanCount
  }

  /** -1 if the quorum has no leader. */
  get activeControllerId(): BrokerId {
    return this.metadataLog.leaderId
  }

  /** Whether this node is the active controller. */
  get isActive(): boolean {
    return this.#machine !== null
  }

  /** False if the active controller runs Apache Kafka. */
  get raisesMinIsr(): boolean {
    const active = this.metadata.image.controllers.get(this.activeControllerId)
    return this.isActive || active === undefined || !runsKafka(active)
  }

  /** Calls the listener whenever this node becomes the active controller. Returns a function to unsubscribe. */
  onActivation(listener: () => void): () => void {
    this.#onActivation.add(listener)
    return () => this.#onActivation.delete(listener)
  }

  /** Joins the quorum. When the quorum elects this node as its leader, this node becomes the active controller. */
  async start(): Promise<void> {
    if (this.metadata.image.metadataVersion === 0) this.#bootstrap = await this.metadataLog.bootstrapRecords()
    await this.metadataLog.start({
      lead: () => this.#activate(),
      resign: () => this.#deactivate(),
      committed: () => this.#machine?.advance()
    })
  }

  /** Called when the metadata log has failed or the node stops. After that, this node makes no decisions. */
  stop(reason?: Error): void {
    this.#deactivate(reason)
    this.metadataLog.stop()
  }

  #activate(): void {
    const { config, self, newClusterId } = this.#o
    this.#newest = this.metadata.image.copy()
    this.#machine = new Machine(this.metadataLog, this)
    this.#health = this.#watchHealth()
    this.#growth = new ReplicaGrowth({ decide: decide => this.decide(decide), logger: this.#o.logger })
    this.#activatedMs = this.#o.clock.monotonicMs()
    const minInsyncReplicas = config.get('min.insync.replicas')
    const facts = {
      ...self,
      minInsyncReplicas,
      bootstrap: this.#bootstrap,
      newClusterId,
      commonLevel: this.metadataLog.commonLevel
    }
    this.decideUnlimited(image => decideActivation(image, facts)).catch(error =>
      this.#failed(error, 'activation-failed')
    )
    this.#elections.begin()
    this.#sessions.begin(this.#others())
    this.#fenceEarlierIncarnation(self.nodeId)
    this.#leaderless.begin()
    for (const listener of this.#onActivation) listener()
  }

  #deactivate(reason?: Error): void {
    this.#elections.end()
    this.#leaderless.end()
    this.#sessions.end()
    const machine = this.#machine
    this.#machine = null
    this.#health = null
    this.#growth = null
    machine?.close(reason ?? notController())
    this.#newest = this.metadata.image
  }

  #watchHealth(): BrokerHealth {
    const { config, logger, stalls } = this.#o
    const parts = { config, logger, awakeMs: stalls.awakeMs, image: () => this.#newest }
    const loadOf = (brokerId: BrokerId): number => this.#sessions.loadOf(brokerId)
    return new BrokerHealth({ ...parts, loadOf, demote: () => this.#demote() }, this.metadataLog.leaderEpoch)
  }

  /** With a disk that hangs, this node can still commit through its followers, but it cannot create topics or write
   *  snapshots. So it demotes its own broker first, and then lets another voter lead. */
  #demote(): void {
    const health = this.#health
    const hasHungDisk = health?.list.some(
      ({ brokerId, cause, returnsInMs }) => brokerId === this.#o.nodeId && cause === 'disk-hangs' && returnsInMs < 0
    )
    // The decision looks at every partition, so it is repeated only if its inputs have changed.
    const inputs = `${this.metadataLog.logEndOffset} ${health?.list.map(each => [each.brokerId, each.leavesIsr])}`
    const isNew = inputs !== this.#demotedFor
    this.#demotedFor = inputs
    this.decideUnlimited((image, rules) => ({
      records: isNew ? decideDemotions(image, rules) : [],
      response: null
    })).then(
      () => {
        if (hasHungDisk && this.#health === health) this.metadataLog.stepDown()
      },
      error => this.#failed(error, 'election-failed')
    )
  }

  /** A node that is only a controller probes no disk. Its followers' syncs serve for the comparison. */
  #stepDownIfBehind(): void {
    const { config } = this.#o
    const timeoutMs = config.get('moldau.progress.timeout.ms')
    if (config.isBroker || !this.isActive || timeoutMs === 0) return
    if (this.metadataLog.checkSyncLag() > SYNC_LAG_FACTOR * timeoutMs) this.metadataLog.stepDown()
  }

  /** The ids of the unfenced brokers. This node is left out if its registration is from an earlier process. */
  #others(): BrokerId[] {
    const { nodeId, incarnationId } = this.#o.self
    const brokers = [...this.#newest.brokers.values()]
    const isCounted = (broker: Broker) => broker.brokerId !== nodeId || broker.incarnationId === incarnationId
    return brokers.filter(broker => !broker.fenced && isCounted(broker)).map(({ brokerId }) => brokerId)
  }

  /**
   * Fences the registration that a restarted broker's previous process has left behind. After a restart, a node
   * registers its controller at once, but its broker only when all logs are open. Until then, the previous process
   * would remain the leader of its partitions. (Kafka waits until the session has expired:
   * ClusterControlManager.activate.) The only broker of a cluster is not fenced, because no other broker could lead.
   */
  #fenceEarlierIncarnation(brokerId: BrokerId): void {
    const { brokers, controllers } = this.#newest
    const broker = brokers.get(brokerId)
    if (brokers.size <= 1 || broker === undefined || broker.fenced || this.#sessions.isConnected(brokerId)) return
    const presentId = controllers.get(brokerId)?.incarnationId ?? broker.incarnationId
    if (presentId !== broker.incarnationId) void this.#sessions.fenceDead(brokerId)
  }

  #addressOf(endPoints: Broker['endPoints']): Address | null {
    return interBrokerAddress(endPoints, this.#o.config.interBrokerListener)
  }

  /** Makes a decision based on the newest image, and resolves with the response once the decision's records are
   *  committed. Rejects with ERR_NOT_CONTROLLER if this node is not the active controller, and with ERR_LIMIT if a node has no memory
   *  for the records. */
  decide<T>(decide: (image: MetadataImage, rules: Rules) => Decision<T>): Promise<T> {
    return this.decideUnlimited((image, rules) => {
      const decision = decide(image, rules)
      this.#limit.admit(image, decision.records)
      return decision
    })
  }

  /** Like `decide`, but the memory limit does not apply. */
  async decideUnlimited<T>(decide: (image: MetadataImage, rules: Rules) => Decision<T>): Promise<T> {
    if (!this.#machine) throw notController()
    let committed = (): void => {}
    try {
      const response = await this.#machine.submit(() => {
        const decision = decide(this.#newest, this.#rules())
        committed = this.#leaderless.watch(this.#newest, decision.records)
        return decision
      })
      committed()
      return response
    } catch (error) {
      throw isFailure(error, 'ERR_NOT_LEADER') ? notController(error) : error
    }
  }

  #rules(): Rules {
    const { config, random } = this.#o
    let down: ReadonlySet<BrokerId> | undefined
    return {
      ...rulesOf(config, random, this.#sessions, this.metadataLog.voters, this.#health?.degraded),
      isDown: brokerId => {
        down ??= this.#sessions.downBrokers()
        return down.has(brokerId)
      }
    }
  }

  /** Like `decide`, but resolves when all live brokers know the change and this broker has applied it. Clients then see
   *  the change on every broker. */
  async decideAndShow<T>(decide: (image: MetadataImage, rules: Rules) => Decision<T>): Promise<T> {
    const response = await this.decide(decide)
    await Promise.all([this.whenKnown(), this.#o.settled()])
    return response
  }

  /** Waits a short time for all live brokers to fetch the committed metadata. */
  whenKnown(): Promise<unknown> {
    return this.metadataLog.whenKnown(this.metadata.endOffset, KNOWN_MS)
  }

  // Topics.

  async createTopics(request: Parameters<typeof decideCreateTopics>[1], admits?: AdmitsPartitions) {
    while (this.#expectsVoters()) await pause(this.#o.clock, VOTERS_CHECK_MS)
    const response = await this.decideAndShow((image, rules) => decideCreateTopics(image, request, rules, admits))
    for (const { name, topicId, partitionCount, errorCode } of response) {
      if (errorCode === ErrorCode.NONE && !request.validateOnly) {
        this.#o.logger.info({ topic: name, topicId, partitions: partitionCount }, 'topic-created')
      }
    }
    return response
  }

  /** The brokers of a new cluster register one after the other. A topic that is created in between would accept its
   *  first records with fewer replicas than it is about to get. */
  #expectsVoters(): boolean {
    if (!this.isActive || this.#o.clock.monotonicMs() - this.#activatedMs >= VOTERS_MS) return false
    return awaitedVoters(this.#newest, this.#rules()).length > 0
  }

  async deleteTopics(
    topics: RequestOf<typeof deleteTopics>['topics'],
    admits?: AdmitsPartitions,
    softDeletion?: SoftDeletion | null
  ) {
    const response = await this.decideAndShow((image, rules) =>
      decideDeleteTopics(image, topics, rules, admits, softDeletion)
    )
    for (const { name, topicId, errorCode } of response) {
      if (errorCode === ErrorCode.NONE) this.#o.logger.info({ topic: name, topicId }, 'topic-deleted')
    }
    return response
  }

  createPartitions(
    request: Pick<RequestOf<typeof createPartitions>, 'topics' | 'validateOnly'>,
    admits?: AdmitsPartitions
  ) {
    return this.decideAndShow((image, rules) => decideCreatePartitions(image, request, rules, admits))
  }

  // Settings.

  incrementalAlterConfigs(resources: readonly ConfigAlteration[], validateOnly: boolean) {
    return this.decide((image, rules) => decideIncrementalAlterConfigs(image, resources, validateOnly, rules))
  }

  /** For the older request AlterConfigs, which replaces all settings of a resource. Settings that are missing in the
   *  request get their defaults. */
  alterConfigs(resources: readonly ConfigReplacement[], validateOnly: boolean) {
    return this.decide((image, rules) => decideAlterConfigs(image, resources, validateOnly, rules))
  }

  // Leaders and producer ids.

  async electLeaders(request: ElectionRequest) {
    if (!this.isActive) throw notController()
    return await this.decideAndShow(await this.#leaderless.decisionFor(request))
  }

  async allocateProducerIds(brokerId: BrokerId, brokerEpoch: number) {
    const block = await this.decide((image, { random }) => {
      const skipped = this.#hasAllocatedProducerIds ? 0 : producerIdsToSkip(image, random)
      return decideAllocateProducerIds(image, brokerId, brokerEpoch, skipped)
    })
    this.#hasAllocatedProducerIds ||= block.producerIdLen > 0
    return block
  }

  // Brokers.

  /** `caller` is the connection of the request, or null if the request comes from this node's own broker. */
  async registerBroker(request: RequestOf<typeof brokerRegistration>, caller: Caller | null) {
    const { logger } = this.#o
    const { brokerId, incarnationId } = request
    const existing = this.#newest.brokers.get(brokerId)
    const isOther = existing !== undefined && existing.incarnationId !== incarnationId
    const isRival = this.isActive && isOther && this.#sessions.isValid(brokerId)
    const isSucceeded = isRival && (await this.#sessions.isSucceeded(brokerId, this.#addressOf(request.listeners)))
    const response = await this.decide((image, rules) => {
      // If `isSucceeded` is true, the previous process of this broker is dead, so its session is ignored here. If the
      // registration is refused, that session continues until it expires.
      const hasSession = !isSucceeded && this.#sessions.isValid(brokerId)
      const endOffset = this.metadataLog.logEndOffset
      const facts = { clusterId: clusterIdOf(image) ?? '', endOffset, hasSession }
      if (isOther && !hasSession && !this.#sessions.mayLeave(brokerId)) return WAITS_FOR_OTHERS
      const decision = decideRegisterBroker(image, request, facts, rules)
      if (decision.response.errorCode === ErrorCode.NONE) this.#sessions.registered(brokerId, caller)
      return decision
    })
    const { errorCode, errorMessage, brokerEpoch } = response
    if (errorCode === ErrorCode.NONE) logger.info({ brokerId, brokerEpoch }, 'broker-registered')
    else if (response !== WAITS_FOR_OTHERS.response) {
      logger.warn({ brokerId, error: errorName(errorCode), errorMessage }, 'broker-registration-refused')
    }
    return response
  }

  async heartbeat(request: RequestOf<typeof brokerHeartbeat>, caller: Caller | null) {
    const { logger } = this.#o
    const { brokerId } = request
    const wasFenced = this.#newest.brokers.get(brokerId)?.fenced
    const health = this.#health
    const mayHaveMissedElections = this.#sessions.mayHaveRefused(brokerId) || this.#sessions.downBrokers().has(brokerId)
    health?.reported(request)
    this.#stepDownIfBehind()
    const response = await this.decide((image, rules) => {
      const othersOffset = this.#sessions.lowestOffsetBut(brokerId, id => isActive(image.brokers.get(id)))
      const shutdownOffset = this.#sessions.shutdownOffset(brokerId)
      const wantShutDown = request.wantShutDown && !health?.delaysShutdown(request, image, rules)
      const decision = decideHeartbeat(image, { ...request, wantShutDown }, { othersOffset, shutdownOffset }, rules)
      const { errorCode, isInControlledShutdown, shouldShutDown } = decision.response
      if (errorCode === ErrorCode.NONE) {
        this.#sessions.touch(brokerId, request.currentMetadataOffset, caller)
        this.#sessions.reportedLoad(brokerId, request.load)
        this.#sessions.reportedUnreadable(brokerId, request.unreadableReplicas)
        this.#limit.report(brokerId, request.metadataBytesMax)
        this.#sessions.reportedDisk(brokerId, of => isFull(this.#newest.brokers.get(brokerId), request.fullLogDirs, of))
      }
      // The last offset of the log, including the records of this decision. A broker in controlled shutdown may exit
      // once the other active brokers have read the metadata up to this offset.
      const lastOffset = this.metadataLog.logEndOffset + decision.records.length - 1
      if (isInControlledShutdown) this.#sessions.shutdownBegan(brokerId, lastOffset)
      if (shouldShutDown) this.#sessions.remove(brokerId)
      return decision
    })
    if (response.errorCode === ErrorCode.NONE)
      this.#growth?.reported(brokerId, request, this.#newest, this.metadataLog.logEndOffset)
    const broker = this.#newest.brokers.get(brokerId)
    if (broker && response.errorCode === ErrorCode.UNSUPPORTED_VERSION)
      this.#logOldNode('broker', brokerId, broker.incarnationId, response)
    if (mayHaveMissedElections) this.#leaderless.electWherePossible()
    if (response.errorCode === ErrorCode.NONE && response.isFenced !== wasFenced) {
      logger.info({ brokerId }, response.isFenced ? 'broker-fenced' : 'broker-unfenced')
    }
    return {
      ...response,
      degraded: health?.list ?? [],
      controllerEpoch: health?.epoch ?? 0,
      askedLogEnds: response.errorCode === ErrorCode.NONE ? this.#leaderless.questions.heard(request) : []
    }
  }

  alterPartition(request: RequestOf<typeof alterPartition>): Promise<ResponseDraft<typeof alterPartition>> {
    return this.decide((image, rules) => decideAlterPartition(image, request, rules))
  }

  async registerController(request: RequestOf<typeof controllerRegistration>) {
    const response = await this.decide(image => decideRegisterController(image, request))
    if (isOfOldRelease(request)) this.#logOldNode('controller', request.controllerId, request.incarnationId, response)
    this.#fenceEarlierIncarnation(request.controllerId)
    return response
  }

  #logOldNode(role: 'broker' | 'controller', nodeId: BrokerId, incarnationId: Uuid, { errorMessage }: Outcome): void {
    const node = `${role} ${nodeId}`
    if (this.#refusedProcesses.get(node) === incarnationId) return
    this.#refusedProcesses.set(node, incarnationId)
    const event = role === 'broker' ? 'broker-registration-refused' : 'controller-registration-failed'
    this.#o.logger.warn({ [`${role}Id`]: nodeId, errorMessage }, event)
  }

  unregisterBroker(brokerId: BrokerId) {
    return this.decide((image, rules) => {
      const decision = decideUnregisterBroker(image, brokerId, rules)
      if (decision.records.length > 0) this.#sessions.remove(brokerId)
      return decision
    })
  }

  #fence(brokerId: BrokerId, why: 'silent' | 'gone'): void {
    const { logger } = this.#o
    this.decide((image, rules): Decision<boolean> => {
      const broker = image.brokers.get(brokerId)
      const isLive = isActive(broker) || broker?.inControlledShutdown === true
      return { records: isLive ? decideFence(image, brokerId, rules) : [], response: isLive }
    }).then(
      isFenced => isFenced && logger.warn({ brokerId, why }, 'broker-session-expired'),
      error => this.#failed(error, 'broker-fencing-failed')
    )
  }

  /** Logs a failed decision. Nothing is logged if another node has become the leader, because that node will make the
   *  decision. */
  #failed(error: unknown, event: LogEvent): void {
    const { logger } = this.#o
    if (!isFailure(error, 'ERR_NOT_CONTROLLER')) logger.error({ err: error }, event)
  }

  // The methods that broker/runtime/machine.ts calls. `committed` does nothing, because the metadata log reports
  // committed records to all listeners.

  apply(record: MetadataRecord): void {
    this.#newest.apply(record)
  }

  committed(): void {}

  /**
   * Does nothing, because this node starts again from the committed state when it next becomes the active controller.
   */
  rollback(): void {}
}

function notController(cause?: unknown): MoldauError {
  return new MoldauError('ERR_NOT_CONTROLLER', 'this node is not the active controller', { cause })
}
