// Records as lines of CSV (RFC 4180), for spreadsheets.
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { timeText } from '../../../operations/records/record-format.ts'
import type { Decodings } from '../../../operations/schemas/decoder.ts'
import { type FieldColumn, parseColumns } from '../../contract/columns.ts'
import { cellsOf, cellText } from './cells.ts'

const KEY = parseColumns('key')
const KEY_AND_VALUE = parseColumns('key, value')
const NUMBER = /^-\d+(\.\d+)?(e[-+]?\d+)?$/i
const FORMULA = /^\s*[-+=@]/
/** With another separator than the comma, a spreadsheet ignores the quotes, and begins a cell after these characters. */
const INNER_FORMULA = /[;\t\r\n](?=["\v\f\p{Zs}]*[-+=@])/gu

/** Chosen columns take the place of the value and the headers. */
export function csvHeading(columns: readonly FieldColumn[]): string {
  const chosen = columns.length > 0 ? columns.map(each => each.typed) : ['value', 'headers']
  return lineOf(['time', 'partition', 'offset', 'key', ...chosen])
}

export function csvLine(
  partition: number,
  record: LogRecord,
  decodings: Decodings,
  columns: readonly FieldColumn[]
): string {
  const place = [timeText(record.timestamp), String(partition), String(record.offset)]
  if (columns.length > 0) return lineOf([...place, ...cellsOf(record, decodings, [...KEY, ...columns])])
  const headers = record.headers.map(({ key, value }) => (value === null ? key : `${key}=${cellText(value)}`))
  return lineOf([...place, ...cellsOf(record, decodings, KEY_AND_VALUE), headers.join('\n') || null])
}

const lineOf = (cells: readonly (string | null)[]): string => `${cells.map(quotedCell).join(',')}\r\n`

/** Quotes tell an empty text from null. An apostrophe keeps a spreadsheet from running a record's text as a formula. */
function quotedCell(cell: string | null): string {
  if (cell === null) return ''
  const text = (FORMULA.test(cell) && !NUMBER.test(cell) ? `'${cell}` : cell).replace(INNER_FORMULA, "$&'")
  return text === '' || /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}
