// Reads CSV with a header as records: each row becomes a JSON object. Cells stay text unless the user says otherwise,
// because the meaning of 007, 1.234 or 01/02/2026 cannot be told from the file.
import { Readable } from 'node:stream'
import { CsvError, type Options, parse } from 'csv-parse'
import { isFailure } from '../../protocol/failure.ts'
import { SchemaError } from '../../protocol/schema-formats/base/format.ts'
import { type Json, parseJson, printJson } from '../../protocol/schema-formats/base/json-tree.ts'
import { type Document, plainRecord } from './document.ts'
import { invalid, type TypedRecord } from './json-line.ts'

export interface CsvOptions {
  readonly separator?: string
  readonly headerRow?: number
  readonly keyField?: string
  readonly jsonColumns?: readonly string[]
}

interface Table {
  /** From the header on. */
  readonly bytes: Buffer
  readonly headerRow: number
  /** The header has spaces after its separators, so those of the cells are no data either. */
  readonly isPadded: boolean
}

interface Row {
  readonly number: number
  readonly cells: readonly string[]
}

const SEPARATORS = [',', ';', '\t', '|']
const CHUNK_BYTES = 64 * 1024
const NUMBER_OR_DATE = /^[-+]?\d[\d.,:/TZ +-]*$/
const TITLE_ADVICE = 'if a title precedes the header, give --header-row'

export async function csvDocument(text: string, options: CsvOptions): Promise<Document> {
  const { table, declared } = findTable(text, options.headerRow)
  if (table.bytes.length === 0) throw invalid('the input has no header row')
  const given = options.separator ?? declared
  const delimiter = given === undefined ? await detectSeparators(table) : [given]
  const names = await headerOf(table, delimiter)
  checkHeader(names, table.headerRow, options)
  return {
    unit: 'row',
    async *entries() {
      for await (const { number, cells } of rowsOf(table, { delimiter })) {
        if (number > table.headerRow) yield { number, parse: () => recordOf(names, cells, options) }
      }
    }
  }
}

/** Skips empty rows before the header, and the line `sep=;`, which declares the separator for Excel. */
function findTable(text: string, firstRow = 1): { table: Table; declared: string | undefined } {
  let declared: string | undefined
  let headerRow = 1
  let start = 0
  let isPadded = false
  for (const [whole, line = ''] of text.matchAll(/([^\r\n]*)(?:\r\n?|\n|$)/g)) {
    const separator = /^"?sep=(.)"?$/i.exec(line)?.[1]
    if (separator === undefined && headerRow >= firstRow && /[^\s,;|"]/.test(line)) {
      const separators = line.replace(/"[^"]*"/g, 'x').match(/[,;\t|]./g)
      isPadded = separators?.every(each => each.endsWith(' ')) ?? false
      break
    }
    declared ??= separator
    start += whole.length
    headerRow++
  }
  return { table: { bytes: Buffer.from(text.slice(start)), headerRow, isPadded }, declared }
}

/** For a header of one column it returns all separators, so that the rows below a title are refused. */
async function detectSeparators(table: Table): Promise<string[]> {
  const inHeader: string[] = []
  for (const each of SEPARATORS) if (await hasColumns(table, { delimiter: each, to: 1 })) inHeader.push(each)
  if (inHeader.length === 1) return inHeader
  if (inHeader.length === 0 && (await headerOf(table, SEPARATORS)).length <= 1) return SEPARATORS
  const inAllRows: string[] = []
  for (const each of inHeader) if (await hasColumns(table, { delimiter: each })) inAllRows.push(each)
  if (inAllRows.length === 1) return inAllRows
  const choices = (inHeader.length > 0 ? inHeader : SEPARATORS).map(each => JSON.stringify(each))
  throw invalid(`the separator is ambiguous: it could be ${choices.join(' or ')}; give --separator`)
}

/** Whether all rows have the same number of cells, and more than one. */
async function hasColumns(table: Table, options: Options): Promise<boolean> {
  let width: number | undefined
  try {
    for await (const { cells } of rowsOf(table, options)) {
      width ??= cells.length
      if (width === 1 || cells.length !== width) return false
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
async function* rowsOf({ bytes, headerRow, isPadded }: Table, options: Options): AsyncGenerator<Row> {
  const parser = parse({ ...options, record_delimiter: ['\r\n', '\n', '\r'], relax_column_count: true, trim: isPadded })
  let number = headerRow
  try {
    for await (const cells of Readable.from(chunksOf(bytes)).pipe(parser) as AsyncIterable<string[]>) {
      if (cells.some(each => each.trim() !== '')) yield { number, cells }
      number++
    }
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    const problem = error.code === 'CSV_QUOTE_NOT_CLOSED' ? 'a quote is not closed' : 'a quote is inside a cell'
    throw invalid(`row ${headerRow + parser.info.records}: ${problem}; write 5" disk as "5"" disk"`)
  }
}

function* chunksOf(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) yield bytes.subarray(at, at + CHUNK_BYTES)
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

function recordOf(names: readonly string[], cells: readonly string[], options: CsvOptions): TypedRecord {
  const { keyField, jsonColumns } = options
  if (cells.length !== names.length) {
    const advice = cells.length > names.length ? `; put a cell with a separator in quotes, or ${TITLE_ADVICE}` : ''
    throw invalid(`the number of its cells is ${cells.length}, but the header has ${names.length}${advice}`)
  }
  if (names.length > 1 && cells.every((cell, index) => cell.trim() === names[index]))
    throw invalid('it repeats the header')
  const fields = new Map<string, Json>()
  for (const [index, cell] of cells.entries()) {
    const name = names[index]!
    if (name !== '') fields.set(name, jsonColumns?.includes(name) ? jsonIn(cell, name) : cell)
    else if (cell.trim() !== '') throw invalid(`column ${index + 1} has no name; name it, or ${TITLE_ADVICE}`)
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
