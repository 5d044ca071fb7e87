// Keeps clients from creating a topic by accident that a mirror is about to copy. It would be empty and take writes.
import { ignoreFailure } from '../../../protocol/failure.ts'
import { topicChoice } from './rounds/topic-plan.ts'
import type { RunningMirror } from './running.ts'

/** Below the time for which clients wait for metadata. */
const ANSWER_MS = 2000

/** Those of the names that the source has. While it does not answer, those that were mirrored before. */
export function reservedAmong(
  running: RunningMirror,
  names: readonly string[],
  wereMirrored: ReadonlySet<string>
): Promise<string[]> {
  const { parts, mirror } = running
  const chosen = names.filter(topicChoice(parts, mirror))
  if (chosen.length === 0) return Promise.resolve([])
  const known = chosen.filter(name => wereMirrored.has(name))
  return new Promise((resolve, reject) => {
    const limit = parts.clock.after(ANSWER_MS, () => resolve(known))
    running
      .copyNow(chosen)
      .catch(ignoreFailure)
      .finally(() => limit.cancel())
      .then(found => resolve(found ?? known), reject)
  })
}
