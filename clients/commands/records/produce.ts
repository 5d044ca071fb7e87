// moldau produce: writes records from standard input or a file, and prints how many the cluster has acknowledged.

import { fstatSync } from 'node:fs'
import type { ReadStream } from 'node:tty'
import { type Command, Option } from 'commander'
import { decodeText } from '../../../broker/config/sources/file-text.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { CODECS, type Codec } from '../../../protocol/records/batch.ts'
import type { RecordHeader } from '../../../protocol/records/records.ts'
import { readInputFile } from '../../input-file.ts'
import { parseJsonLine } from '../../records/json-line.ts'
import { linesOf } from '../../records/lines.ts'
import type { Remote } from '../../remote/remote.ts'
import { checkWritable, partitionOf, topicsOf } from '../../remote/topics.ts'
import { type OutgoingRecord, RecordWriter, RefusedRecord } from '../../remote/writer.ts'
import { commandText } from '../../shell-command.ts'
import { withConnection, withRemote } from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { note } from '../base/print.ts'
import { Progress, progressText, recordsText } from '../base/progress.ts'
import { parsed, parsedList } from '../base/record-flags.ts'
import {
  copiedIdWarning,
  type EncodeRecord,
  encodedSides,
  recordEncoder,
  type SchemaFlags,
  withSchemaFlags
} from './produce-schemas.ts'

interface Flags extends SchemaFlags {
  readonly key?: string
  readonly keySeparator?: string
  readonly header?: readonly RecordHeader[]
  readonly partition?: number
  readonly json?: boolean
  readonly samePartitions?: boolean
  readonly file?: string
  readonly compression: Codec
}

type LineParser = (line: Buffer) => OutgoingRecord

/** In a Windows console, Node.js knows no key that ends the input. */
const FINISH_KEY = process.platform === 'win32' ? 'Ctrl-C' : 'Ctrl-D'

const TYPED_LINES = 100

const [SPACE, TAB] = Buffer.from(' \t')

const HELP = `
Each line of standard input is the value of a record. With --key-separator ':' a
line is KEY:VALUE. With --json it is an object, as 'moldau consume -o json' writes
it; binary data is {"base64": "..."}:
  {"key": "customer-1", "value": "...", "headers": [{"key": "a", "value": "b"}]}

With --schema each value is JSON, and is written as Avro, Protobuf or JSON with
the id of its schema. A schema from a file is registered as TOPIC-value first.

Examples:
  echo hello | moldau produce greetings
  moldau produce orders --key-separator ':' < orders.txt
  moldau produce documents --file invoice.pdf -k invoice-17
  echo '{"id": 7, "total": 12.5}' | moldau produce orders --schema order.avsc`

export function define(command: Command): void {
  withConnection(command)
    .argument('[TOPIC]', 'may be omitted with --same-partitions: each record goes to the topic in its line')
    .option('-k, --key <KEY>', 'the key of all records')
    .option('--key-separator <TEXT>', "split each line into key and value at this text; '\\t' is a tab")
    .option(
      '-H, --header <name=value>',
      'a header to add to every record; may be repeated',
      parsedList('--header', parseHeader)
    )
    .option(
      '-p, --partition <N>',
      'write to this partition (default: chosen by the key, as Kafka does)',
      parsed('--partition', parsePartition)
    )
    .addOption(new Option('--json', 'lines are JSON objects').conflicts(['key', 'keySeparator', 'header', 'file']))
    .option('--same-partitions', 'with --json: write to the partition given in each line')
    .addOption(new Option('--file <FILE>', 'write this file as one record').conflicts('keySeparator'))
    .addOption(
      new Option('--compression <CODEC>', 'the compression codec for record batches').choices(CODECS).default('none')
    )
  withSchemaFlags(command)
    .addHelpText('after', HELP)
    .action((topic: string | undefined, flags: Flags) => {
      if (flags.samePartitions && !flags.json) command.error('error: --same-partitions needs --json')
      if (topic === undefined && (!flags.samePartitions || encodedSides(flags).length > 0))
        command.error("error: missing required argument 'TOPIC'; write moldau produce TOPIC")
      return produce(topic ?? null, flags)
    })
}

function parseHeader(text: string): RecordHeader {
  const at = text.indexOf('=')
  if (at < 0) throw new MoldauError('ERR_USAGE', `'${text}' is not a header; write name=value`)
  return { key: text.slice(0, at), value: Buffer.from(text.slice(at + 1)) }
}

function parsePartition(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text)
  throw new MoldauError('ERR_USAGE', `'${text}' is not a partition; write a number`)
}

async function produce(topic: string | null, flags: Flags): Promise<void> {
  const file = flags.file === undefined ? null : readInputFile(flags.file, '--file', 'ERR_USAGE')
  const interrupt = interrupts()
  const acknowledged = await withRemote(flags, async remote => {
    if (topic !== null) await checkTopic(remote, topic, flags.partition)
    const hasSchema = topic !== null && encodedSides(flags).length > 0
    const encode: EncodeRecord = hasSchema ? await recordEncoder(remote, topic, flags) : record => record
    const writer = await RecordWriter.open(remote, { compression: flags.compression })
    if (file === null) await writeLines(writer, parserFor(topic, flags), encode, flags, interrupt.signal)
    else {
      const value = flags.schema === undefined ? file : Buffer.from(decodeText(file, `--file ${flags.file}`).text)
      await writer.write(encode({ topic: topic as string, ...sameForAll(flags), value }))
      await writer.flush()
    }
    return writer.acknowledged
  })
  note(`${recordsText(acknowledged)} acknowledged`)
  if (interrupt.exitCode !== null) process.exit(interrupt.exitCode)
}

/** Checks the topic before any input is read, so that no input is lost if the name is wrong. */
async function checkTopic(remote: Remote, name: string, partition: number | undefined): Promise<void> {
  checkWritable(name)
  const [topic] = await topicsOf(remote, [name]).catch(error => {
    if (!isFailure(error, 'ERR_UNKNOWN_NAME')) throw error
    const hint = `to create it: ${commandText(['topic', 'create'], [name])}`
    throw new MoldauError('ERR_UNKNOWN_NAME', `${error.message} (${hint})`, { cause: error })
  })
  if (topic !== undefined && partition !== undefined) partitionOf(topic, partition)
}

async function writeLines(
  writer: RecordWriter,
  parse: LineParser,
  encode: EncodeRecord,
  flags: Flags,
  signal: AbortSignal
): Promise<void> {
  const input = process.stdin as ReadStream & { readonly bytesRead: number }
  if (input.isTTY && process.stderr.isTTY) note(`type one record per line; press ${FINISH_KEY} to finish`)
  const isJson = flags.json === true || flags.schema !== undefined
  const size = sizeOfInput()
  let number = 0
  const text = (seconds: number): string => {
    const share = size === null ? '' : `${Math.floor((100 * input.bytesRead) / size)} % read, `
    return `${share}${progressText(writer.acknowledged, null, seconds)}`
  }
  // The counter would overwrite the line that is being typed. That includes typing into `cat | moldau produce`, so
  // input from a pipe is counted only once it is more than a person types.
  const progress = new Progress(seconds =>
    input.isTTY || (size === null && number < TYPED_LINES) ? null : text(seconds)
  )
  try {
    for await (const lines of linesOf(input, signal)) {
      for (const line of lines) {
        number++
        if (isJson && line.every(byte => byte === SPACE || byte === TAB)) continue
        await writer.write({ ...encode(parse(line)), origin: number })
      }
    }
    await writer.flush()
  } catch (error) {
    // After an invalid line, `flush` still writes the records of the preceding lines. After a refused record, `flush`
    // waits for the requests in flight.
    await writer.flush().catch(() => {})
    if (!isFailure(error)) throw error
    const at = error instanceof RefusedRecord ? (error.origin ?? number) : Math.max(1, number)
    const message = `line ${at}: ${error.message}; ${recordsText(writer.acknowledged)} acknowledged`
    throw new MoldauError(error.code, message, { cause: error })
  } finally {
    progress.stop()
  }
}

/** Returns null if standard input is not a file. */
function sizeOfInput(): number | null {
  try {
    const stats = fstatSync(0)
    return stats.isFile() && stats.size > 0 ? stats.size : null
  } catch {
    return null
  }
}

function sameForAll({ key, header = [], partition }: Flags): Omit<OutgoingRecord, 'topic' | 'value'> {
  return { key: key === undefined ? null : Buffer.from(key), headers: header, partition: partition ?? null }
}

function parserFor(topic: string | null, flags: Flags): LineParser {
  if (flags.json) return jsonParser(topic, flags)
  const same = { topic: topic as string, ...sameForAll(flags) }
  if (flags.keySeparator === undefined) return value => ({ ...same, value })
  const separator = Buffer.from(flags.keySeparator.replaceAll('\\t', '\t'))
  return line => {
    const at = line.indexOf(separator)
    if (at < 0) throw new MoldauError('ERR_INVALID_RECORD', `it has no '${flags.keySeparator}' after the key`)
    return { ...same, key: line.subarray(0, at), value: line.subarray(at + separator.length) }
  }
}

function jsonParser(topic: string | null, flags: Flags): LineParser {
  const { samePartitions, partition: fixed } = flags
  const asJson = encodedSides(flags)
  const warnOfId = copiedIdWarning(flags)
  return line => {
    const { topic: named, partition, ...record } = parseJsonLine(line, asJson)
    const target = topic ?? named
    if (target === null)
      throw new MoldauError('ERR_INVALID_RECORD', 'the line names no topic, and the command was called without TOPIC')
    warnOfId(record)
    return { ...record, topic: target, partition: fixed ?? (samePartitions ? partition : null) }
  }
}
