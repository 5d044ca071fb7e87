// Finds the brokers that make no progress while the others do (compare KIP-631, which knows only silence). A broker is
// always compared with the others, so that nobody is blamed when all are slow. Safety never depends on the result.
import type { Cause, HealthReport, Timing, Utilization } from '../../../protocol/health.ts'
import type { BrokerId } from '../../../protocol/types.ts'

/** A live broker as the controller sees it. */
export interface Observed {
  readonly brokerId: BrokerId
  readonly rack: string | null
  readonly machine: string | null
  /** From its last heartbeat; null if this controller has had none. */
  readonly report: HealthReport | null
  /** By how much its next heartbeat is overdue. */
  readonly overdueMs: number
  /** Client traffic in bytes per second. */
  readonly load: number
  readonly isDegraded: boolean
  readonly isController: boolean
}

export interface Found {
  readonly cause: Cause
  readonly peers: readonly BrokerId[]
}

/** An operation hangs if it takes this many times as long as the other brokers' worst pause. */
const HANG_FACTOR = 4
/** A ping that times out is repeated on a new connection, whose handshake and login take many turns of a busy broker. */
const RECONNECT_FACTOR = 12
/** An operation is slow if it usually takes this many times as long as on the other brokers, and reaches its limit. */
const SLOW_FACTOR = 5
/** The limit for a disk. If probes take 40 ms on the other brokers, SLOW_FACTOR raises it to 200 ms. */
const SLOW_SYNC_MS = 100
/** The limit for the median ping, in addition to the best latency of its link. */
const SLOW_PING_MS = 150
/** A starved process runs in bursts, so its pings take anything up to the length of its pauses. The median has to reach
 *  SLOW_PING_MS, and nearly all pings this. */
const DELAYED_PING_MS = SLOW_PING_MS / SLOW_FACTOR
/** From here on, a broker's own work can explain its delays. It is well below saturation, because the others still
 *  report slow pings for a moment after a load has ended. */
const BUSY_MS_PER_SECOND = 600
/** A busy broker that has recently paused for this long does not count as `slow`. */
const LONG_TURN_MS = 100
/** A busy broker counts as `slow` only if it gets at least this share of a core while it has work. */
const FULL_SPEED = 0.6
/** A broker is starved if another gets this many times as much CPU time while it has work. */
const STARVED_FACTOR = 3
/** Within one second, a process can exceed its CPU limit by about a tenth, or fall short of it. */
const LIMIT_TOLERANCE = 1.3
/** This many times the others' traffic may saturate a broker's network, and would saturate that of its successor. */
const TRAFFIC_FACTOR = 2
const TRAFFIC_MIN = 1024 * 1024
/** A degraded broker counts as well only below this share of each limit. */
const RECOVERY_SHARE = 0.5

interface Link extends Timing {
  readonly from: BrokerId
  readonly brokerId: BrokerId
}

/** `timeoutMs` is the shortest time after which an operation counts as hanging. */
export function findCauses(brokers: readonly Observed[], timeoutMs: number): Map<BrokerId, Found> {
  const isSilent = ({ report, overdueMs }: Observed): boolean => report === null || overdueMs >= timeoutMs / 2
  const heard = brokers.filter(each => !isSilent(each))
  const links = linksOf(brokers, heard)
  const found = new Map<BrokerId, Found>()
  const note = ({ brokerId }: Observed, cause: Cause, own: readonly Link[] = []): void => {
    if (!found.has(brokerId)) found.set(brokerId, { cause, peers: peersOf(brokerId, own) })
  }
  const hangs = (broker: Observed, waitMs: number): boolean =>
    waitMs >= timeoutMs * shareOf(broker) && waitMs >= hangLimitMs(broker, brokers) * shareOf(broker)
  const outlastsWork = (link: Link): boolean =>
    brokers
      .filter(({ brokerId }) => brokerId === link.from || brokerId === link.brokerId)
      .every(end => link.waitMs >= RECONNECT_FACTOR * workDelayMs(end, links, heard))

  for (const broker of heard) if (hangs(broker, broker.report?.disk.waitMs ?? 0)) note(broker, 'disk-hangs')
  const waiting = links.filter(each => each.waitMs >= timeoutMs / 2)
  for (const [broker, own] of blame(waiting, brokers, isSilent)) {
    if (!own.some(each => hangs(broker, each.waitMs) && (isSilent(broker) || outlastsWork(each)))) continue
    const reachesAll = own.every(each => each.from !== broker.brokerId)
    const isReached = links.some(each => each.brokerId === broker.brokerId && each.waitMs < timeoutMs / 4)
    if (isSilent(broker)) note(broker, isReached ? 'cut-off' : 'silent', own)
    else note(broker, reachesAll ? 'unreachable' : 'cut-off', own)
  }
  for (const broker of heard) if (hasSlowDisk(broker, heard)) note(broker, 'disk-slow')
  const slow = links.filter(link => isSlowLink(link, 0, RECOVERY_SHARE))
  for (const [broker, own] of blame(slow, brokers, isSilent)) {
    if (hasSlowLinks(broker, own, links, heard)) note(broker, 'slow', own)
  }
  return found
}

/** A silent broker does not report its links, so the others' wait for its pings stands in for them. */
function linksOf(brokers: readonly Observed[], heard: readonly Observed[]): Link[] {
  const isHeard = new Map(brokers.map(each => [each.brokerId, heard.includes(each)]))
  return heard.flatMap(({ brokerId: from, report }) =>
    (report?.links ?? []).flatMap((link): Link[] => {
      if (!isHeard.has(link.brokerId)) return []
      const back = { from: link.brokerId, brokerId: from, waitMs: link.overdueMs, lowMs: 0, medianMs: 0 }
      return isHeard.get(link.brokerId) ? [{ ...link, from }] : [{ ...link, from }, back]
    })
  )
}

function shareOf({ isDegraded }: Observed): number {
  return isDegraded ? RECOVERY_SHARE : 1
}

/** The brokers with which a broker is compared: those that would not fail together with it, if there are any. */
function othersOf(broker: Observed, brokers: readonly Observed[]): readonly Observed[] {
  const others = brokers.filter(each => each !== broker)
  const onOtherMachines = others.filter(each => each.machine === null || each.machine !== broker.machine)
  const inOtherRacks = onOtherMachines.filter(each => each.rack === null || each.rack !== broker.rack)
  return [inOtherRacks, onOtherMachines].find(each => each.length > 0) ?? others
}

/** The worst of the others' values. Among many, one more may be bad. Without values, nothing compares as worse. */
function worstOf(values: readonly number[]): number {
  return values.toSorted((a, b) => b - a)[values.length >= 4 ? 1 : 0] ?? Number.POSITIVE_INFINITY
}

function hangLimitMs(broker: Observed, brokers: readonly Observed[]): number {
  const others = othersOf(broker, brokers)
  if (others.every(each => each.report === null)) return Number.POSITIVE_INFINITY
  const pauseMs = ({ report, overdueMs }: Observed) => Math.max(report?.peakMs ?? 0, overdueMs)
  return HANG_FACTOR * worstOf(others.map(pauseMs))
}

/**
 * Whether the broker is delayed by work that would delay a successor as much. That the others are idle proves nothing:
 * under a CPU limit, a process runs at full speed until it reaches the limit. So another broker counts as faster only
 * if it already uses more CPU time than this one can get. A degraded broker has handed over its work. One that has not
 * yet reached a new controller may well be busy.
 */
function isBusy({ report: own, isDegraded }: Observed, heard: readonly Observed[]): boolean {
  if (own === null) return !isDegraded
  if (isDegraded || own.busyMsPerSecond < BUSY_MS_PER_SECOND) return false
  const isFaster = (other: Utilization): boolean =>
    other.cpuMsPerSecond / 1000 > LIMIT_TOLERANCE * speedOf(own) && speedOf(other) > STARVED_FACTOR * speedOf(own)
  return !heard.some(({ report }) => report !== null && isFaster(report))
}

/** By how much a broker's own work has lately delayed its responses. */
function workDelayMs(broker: Observed, links: readonly Link[], heard: readonly Observed[]): number {
  if (!isBusy(broker, heard)) return 0
  const pings = links.filter(each => each.brokerId === broker.brokerId)
  return Math.max(broker.report?.peakMs ?? 0, ...pings.map(each => each.medianMs))
}

/** The share of a core that a broker gets while it has work. An event loop can use no more than one. */
function speedOf({ busyMsPerSecond, cpuMsPerSecond }: Utilization): number {
  return Math.min(1, cpuMsPerSecond / Math.max(1, busyMsPerSecond))
}

/** At full speed and with short turns, even a busy broker responds at once. */
function delaysItsPings(broker: Observed, heard: readonly Observed[]): boolean {
  const { report } = broker
  const isPrompt = report !== null && report.peakMs < LONG_TURN_MS && speedOf(report) >= FULL_SPEED
  return !isPrompt && isBusy(broker, heard)
}

function hasMostTraffic({ load }: Observed, others: readonly Observed[]): boolean {
  return load >= TRAFFIC_MIN && others.every(each => load > TRAFFIC_FACTOR * each.load)
}

function hasSlowDisk(broker: Observed, heard: readonly Observed[]): boolean {
  const othersMs = worstOf(othersOf(broker, heard).map(each => each.report?.disk.medianMs ?? 0))
  // The probes of a busy broker wait for the CPU as its pings do.
  const pings = isBusy(broker, heard) ? (broker.report?.links ?? []) : []
  const usualMs = Math.max(othersMs, ...pings.map(each => each.medianMs))
  return (broker.report?.disk.lowMs ?? 0) >= Math.max(SLOW_SYNC_MS, SLOW_FACTOR * usualMs) * shareOf(broker)
}

function hasSlowLinks(broker: Observed, own: readonly Link[], links: readonly Link[], heard: readonly Observed[]) {
  const others = othersOf(broker, heard)
  if (delaysItsPings(broker, heard) || hasMostTraffic(broker, others)) return false
  const ids = new Set(others.map(each => each.brokerId))
  const usualMs = worstOf(links.filter(each => ids.has(each.from) && ids.has(each.brokerId)).map(each => each.medianMs))
  return own.some(link => isSlowLink(link, usualMs, shareOf(broker)))
}

function isSlowLink({ lowMs, medianMs }: Link, usualMs: number, share: number): boolean {
  return medianMs >= SLOW_PING_MS * share && lowMs >= Math.max(DELAYED_PING_MS, SLOW_FACTOR * usualMs) * share
}

function peersOf(brokerId: BrokerId, own: readonly Link[]): BrokerId[] {
  return [...new Set(own.map(each => (each.from === brokerId ? each.brokerId : each.from)))].sort((a, b) => a - b)
}

/**
 * Chooses few brokers that account for all bad links, each with its links. Chooses none if that takes half of the
 * brokers or more: then the network or the load is at fault, and other leaders would not help.
 */
function blame(
  bad: readonly Link[],
  brokers: readonly Observed[],
  isSilent: (broker: Observed) => boolean
): Map<Observed, readonly Link[]> {
  const blamed = new Map<Observed, readonly Link[]>()
  let left = bad
  while (left.length > 0) {
    if (blamed.size === degradedMax(brokers.length)) return new Map()
    const ranked = brokers.map(broker => {
      const { brokerId, isDegraded, isController } = broker
      const own = left.filter(each => each.from === brokerId || each.brokerId === brokerId)
      const suspicion: Suspicion = {
        badPeers: peersOf(brokerId, own).length,
        isSilent: isSilent(broker),
        isDegraded,
        reachesAll: own.every(each => each.from !== brokerId),
        isController,
        brokerId
      }
      return { broker, own, suspicion }
    })
    const { broker, own } = ranked.reduce((best, each) =>
      compareSuspicion(each.suspicion, best.suspicion) > 0 ? each : best
    )
    blamed.set(broker, own)
    left = left.filter(each => !own.includes(each))
  }
  return blamed
}

interface Suspicion {
  /** The number of brokers with which it has a bad link. */
  readonly badPeers: number
  readonly isSilent: boolean
  readonly isDegraded: boolean
  /** Its own pings succeed, and only those of others fail. */
  readonly reachesAll: boolean
  readonly isController: boolean
  readonly brokerId: BrokerId
}

/**
 * Positive if `a` is blamed first. Of the two ends of one link, that is the one whose removal changes least.
 *
 * Example: if the links 1-2 and 1-3 are bad, broker 1 explains both. If only 2-3 is bad, in both directions, and 3 is
 * the active controller, then 2 is blamed.
 */
function compareSuspicion(a: Suspicion, b: Suspicion): number {
  return (
    a.badPeers - b.badPeers ||
    Number(a.isSilent) - Number(b.isSilent) ||
    Number(a.isDegraded) - Number(b.isDegraded) ||
    Number(a.reachesAll) - Number(b.reachesAll) ||
    Number(b.isController) - Number(a.isController) ||
    a.brokerId - b.brokerId
  )
}

/** How many of this many live brokers may be degraded at once. */
export function degradedMax(brokers: number): number {
  return Math.max(1, Math.floor((brokers - 1) / 2))
}
