// The input of `produce`: lines, which are written as they arrive, or a document in CSV or JSON.
import { addAbortSignal, type Readable } from 'node:stream'
import { type Command, Option } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import type { CsvOptions } from '../../records/csv-document.ts'
import { type Document, wholeText } from '../../records/document.ts'
import { beginsDocument, type JsonOptions, jsonDocument } from '../../records/json-document.ts'
import { isBlank, linesOf } from '../../records/lines.ts'
import { withoutByteOrderMark } from '../../records/text-input.ts'
import { parsed } from '../base/record-flags.ts'
import { encodedSides, type SchemaFlags } from './produce-schemas.ts'

export interface InputFlags extends SchemaFlags, CsvOptions, JsonOptions {
  readonly json?: boolean
  readonly csv?: boolean
  readonly file?: string
}

export type Lines = AsyncIterable<readonly Buffer[]>

const NEWLINE = Buffer.from('\n')

export function withDocumentFlags(command: Command): Command {
  const ofCsv = (flag: string, argument: string, description: string, parse: (text: string) => unknown): Option =>
    new Option(`${flag} ${argument}`, `with --csv: ${description}`).argParser(parsed(flag, parse))
  return command
    .addOption(new Option('--values', 'with --json: each item is the value of a record').implies({ json: true }))
    .addOption(
      new Option('--csv', 'read CSV with a header; each row becomes a JSON object').conflicts(['json', 'keySeparator'])
    )
    .addOption(new Option('--key-field <NAME>', 'the CSV column or JSON field that is the key').conflicts('key'))
    .addOption(
      ofCsv('--separator', '<TEXT>', "the text between cells; '\\t' is a tab (default: detected)", parseSeparator)
    )
    .addOption(ofCsv('--header-row', '<N>', 'the row with the names of the columns', parseRow))
    .addOption(
      new Option('--json-columns <NAMES>', 'with --csv: columns of numbers, booleans or other JSON').argParser(
        (text, earlier: string[] = []) => [...earlier, ...text.split(',').map(each => each.trim())]
      )
    )
}

export function checkDocumentFlags({ csv, json, keyField, separator, headerRow, jsonColumns }: InputFlags): void {
  if (keyField !== undefined && !csv && !json) throw new MoldauError('ERR_USAGE', '--key-field needs --csv or --json')
  if (!csv && (separator ?? headerRow ?? jsonColumns) !== undefined)
    throw new MoldauError('ERR_USAGE', '--separator, --header-row and --json-columns need --csv')
}

function parseSeparator(text: string): string {
  if (/^[^"\r\n]+$/.test(text)) return text.replaceAll('\\t', '\t')
  throw new MoldauError('ERR_USAGE', `'${text}' cannot separate cells; write a character such as ';'`)
}

function parseRow(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text)
  throw new MoldauError('ERR_USAGE', `'${text}' is not a row; the first row is 1`)
}

export async function openInput(stream: Readable, flags: InputFlags, signal: AbortSignal): Promise<Lines | Document> {
  if (flags.csv || flags.values || flags.keyField !== undefined || flags.file !== undefined) {
    const text = await wholeText(withoutByteOrderMark(addAbortSignal(signal, stream)))
    if (!flags.csv) return jsonDocument(text, flags, encodedSides(flags))
    return await (await import('../../records/csv-document.ts')).csvDocument(text, flags)
  }
  const rest = linesOf(stream, signal)
  if (!flags.json) return rest
  const { first, lines } = await peek(rest)
  if (first === undefined || !beginsDocument(first)) return lines
  return jsonDocument(await wholeText(joined(lines)), flags, encodedSides(flags))
}

/** `first` is the first line that is not blank. `lines` are all of them. */
async function peek(rest: ReturnType<typeof linesOf>): Promise<{ first: Buffer | undefined; lines: Lines }> {
  const read: (readonly Buffer[])[] = []
  let first: Buffer | undefined
  while (first === undefined) {
    const next = await rest.next()
    if (next.done) break
    read.push(next.value)
    first = next.value.find(line => !isBlank(line))
  }
  async function* all(): Lines {
    yield* read
    yield* rest
  }
  return { first, lines: all() }
}

async function* joined(chunks: Lines): AsyncGenerator<Buffer> {
  for await (const lines of chunks) yield Buffer.concat(lines.flatMap(line => [line, NEWLINE]))
}
