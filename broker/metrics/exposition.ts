// Writes metrics in Prometheus' text format, version 0.0.4.
import { escapeControlsAsJson, hasControl } from '../../protocol/control-characters.ts'

export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

export type MetricType = 'gauge' | 'counter' | 'histogram'

export function headOf(name: string, type: MetricType, help: string): string[] {
  return [`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`]
}

export function gauge(name: string, help: string, value: number): string[] {
  return [...headOf(name, 'gauge', help), `${name} ${value}`]
}

export function counter(name: string, help: string, value: number): string[] {
  return [...headOf(name, 'counter', help), `${name} ${value}`]
}

/** The lines of one histogram, in seconds. `counts` has one element more than `boundsMs`: the last element counts all
 *  values above the last bound. */
export function histogramLines(
  name: string,
  labels: string,
  boundsMs: readonly number[],
  counts: readonly number[],
  totalMs: number
): string[] {
  const prefix = labels === '' ? '' : `${labels},`
  const braced = labels === '' ? '' : `{${labels}}`
  let below = 0
  const lines = boundsMs.map((boundMs, index) => {
    below += counts[index] ?? 0
    return `${name}_bucket{${prefix}le="${boundMs / 1000}"} ${below}`
  })
  below += counts[boundsMs.length] ?? 0
  lines.push(`${name}_bucket{${prefix}le="+Inf"} ${below}`)
  return [...lines, `${name}_sum${braced} ${totalMs / 1000}`, `${name}_count${braced} ${below}`]
}

const UNICODE_ESCAPE = /\\u[\da-f]{4}/g

/** Escapes the value of a label. Needed for values that clients choose, such as group ids. The format has no escape for
 *  most control characters, so the value gets the text `\u001b`. If it has such a text already, that backslash is
 *  escaped likewise: two names must not share a series, and ACLs are checked against the result of `unescaped`. */
export function escaped(value: string): string {
  const distinct = value.replace(UNICODE_ESCAPE, each => (decoded(each) === each ? each : `\\u005c${each.slice(1)}`))
  return escapeControlsAsJson(distinct).replace(/[\\"\n]/g, each => (each === '\n' ? '\\n' : `\\${each}`))
}

export function unescaped(value: string): string {
  return value.replace(/\\(.)/g, (_, each: string) => (each === 'n' ? '\n' : each)).replace(UNICODE_ESCAPE, decoded)
}

/** Keeps the sequences that `escaped` does not write, as in the name `SALES\u1234`. */
function decoded(sequence: string): string {
  const character = String.fromCharCode(Number.parseInt(sequence.slice(2), 16))
  return character === '\\' || hasControl(character) ? character : sequence
}

/** The number of lines that `metricOf` yields at a time. */
const LINES_AT_ONCE = 256

/** The lines of one metric, one for each item. The lines are yielded in pieces, and the caller can pause between two
 *  pieces. */
export function* metricOf<T>(
  { name, type, help }: { readonly name: string; readonly type: MetricType; readonly help: string },
  items: readonly T[],
  lineOf: (item: T) => string
): Generator<string> {
  if (items.length === 0) return
  let piece = `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`
  for (let index = 0; index < items.length; index++) {
    if (index % LINES_AT_ONCE === 0 && index > 0) {
      yield piece
      piece = ''
    }
    piece += name + lineOf(items[index]!)
  }
  yield piece
}
