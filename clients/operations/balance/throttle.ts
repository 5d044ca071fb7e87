// The throttle of moves, as people type it.

import { plainBytes } from '../../../broker/config/units.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { DEFAULT_MOVE_RATE } from '../../../protocol/move-schedule.ts'

/** The default. */
export const THROTTLE = `${DEFAULT_MOVE_RATE / 1024 ** 2}MB`
const RATE_MIN = 1024

/** Returns bytes per second, or Infinity for `off`. */
export function parseThrottle(text: string): number {
  if (text === 'off') return Number.POSITIVE_INFINITY
  const bytes = plainBytes(text.replace(/\/s$/, ''))
  if (/^\d{1,15}$/.test(bytes) && Number(bytes) >= RATE_MIN) return Number(bytes)
  throw new MoldauError('ERR_USAGE', `'${text}' is not a rate of at least 1KB, such as 50MB, or off`)
}
