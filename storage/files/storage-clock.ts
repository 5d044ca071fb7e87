// The part of the broker's clock that storage uses. The clock is always passed in, so that tests control time.
import type { TimestampMs } from '../../protocol/types.ts'

export interface StorageClock {
  nowMs(): TimestampMs
  monotonicMs(): number
  /** Runs `fn` after the event loop has handled all events that are already waiting. */
  endOfTurn(fn: () => void): void
  /** Called at the end of a turn: runs `fn` in the next turn, after its events and what they have passed to `endOfTurn`. */
  nextTurn?(fn: () => void): void
  after(ms: number, fn: () => void): { cancel(): void }
}
