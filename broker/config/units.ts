// Durations and sizes with units, as people type them: 7d, 1h30m, 512MB.

const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000
}
const AGE = /^(?:\d+(?:\.\d+)?(?:ms|s|m|h|d|w))+$/
/** A unit as in "7 days" or "1h 30min". A capital M could mean months. */
const SPELLED =
  /(?<=\d) *((?:[Mm]illisecond|[Ss]econd|[Mm]inute|[Hh]our|[Dd]ay|[Ww]eek|sec|min)s?|ms|[smhdw])(?![a-z]) */g
const IN_BYTES = /\.(bytes|bytes\.per\.second|throttled\.rate)$/
const UNIT_BYTES: Readonly<Record<string, number>> = { k: 1024, m: 1024 ** 2, g: 1024 ** 3, t: 1024 ** 4 }

/** Returns the milliseconds of a duration such as 90s, 2h or 1h30m, or null if the text is not a duration. */
export function parseAge(text: string): number | null {
  if (!AGE.test(text)) return null
  let total = 0
  for (const [, amount, unit] of text.matchAll(/([\d.]+)(ms|s|m|h|d|w)/g))
    total += Number(amount) * (UNIT_MS[unit ?? ''] ?? 0)
  return total
}

/** Converts units: 7d becomes 604800000 for a setting in milliseconds, and 1GB becomes 1073741824 for a setting in
 *  bytes or in bytes per second. */
export function plainValue(name: string, text: string): string {
  if (name.endsWith('.ms')) {
    // Longer numbers would be rounded, such as Long.MAX_VALUE, which means no limit.
    if (/^\d{16,}ms$/.test(text)) return text.slice(0, -2)
    const ms = parseAge(
      text.replace(SPELLED, (_, word: string) => (/^mil|^ms/i.test(word) ? 'ms' : word[0]!.toLowerCase()))
    )
    return ms === null ? text : String(Math.round(ms))
  }
  return IN_BYTES.test(name) ? plainBytes(text) : text
}

/** Converts a size with a unit to bytes. Any other text is returned unchanged. */
export function plainBytes(text: string): string {
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)\s*([kmgt])i?b?$/i.exec(text) ?? []
  return amount === undefined ? text : String(Math.round(Number(amount) * (UNIT_BYTES[unit.toLowerCase()] ?? 1)))
}
