// Reads CSV with a header as records: each row becomes a JSON object. Cells stay text unless the user says otherwise,
// because the meaning of 007, 1.234 or 01/02/2026 cannot be told from the file.
import { CsvError, type Options, type Parser, parse } from 'csv-parse'
import { isFailure } from '../../../protocol/failure.ts'
import { SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import { type Json, parseJson, printJson } from '../../../protocol/schema-formats/base/json-tree.ts'
import { type Document, plainRecord, type Text } from './document.ts'
import { invalid, type TypedRecord } from './json-line.ts'
import { MAX_LINE_BYTES } from './lines.ts'

export interface CsvOptions {
  readonly separator?: string
  readonly headerRow?: number
  readonly keyField?: string
  readonly jsonColumns?: readonly string[]
}

interface Table {
  /** From the header on. */
  readonly text: Text
  readonly headerRow: number
  /** The header has spaces after its separators, so those of the cells are no data either. */
  readonly isPadded: boolean
  readonly hasQuotedHeader: boolean
}

interface Row {
  readonly number: number
  readonly cells: readonly string[]
}

const SEPARATORS = [',', ';', '\t', '|']
const FOR_ALL_ROWS = {
  record_delimiter: ['\r\n', '\n', '\r'],
  relax_column_count: true,
  max_record_size: MAX_LINE_BYTES
}
const AFTER_LINE_BREAK = /(?<=\n|\r(?!\n))/
const NUMBER_OR_DATE = /^[-+]?\d[\d.,:/TZ +-]*$/
const TITLE_ADVICE = 'if a title precedes the header, give --header-row'

export async function csvDocument(text: Text, options: CsvOptions): Promise<Document> {
  const { table, declared } = await findTable(text, options.headerRow)
  const given = options.separator ?? declared
  const delimiter = given === undefined ? await detectSeparators(table) : [given]
  const header = await headerOf(table, delimiter)
  const names = withIndexName(header)
  checkHeader(names, table.headerRow, options)
  const { dialect, notes } = await dialectOf(table, delimiter)
  if (names[0] !== header[0] && (await hasFirstCell(table, dialect)))
    notes.push(`column 1 has no name, so it becomes the field "${names[0]}"; ${TITLE_ADVICE}`)
  return {
    unit: 'row',
    notes,
    async *entries() {
      for await (const { number, cells } of rowsOf(table, dialect)) {
        if (number > table.headerRow) yield { number, parse: () => recordOf(header, names, cells, options) }
      }
    }
  }
}

/** Skips empty rows before the header, and the line `sep=;`, which declares the separator for Excel. */
async function findTable(text: Text, firstRow = 1): Promise<{ table: Table; declared: string | undefined }> {
  let declared: string | undefined
  let headerRow = 1
  let start = 0
  for await (const whole of linesIn(text)) {
    const line = whole.replace(/\r?\n$|\r$/, '')
    const separator = /^"?sep=(.)"?$/i.exec(line)?.[1]
    if (separator === undefined && headerRow >= firstRow && /[^\s,;|"]/.test(line)) {
      const separators = line.replace(/"[^"]*"/g, 'x').match(/[,;\t|]./g)
      const isPadded = separators?.every(each => each.endsWith(' ')) ?? false
      const table = { text: () => textFrom(text, start), headerRow, isPadded, hasQuotedHeader: line.includes('"') }
      return { table, declared }
    }
    declared ??= separator
    start += whole.length
    headerRow++
  }
  throw invalid('the input has no header row')
}

/** With their line breaks. */
async function* linesIn(text: Text): AsyncGenerator<string> {
  let rest = ''
  for await (const chunk of text()) {
    rest += chunk
    if (rest.length > MAX_LINE_BYTES) throw invalid(`a line has more than ${MAX_LINE_BYTES} bytes`)
    if (!/[\r\n]/.test(chunk)) continue
    const lines = rest.split(AFTER_LINE_BREAK)
    rest = lines.pop() as string
    yield* lines
  }
  yield* rest.split(AFTER_LINE_BREAK)
}

async function* textFrom(text: Text, start: number): AsyncGenerator<string> {
  let at = 0
  for await (const chunk of text()) {
    if (at + chunk.length > start) yield chunk.slice(Math.max(0, start - at))
    at += chunk.length
  }
}

/** Spreadsheets quote cells between tabs as in CSV, but databases and scripts write quotes as they are. One file comes
 *  from one program, so a single quote that breaks the rules decides for all cells, provided that the
 *  rows then have equal lengths. */
async function dialectOf(table: Table, delimiter: string[]): Promise<{ dialect: Options; notes: string[] }> {
  const strict = { dialect: { delimiter }, notes: [] }
  if (delimiter.join() !== '\t' || table.hasQuotedHeader) return strict
  try {
    for await (const _ of rowsOf(table, { delimiter }));
    return strict
  } catch (error) {
    if (!isFailure(error)) throw error
    const dialect: Options = { delimiter, quote: false }
    if (!(await hasColumns(table, dialect, 1))) return strict
    return { dialect, notes: [`all quotes in the file are kept as data, because of ${error.message}`] }
  }
}

async function hasFirstCell(table: Table, dialect: Options): Promise<boolean> {
  for await (const { cells } of rowsOf(table, dialect)) if (cells[0]?.trim()) return true
  return false
}

/** pandas and R write the index as a first column without a name. It gets the name that `reset_index()` would give it. */
function withIndexName(header: readonly string[]): readonly string[] {
  const [first, ...others] = header
  if (first !== '' || others.includes('')) return header
  return [others.includes('index') ? 'level_0' : 'index', ...others]
}

/** For a header of one column it returns all separators, so that the rows below a title are refused. */
async function detectSeparators(table: Table): Promise<string[]> {
  const inHeader: string[] = []
  for (const each of SEPARATORS) if (await hasColumns(table, { delimiter: each, to: 1 })) inHeader.push(each)
  if (inHeader.length === 1) return inHeader
  if (inHeader.length === 0 && (await headerOf(table, SEPARATORS)).length <= 1) return SEPARATORS
  const inAllRows: string[] = []
  for (const each of inHeader)
    if (await hasColumns(table, (await dialectOf(table, [each])).dialect)) inAllRows.push(each)
  if (inAllRows.length === 1) return inAllRows
  const choices = (inHeader.length > 0 ? inHeader : SEPARATORS).map(each => JSON.stringify(each))
  throw invalid(`the separator is ambiguous: it could be ${choices.join(' or ')}; give --separator`)
}

/** Whether all rows have the same number of cells, and at least `widthMin`. */
async function hasColumns(table: Table, options: Options, widthMin = 2): Promise<boolean> {
  let width: number | undefined
  try {
    for await (const { cells } of rowsOf(table, options)) {
      width ??= cells.length
      if (width < widthMin || cells.length !== width) return false
    }
    return true
  } catch (error) {
    if (!isFailure(error)) throw error
    return false
  }
}

async function headerOf(table: Table, delimiter: string[]): Promise<string[]> {
  for await (const { cells } of rowsOf(table, { delimiter, to: 1 })) return cells.map(each => each.trim())
  return []
}

/** Omits empty rows, but counts them, as a spreadsheet does. */
async function* rowsOf({ text, headerRow, isPadded }: Table, options: Options): AsyncGenerator<Row> {
  const parser = parse({ ...options, ...FOR_ALL_ROWS, trim: isPadded })
  feed(parser, text).catch(error => parser.destroy(error))
  let number = headerRow
  try {
    for await (const cells of parser as AsyncIterable<string[]>) {
      if (cells.some(each => each.trim() !== '')) yield { number, cells }
      number++
    }
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    const isOpen = error.code === 'CSV_QUOTE_NOT_CLOSED' || error.code === 'CSV_MAX_RECORD_SIZE'
    const problem = isOpen ? 'a quote is not closed' : 'a quote is inside a cell'
    throw invalid(`row ${headerRow + parser.info.records}: ${problem}; write 5" disk as "5"" disk"`)
  }
}

/** `pipe` would go on writing after the option `to` has ended the parser. */
async function feed(parser: Parser, text: Text): Promise<void> {
  for await (const chunk of text()) {
    if (!parser.writable) return
    await new Promise(resolve => parser.write(chunk, resolve))
  }
  parser.end()
}

function checkHeader(
  names: readonly string[],
  row: number,
  { headerRow, keyField, jsonColumns = [] }: CsvOptions
): void {
  const data = names.find(each => NUMBER_OR_DATE.test(each))
  if (data !== undefined && headerRow === undefined)
    throw invalid(`row ${row} has "${data}", so it seems to be data; add a header, or give --header-row ${row}`)
  const repeated = names.find((name, index) => name !== '' && names.indexOf(name) < index)
  if (repeated !== undefined) throw invalid(`row ${row}: two columns are named "${repeated}"`)
  const unknown = [keyField, ...jsonColumns].find(each => each !== undefined && !names.includes(each))
  if (unknown !== undefined) throw invalid(`there is no column "${unknown}"; row ${row} has ${JSON.stringify(names)}`)
}

function recordOf(
  header: readonly string[],
  names: readonly string[],
  cells: readonly string[],
  options: CsvOptions
): TypedRecord {
  const { keyField, jsonColumns } = options
  if (cells.length !== names.length) {
    const advice = cells.length > names.length ? `; put a cell with a separator in quotes, or ${TITLE_ADVICE}` : ''
    throw invalid(`the number of its cells is ${cells.length}, but the header has ${names.length}${advice}`)
  }
  if (names.length > 1 && cells.every((cell, index) => cell.trim() === header[index]))
    throw invalid('it repeats the header')
  const fields = new Map<string, Json>()
  for (const [index, cell] of cells.entries()) {
    const name = names[index]!
    if (header[index] === '' && cell.trim() === '') continue
    if (name !== '') fields.set(name, jsonColumns?.includes(name) ? jsonIn(cell, name) : cell)
    else throw invalid(`column ${index + 1} has no name; name it, or ${TITLE_ADVICE}`)
  }
  const key = keyField === undefined ? null : cells[names.indexOf(keyField)]!
  if (key === '') throw invalid(`it has no "${keyField}" for the key`)
  return plainRecord(key, printJson(fields))
}

function jsonIn(cell: string, name: string): Json {
  if (cell.trim() === '') return null
  try {
    // Spreadsheets write TRUE and FALSE.
    return parseJson(/^(true|false)$/i.test(cell) ? cell.toLowerCase() : cell)
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    throw invalid(`${JSON.stringify(cell.slice(0, 40))} in the column "${name}" is not JSON; write a number as 1234.5`)
  }
}
