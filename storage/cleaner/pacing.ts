// Decides how long the cleaner waits between two slices of its work. On an idle broker it only yields to the event loop.
// On a busy one it pauses in proportion to the slice, so that it gives way to clients and still makes progress.
import { pause } from '../files/pause.ts'
import type { StorageClock } from '../files/storage-clock.ts'

/** The broker is busy if its other work in one turn takes more than this share of the cleaner's slice. */
const BUSY_SHARE = 0.5
/** Other work then gets this many times as long as the slice. */
const OTHERS_FACTOR = 4
/** A longer slice has mostly waited for the disk or for a thread. */
const SLICE_MS_MAX = 25

/** The returned function is called after each slice of one compaction, with the bytes that the slice has read. */
export function pacing(
  clock: StorageClock,
  settings: { readonly ioMaxBytesPerSecond: number }
): (bytes: number) => Promise<void> {
  let resumedMs = clock.monotonicMs()
  return async bytes => {
    const yieldedMs = clock.monotonicMs()
    const sliceMs = Math.min(yieldedMs - resumedMs, SLICE_MS_MAX)
    const throttleMs = (bytes / settings.ioMaxBytesPerSecond) * 1000
    if (throttleMs >= 1) await pause(clock, throttleMs)
    else {
      await new Promise<void>(resolve => clock.endOfTurn(resolve))
      const othersMs = clock.monotonicMs() - yieldedMs
      const pauseMs = sliceMs * OTHERS_FACTOR - othersMs
      if (othersMs > sliceMs * BUSY_SHARE && pauseMs >= 1) await pause(clock, pauseMs)
    }
    resumedMs = clock.monotonicMs()
  }
}
