// Prints the results of commands, as tables for people or as JSON for programs. All other messages go to standard
// error.
import { relative, resolve } from 'node:path'

/** Whether a write has failed because the reader has closed the pipe. Windows may report that as EOF, and macOS as
 *  ENOTCONN. */
export function isClosedPipe({ code }: NodeJS.ErrnoException): boolean {
  return code === 'EPIPE' || code === 'EOF' || code === 'ENOTCONN'
}

/** Ends the process quietly when the reader of the output, such as `head`, has closed the pipe. */
export function endWithReader(): void {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (!isClosedPipe(error)) throw error
    process.exit(0)
  })
}

export function printLine(text: string): void {
  process.stdout.write(`${text}\n`)
}

export function printJson(value: unknown): void {
  process.stdout.write(`${JSON.stringify(value, null, 2)}\n`)
}

type Cell = string | number | null | undefined

/** Columns are as wide as their content. Numbers are aligned to the right. */
export function tableText(headings: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const texts = rows.map(row => row.map(cell => (cell === null || cell === undefined ? '-' : String(cell))))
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
  process.stderr.write(`${text}\n`)
}

/** Formats a path so that it can be copied into a shell. The result is a relative path if the file is below the working
 *  directory. */
export function pathText(path: string): string {
  const below = relative('.', path) || '.'
  const shown = below.startsWith('..') ? resolve(path) : below
  return shellWord(shown)
}

/** Quotes a text for a shell if necessary. On Windows, double quotes are the only quotes that cmd.exe, PowerShell and
 *  Git Bash all understand. */
export function shellWord(text: string, platform: NodeJS.Platform = process.platform): string {
  if (platform !== 'win32') return /^[\w./:=,@+-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
  // Backslashes are special only before a quotation mark.
  return /^[\w./:=+-]+$/.test(text) ? text : `"${text.replace(/\\+(?="|$)/g, '$&$&').replaceAll('"', '\\"')}"`
}

/** Replaces control characters, which would break a table or be interpreted by the terminal. */
export function printable(text: string): string {
  return text.replace(/\p{Cc}/gu, ' ')
}
