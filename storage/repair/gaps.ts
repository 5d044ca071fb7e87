// Lets readers past a gap between two segments (../log/state/gaps.ts).
import type { DamagedRange, Log } from '../log/log.ts'

/** After `durationMs`, the next reader reports the gap again. */
export function acceptGap({ state }: Log, range: DamagedRange, durationMs: number): void {
  state.gaps.accept(range, state.options.clock.monotonicMs() + durationMs)
}
