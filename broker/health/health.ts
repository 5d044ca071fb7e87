// What this broker measures about its disks, its links and its own pauses. Heartbeats carry the measurements to the
// controller, which compares the brokers (replication/controller/health/) and answers with those that are degraded. A
// broker that is alone measures only its utilization.
import type { Degradation, HealthReport, ping, Timing, Utilization } from '../../protocol/health.ts'
import type { RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { isActive } from '../../replication/controller/decision.ts'
import type { Broker } from '../../replication/metadata/image.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { hasMark, KNOWS_HEALTH } from '../../replication/metadata/programs.ts'
import type { Files } from '../../storage/files/files.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Stalls } from '../runtime/stalls.ts'
import type { ClusterClock, Peers } from './cluster-clock.ts'
import { DiskProbe } from './disk-probe.ts'
import { readFirstClocks } from './first-clocks.ts'
import { isIsolated, type PeerContact } from './isolation.ts'
import { Pinger, type PingerOptions } from './pinger.ts'
import { Peak, wholeMs } from './timings.ts'
import { RecentUtilization } from './utilization.ts'

const TICK_MS = 250
const SHORTEST_ROUND_MS = 500
/** In a large cluster the rounds are longer, so that a broker sends at most 20 pings a second. */
const ROUND_MS_PER_PEER = 50
/** While something has waited this long, each tick sends a heartbeat. */
const LATE_MS = 400
/** Where nothing waits for syncs, a probe may stand behind gigabytes of unsynced pages. */
const PAGE_CACHE_ALLOWANCE_MS = 10_000
/** From this wait on, a disk or a link is logged. */
const WARNING_MS = 5000
/** Makes the answer to a ping larger than one packet of 1,500 bytes, as answers to fetches are. A link with a wrong MTU
 *  loses only such packets. */
const PADDING = Buffer.alloc(1500)
const IDLE: Timing = { waitMs: 0, lowMs: 0, medianMs: 0 }

export interface HealthOptions {
  readonly config: BrokerConfig
  readonly metadata: MetadataCache
  readonly clock: Clock
  readonly clusterClock: ClusterClock
  readonly stalls: Stalls
  readonly logger: Logger
  readonly files: Files
  /** The log directories that have not failed. */
  readonly directories: () => readonly string[]
  readonly openLink: (brokerId: BrokerId) => ReturnType<PingerOptions['openLink']>
}

/** The degraded brokers according to the controller of this epoch of the quorum. */
export interface Verdict {
  readonly controllerEpoch: number
  readonly degraded: readonly Degradation[]
}

export class Health {
  readonly clusterClock: ClusterClock
  readonly #o: HealthOptions
  readonly #probes = new Map<string, DiskProbe>()
  readonly #pingers = new Map<BrokerId, Pinger>()
  /** The brokers from which this process has had a ping. */
  readonly #reachedBy = new Set<BrokerId>()
  readonly #peak = new Peak()
  readonly #utilization: RecentUtilization
  readonly #warned = new Set<DiskProbe | Pinger>()
  readonly #onLate = new Set<() => void>()
  readonly #onVerdict = new Set<() => void>()
  readonly #onIsolation = new Set<() => void>()
  #isIsolated = false
  #heardMs = 0
  #verdict: Verdict = { controllerEpoch: 0, degraded: [] }
  #timer: Timer | null = null
  #stalledMs = 0
  #ticksToRound = 0

  constructor(o: HealthOptions) {
    this.#o = o
    this.#utilization = new RecentUtilization(o.clock)
    this.clusterClock = o.clusterClock
    o.clusterClock.peers = () => this.#clockPeers()
    o.clusterClock.sharesMachine = (one, other = o.config.nodeId) => {
      const [first, second] = [one, other].map(id => o.metadata.image.brokers.get(id)?.machine ?? null)
      return first !== null && first === second
    }
    o.metadata.onChange((_, { brokers }) => {
      if (brokers.size === 0 || this.#timer === null) return
      void this.readClocks(brokers)
      // A broker is given some seconds for its first answer, so that is asked for at once.
      this.#ping(this.#peers())
    })
  }

  /** Resolves when the live brokers whose clocks are not known have answered, or after a short time. */
  readClocks(among?: ReadonlySet<BrokerId>): Promise<void> {
    const ids = this.#peers().map(each => each.brokerId)
    return readFirstClocks(this.#o, among ? ids.filter(id => among.has(id)) : ids)
  }

  start(): void {
    this.#stalledMs = this.#o.stalls.totalMs
    this.#tick()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#isIsolated = false
    for (const pinger of this.#pingers.values()) pinger.pause()
  }

  /** The listener is called several times a second while a probe or a ping is late. */
  onLate(listener: () => void): void {
    this.#onLate.add(listener)
  }

  /** The listener is called when a broker has become degraded, has returned, or is degraded in another way. */
  onVerdict(listener: () => void): void {
    this.#onVerdict.add(listener)
  }

  /** The listener is called when `isIsolated` has changed. */
  onIsolation(listener: () => void): void {
    this.#onIsolation.add(listener)
  }

  get isIsolated(): boolean {
    return this.#isIsolated
  }

  get verdict(): Verdict {
    return this.#verdict
  }

  /** Set while the controller says that this broker is degraded. */
  get ownDegradation(): Degradation | undefined {
    return this.#verdict.degraded.find(each => each.brokerId === this.#o.config.nodeId)
  }

  /** Called with each response to a heartbeat. */
  heard(verdict: Verdict): void {
    const textOf = ({ degraded }: Verdict) => degraded.map(each => [each.brokerId, each.cause, each.leavesIsr]).join()
    const isChanged = textOf(verdict) !== textOf(this.#verdict)
    const before = this.ownDegradation
    this.#verdict = verdict
    this.#heardMs = this.#o.stalls.awakeMs()
    if (!isChanged) return
    const own = this.ownDegradation
    if (own && own.cause !== before?.cause) this.#o.logger.warn({ cause: own.cause, peers: own.peers }, 'degraded')
    else if (before && !own) this.#o.logger.info('degradation-ended')
    for (const listener of this.#onVerdict) listener()
  }

  answer({ brokerId, nextInMs }: RequestOf<typeof ping>): ResponseDraft<typeof ping> {
    this.#pingers.get(brokerId)?.pinged(nextInMs)
    const { config, metadata } = this.#o
    if (metadata.image.brokers.has(brokerId)) this.#reachedBy.add(brokerId)
    const fencedAtOffset = metadata.image.brokers.get(brokerId)?.fenced ? metadata.endOffset : -1
    return { brokerId: config.nodeId, clockMs: this.clusterClock.ownNow(), fencedAtOffset, padding: PADDING }
  }

  /** Whether each live broker has reached this process at its advertised address. A broker that is itself cut off or
   *  stalled may never do so, and does not count. */
  get isReachedByAll(): boolean {
    const excused = this.degraded.filter(each => each.cause !== 'unreachable').map(each => each.brokerId)
    return this.#peers().every(({ brokerId }) => this.#reachedBy.has(brokerId) || excused.includes(brokerId))
  }

  get utilization(): Utilization {
    return this.#utilization.average
  }

  get disks(): (Timing & { readonly directory: string })[] {
    return [...this.#probes].map(([directory, { timing }]) => ({ directory, ...timing }))
  }

  get links(): (Timing & { readonly brokerId: BrokerId; readonly trouble: string | null })[] {
    return [...this.#livePingers()].map(([brokerId, { timing, trouble }]) => ({ brokerId, trouble, ...timing }))
  }

  /** For how long the oldest probe has been pending. */
  get diskWaitMs(): number {
    return Math.max(0, ...[...this.#probes.values()].map(each => each.waitMs))
  }

  get syncTimes(): Files['syncTimes'] {
    return this.#o.files.syncTimes
  }

  /** For how long the oldest sync has been pending, of a probe or of any other file. */
  get oldestSyncMs(): number {
    return wholeMs(Math.max(this.diskWaitMs, this.syncTimes?.oldestPendingMs ?? 0))
  }

  /** The degraded brokers that are live. The controller also remembers those that it has fenced since. */
  get degraded(): Degradation[] {
    return this.#verdict.degraded.filter(each => this.#o.metadata.image.brokers.get(each.brokerId)?.fenced === false)
  }

  get keptOutOfIsr(): ReadonlySet<BrokerId> {
    return new Set(this.#verdict.degraded.filter(each => each.leavesIsr).map(each => each.brokerId))
  }

  get hasLateDisk(): boolean {
    return this.diskWaitMs >= LATE_MS
  }

  report(): HealthReport {
    const { clock, config } = this.#o
    this.#notePauses()
    return {
      ...this.#utilization.current,
      intervalMs: config.get('broker.heartbeat.interval.ms'),
      peakMs: wholeMs(Math.max(this.#peak.at(clock.monotonicMs()), this.diskWaitMs)),
      disk: this.#diskTiming(),
      links: [...this.#livePingers()].map(([brokerId, { overdueMs, extraTiming }]) => ({
        brokerId,
        overdueMs,
        ...extraTiming
      }))
    }
  }

  #diskTiming(): Timing {
    const { disks } = this
    const worst = (key: keyof Timing): number => Math.max(0, ...disks.map(each => each[key]))
    if (this.#o.config.get('moldau.log.flush.policy') === 'group-commit') {
      if (this.#sharesDrive()) return { ...IDLE, waitMs: worst('waitMs') }
      return { waitMs: worst('waitMs'), lowMs: worst('lowMs'), medianMs: worst('medianMs') }
    }
    return { ...IDLE, waitMs: Math.max(0, worst('waitMs') - PAGE_CACHE_ALLOWANCE_MS) }
  }

  #liveOthers(): Broker[] {
    const { config, metadata } = this.#o
    return [...metadata.image.brokers.values()].filter(each => each.brokerId !== config.nodeId && isActive(each))
  }

  #peers(): Broker[] {
    return this.#liveOthers().filter(each => hasMark(each, KNOWS_HEALTH))
  }

  #clockPeers(): Peers {
    const { config, metadata } = this.#o
    if (this.#peers().length > 0) return 'live'
    const isPeer = (each: Broker): boolean => each.brokerId !== config.nodeId && hasMark(each, KNOWS_HEALTH)
    return [...metadata.image.brokers.values()].some(isPeer) ? 'stopped' : 'none'
  }

  *#livePingers(): Generator<[BrokerId, Pinger]> {
    for (const { brokerId, brokerEpoch } of this.#peers()) {
      const pinger = this.#pingers.get(brokerId)
      if (pinger?.brokerEpoch === brokerEpoch) yield [brokerId, pinger]
    }
  }

  #notePauses(): void {
    const { clock, stalls } = this.#o
    const { totalMs } = stalls
    if (totalMs > this.#stalledMs) this.#peak.add(totalMs - this.#stalledMs, clock.monotonicMs())
    this.#stalledMs = totalMs
  }

  #tick(): void {
    const { clock, metadata } = this.#o
    this.#timer = clock.after(TICK_MS, () => this.#tick())
    this.#utilization.sample()
    if (metadata.image.brokers.size <= 1 && this.#pingers.size === 0) return
    this.#notePauses()
    const hasLateLink = [...this.#pingers.values()].some(each => Math.max(each.waitMs, each.overdueMs) >= LATE_MS)
    if (hasLateLink || this.hasLateDisk) for (const listener of this.#onLate) listener()
    this.#judgeIsolation()
    if (--this.#ticksToRound > 0) this.#repeatFailedPings()
    else this.#beginRound()
  }

  #judgeIsolation(): void {
    if (this.#seemsIsolated() === this.#isIsolated) return
    this.#isIsolated = !this.#isIsolated
    if (this.#isIsolated) this.#o.logger.warn('isolated')
    else this.#o.logger.info('isolation-ended')
    for (const listener of this.#onIsolation) listener()
  }

  #seemsIsolated(): boolean {
    const { clock, config, metadata, stalls } = this.#o
    const progressMs = config.get('moldau.progress.timeout.ms')
    if (progressMs === 0) return false
    const sessionMs = config.isGiven('broker.session.timeout.ms') ? config.get('broker.session.timeout.ms') : 0
    const pingers = new Map(this.#livePingers())
    const contactOf = ({ brokerId }: Broker): PeerContact => {
      const { waitMs = 0, isRefused = false, fencedAtOffset = -1 } = pingers.get(brokerId) ?? {}
      const isOnThisMachine = this.clusterClock.sharesMachine(brokerId)
      return { waitMs, isRefused, hasFencedThisBroker: fencedAtOffset > metadata.endOffset, isOnThisMachine }
    }
    const [fastestMs = 0] = this.links.map(each => each.medianMs).sort((a, b) => a - b)
    const contacts = {
      peers: this.#liveOthers().map(contactOf),
      controllerWaitMs: stalls.awakeMs() - this.#heardMs,
      pauseMs: Math.max(this.#peak.at(clock.monotonicMs()), fastestMs)
    }
    return isIsolated(contacts, Math.max(progressMs, sessionMs))
  }

  #beginRound(): void {
    const { config } = this.#o
    const peers = this.#peers()
    const intervalMs = config.get('broker.heartbeat.interval.ms')
    this.#ticksToRound = Math.ceil(Math.max(SHORTEST_ROUND_MS, intervalMs, ROUND_MS_PER_PEER * peers.length) / TICK_MS)
    this.#probeDisks()
    this.#ping(peers)
  }

  /** In long rounds, one lost ping would otherwise count as a cut link. */
  #repeatFailedPings(): void {
    for (const [, pinger] of this.#livePingers()) {
      if (pinger.trouble !== null) void pinger.run(this.#ticksToRound * TICK_MS)
    }
  }

  #probeDisks(): void {
    const { files, clock, directories } = this.#o
    const online = directories()
    const sharesDrive = this.#sharesDrive()
    if (sharesDrive) this.#peak.add(this.oldestSyncMs, clock.monotonicMs())
    // A shared drive is probed only to find out which directory hangs.
    const isDue = !sharesDrive || this.oldestSyncMs >= WARNING_MS
    for (const directory of this.#probes.keys()) if (!online.includes(directory)) this.#probes.delete(directory)
    for (const directory of online) {
      const onProbed = (ms: number): void => this.#peak.add(ms, clock.monotonicMs())
      const isFirst = !this.#probes.has(directory)
      const probe =
        this.#probes.get(directory) ??
        new DiskProbe({ files, directory, clock, awakeMs: this.#o.stalls.awakeMs, onProbed })
      this.#probes.set(directory, probe)
      const change = this.#changeOf(probe)
      if (change === 'late') this.#o.logger.warn({ directory, waitMs: Math.round(probe.waitMs) }, 'disk-hangs')
      else if (change === 'resumed') this.#o.logger.info({ directory }, 'disk-resumed')
      if (isDue || isFirst) void probe.run()
    }
  }

  /** Brokers on one drive would all measure the same, and no leader could move to a better disk. */
  #sharesDrive(): boolean {
    const { config, metadata } = this.#o
    if (config.isGiven('moldau.disk.shared')) return config.get('moldau.disk.shared')
    return [...metadata.image.brokers.keys()].every(id => this.clusterClock.sharesMachine(id))
  }

  #ping(peers: readonly Broker[]): void {
    const { clock, config, logger, metadata, openLink } = this.#o
    for (const [brokerId, pinger] of this.#pingers) {
      const isSameProcess = metadata.image.brokers.get(brokerId)?.brokerEpoch === pinger.brokerEpoch
      if (isSameProcess && peers.some(each => each.brokerId === brokerId)) continue
      pinger.pause()
      this.#warned.delete(pinger)
      if (!isSameProcess) this.#pingers.delete(brokerId)
    }
    for (const { brokerId, brokerEpoch } of peers) {
      const pinger =
        this.#pingers.get(brokerId) ??
        new Pinger({
          nodeId: config.nodeId,
          brokerId,
          brokerEpoch,
          clock,
          awakeMs: this.#o.stalls.awakeMs,
          openLink: () => openLink(brokerId),
          onAnswer: (clockMs, roundTripMs) => this.clusterClock.heard(brokerId, clockMs, roundTripMs)
        })
      this.#pingers.set(brokerId, pinger)
      const change = this.#changeOf(pinger)
      if (change === 'late') logger.warn({ brokerId, reason: pinger.trouble }, 'broker-unreachable')
      else if (change === 'resumed') logger.info({ brokerId }, 'broker-reachable')
      void pinger.run(this.#ticksToRound * TICK_MS)
    }
  }

  /** Whether the wait has passed the limit for a warning, in either direction, since the last call. */
  #changeOf(watched: DiskProbe | Pinger): 'late' | 'resumed' | null {
    if (watched.waitMs < WARNING_MS) return this.#warned.delete(watched) ? 'resumed' : null
    if (this.#warned.has(watched)) return null
    this.#warned.add(watched)
    return 'late'
  }
}
