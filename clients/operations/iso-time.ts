// Parses the ISO 8601 times of ranges, filters and records. Temporal is not used, because builds of Node.js that were
// made without Rust lack it.

/** Converts a date and a time of day, such as 2026-12-18T09:00, to milliseconds since 1970. */
export type Zone = (text: string) => number

export const LOCAL_ZONE: Zone = Date.parse

export interface Time {
  /** Has a fraction if the text is more precise than a millisecond. */
  readonly ms: number
  /** The end of the day, minute, second or millisecond that the text names. */
  readonly endMs: number
}

const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?:(:\d\d)(?:[.,](\d{1,9}))?)? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?)?$/i

/** Null for any other text, and for a time that does not exist. */
export function parseIsoTime(text: string, defaultZone: Zone = LOCAL_ZONE): Time | null {
  const [, date, minute, second, fraction, typedZone = ''] = TIME.exec(text) ?? []
  if (date === undefined) return null
  // PostgreSQL writes a zone without its minutes.
  const zone = typedZone
    .toUpperCase()
    .replace('UTC', 'Z')
    .replace(/^.\d\d$/, '$&:00')
  const clock = `${date}T${minute ?? '00:00'}${second ?? ''}`
  const ms = (zone === '' ? defaultZone(clock) : Date.parse(clock + zone)) + Number(`0.${fraction ?? 0}e3`)
  // Date.parse takes 2026-02-31 for a day in March.
  if (Number.isNaN(ms) || !new Date(`${date}T00:00Z`).toISOString().startsWith(date)) return null
  if (minute === undefined) return { ms, endMs: defaultZone(`${date}T24:00`) }
  return { ms, endMs: ms + (second === undefined ? 60_000 : fraction === undefined ? 1000 : 1) }
}
