// The time zone of a filter, for the times in it and in the records that name none.
import { LOCAL_ZONE, type Zone } from '../../iso-time.ts'
import { FilterRefusal } from './syntax.ts'

const CLAUSE = / at time zone (["'])([\w/+:-]{1,64})\1 ?$/i
const DAY_MS = 86_400_000

export const withoutZone = (typed: string): string => typed.replace(CLAUSE, '')

/** Splits `timestamp>2026-12-18 at time zone "Asia/Tokyo"`. Throws a FilterRefusal for an unknown zone. */
export function splitZone(typed: string): { readonly conditions: string; readonly zone: Zone } {
  const clause = CLAUSE.exec(typed)
  if (clause === null) return { conditions: typed, zone: LOCAL_ZONE }
  const name = clause[2]!
  try {
    return { conditions: withoutZone(typed), zone: zoneNamed(name) }
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    throw new FilterRefusal(typed, typed.lastIndexOf(name), `'${name}' is not a time zone, such as Europe/Prague`)
  }
}

function zoneNamed(timeZone: string): Zone {
  const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' })
  const offsetAt = (ms: number): number => {
    const [, sign, hours = 0, minutes = 0] = /GMT([-+])(\d\d):(\d\d)/.exec(format.format(ms)) ?? []
    return (sign === '-' ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes))
  }
  return text => {
    const asUtc = Date.parse(`${text}Z`)
    if (Number.isNaN(asUtc)) return asUtc
    const before = offsetAt(asUtc - DAY_MS)
    const after = offsetAt(asUtc + DAY_MS)
    // As in Date.parse, a time that a change of the clocks skips or repeats has the offset from before the change.
    const isAfter = before !== after && offsetAt(asUtc - before) !== before && offsetAt(asUtc - after) === after
    return asUtc - (isAfter ? after : before)
  }
}
