// Prints the results of commands, as tables for people or as JSON for programs. All other messages go to standard
// error. Clients choose the names of groups, members and users, so nothing here lets a control character through.
import { relative, resolve } from 'node:path'
import pc from 'picocolors'
import { escapeControls, escapeControlsAsJson as printableJson } from '../../../protocol/control-characters.ts'
import { shellWord } from '../../operations/shell-command.ts'

export { printableJson, shellWord }

export function printLine(text: string): void {
  process.stdout.write(`${printableLines(text)}\n`)
}

export function printJson(value: unknown): void {
  process.stdout.write(`${printableJson(JSON.stringify(value, null, 2))}\n`)
}

type Cell = string | number | null | undefined

/** Columns are as wide as their content. Numbers are aligned to the right. */
export function tableText(headings: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const texts = rows.map(row => row.map(cell => (cell === null || cell === undefined ? '-' : printable(String(cell)))))
  const widths = headings.map((heading, column) => {
    return Math.max(heading.length, ...texts.map(row => (row[column] ?? '').length))
  })
  const isNumeric = headings.map((_, column) => rows.every(row => typeof row[column] !== 'string'))
  const line = (cells: readonly string[]): string => {
    const padded = cells.map((cell, column) => {
      const width = widths[column] ?? 0
      return isNumeric[column] ? cell.padStart(width) : cell.padEnd(width)
    })
    return padded.join('  ').trimEnd()
  }
  return `${[headings, ...texts].map(line).join('\n')}\n`
}

export function printTable(headings: readonly string[], rows: readonly (readonly Cell[])[]): void {
  process.stdout.write(tableText(headings, rows))
}

/** Prints a progress message or a hint to standard error. */
export function note(text: string): void {
  process.stderr.write(`${printableLines(text)}\n`)
}

/** Prints a dim hint, but only for a person at a terminal. */
export function hint(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`${pc.dim(printable(text))}\n`)
}

/** Formats a path so that it can be copied into a shell. The result is a relative path if the file is below the working
 *  directory. */
export function pathText(path: string): string {
  const below = relative('.', path) || '.'
  const shown = below.startsWith('..') ? resolve(path) : below
  return shellWord(shown)
}

/** Makes a text fit for one line. White space becomes a space, and other control characters are spelt out: `\x1b`. */
export function printable(text: string): string {
  return escapeControls(text.replace(/[\t\n\r]/g, ' '))
}

/** Keeps line breaks, and the tabs at which programs split the output of Kafka's scripts. */
function printableLines(text: string): string {
  return text.replace(/[^\t\n]+/g, printable)
}
