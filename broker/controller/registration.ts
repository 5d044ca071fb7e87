// The membership of this broker: registers with the active controller at start (with a new incarnation id), sends
// heartbeats, asks to be unfenced when it can serve clients, and stops with a controlled shutdown. If the controller
// has fenced or removed this broker by mistake, the broker registers again. Heartbeats do not wait for slow requests of
// other parts of the broker.

import { ErrorCode, errorMessage, errorName } from '../../protocol/errors.ts'
import { ignoreFailure, isFailure, MoldauError } from '../../protocol/failure.ts'
import type { AskedLogEnds, brokerHeartbeat, LogEnds } from '../../protocol/messages/broker-heartbeat.ts'
import type { brokerRegistration } from '../../protocol/messages/broker-registration.ts'
import type { controllerRegistration } from '../../protocol/messages/controller-registration.ts'
import type { RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { BrokerId, Offset, Uuid } from '../../protocol/types.ts'
import { controllerFeatures, type Endpoint, OWN_FEATURES } from '../../replication/controller/activation.ts'
import { type TieringFacts, tieringMarks } from '../../replication/controller/object-store/tiering-checks.ts'
import type { GrowthReport } from '../../replication/controller/partitions/added-replicas.ts'
import type { MetadataDelta } from '../../replication/metadata/delta.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { minIsrMark } from '../../replication/metadata/min-isr.ts'
import { NO_LEADER } from '../../replication/metadata/partition.ts'
import {
  CHECKS_STAMPS,
  FINDS_CONSUMERS,
  IS_GATEWAY,
  KNOWS_HEALTH,
  KNOWS_KAFKAJS,
  kafkaNodes,
  mayDropRegistration,
  RELEASE_MARKS
} from '../../replication/metadata/programs.ts'
import type { Health } from '../health/health.ts'
import type { Sickness } from '../partitions/damaged-logs.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { PeerDenials } from '../security/acls/peer-denials.ts'

const RETRY_MS = 20
/** The pause after the controller has refused a registration temporarily, or has repeated a question about logs. */
const AGAIN_MS = 100
/** The pause after the controller has denied a request. The request is retried, because an operator may grant the
 *  missing permission while this broker runs. */
const DENIED_MS = 500
/** How long a stopping broker waits for the end of the controlled shutdown. */
const STOP_MS = 5000
/** How long a stopping broker waits, after the controlled shutdown, for the metadata that names the new leaders. */
const READ_END_MS = 1000

/**
 * The requests that the registration sends to the active controller. Each rejects with ERR_TIMEOUT if no controller
 * responds in time, and with ERR_CLOSED once the broker stops.
 */
export interface RegistrationChannel {
  registerBroker(request: RequestDraft<typeof brokerRegistration>): Promise<ResponseOf<typeof brokerRegistration>>
  heartbeat(
    request: RequestDraft<typeof brokerHeartbeat>,
    limitMs?: number,
    /** Called for each attempt. After an election, measurements from before it would blame the wrong broker. */
    current?: () => Partial<RequestDraft<typeof brokerHeartbeat>>
  ): Promise<ResponseOf<typeof brokerHeartbeat>>
  registerController(
    request: RequestDraft<typeof controllerRegistration>
  ): Promise<ResponseOf<typeof controllerRegistration>>
  /** Asks another node to remove this broker's registration, and ignores a refusal. The request names no epoch, so it is
   *  never repeated: a late one would remove the next registration. */
  unregisterOnce(): Promise<void>
}

export interface RegistrationOptions {
  readonly channel: RegistrationChannel
  readonly nodeId: BrokerId
  /** Null if the cluster has no id yet. Called only after this broker has caught up with the metadata. */
  readonly clusterId: () => Uuid | null
  /** New for each process. */
  readonly incarnationId: Uuid
  /** The addresses for clients and other brokers. */
  readonly endpoints: readonly Endpoint[]
  /** The addresses of this node's controller. */
  readonly controllerEndPoints: readonly Endpoint[]
  readonly isBroker: boolean
  readonly isController: boolean
  readonly rack: string | null
  readonly machine: string | null
  readonly tiering?: TieringFacts
  /** Bits of NameRule, for the file systems of the log directories. */
  readonly nameRules: () => Promise<number>
  /** The recent client load on this broker. The controller uses the load to place new leaders. */
  readonly load: () => number
  /** The controller gives this broker no more metadata and replicas than fit into this memory. Absent: no limit. */
  readonly metadataBytesMax?: number
  /** The ids of this broker's log directories. They are read again for each request. */
  readonly directories: Readonly<Record<'registered' | 'offline' | 'cordoned', Uuid[]>>
  /** Full disks and unreadable replicas of this broker. The controller moves the leaderships of the affected partitions
   *  to other brokers. */
  readonly sickness: () => Sickness
  /** Absent: this broker gets no replicas of the topics that lack some. */
  readonly growth?: () => GrowthReport | null
  /** The min.insync.replicas in this node's own settings. Absent or 0: none. */
  readonly givenMinIsr?: number
  /** Where the logs end that the controller has asked about. Absent: the controller has to ask with ListOffsets. */
  readonly logEndsOf?: (asked: AskedLogEnds) => LogEnds
  /** Whether the broker forwards the requests of stock kafkajs. */
  readonly isGateway?: boolean
  /** Absent: the controller does not compare this broker with the others. */
  readonly health?: Pick<Health, 'report' | 'verdict' | 'heard' | 'clusterClock'>
  /** The offset after the last metadata record that this broker has read. */
  readonly metadataEndOffset: () => Offset
  /** The broker epoch that an earlier process stored, or -1 if synced records may be missing (KIP-966). */
  readonly previousBrokerEpoch: () => Promise<number>
  readonly heartbeatIntervalMs: () => number
  /** Returns true if too few other voters are running to elect a controller. */
  readonly isAlone: () => Promise<boolean>
  readonly clock: Clock
  readonly logger: Logger
  /** Called with the epoch of this registration as soon as it is committed, to store it durably. */
  readonly onRegistered: (brokerEpoch: number) => Promise<void> | void
}

/** Errors that mean this broker is misconfigured. After any other error the registration is repeated, because the
 *  controller recovers or another controller is elected. */
const FINAL: ReadonlySet<number> = new Set([
  ErrorCode.INCONSISTENT_CLUSTER_ID,
  ErrorCode.INVALID_REGISTRATION,
  ErrorCode.UNSUPPORTED_VERSION
])
const FORGOTTEN: ReadonlySet<number> = new Set([ErrorCode.BROKER_ID_NOT_REGISTERED, ErrorCode.STALE_BROKER_EPOCH])

export class Registration {
  readonly #o: RegistrationOptions
  readonly #denials: PeerDenials
  #brokerEpoch = -1
  #heardMs = Number.NEGATIVE_INFINITY
  #previousBrokerEpoch: Promise<number> | null = null
  #timer: Timer | null = null
  #wake: (() => void) | null = null
  #askedLogEnds: AskedLogEnds = []
  #isNews = false
  #isLevelTooLow = false
  #hasUnregistered = false
  #isStopping = false
  #metadata: Pick<MetadataCache, 'image' | 'onChange'> | null = null

  constructor(o: RegistrationOptions) {
    this.#o = o
    this.#denials = new PeerDenials(o)
  }

  /** -1 before the registration is committed. */
  get brokerEpoch(): number {
    return this.#brokerEpoch
  }

  get isStopping(): boolean {
    return this.#isStopping
  }

  /** Monotonic time of the last response to a heartbeat. */
  get heardMs(): number {
    return this.#heardMs
  }

  /** Registers this broker as fenced, so that no clients are sent here yet. Retries until a controller accepts the
   *  registration; throws if a controller refuses it. */
  async register(): Promise<void> {
    const { channel, logger, onRegistered } = this.#o
    // The stored epoch is read only once: the registration overwrites the stored epoch, so a second read would not
    // return the epoch from before the crash.
    this.#previousBrokerEpoch ??= this.#o.previousBrokerEpoch()
    const previousBrokerEpoch = await this.#previousBrokerEpoch
    const nameRules = await this.#o.nameRules()
    for (let attempt = 0; ; attempt++) {
      const response = await channel.registerBroker({ ...this.#self(), previousBrokerEpoch, nameRules }).catch(passing)
      if (response?.errorCode === ErrorCode.NONE) {
        this.#brokerEpoch = response.brokerEpoch
        await onRegistered(response.brokerEpoch)
        return
      }
      if (response !== null && FINAL.has(response.errorCode)) {
        const why = errorMessage(response.errorCode)
        throw new MoldauError('ERR_WRONG_DIRECTORY', `the controller rejects the registration of this broker: ${why}`)
      }
      const isDuplicate = response?.errorCode === ErrorCode.DUPLICATE_BROKER_REGISTRATION
      if (isDuplicate && (await this.#dropPrevious(previousBrokerEpoch))) continue
      const error = response === null ? 'no controller' : errorName(response.errorCode)
      const isDenied = this.#denials.note('BrokerRegistration', response?.errorCode)
      if (attempt % 50 === 0) logger.warn({ error }, 'registration-waits')
      await this.#pause(isDenied ? DENIED_MS : AGAIN_MS)
      if (this.#isStopping) throw new MoldauError('ERR_CLOSED', 'this broker is stopping')
    }
  }

  /** Returns true if it has asked for the removal of the previous process's registration. */
  async #dropPrevious(previousBrokerEpoch: number): Promise<boolean> {
    const { channel, nodeId, logger } = this.#o
    const image = this.#metadata?.image
    if (this.#hasUnregistered || !image || !mayDropRegistration(image, nodeId, previousBrokerEpoch)) return false
    this.#hasUnregistered = true
    logger.info({ brokerEpoch: previousBrokerEpoch }, 'previous-registration-dropped')
    await channel.unregisterOnce().catch(ignoreFailure)
    return true
  }

  /** Registers this node's controller (KIP-919). */
  async registerController(): Promise<void> {
    const { channel, nodeId, incarnationId, controllerEndPoints, logger } = this.#o
    const features = controllerFeatures(this.#o.isBroker, this.#o.givenMinIsr, this.#o.machine)
    const self = { controllerId: nodeId, incarnationId, listeners: [...controllerEndPoints], features }
    while (!this.#isStopping) {
      const level = this.#metadata?.image.metadataVersion
      const response = await channel.registerController(self).catch(passing)
      const errorCode = response?.errorCode ?? ErrorCode.REQUEST_TIMED_OUT
      // An old metadata.version has no registrations of controllers. `followMetadata` notices when it rises.
      this.#isLevelTooLow =
        errorCode === ErrorCode.UNSUPPORTED_VERSION && level === this.#metadata?.image.metadataVersion
      if (errorCode === ErrorCode.NONE || this.#isLevelTooLow) return
      const isDenied = this.#denials.note('ControllerRegistration', errorCode)
      if (!isDenied) logger.warn({ error: errorName(errorCode) }, 'controller-registration-failed')
      await this.#pause(isDenied ? DENIED_MS : AGAIN_MS)
    }
  }

  /** Asks to be unfenced, and sends heartbeats from now on. Resolves when clients may be sent here. */
  async unfence(): Promise<void> {
    while (!(await this.#beat())) {
      if (this.#isStopping) throw new MoldauError('ERR_CLOSED', 'this broker is stopping')
      await this.#pause(RETRY_MS)
    }
    this.#schedule(this.#askedLogEnds.length > 0 ? 0 : this.#o.heartbeatIntervalMs())
  }

  /** Sends the next heartbeat at once, because this broker has something new to report to the controller. */
  reportNow(): void {
    this.#isNews = true
    if (this.#timer !== null) this.#schedule(0)
  }

  /**
   * Watches the metadata. A broker in controlled shutdown waits until all other brokers have read the record of its
   * shutdown. So this broker sends a heartbeat, which reports its metadata offset, as soon as it has read another
   * broker's shutdown record. It does the same when one of its partitions has no leader, to get the election's question.
   */
  followMetadata(metadata: Pick<MetadataCache, 'image' | 'onChange'>): void {
    const { isController, nodeId } = this.#o
    this.#metadata = metadata
    let wasMixed = false
    metadata.onChange((image, delta) => {
      const { brokers, controllers } = image
      if (delta.brokers.size + delta.controllers.size > 0) {
        const isMixed = kafkaNodes(image, [...controllers.keys()]).length > 0
        if (wasMixed && !isMixed) void this.#registerOwnFields()
        wasMixed = isMixed
      }
      // This node's controller was unregistered although it is running (KIP-1312). Register the controller again,
      // because a feature level can rise only if every controller is registered.
      const mayBeMissing = delta.controllers.has(nodeId) || (delta.featuresChanged && this.#isLevelTooLow)
      if (isController && mayBeMissing && !controllers.has(nodeId)) void this.registerController()
      const isStopping = (id: BrokerId) => id !== nodeId && brokers.get(id)?.inControlledShutdown === true
      if ([...delta.brokers].some(isStopping) || mayBeAsked(image, delta, nodeId)) this.reportNow()
    })
  }

  /** Kafka's controllers have dropped the tagged fields of the registration. The same process may send it again, and
   *  keeps its epoch and its partitions. That would also bring back a failed directory, so such a broker does not. */
  async #registerOwnFields(): Promise<void> {
    const { machine, nameRules, directories, logger } = this.#o
    if (this.#brokerEpoch < 0 || this.#isStopping || directories.offline.length > 0) return
    try {
      if (machine !== null || (await nameRules()) !== 0) await this.register()
    } catch (error) {
      if (!this.#isStopping) logger.warn({ err: error }, 'heartbeat-failed')
    }
  }

  /**
   * Hands over all leaderships. Resolves when no other broker depends on this broker any more, and this broker has read
   * the metadata with the new leaders. If no controller can be found, the broker stops without a controlled shutdown,
   * and the result is false.
   */
  async stop(): Promise<boolean> {
    this.#isStopping = true
    this.#timer?.cancel()
    this.#wake?.()
    if (this.#brokerEpoch < 0) return false
    const { clock, isAlone, logger } = this.#o
    const untilMs = clock.monotonicMs() + STOP_MS
    for (let attempt = 0; ; attempt++) {
      const leftMs = untilMs - clock.monotonicMs()
      if (leftMs <= 0) break
      // Keep each attempt short, so that the loop soon notices if too few voters are running to elect a controller.
      const response = await this.#heartbeat(true, Math.min(leftMs, STOP_MS / 10)).catch(passing)
      if (response !== null && (response.shouldShutDown || response.errorCode !== ErrorCode.NONE)) {
        if (response.shouldShutDown) await this.#readEnd()
        return response.shouldShutDown
      }
      // The shutdown may be waiting for a degraded replica, which this broker has to admit where it leads.
      if (response) this.#o.health?.heard({ controllerEpoch: response.controllerEpoch, degraded: response.degraded })
      if (response === null && (await isAlone())) {
        logger.info('left-without-a-controller')
        return false
      }
      // If this is the only broker, the first request begins the controlled shutdown and the second request ends it. So
      // the second request is sent without a pause.
      if (attempt > 0) await this.#pause(RETRY_MS)
    }
    logger.warn('controlled-shutdown-failed')
    return false
  }

  /** Called when the other brokers have read the metadata that names the new leaders. Waits until this broker has read
   *  the same metadata, so that this broker can name the new leader in its responses to producers that still wait for
   *  an acknowledgement. */
  #readEnd(): Promise<void> {
    const metadata = this.#metadata
    // If all directories are reported offline, the metadata directory has failed. This broker then cannot read new
    // metadata, so waiting would be useless.
    const { registered, offline } = this.#o.directories
    const isOver = offline.length === registered.length
    if (metadata === null || isOver || !this.#leadsAny(metadata)) return Promise.resolve()
    return new Promise(resolve => {
      const done = (): void => {
        limit.cancel()
        unsubscribe()
        resolve()
      }
      const limit = this.#o.clock.after(READ_END_MS, done)
      const unsubscribe = metadata.onChange(() => {
        if (!this.#leadsAny(metadata)) done()
      })
    })
  }

  #leadsAny({ image }: Pick<MetadataCache, 'image'>): boolean {
    for (const { partitions } of image.topicsById.values()) {
      if (partitions.some(each => each?.leader === this.#o.nodeId)) return true
    }
    return false
  }

  #self() {
    const { nodeId, clusterId, incarnationId, endpoints, rack, machine, directories, health } = this.#o
    const marks = [
      KNOWS_KAFKAJS,
      CHECKS_STAMPS,
      FINDS_CONSUMERS,
      ...RELEASE_MARKS,
      ...(health ? [KNOWS_HEALTH] : []),
      ...(this.#o.isGateway ? [IS_GATEWAY] : [])
    ]
    return {
      brokerId: nodeId,
      clusterId: clusterId() ?? '',
      incarnationId,
      rack,
      machine,
      isMigratingZkBroker: false,
      listeners: [...endpoints],
      features: [...OWN_FEATURES, ...marks, ...tieringMarks(this.#o.tiering), minIsrMark(this.#o.givenMinIsr ?? 0)],
      logDirs: directories.registered
    }
  }

  #heartbeat(wantShutDown: boolean, limitMs?: number) {
    const { channel, nodeId, metadataEndOffset, directories, sickness, health } = this.#o
    const { fullLogDirs, unreadableReplicas } = sickness()
    const state = {
      load: this.#o.load(),
      metadataBytesMax: this.#o.metadataBytesMax ?? 0,
      logEnds: this.#o.logEndsOf?.(this.#askedLogEnds) ?? null,
      ...health?.verdict,
      ...this.#o.growth?.(),
      wantFence: false,
      wantShutDown,
      offlineLogDirs: directories.offline,
      cordonedLogDirs: directories.cordoned,
      fullLogDirs: [...fullLogDirs],
      unreadableReplicas: [...unreadableReplicas]
    }
    const request = { brokerId: nodeId, brokerEpoch: this.#brokerEpoch, currentMetadataOffset: metadataEndOffset() - 1 }
    return channel.heartbeat(
      { ...request, ...state },
      limitMs,
      health && (() => ({ health: [health.report()], clockMs: health.clusterClock.ownNow() }))
    )
  }

  #schedule(ms: number): void {
    this.#timer?.cancel()
    this.#timer = null
    if (this.#isStopping) return
    this.#timer = this.#o.clock.after(ms, () => {
      this.#timer = null
      void this.#live()
    })
  }

  /** Sends a heartbeat, and schedules the next heartbeat even if this one fails. */
  async #live(): Promise<void> {
    this.#isNews = false
    let isLive = false
    try {
      isLive = await this.#beat()
    } catch (error) {
      if (!this.#isStopping) this.#o.logger.warn({ err: error }, 'heartbeat-failed')
    }
    const intervalMs = this.#askedLogEnds.length > 0 ? AGAIN_MS : this.#o.heartbeatIntervalMs()
    const ms = isLive ? intervalMs : RETRY_MS
    this.#schedule(this.#isNews ? 0 : ms)
  }

  /** Sends a heartbeat. Returns true if this broker is a member of the cluster and clients may be sent here. */
  async #beat(): Promise<boolean> {
    const response = await this.#heartbeat(false).catch(passing)
    if (response === null || this.#isStopping) return false
    if (response.errorCode === ErrorCode.NONE) {
      this.#heardMs = this.#o.clock.monotonicMs()
      this.#o.health?.heard({ controllerEpoch: response.controllerEpoch, degraded: response.degraded })
      // A partition without a leader waits for the answer.
      if (this.#askedLogEnds.length === 0 && response.askedLogEnds.length > 0) this.#isNews = true
      this.#askedLogEnds = response.askedLogEnds
      return !response.isFenced
    }
    if (this.#denials.note('BrokerHeartbeat', response.errorCode)) {
      await this.#pause(DENIED_MS)
      return false
    }
    if (!FORGOTTEN.has(response.errorCode)) {
      this.#o.logger.warn({ error: errorName(response.errorCode) }, 'heartbeat-refused')
      return false
    }
    // A controller on an old copy of its disk has forgotten this broker too. An epoch from there could exceed the real
    // one, which the leaders would then take for that of an earlier process. So the metadata has to confirm the loss.
    if (this.#metadata?.image.brokers.get(this.#o.nodeId)?.brokerEpoch === this.#brokerEpoch) return false
    await this.register()
    return this.#beat()
  }

  #pause(ms: number): Promise<void> {
    return new Promise(resolve => {
      const timer = this.#o.clock.after(ms, resolve)
      this.#wake = () => {
        timer.cancel()
        resolve()
      }
    })
  }
}

/** Whether the change may have begun an election that compares this broker's log: a partition has lost its leader, or
 *  another broker has returned to a partition without one. */
function mayBeAsked(image: MetadataImage, delta: MetadataDelta, nodeId: BrokerId): boolean {
  const topicIds = delta.brokers.size > 0 ? image.topicsById.keys() : delta.partitions.keys()
  return [...topicIds].some(topicId =>
    image.topicsById
      .get(topicId)
      ?.partitions.some(({ leader, replicas }) => leader === NO_LEADER && replicas.includes(nodeId))
  )
}

/** Returns null for a timeout, because the next attempt may reach a controller. Throws any other error. */
function passing(error: unknown): null {
  if (isFailure(error, 'ERR_TIMEOUT')) return null
  throw error
}
