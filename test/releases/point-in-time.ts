// Chooses a time for `moldau restore --at`.
import { until } from '../harness/waiting.ts'

const MARGIN_MS = 1000

/** Returns the time of the call, once it is clearly in the past. The backup snapshot that this time selects then contains
 *  nothing that the caller writes afterwards. */
export async function pointInTime(): Promise<string> {
  const time = new Date()
  await until(() => Date.now() > time.getTime() + MARGIN_MS)
  return time.toISOString()
}
