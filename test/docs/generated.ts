// The generated parts of the manual. Each stands between two marks, and `UPDATE=1` writes it.
import { readFileSync, writeFileSync } from 'node:fs'
import type { Test } from 'tap'
import { markdownTableOf } from '../../scripts/bench/table.ts'
import { withMarkedText } from '../../scripts/marked-text.ts'

export function checkGenerated(t: Test, path: string, mark: string, table: string): void {
  const text = readFileSync(path, 'utf8')
  const current = withMarkedText(text, mark, table)
  if (process.env.UPDATE === '1') writeFileSync(path, current)
  else t.ok(text === current, `the table in ${path} is current; UPDATE=1 writes it`)
}

export function markdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const escaped = (cells: readonly string[]) => cells.map(cell => cell.replaceAll('|', '\\|'))
  return markdownTableOf(escaped(head), rows.map(escaped))
}

export function codeList(names: Iterable<string>): string {
  return Array.from(names, name => `\`${name}\``).join(', ')
}

/** Escapes text that was not written as Markdown, and formats the flags in it as code. */
export function plainText(text: string): string {
  return text.replace(/[\\*<~$]/g, '\\$&').replace(/--\w[\w-]*/g, '`$&`')
}
