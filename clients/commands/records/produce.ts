// moldau produce: writes records from standard input or a file, and prints how many the cluster has acknowledged.

import { setImmediate } from 'node:timers/promises'
import type { ReadStream } from 'node:tty'
import { type Command, Option } from 'commander'
import { decodeText } from '../../../broker/config/sources/file-text.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { CODECS, type Codec } from '../../../protocol/records/batch.ts'
import type { RecordHeader } from '../../../protocol/records/records.ts'
import { readInputFile } from '../../operations/input-file.ts'
import type { Document } from '../../operations/records/document.ts'
import { parseJsonLine, type TypedRecord } from '../../operations/records/json-line.ts'
import { isBlank } from '../../operations/records/lines.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { together } from '../../operations/requests/together.ts'
import { checkWritable, partitionOf, type TopicInfo, topicsOf } from '../../operations/requests/topics.ts'
import { type OutgoingRecord, RecordWriter, RefusedRecord } from '../../operations/requests/writer.ts'
import { commandText } from '../../operations/shell-command.ts'
import { withAnyBroker, withConnection } from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { hint, note } from '../base/print.ts'
import { Progress, progressText, recordsText } from '../base/progress.ts'
import { parsed, parsedList } from '../base/record-flags.ts'
import { type CheckFlags, type CheckRecord, recordCheck, withCheckFlags } from './produce-checks.ts'
import {
  checkDocumentFlags,
  type OpenLines,
  openDocumentFile,
  openInput,
  type Source,
  sizeOfInput,
  withDocumentFlags
} from './produce-input.ts'
import { type EncodeRecord, encodedSides, recordEncoder, withSchemaFlags } from './produce-schemas.ts'

interface Flags extends CheckFlags {
  readonly key?: string
  readonly keySeparator?: string
  readonly header?: readonly RecordHeader[]
  readonly partition?: number
  readonly samePartitions?: boolean
  readonly compression: Codec
}

/** Returns null for a line that is skipped. */
type LineParser = (line: Buffer) => TypedRecord | null
type Complete = (record: TypedRecord) => OutgoingRecord

interface Target {
  readonly writer: RecordWriter
  readonly encode: EncodeRecord
  readonly complete: Complete
  readonly check: CheckRecord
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
  withCheckFlags(withSchemaFlags(withDocumentFlags(command)))
    .addHelpText('after', HELP)
    .action((topic: string | undefined, flags: Flags) => {
      checkDocumentFlags(flags)
      if (flags.newTimestamps && !flags.json) command.error('error: --new-timestamps needs --json')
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
  const acknowledged = await withAnyBroker(flags, async remote => {
    if (topic !== null) checkWritable(topic)
    const [described, writer] = await together([
      checkedTopics(remote, topic, flags.partition),
      RecordWriter.open(remote, { compression: flags.compression })
    ])
    writer.learnTopics(described)
    const hasSchema = topic !== null && encodedSides(flags).length > 0
    const encode: EncodeRecord = hasSchema ? await recordEncoder(remote, topic, flags) : record => record
    const target = { writer, encode, complete: completer(topic, flags), check: await recordCheck(remote, flags) }
    if (!Buffer.isBuffer(source)) await writeInput(target, source, flags, interrupt.signal)
    else {
      const value = flags.schema === undefined ? source : Buffer.from(decodeText(source, `--file ${flags.file}`))
      const record = bareRecord(null, value)
      await target.check(topic as string, record)
      await writer.write(encode(target.complete(record)))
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

async function writeInput(target: Target, source: Source, flags: Flags, signal: AbortSignal): Promise<void> {
  if (flags.file === undefined && process.stdin.isTTY && process.stderr.isTTY)
    note(`type one record per line; press ${FINISH_KEY} to finish`)
  if (flags.keySeparator === ',' || flags.keySeparator === ';')
    hint('a header and quotes are stored as they are; for CSV, use --csv --key-field NAME')
  const input = await openInput(source, flags, signal).catch(error => {
    if (signal.aborted) return null
    throw located(error, null, target.writer)
  })
  if (input === null) return
  const writing = 'entries' in input ? writeDocument(target, input, signal) : writeLines(target, input, flags)
  await writing.finally(() => input.close?.())
}

/** Reads and converts every entry twice, so that memory does not grow with the input. */
async function writeDocument(
  { writer, encode, complete, check }: Target,
  document: Document,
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
        const typed = parse()
        const record = encode(complete(typed))
        if (pass === 'write') await writer.write(record, number)
        else await check(record.topic, typed)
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
function located(error: unknown, place: string | null, { acknowledged }: RecordWriter, kept?: string): unknown {
  if (!isFailure(error)) return error
  const message = `${error.message}; ${kept === undefined ? '' : `${kept}; `}${recordsText(acknowledged)} acknowledged`
  return new MoldauError(error.code, place === null ? message : `${place}: ${message}`, { cause: error })
}

/** Returns the number of lines that have passed. It ends at an invalid line, as the writing will. */
async function checkAhead({ writer, complete, check }: Target, opened: OpenLines, parse: LineParser): Promise<number> {
  let passed = 0
  let isChecking = false
  try {
    for await (const lines of opened.ahead ?? []) {
      for (const line of lines) {
        const typed = parse(line)
        if (typed !== null) {
          const { topic } = complete(typed)
          isChecking = true
          await check(topic, typed)
          isChecking = false
        }
        passed++
      }
    }
  } catch (error) {
    if (isChecking || !isFailure(error)) throw located(error, `line ${passed + 1}`, writer, await opened.keep?.(0))
  }
  return passed
}

async function writeLines(target: Target, opened: OpenLines, flags: Flags): Promise<void> {
  const { writer, encode, complete, check } = target
  const parse = parserFor(flags)
  const checked = await checkAhead(target, opened, parserFor(flags, true))
  const input = process.stdin as ReadStream & { readonly bytesRead: number }
  const size = sizeOfInput()
  let number = 0
  const sent = { records: 0, lines: 0 }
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
    for await (const lines of opened.lines) {
      for (const line of lines) {
        number++
        if (number === 1 && line.length === 1 && line.toString() === '[')
          throw new MoldauError('ERR_INVALID_RECORD', 'it begins a JSON array, which needs --json')
        const typed = parse(line)
        if (typed === null) continue
        const record = complete(typed)
        const checking = number > checked ? check(record.topic, typed) : undefined
        if (checking !== undefined) await checking
        await writer.write(encode(record), number)
        sent.records++
        sent.lines = number
      }
    }
    await writer.flush()
  } catch (error) {
    // After an invalid line, `flush` still writes the records of the preceding lines. After a refused record, `flush`
    // waits for the requests in flight.
    await writer.flush().catch(() => {})
    const at = error instanceof RefusedRecord ? (error.origin ?? number) : Math.max(1, number)
    // Partitions fail independently, so after a failed request any line may be unwritten.
    const written = writer.acknowledged === sent.records ? sent.lines : 0
    throw located(error, `line ${at}`, writer, await opened.keep?.(written))
  } finally {
    progress.stop()
  }
}

function bareRecord(key: Buffer | null, value: Buffer): TypedRecord {
  return { topic: null, partition: null, timestamp: null, key, value, headers: [] }
}

function parserFor(flags: Flags, isForCheck = false): LineParser {
  const asJson = encodedSides(flags)
  if (flags.json) return line => (isBlank(line) ? null : parseJsonLine(line, asJson, isForCheck))
  const hasJsonValues = flags.schema !== undefined
  if (flags.keySeparator === undefined) return line => (hasJsonValues && isBlank(line) ? null : bareRecord(null, line))
  const separator = Buffer.from(flags.keySeparator.replaceAll('\\t', '\t'))
  return line => {
    const at = line.indexOf(separator)
    if ((at < 0 || hasJsonValues) && isBlank(line)) return null
    if (at < 0) throw new MoldauError('ERR_INVALID_RECORD', `it has no '${flags.keySeparator}' after the key`)
    return bareRecord(line.subarray(0, at), line.subarray(at + separator.length))
  }
}

/** Returns a function that adds what the command line says to a record of the input. */
function completer(topic: string | null, flags: Flags): Complete {
  const commonKey = flags.key === undefined ? null : Buffer.from(flags.key)
  return ({ topic: named, partition, timestamp, key, value, headers }) => {
    const target = topic ?? named
    if (target === null)
      throw new MoldauError('ERR_INVALID_RECORD', 'the line names no topic, and the command was called without TOPIC')
    return {
      topic: target,
      partition: flags.partition ?? (flags.samePartitions ? partition : null),
      timestamp: flags.newTimestamps ? null : timestamp,
      key: key ?? commonKey,
      value,
      headers: flags.header ?? headers
    }
  }
}
