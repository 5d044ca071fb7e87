// Writes Java properties, and changes settings in an existing text without changing its comments, order or line
// endings.
import { readProperties } from '../../../protocol/properties.ts'

/** New values by key. Null removes a setting. */
export type Changes = ReadonlyMap<string, string | null>

const LINE_END = /\r\n|\r|\n/
/** A line with an odd number of backslashes at its end is continued on the next line. */
const CONTINUED = /(?<!\\)(\\\\)*\\[\r\n]*$/

/** The result is ASCII, because Java reads properties as Latin-1 and other programs read them as UTF-8. */
export function propertyLine(key: string, value: string): string {
  const escaped = value
    .replace(/\\|^ /g, '\\$&')
    .replace(/[^ -~]/g, character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
  return `${key}=${escaped}`
}

export function propertiesText(settings: Iterable<readonly [string, string]>): string {
  return Array.from(settings, ([key, value]) => `${propertyLine(key, value)}\n`).join('')
}

/** Replaces each existing setting in place, and appends new settings below the comment `heading`. */
export function editProperties(text: string, changes: Changes, heading: string): string {
  const lineEnd = LINE_END.exec(text)?.[0] ?? '\n'
  const lines: string[] = text.match(/[^\r\n]*(?:\r\n|\r|\n)|[^\r\n]+/g) ?? []
  const existing = readProperties(text, 'settings')
  for (const { key, value, line } of existing) {
    const wanted = changes.get(key)
    if (wanted === undefined || wanted === value) continue
    let last = line - 1
    while (last < lines.length - 1 && CONTINUED.test(lines[last]!)) last++
    const end = LINE_END.exec(lines[last]!)?.[0] ?? ''
    lines.fill('', line - 1, last + 1)
    if (wanted !== null) lines[line - 1] = propertyLine(key, wanted) + end
  }
  const added = [...changes].flatMap(([key, value]) =>
    value === null || existing.some(each => each.key === key) ? [] : [propertyLine(key, value)]
  )
  const edited = lines.join('')
  if (added.length === 0) return edited
  // The blank line also terminates the last setting if that setting ends with a continuation backslash.
  return edited + [...(edited.endsWith(lineEnd) ? [] : ['']), '', `# ${heading}`, ...added, ''].join(lineEnd)
}
