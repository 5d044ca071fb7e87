// What the commands for the object store share: the progress line of a broker's work.
import type { Watch } from '../../admin/store/jobs.ts'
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
