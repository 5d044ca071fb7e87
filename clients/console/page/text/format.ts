// Numbers, sizes and times as the page shows them. No function here uses the browser's document.
import { ageText } from '../../../operations/quantities.ts'

const UNITS = ['B', 'KB', 'MB', 'GB', 'TB', 'PB']
export const NONE = '–'

export function count(value: number | null | undefined): string {
  return value === null || value === undefined ? NONE : Math.round(value).toLocaleString('en-US')
}

/** Formats a number compactly: 0.4, 12, 1,234, 56.7 k, 8.9 M. */
export function short(value: number | null | undefined): string {
  if (value === null || value === undefined) return NONE
  if (value === 0) return '0'
  if (Math.abs(value) < 10) return Number.isInteger(value) ? String(value) : value.toFixed(1)
  if (Math.abs(value) < 10_000) return count(value)
  return Math.abs(value) < 1e6 ? `${(value / 1e3).toFixed(1)} k` : `${(value / 1e6).toFixed(1)} M`
}

export function bytes(value: number | null | undefined): string {
  if (value === null || value === undefined) return NONE
  let rest = value
  let unit = 0
  while (rest >= 1024 && unit < UNITS.length - 1) {
    rest /= 1024
    unit++
  }
  return `${unit === 0 ? Math.round(rest) : rest.toFixed(rest < 10 ? 1 : 0)} ${UNITS[unit]}`
}

export function perSecond(text: string): string {
  return text === NONE ? text : `${text}/s`
}

/** Formats a duration as the commands print it and as people type it: 4.3ms, 822ms, 45s, 2m5s, 3h12m, 5d4h. */
export function duration(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return NONE
  return ms > 0 && ms < 999.5 ? `${Number(ms.toFixed(ms < 10 ? 1 : 0))}ms` : ageText(ms)
}

const pad = (value: number, width = 2): string => String(value).padStart(width, '0')

/** Local time: 2026-12-18 14:03:05.123 */
export function time(ms: number | null | undefined, withMs = false): string {
  if (ms === null || ms === undefined) return NONE
  const date = new Date(ms)
  if (Number.isNaN(date.getTime())) return String(ms)
  const day = `${pad(date.getFullYear(), 4)}-${pad(date.getMonth() + 1)}-${pad(date.getDate())}`
  const clock = `${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}`
  return `${day} ${clock}${withMs ? `.${pad(date.getMilliseconds(), 3)}` : ''}`
}

/** The messages of a broker have times in UTC. One in quotes is the user's own text, and stays. */
export function withLocalTimes(message: string): string {
  return message.replace(/(?<= )\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z(?![\w'"])/g, utc => time(Date.parse(utc)))
}

/** Converts a UTC time, as it appears in a URL, to the value of an <input type="datetime-local">. */
export function localInput(iso: string): string {
  const date = new Date(iso)
  return Number.isNaN(date.getTime()) ? '' : time(date.getTime()).replace(' ', 'T').replace(/:00$/, '')
}

export function utcOf(input: string): string {
  const date = new Date(input)
  return Number.isNaN(date.getTime()) ? '' : date.toISOString().replace(/\.000Z$/, 'Z')
}

export function plural(amount: number, one: string, many = `${one}s`): string {
  return `${count(amount)} ${amount === 1 ? one : many}`
}

/** Shortens the UUID at the end of member ids. Four hex digits are kept to distinguish members with the same client
 *  id. */
export function shortIds(text: string): string {
  return text.replace(/(-[\da-f]{4})[\da-f]{4}(-[\da-f]{4}){3}-[\da-f]{12}/gi, '$1')
}

export function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}
