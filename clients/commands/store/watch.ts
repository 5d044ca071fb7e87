// What the commands for the object store share: the progress line of a broker's work.

import type { Watch } from '../../operations/store/jobs.ts'
import { interrupts } from '../base/interrupt.ts'
import { note, printable } from '../base/print.ts'
import { Progress } from '../base/progress.ts'

export async function watched<T>(signal: AbortSignal | null, work: (watch: Watch) => Promise<T>): Promise<T> {
  let text = ''
  const progress = new Progress(() => printable(text).slice(0, (process.stderr.columns || 80) - 1) || null)
  const onProgress = (reached: string): void => {
    text = reached
  }
  try {
    return await work({ onProgress, onWait: note, ...(signal && { signal }) })
  } finally {
    progress.stop()
  }
}

/** The first Ctrl-C lets the work save its progress. */
export async function watchedUntilSignal<T>(work: (watch: Watch) => Promise<T>): Promise<T> {
  const interrupt = interrupts()
  try {
    return await watched(interrupt.signal, work)
  } catch (error) {
    if (interrupt.exitCode === null) throw error
    note(printable((error as Error).message))
    process.exit(interrupt.exitCode)
  }
}
