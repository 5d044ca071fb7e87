// The input of `produce`: lines, which are written as they arrive, or a document in CSV or JSON.
import { fstatSync, read } from 'node:fs'
import { open } from 'node:fs/promises'
import { addAbortSignal, type Readable } from 'node:stream'
import { promisify } from 'node:util'
import { type Command, Option } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import { unreadableFile } from '../../operations/input-file.ts'
import type { CsvOptions } from '../../operations/records/csv-document.ts'
import { type Document, textIn } from '../../operations/records/document.ts'
import { beginsDocument, type JsonOptions, jsonDocument } from '../../operations/records/json-document.ts'
import { linesOf, MAX_LINE_BYTES } from '../../operations/records/lines.ts'
import { PipedLines } from '../../operations/records/piped-lines.ts'
import { type RepeatableInput, repeatableFile, spooled } from '../../operations/records/repeatable-input.ts'
import { withoutByteOrderMark } from '../../operations/records/text-input.ts'
import { note } from '../base/print.ts'
import { parsed } from '../base/record-flags.ts'
import { encodedSides, type SchemaFlags } from './produce-schemas.ts'

export interface InputFlags extends SchemaFlags, CsvOptions, JsonOptions {
  readonly json?: boolean
  readonly csv?: boolean
  readonly file?: string
}

type Lines = AsyncIterable<readonly Buffer[]>

export interface OpenLines {
  readonly lines: Lines
  /** The first of the same lines, or all, to be checked before any is written. The last one may be incomplete. */
  readonly ahead?: Lines
  /** Saves input that cannot be read again, after its first `written` lines. Returns a text that says where. */
  keep?(written: number): Promise<string>
  close?(): Promise<void>
}

export type Source = Readable | RepeatableInput
type OpenDocument = Document & Pick<RepeatableInput, 'close'>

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

/** Opens the file of --csv or --json. The command does this first, so that a wrong name needs no broker. */
export async function openDocumentFile(path: string): Promise<Source> {
  try {
    const file = await open(path)
    const stats = await file.stat()
    // Reading gives the error of this system.
    if (stats.isDirectory()) await file.readFile()
    // A pipe has no size, and neither have the files of /proc.
    return stats.isFile() && stats.size > 0 ? repeatableFile(file, stats.size) : file.createReadStream()
  } catch (error) {
    throw unreadableFile(path, '--file', error, 'ERR_USAGE')
  }
}

export async function openInput(
  source: Source,
  flags: InputFlags,
  signal: AbortSignal
): Promise<OpenLines | OpenDocument> {
  if ('chunks' in source) return await documentIn(source, flags, signal)
  if (flags.csv || flags.values || flags.keyField !== undefined || flags.file !== undefined)
    return await documentIn(await spooled(addAbortSignal(signal, source)), flags, signal)
  if (!flags.json) return { lines: linesOf(source, signal) }
  const { head, chunks } = await peek(addAbortSignal(signal, source))
  if (beginsDocument(head)) return await documentIn(await spooled(chunks), flags, signal)
  if (process.stdin.isTTY) return { lines: linesOf(source, signal, chunks) }
  return linesWithAhead(source, chunks, signal)
}

function linesWithAhead(source: Readable, chunks: AsyncIterable<Buffer>, signal: AbortSignal): OpenLines {
  const size = sizeOfInput()
  if (size === null) return new PipedLines(source, signal, chunks)
  // A read at a position does not move the file's own position.
  const file = repeatableFile({ read: (...where) => promisify(read)(0, ...where), close: async () => {} }, size)
  async function* untilInterrupt(all: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of all) {
      if (signal.aborted) return
      yield chunk
    }
  }
  return {
    lines: linesOf(source, signal, untilInterrupt(chunks)),
    ahead: linesOf(source, signal, untilInterrupt(withoutByteOrderMark(file.chunks())))
  }
}

/** Returns null if standard input is not a file. */
export function sizeOfInput(): number | null {
  try {
    const stats = fstatSync(0)
    return stats.isFile() && stats.size > 0 ? stats.size : null
  } catch {
    return null
  }
}

async function documentIn(input: RepeatableInput, flags: InputFlags, signal: AbortSignal): Promise<OpenDocument> {
  try {
    const text = await textIn(input, signal)
    const document = flags.csv
      ? await (await import('../../operations/records/csv-document.ts')).csvDocument(text, flags)
      : await jsonDocument(text, flags, encodedSides(flags))
    for (const line of document.notes ?? []) note(line)
    return { ...document, close: input.close }
  } catch (error) {
    await input.close()
    throw error
  }
}

/** `head` is the first line that is not blank, or only its start if it begins an array, which may be the whole input.
 *  `chunks` are all of the input, as UTF-8. */
async function peek(stream: Readable): Promise<{ head: string; chunks: AsyncIterable<Buffer> }> {
  const rest = withoutByteOrderMark(stream)
  const read: Buffer[] = []
  let head = ''
  while (head.length <= MAX_LINE_BYTES) {
    const next = await rest.next()
    if (next.done) break
    read.push(next.value)
    const text = head === '' ? next.value.toString().trimStart() : next.value.toString()
    const isArray = head === '' && text.startsWith('[')
    head += text.split('\n', 1)[0]
    if (isArray || text.includes('\n')) break
  }
  async function* all(): AsyncGenerator<Buffer> {
    try {
      yield* read
      yield* rest
    } finally {
      await rest.return()
    }
  }
  return { head, chunks: all() }
}
