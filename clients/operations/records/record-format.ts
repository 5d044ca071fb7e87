// The formats in which `moldau consume` prints records: the value alone, a format that the user has typed, JSON lines,
// or a short form with colours for terminals.
import type pc from 'picocolors'
import { escapeControls } from '../../../protocol/control-characters.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'
import type { Decodings, Labels } from '../schemas/decoder.ts'
import { jsonLineOf } from './json-line.ts'

type Colors = ReturnType<typeof pc.createColors>

/** Returns the bytes to print for one record, including the line break or other separator after it. Only JSON lines
 *  have room for `decodings` and `labels` beside the bytes. */
export type RecordFormat = (
  topic: string,
  partition: number,
  record: LogRecord,
  decodings?: Decodings,
  labels?: Labels
) => readonly Uint8Array[]

const NEWLINE = Buffer.from('\n')
const EMPTY = Buffer.alloc(0)
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', '0': '\0', '\\': '\\' }
/** JavaScript's Date supports times up to this distance from 1970. */
const MAX_DATE_MS = 8.64e15

export const PLACEHOLDERS = '%T topic, %p partition, %o offset, %t time, %k key, %v value, %h headers, %% a %'

export const valueFormat: RecordFormat = (_topic, _partition, { value }) => [value ?? EMPTY, NEWLINE]

export const jsonFormat: RecordFormat = (...record) => [Buffer.from(`${jsonLineOf(...record)}\n`)]

/** Parses the format that the user has typed. A line break is added after each record, unless the format ends with a
 *  line break or with \0. Throws ERR_USAGE for an unknown placeholder. */
export function parseFormat(typed: string, isForTerminal = false): RecordFormat {
  const parts: RecordFormat[] = []
  const pattern = /%(?<placeholder>.?)|\\(?<escaped>[ntr0\\])|(?<text>[^%\\]+|\\)/gsu
  let end = ''
  for (const { groups = {} } of typed.matchAll(pattern)) {
    const { placeholder, escaped, text = '' } = groups
    const literal = placeholder === '%' ? '%' : escaped === undefined ? text : (ESCAPES[escaped] ?? '')
    end = literal.slice(-1)
    if (placeholder === undefined || placeholder === '%') {
      const bytes = [Buffer.from(literal)]
      parts.push(() => bytes)
    } else parts.push(isForTerminal ? madeVisible(fieldFormat(placeholder)) : fieldFormat(placeholder))
  }
  if (end !== '\n' && end !== '\0') parts.push(() => [NEWLINE])
  return (topic, partition, record) => {
    // With flatMap, printing takes twice as long.
    const pieces: Uint8Array[] = []
    for (const part of parts) for (const each of part(topic, partition, record)) pieces.push(each)
    return pieces
  }
}

function madeVisible(format: RecordFormat): RecordFormat {
  return (...record) => [Buffer.from(visible(Buffer.concat(format(...record))))]
}

function fieldFormat(placeholder: string): RecordFormat {
  switch (placeholder) {
    case 'T':
      return topic => [Buffer.from(topic)]
    case 'p':
      return (_topic, partition) => [Buffer.from(String(partition))]
    case 'o':
      return (_topic, _partition, { offset }) => [Buffer.from(String(offset))]
    case 't':
      return (_topic, _partition, { timestamp }) => [Buffer.from(timeText(timestamp))]
    case 'k':
      return (_topic, _partition, { key }) => [key ?? EMPTY]
    case 'v':
      return (_topic, _partition, { value }) => [value ?? EMPTY]
    case 'h':
      return (_topic, _partition, { headers }) =>
        headers.flatMap(({ key, value }, index) => {
          return [Buffer.from(`${index === 0 ? '' : ','}${key}=`), value ?? EMPTY]
        })
    default:
      throw new MoldauError('ERR_USAGE', `'%${placeholder}' is unknown; valid placeholders are ${PLACEHOLDERS}`)
  }
}

/** The time in ISO 8601 and UTC. `--from` accepts this form too. */
export function timeText(timestamp: number): string {
  return timestamp >= 0 && timestamp <= MAX_DATE_MS ? new Date(timestamp).toISOString() : String(timestamp)
}

/** One line for each record: place, time, key, value, headers. */
export function terminalFormat(colors: Colors, severalTopics: boolean): RecordFormat {
  return (topic, partition, { offset, timestamp, key, value, headers }) => {
    const place = `${severalTopics ? `${topic} ` : ''}${partition}@${offset}`
    const fields = [colors.dim(`${place} ${timeText(timestamp)}`)]
    if (key !== null) fields.push(colors.cyan(visible(key)))
    fields.push(value === null ? colors.dim('(no value)') : visible(value))
    for (const header of headers) {
      const text = header.value === null ? '' : visible(header.value)
      fields.push(colors.dim(`${visible(Buffer.from(header.key))}=${text}`))
    }
    return [Buffer.from(`${fields.join('  ')}\n`)]
  }
}

/** A line break is escaped too, because the text after it could pass for another record. */
function visible(bytes: Buffer): string {
  return escapeControls(bytes.toString().replaceAll('\n', '\\n'), '\t')
}
