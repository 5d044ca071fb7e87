// Waits in real time. Unlike a pause on the broker's clock, it keeps the process alive.

/** Uses the global timer, not node:timers/promises, because library.ts and the simulator replace that global. */
export function pause(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}
