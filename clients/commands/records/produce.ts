// moldau produce: writes records from standard input or a file, and prints how many the cluster has acknowledged.

import { fstatSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import type { ReadStream } from 'node:tty'
import { type Command, Option } from 'commander'
import { decodeText } from '../../../broker/config/sources/file-text.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { CODECS, type Codec } from '../../../protocol/records/batch.ts'
import type { RecordHeader } from '../../../protocol/records/records.ts'
import { type ExpiryCheck, expiryCheck, retentionSettings } from '../../admin/expiry-check.ts'
import { readInputFile } from '../../input-file.ts'
import type { Document } from '../../records/document.ts'
import { parseJsonLine, type TypedRecord } from '../../records/json-line.ts'
import { isBlank } from '../../records/lines.ts'
import type { Remote } from '../../remote/remote.ts'
import { together } from '../../remote/together.ts'
import { checkWritable, partitionOf, type TopicInfo, topicsOf } from '../../remote/topics.ts'
import { type OutgoingRecord, RecordWriter, RefusedRecord } from '../../remote/writer.ts'
import { commandText } from '../../shell-command.ts'
import { withConnection, withRemote } from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { hint, note } from '../base/print.ts'
import { Progress, progressText, recordsText } from '../base/progress.ts'
import { parsed, parsedList } from '../base/record-flags.ts'
import {
  checkDocumentFlags,
  type InputFlags,
  type Lines,
  openDocumentFile,
  openInput,
  type Source,
  withDocumentFlags
} from './produce-input.ts'
import { copiedIdWarning, type EncodeRecord, encodedSides, recordEncoder, withSchemaFlags } from './produce-schemas.ts'

interface Flags extends InputFlags {
  readonly key?: string
  readonly keySeparator?: string
  readonly header?: readonly RecordHeader[]
  readonly partition?: number
  readonly samePartitions?: boolean
  readonly compression: Codec
}

/** Returns null for a line that is skipped. */
type LineParser = (line: Buffer) => OutgoingRecord | null
type Complete = (record: TypedRecord) => OutgoingRecord

interface Target {
  readonly writer: RecordWriter
  readonly encode: EncodeRecord
  readonly checkExpiry: ExpiryCheck
}

/** In a Windows console, Node.js knows no key that ends the input. */
const FINISH_KEY = process.platform === 'win32' ? 'Ctrl-C' : 'Ctrl-D'

const TYPED_LINES = 100

/** Signals are handled only between turns of the event loop. */
const ENTRIES_PER_TURN = 1000

const HELP = `
Each line of standard input is the value of a record. With --key-separator ':' a
line is KEY:VALUE. With --json it is an object, as 'moldau consume -o json' writes
it; binary data is {"base64": "..."}:
  {"key": "customer-1", "value": {"total": 12.5}, "headers": {"source": "shop"}}

--json also reads an array of such records, or of plain values. An array and CSV
are checked completely before the first record is written.

With --schema each value is JSON, and is written as Avro, Protobuf or JSON with
the id of its schema. A schema from a file is registered as TOPIC-value first.

Examples:
  echo hello | moldau produce greetings
  moldau produce orders --key-separator ':' < orders.txt
  moldau produce orders --csv --key-field customer --file orders.csv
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
    .addOption(new Option('--json', 'read JSON lines or a JSON array').conflicts(['key', 'keySeparator', 'header']))
    .option('--same-partitions', 'with --json: write to the partition given in each line')
    .addOption(
      new Option(
        '--file <FILE>',
        'write this file as one record; with --csv or --json, read records from it'
      ).conflicts('keySeparator')
    )
    .addOption(
      new Option('--compression <CODEC>', 'the compression codec for record batches').choices(CODECS).default('none')
    )
  withSchemaFlags(withDocumentFlags(command))
    .addHelpText('after', HELP)
    .action((topic: string | undefined, flags: Flags) => {
      checkDocumentFlags(flags)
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
  const source = await sourceOf(flags)
  const interrupt = interrupts()
  const acknowledged = await withRemote(flags, async remote => {
    if (topic !== null) checkWritable(topic)
    const [described, writer] = await together([
      checkedTopics(remote, topic, flags.partition),
      RecordWriter.open(remote, { compression: flags.compression })
    ])
    writer.learnTopics(described)
    const hasSchema = topic !== null && encodedSides(flags).length > 0
    const encode: EncodeRecord = hasSchema ? await recordEncoder(remote, topic, flags) : record => record
    if (!Buffer.isBuffer(source)) {
      const checkExpiry = expiryCheck({
        settingsOf: name => retentionSettings(remote, name),
        remedy: 'omit the field "timestamp"',
        warn: text => note(`moldau: warning: ${text}`)
      })
      await writeInput({ writer, encode, checkExpiry }, source, topic, flags, interrupt.signal)
    } else {
      const value = flags.schema === undefined ? source : Buffer.from(decodeText(source, `--file ${flags.file}`).text)
      await writer.write(encode({ topic: topic as string, ...sameForAll(flags), value }))
      await writer.flush()
    }
    return writer.acknowledged
  })
  note(`${recordsText(acknowledged)} acknowledged`)
  if (interrupt.exitCode !== null) process.exit(interrupt.exitCode)
}

/** A Buffer is the value of the only record. */
async function sourceOf({ file, csv, json }: Flags): Promise<Source | Buffer> {
  if (file === undefined) return process.stdin
  return csv || json ? await openDocumentFile(file) : readInputFile(file, '--file', 'ERR_USAGE')
}

/** Checks the topic before any input is read, so that no input is lost if the name is wrong. */
async function checkedTopics(remote: Remote, name: string | null, partition?: number): Promise<readonly TopicInfo[]> {
  if (name === null) return []
  const topics = await topicsOf(remote, [name]).catch(error => {
    if (!isFailure(error, 'ERR_UNKNOWN_NAME')) throw error
    const advice = `to create it: ${commandText(['topic', 'create'], [name])}`
    throw new MoldauError('ERR_UNKNOWN_NAME', `${error.message} (${advice})`, { cause: error })
  })
  if (partition !== undefined) for (const each of topics) partitionOf(each, partition)
  return topics
}

async function writeInput(
  target: Target,
  source: Source,
  topic: string | null,
  flags: Flags,
  signal: AbortSignal
): Promise<void> {
  if (flags.file === undefined && process.stdin.isTTY && process.stderr.isTTY)
    note(`type one record per line; press ${FINISH_KEY} to finish`)
  if (flags.keySeparator === ',' || flags.keySeparator === ';')
    hint('a header and quotes are stored as they are; for CSV, use --csv --key-field NAME')
  const input = await openInput(source, flags, signal).catch(error => {
    if (signal.aborted) return null
    throw located(error, null, target.writer)
  })
  if (input === null) return
  if (!('entries' in input)) return await writeLines(target, input, parserFor(topic, flags), flags)
  await writeDocument(target, input, completer(topic, flags), signal).finally(input.close)
}

/** Reads and converts every entry twice, so that memory does not grow with the input. */
async function writeDocument(
  { writer, encode, checkExpiry }: Target,
  document: Document,
  complete: Complete,
  signal: AbortSignal
): Promise<void> {
  const progress = new Progress(seconds => progressText(writer.acknowledged, null, seconds))
  let current: number | null = null
  try {
    for (const pass of ['check', 'write']) {
      for await (const { number, parse } of document.entries()) {
        if (number % ENTRIES_PER_TURN === 0) await setImmediate()
        if (signal.aborted) break
        current = number
        const record = encode(complete(parse()))
        if (pass === 'write') await writer.write({ ...record, origin: number })
        else await checkExpiry(record.topic, record.timestamp)
        current = null
      }
      if (signal.aborted) break
    }
    await writer.flush()
  } catch (error) {
    if (signal.aborted && error === signal.reason) return await writer.flush()
    await writer.flush().catch(() => {})
    const at = error instanceof RefusedRecord ? (error.origin ?? current) : current
    throw located(error, at === null ? null : `${document.unit} ${at}`, writer)
  } finally {
    progress.stop()
  }
}

/** Adds the place in the input to a failure, and how much was written. */
function located(error: unknown, place: string | null, { acknowledged }: RecordWriter): unknown {
  if (!isFailure(error)) return error
  const message = `${error.message}; ${recordsText(acknowledged)} acknowledged`
  return new MoldauError(error.code, place === null ? message : `${place}: ${message}`, { cause: error })
}

async function writeLines(
  { writer, encode, checkExpiry }: Target,
  chunks: Lines,
  parse: LineParser,
  flags: Flags
): Promise<void> {
  const input = process.stdin as ReadStream & { readonly bytesRead: number }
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
    for await (const lines of chunks) {
      for (const line of lines) {
        number++
        if (number === 1 && line.length === 1 && line.toString() === '[')
          note('moldau: warning: each line is a record; for a JSON array, use --json')
        const record = isJson && isBlank(line) ? null : parse(line)
        if (record === null) continue
        if (flags.json) await checkExpiry(record.topic, record.timestamp)
        await writer.write({ ...encode(record), origin: number })
      }
    }
    await writer.flush()
  } catch (error) {
    // After an invalid line, `flush` still writes the records of the preceding lines. After a refused record, `flush`
    // waits for the requests in flight.
    await writer.flush().catch(() => {})
    const at = error instanceof RefusedRecord ? (error.origin ?? number) : Math.max(1, number)
    throw located(error, `line ${at}`, writer)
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
  if (flags.json) {
    const asJson = encodedSides(flags)
    const complete = completer(topic, flags)
    return line => complete(parseJsonLine(line, asJson))
  }
  const same = { topic: topic as string, ...sameForAll(flags) }
  if (flags.keySeparator === undefined) return value => ({ ...same, value })
  const separator = Buffer.from(flags.keySeparator.replaceAll('\\t', '\t'))
  return line => {
    const at = line.indexOf(separator)
    if (at < 0 && isBlank(line)) return null
    if (at < 0) throw new MoldauError('ERR_INVALID_RECORD', `it has no '${flags.keySeparator}' after the key`)
    return { ...same, key: line.subarray(0, at), value: line.subarray(at + separator.length) }
  }
}

/** Returns a function that adds what the command line says to a record of the input. */
function completer(topic: string | null, flags: Flags): Complete {
  if (flags.csv) {
    const same = { topic: topic as string, ...sameForAll(flags) }
    return ({ key, value }) => ({ ...same, key: key ?? same.key, value })
  }
  const { samePartitions, partition: fixed } = flags
  const warnOfId = copiedIdWarning(flags)
  return ({ topic: named, partition, ...record }) => {
    const target = topic ?? named
    if (target === null)
      throw new MoldauError('ERR_INVALID_RECORD', 'the line names no topic, and the command was called without TOPIC')
    warnOfId(record)
    return { ...record, topic: target, partition: fixed ?? (samePartitions ? partition : null) }
  }
}
