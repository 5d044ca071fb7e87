// The time on which most brokers agree, so that one wrong clock neither deletes data nor stamps it. The others' clocks are
// known from their answers to pings, and are carried forward with the monotonic clock, so that a jump of this node's wall
// clock shows at once. While this node's clock agrees with the majority, it is used as it is.
import type { BrokerId, TimestampMs } from '../../protocol/types.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'

/** Clocks agree if they differ by no more than this, beside what the round trip leaves open. */
const TOLERANCE_MS = 1000
/** A stopped broker's clock still counts for this long, so that two of three brokers are not left without a majority.
 *  Monotonic clocks drift apart by less than TOLERANCE_MS in that time. */
export const REMEMBERED_MS = 3_600_000
/** After a start, deletion waits this long for the clock of a registered broker that does not run. */
export const START_WAIT_MS = 300_000
/** A broker that has answered this recently is expected to answer again. */
const RECENT_MS = 10_000
/** If all clocks are corrected together, each is outvoted until the next answers. */
const LOGGED_AFTER_MS = 3000
/** A judgement is made again after this time, and if the wall clock has moved this far against the monotonic one. */
const JUDGED_MS = 100

/** `live`: some other broker answers pings, or soon will. `stopped`: such brokers are registered, but none runs. */
export type Peers = 'live' | 'stopped' | 'none'

/** What is known of another clock. A base is a wall clock minus this node's monotonic clock. */
interface Reading {
  readonly base: number
  readonly errorMs: number
  readonly atMs: number
  /** The base of this node's wall clock at that moment. */
  readonly ownBase: number
}

/** The times are given as what has to be added to this node's wall clock. */
interface Judgement {
  readonly atMs: number
  readonly ownBase: number
  readonly agreed: number
  readonly earliest: number
  readonly latest: number
}

export class ClusterClock {
  /** Until the metadata is loaded, there may be peers. */
  peers: () => Peers = () => 'live'
  /** Without `other`: whether `one` runs on this node's machine. The brokers of a machine have one clock, and one vote. */
  sharesMachine: (one: BrokerId, other?: BrokerId) => boolean = () => false
  readonly #clock: Pick<Clock, 'nowMs' | 'monotonicMs'>
  readonly #logger: Pick<Logger, 'info' | 'warn'>
  readonly #startedMs: number
  readonly #readings = new Map<BrokerId, Reading>()
  #judgement: Judgement | null = null
  #wrongSinceMs: number | null = null
  #isLogged = false

  constructor(clock: Pick<Clock, 'nowMs' | 'monotonicMs'>, logger: Pick<Logger, 'info' | 'warn'>) {
    this.#clock = clock
    this.#logger = logger
    this.#startedMs = clock.monotonicMs()
  }

  /** The broker has read `clockMs` within the last `roundTripMs`. */
  heard(brokerId: BrokerId, clockMs: TimestampMs, roundTripMs: number): void {
    const atMs = this.#clock.monotonicMs()
    const errorMs = roundTripMs / 2
    this.#readings.set(brokerId, { base: clockMs + errorMs - atMs, errorMs, atMs, ownBase: this.#clock.nowMs() - atMs })
    this.#judgement = null
    const { offsetMs } = this
    this.#wrongSinceMs = offsetMs === 0 ? null : (this.#wrongSinceMs ?? atMs)
    const isWrong = this.#wrongSinceMs !== null && atMs - this.#wrongSinceMs >= LOGGED_AFTER_MS
    if (isWrong && !this.#isLogged) this.#logger.warn({ offsetMs }, 'clock-wrong')
    else if (!isWrong && this.#isLogged) this.#logger.info('clock-right')
    this.#isLogged = isWrong
  }

  knows(brokerId: BrokerId): boolean {
    return this.#readings.has(brokerId)
  }

  /** This node's own clock, which is what it tells the others. */
  ownNow(): TimestampMs {
    return Math.round(this.#clock.nowMs())
  }

  /** The median of all clocks. Of two in the middle, the one nearer to this node's. */
  now(): TimestampMs {
    const own = this.#clock.nowMs()
    return own + this.#judge(own).agreed
  }

  /** The time by which data may be deleted: more than half of the clocks have reached it. Undefined while this node waits
   *  for the first answer of a peer. */
  expiryNow(): TimestampMs | undefined {
    const own = this.#clock.nowMs()
    const { earliest } = this.#judge(own)
    return this.#readings.size === 0 && this.#awaitsPeers() ? undefined : own + earliest
  }

  /** The latest time that may be the right one. Something that is stamped with it never expires early. */
  latestNow(): TimestampMs {
    const own = this.#clock.nowMs()
    return own + this.#judge(own).latest
  }

  /** This node's clock minus the agreed time. It is 0 while they agree. */
  get offsetMs(): number {
    return 0 - this.#judge(this.#clock.nowMs()).agreed
  }

  /** How far the clocks in the middle are apart. It is 0 if a majority agrees. */
  get doubtMs(): number {
    const { earliest, latest } = this.#judge(this.#clock.nowMs())
    return latest - earliest
  }

  /** Returns a clock with the timers of `clock`, which is this node's own, and with the agreed time. */
  corrected(clock: Clock): Clock {
    const { nextTurn, usage } = clock
    return {
      nowMs: () => this.now(),
      expiryMs: () => this.expiryNow() ?? 0,
      latestMs: () => this.latestNow(),
      monotonicMs: () => clock.monotonicMs(),
      after: (ms, fn) => clock.after(ms, fn),
      endOfTurn: fn => clock.endOfTurn(fn),
      ...(nextTurn && { nextTurn: fn => nextTurn.call(clock, fn) }),
      ...(usage && { usage: () => usage.call(clock) })
    }
  }

  #awaitsPeers(): boolean {
    const peers = this.peers()
    return peers === 'live' || (peers === 'stopped' && this.#clock.monotonicMs() - this.#startedMs < START_WAIT_MS)
  }

  /** Each append asks for the time, so the result is kept for a moment. */
  #judge(own: TimestampMs): Omit<Judgement, 'atMs' | 'ownBase'> {
    if (this.#readings.size === 0) return ALONE
    const atMs = this.#clock.monotonicMs()
    const ownBase = own - atMs
    const last = this.#judgement
    if (last && atMs - last.atMs < JUDGED_MS && Math.abs(ownBase - last.ownBase) < JUDGED_MS) return last
    for (const [id, each] of this.#readings) if (atMs - each.atMs > REMEMBERED_MS) this.#readings.delete(id)
    this.#judgement = judge(this.#votes(), ownBase, atMs)
    return this.#judgement
  }

  /** The newest reading of each other machine. */
  #votes(): Reading[] {
    const newestFirst = [...this.#readings].sort(([, a], [, b]) => b.atMs - a.atMs)
    const isFirstOfMachine = (id: BrokerId, at: number): boolean =>
      !this.sharesMachine(id) && !newestFirst.slice(0, at).some(([other]) => this.sharesMachine(id, other))
    return newestFirst.filter(([id], at) => isFirstOfMachine(id, at)).map(([, reading]) => reading)
  }
}

const ALONE = { agreed: 0, earliest: 0, latest: 0 }

function judge(readings: readonly Reading[], ownBase: number, atMs: number): Judgement {
  const aheadOf = ({ base, errorMs }: Reading): number =>
    Math.abs(base - ownBase) <= errorMs + TOLERANCE_MS ? 0 : Math.round(base - ownBase)
  const all = [0, ...readings.map(aheadOf)].sort((a, b) => a - b)
  const earliest = all[Math.floor((all.length - 1) / 2)]!
  const later = all[Math.floor(all.length / 2)]!
  // If this clock has jumped since the last answers, all clocks may have, as on a laptop that wakes up.
  const hasJumped = readings.some(
    each => atMs - each.atMs < RECENT_MS && Math.abs(each.ownBase - ownBase) > TOLERANCE_MS
  )
  return {
    atMs,
    ownBase,
    agreed: Math.min(Math.max(0, earliest), later),
    earliest,
    latest: hasJumped ? Math.max(0, later) : later
  }
}
