// Runs on the active controller. Compares the measurements in the brokers' heartbeats, and has degraded brokers demoted
// (replication/controller/health/). Time in which this process is paused counts against no broker.
import type { Degradation, HealthReport } from '../../protocol/health.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { isActive, type Rules } from '../../replication/controller/decision.ts'
import { findCauses, type Observed } from '../../replication/controller/health/causes.ts'
import { DegradedBrokers } from '../../replication/controller/health/degraded-brokers.ts'
import { awaitedBeforeShutdown } from '../../replication/controller/partitions/spare-replicas.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { hasMark, KNOWS_HEALTH } from '../../replication/metadata/programs.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Logger } from '../runtime/logger.ts'

/** Many brokers send many heartbeats, and each judgement looks at all links. */
const JUDGEMENT_GAP_MS = 100
/** What a broker repeats later than this after an election may be long outdated. */
const INHERIT_MS = 3000
/** When most brokers pause, a session lasts this many times their pause, up to SESSION_FACTOR_MAX times as long. */
const SESSION_PAUSE_FACTOR = 4
const SESSION_FACTOR_MAX = 5
/** How long a graceful shutdown waits for replicas to get in sync. A broker waits 5 s for the whole handover. */
const SHUTDOWN_DELAY_MS = 3000

export interface BrokerHealthOptions {
  readonly config: BrokerConfig
  readonly logger: Logger
  /** Monotonic time without the pauses of this process. */
  readonly awakeMs: () => number
  readonly image: () => MetadataImage
  readonly loadOf: (brokerId: BrokerId) => number
  /** Called after each judgement at which some live broker is degraded. */
  readonly demote: () => void
}

interface Heartbeat {
  readonly brokerId: BrokerId
  readonly brokerEpoch: number
  readonly health: readonly HealthReport[]
  /** What the controller of `controllerEpoch` has last told the broker. */
  readonly degraded: readonly Degradation[]
  readonly controllerEpoch: number
}

interface Reported {
  readonly brokerEpoch: number
  readonly report: HealthReport
  readonly atMs: number
}

interface Shutdown {
  readonly brokerEpoch: number
  readonly untilMs: number
  readonly awaited: ReadonlySet<BrokerId>
}

/** The state of one term as the active controller. */
export class BrokerHealth {
  readonly degraded = new DegradedBrokers()
  readonly epoch: number
  readonly #o: BrokerHealthOptions
  readonly #reports = new Map<BrokerId, Reported>()
  readonly #shutdowns = new Map<BrokerId, Shutdown>()
  readonly #sinceMs: number
  #inheritedEpoch = 0
  #judgedMs = Number.NEGATIVE_INFINITY

  /** `epoch` is that of the quorum. */
  constructor(o: BrokerHealthOptions, epoch: number) {
    this.#o = o
    this.epoch = epoch
    this.#sinceMs = o.awakeMs()
  }

  get list(): Degradation[] {
    return this.degraded.list(this.#o.awakeMs())
  }

  /** An operator's setting holds as it is. The default grows while most brokers pause, because fencing would then give
   *  them even more to do. */
  get sessionTimeoutMs(): number {
    const { config } = this.#o
    const timeoutMs = config.get('broker.session.timeout.ms')
    if (config.isGiven('broker.session.timeout.ms')) return timeoutMs
    const peaks = this.#observe().map(each => each.report?.peakMs ?? 0)
    const usualMs = peaks.sort((a, b) => a - b)[Math.floor((peaks.length - 1) / 2)] ?? 0
    return Math.min(Math.max(timeoutMs, SESSION_PAUSE_FACTOR * usualMs), SESSION_FACTOR_MAX * timeoutMs)
  }

  /** Called when a heartbeat arrives. */
  reported({ brokerId, brokerEpoch, health: [report], degraded, controllerEpoch }: Heartbeat): void {
    const { awakeMs, image } = this.#o
    if (report === undefined || image().brokers.get(brokerId)?.brokerEpoch !== brokerEpoch) return
    const nowMs = awakeMs()
    const isFirst = !this.#reports.has(brokerId)
    this.#reports.set(brokerId, { brokerEpoch, report, atMs: nowMs })
    const isEarly = isFirst && nowMs - this.#sinceMs < INHERIT_MS
    if (isEarly && controllerEpoch >= this.#inheritedEpoch && controllerEpoch < this.epoch) {
      this.#inheritedEpoch = controllerEpoch
      this.degraded.inherit(degraded, nowMs)
    }
    if (!isFirst && nowMs - this.#judgedMs < JUDGEMENT_GAP_MS) return
    this.#judgedMs = nowMs
    this.#judge(nowMs)
  }

  /** Called for each heartbeat that asks for a shutdown. True while other replicas have to get in sync first. */
  delaysShutdown({ brokerId, brokerEpoch }: Heartbeat, image: MetadataImage, rules: Rules): boolean {
    const broker = image.brokers.get(brokerId)
    if (broker?.brokerEpoch !== brokerEpoch || !isActive(broker)) return false
    const nowMs = this.#o.awakeMs()
    const known = this.#shutdowns.get(brokerId)
    const untilMs = known?.brokerEpoch === brokerEpoch ? known.untilMs : nowMs + SHUTDOWN_DELAY_MS
    const awaited = awaitedBeforeShutdown(image, brokerId, rules)
    this.#shutdowns.set(brokerId, { brokerEpoch, untilMs, awaited })
    this.#updateAwaited(nowMs)
    return awaited.size > 0 && nowMs < untilMs
  }

  #updateAwaited(nowMs: number): void {
    const waiting = [...this.#shutdowns.values()].filter(shutdown => nowMs < shutdown.untilMs)
    this.degraded.awaited = new Set(waiting.flatMap(shutdown => [...shutdown.awaited]))
  }

  #judge(nowMs: number): void {
    this.#updateAwaited(nowMs)
    const { config, logger, image, demote } = this.#o
    const timeoutMs = config.get('moldau.progress.timeout.ms')
    const { brokers } = image()
    for (const brokerId of this.#reports.keys()) if (!brokers.has(brokerId)) this.#reports.delete(brokerId)
    const observed = this.#observe()
    const isHeard = ({ report, overdueMs }: Observed): boolean => report !== null && overdueMs <= report.intervalMs
    const live = new Map(observed.map(each => [each.brokerId, isHeard(each)]))
    const found = timeoutMs > 0 ? findCauses(observed, timeoutMs) : new Map()
    // An operator who has set the session timeout has said how long a broker may be silent.
    if (config.isGiven('broker.session.timeout.ms')) {
      for (const [brokerId, { cause }] of found) if (cause === 'silent') found.delete(brokerId)
    }
    const epochs = new Map([...brokers].map(([brokerId, { brokerEpoch }]) => [brokerId, brokerEpoch]))
    const mayShrinkIsr = !config.isGiven('replica.lag.time.max.ms')
    for (const { kind, degradation } of this.degraded.judge({ nowMs, epochs, live, found, mayShrinkIsr })) {
      const { brokerId, cause, peers, count } = degradation
      if (kind === 'degraded') logger.warn({ brokerId, cause, peers, count }, 'broker-degraded')
      else logger.info({ brokerId }, 'broker-returned')
    }
    if (observed.some(each => this.degraded.has(each.brokerId))) demote()
  }

  #observe(): Observed[] {
    const { awakeMs, config, image, loadOf } = this.#o
    const nowMs = awakeMs()
    const judged = [...image().brokers.values()].filter(each => isActive(each) && hasMark(each, KNOWS_HEALTH))
    return judged.map(({ brokerId, brokerEpoch, rack, machine }) => {
      const known = this.#reports.get(brokerId)
      const reported = known?.brokerEpoch === brokerEpoch ? known : undefined
      const dueMs = reported ? reported.atMs + reported.report.intervalMs : this.#sinceMs
      return {
        brokerId,
        rack,
        machine,
        report: reported?.report ?? null,
        overdueMs: Math.max(0, nowMs - dueMs),
        load: loadOf(brokerId),
        isDegraded: this.degraded.has(brokerId),
        isController: brokerId === config.nodeId
      }
    })
  }
}
