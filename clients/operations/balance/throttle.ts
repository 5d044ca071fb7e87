// The throttle of moves, as people type it.

import { MoldauError } from '../../../protocol/failure.ts'
import { DEFAULT_MOVE_RATE } from '../../../protocol/move-schedule.ts'
import { parseByteRate } from '../records/rate.ts'

/** The default. */
export const THROTTLE = `${DEFAULT_MOVE_RATE / 1024 ** 2}MB`
const RATE_MIN = 1024

/** Returns bytes per second, or Infinity for no limit. */
export function parseThrottle(text: string): number {
  const rate = parseByteRate(text)
  if (rate < RATE_MIN) throw new MoldauError('ERR_USAGE', `'${text}' is not a rate of at least 1KB`)
  return rate
}
