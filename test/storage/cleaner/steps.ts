// Compacts a batch without pauses.
import { compactBatch as stepsOf } from '../../../storage/cleaner/compaction.ts'

export function compactBatch(...args: Parameters<typeof stepsOf>): Buffer | null {
  const steps = stepsOf(...args)
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
  }
}
