// Waits on the clock that a broker or a simulated client was given.
import type { StorageClock } from './storage-clock.ts'

/** Resolves after `ms`, or when the signal is aborted. */
export function pause(clock: Pick<StorageClock, 'after'>, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    if (signal === undefined) {
      clock.after(ms, resolve)
      return
    }
    const end = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = clock.after(signal.aborted ? 0 : ms, end)
    signal.addEventListener('abort', end)
  })
}
