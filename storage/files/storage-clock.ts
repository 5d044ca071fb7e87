// The part of the broker's clock that storage uses. The clock is always passed in, so that tests control time.
import type { TimestampMs } from '../../protocol/types.ts'

/** The wall clock of a node that compares it with those of other nodes (broker/health/cluster-clock.ts). A clock without
 *  the optional methods is not in doubt, because all nodes share it. */
export interface WallClock {
  /** Milliseconds since 1970, for timestamps that leave the process. */
  nowMs(): TimestampMs
  expiryMs?(): TimestampMs
  latestMs?(): TimestampMs
}

/** The time by which anything may be deleted or expired: no single clock can bring it forward. 0 while it is unknown. */
export function expiryMs(clock: WallClock): TimestampMs {
  return clock.expiryMs?.() ?? clock.nowMs()
}

/** The time for a stamp from which an expiry is counted: no single clock can put it back. */
export function latestMs(clock: WallClock): TimestampMs {
  return clock.latestMs?.() ?? clock.nowMs()
}

export interface StorageClock extends WallClock {
  monotonicMs(): number
  /** Runs `fn` after the event loop has handled all events that are already waiting. */
  endOfTurn(fn: () => void): void
  /** Called at the end of a turn: runs `fn` in the next turn, after its events and what they have passed to `endOfTurn`. */
  nextTurn?(fn: () => void): void
  after(ms: number, fn: () => void): { cancel(): void }
}
