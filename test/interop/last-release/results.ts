// Removes from results what changes between runs, and lists the differences between two results.
import { isDeepStrictEqual } from 'node:util'

const MINUTE_MS = 60_000
const SCENARIO_MINUTES = 300
/** The scenarios' records have times from here on. It is recent, so that retention would keep them. */
const FIRST_MS = (Math.floor(Date.now() / MINUTE_MS) - 2 * SCENARIO_MINUTES) * MINUTE_MS

export const timeOf = (minute: number): number => FIRST_MS + minute * MINUTE_MS

/** Fields that depend on timing. Only their presence is compared. */
const MEASURED = /^(behindMs|bytes|history|lagSeries|rebalances|trend)$/

const VOLATILE: readonly (readonly [RegExp, (text: string) => string])[] = [
  [/\b\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?Z/g, text => nameOfTime(Date.parse(text))],
  [/\b\d{13}\b/g, text => nameOfTime(Number(text))],
  [/\b[\d.]+ ?([KMGT]i?B\b|%)/g, () => 'SIZE'],
  [/127\.0\.0\.1:\d+/g, () => 'ADDRESS'],
  [/(?<![\w-])(?=[\w-]*[A-Z])[\w-]{21}[AQgw](?![\w-])|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, () => 'ID']
]

function nameOfTime(ms: number): string {
  const minute = (ms - FIRST_MS) / MINUTE_MS
  return Number.isInteger(minute) && minute < SCENARIO_MINUTES ? `T${minute < 0 ? '' : '+'}${minute}` : 'TIME'
}

/** JSON, JSON lines, or else the lines of the text. */
export function parsed(text: string): unknown {
  const orText = (part: string): unknown => {
    try {
      return /^[[{]/.test(part) ? JSON.parse(part) : part
    } catch {
      return part
    }
  }
  const whole = orText(text)
  return whole === text ? text.split('\n').map(orText) : whole
}

export function normalised(value: unknown): unknown {
  if (typeof value === 'number') return /^\d{13}$/.test(`${value}`) ? nameOfTime(value) : value
  if (typeof value === 'string' || Buffer.isBuffer(value))
    return VOLATILE.reduce((text, [pattern, by]) => text.replace(pattern, by), `${value}`)
  if (Array.isArray(value)) return value.map(normalised)
  if (!isObject(value)) return value
  const entries = Object.entries(value).filter(([, each]) => each !== undefined)
  return Object.fromEntries(entries.map(([key, each]) => [key, MEASURED.test(key) ? 'MEASURED' : normalised(each)]))
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** One line for each. A new field is an addition, and no difference; a new element of a list is one. */
export function differences(earlier: unknown, later: unknown, path = ''): string[] {
  if (isObject(earlier) && isObject(later))
    return Object.keys(earlier).flatMap(key => differences(earlier[key], later[key], path ? `${path}.${key}` : key))
  if (Array.isArray(earlier) && Array.isArray(later) && earlier.length === later.length)
    return earlier.flatMap((each, index) => differences(each, later[index], `${path}[${index}]`))
  if (isDeepStrictEqual(earlier, later)) return []
  const added = Array.isArray(earlier) && Array.isArray(later) ? addedTo(earlier, later) : null
  const change = added ? `added ${JSON.stringify(added)}` : `${JSON.stringify(earlier)} -> ${JSON.stringify(later)}`
  return [`${path || 'result'}: ${change}`]
}

/** Null unless `later` has all elements of `earlier`, in their order. */
function addedTo(earlier: readonly unknown[], later: readonly unknown[]): unknown[] | null {
  const added: unknown[] = []
  let found = 0
  for (const each of later) {
    if (found < earlier.length && differences(earlier[found], each).length === 0) found++
    else added.push(each)
  }
  return found === earlier.length ? added : null
}
