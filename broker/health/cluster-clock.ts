// The time on which most brokers agree. The others' clocks are known from their answers to pings, and are carried forward
// with the monotonic clock, so that a jump of this node's wall clock shows at once.
import type { BrokerId, TimestampMs } from '../../protocol/types.ts'
import type { Clock } from '../runtime/clock.ts'

export class ClusterClock {
  readonly #clock: Pick<Clock, 'nowMs' | 'monotonicMs'>
  readonly #hasPeers: () => boolean
  /** For each peer, its wall clock minus this node's monotonic clock. */
  readonly #bases = new Map<BrokerId, number>()

  /** `hasPeers`: whether other live brokers answer pings, or soon will. */
  constructor(clock: Pick<Clock, 'nowMs' | 'monotonicMs'>, hasPeers: () => boolean) {
    this.#clock = clock
    this.#hasPeers = hasPeers
  }

  heard(brokerId: BrokerId, clockMs: TimestampMs, roundTripMs: number): void {
    this.#bases.set(brokerId, clockMs + roundTripMs / 2 - this.#clock.monotonicMs())
  }

  forget(brokerId: BrokerId): void {
    this.#bases.delete(brokerId)
  }

  /** The median of all clocks. Of two in the middle, the one nearer to this node's. */
  now(): TimestampMs {
    const own = this.#clock.nowMs()
    const [earlier, later] = this.#middle(own)
    return Math.min(Math.max(own, earlier), later)
  }

  /** The time by which data may be deleted: more than half of the clocks have reached it. Undefined until some peer has
   *  answered. */
  expiryNow(): TimestampMs | undefined {
    if (this.#bases.size === 0 && this.#hasPeers()) return undefined
    return this.#middle(this.#clock.nowMs())[0]
  }

  /** Positive if this node's clock is ahead. */
  get offsetMs(): number {
    return this.#clock.nowMs() - this.now()
  }

  #middle(own: TimestampMs): readonly [TimestampMs, TimestampMs] {
    const monotonicMs = this.#clock.monotonicMs()
    const times = [own, ...[...this.#bases.values()].map(base => Math.round(base + monotonicMs))].sort((a, b) => a - b)
    return [times[Math.floor((times.length - 1) / 2)]!, times[Math.floor(times.length / 2)]!]
  }
}
