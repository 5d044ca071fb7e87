// moldau consume: prints the records of topics from a given offset or time. It follows new records or stops at the
// current end, and it can read as a member of a group.
import { type Command, Option } from 'commander'
import pc from 'picocolors'
import type { LogRecord } from '../../../protocol/records/records.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import type { Search } from '../../admin/replay-plan.ts'
import { FILTERS_HELP, Filter } from '../../records/filter/filter.ts'
import { FORMS, type Forms, inForms, sidesWithoutForm } from '../../records/forms.ts'
import {
  jsonFormat,
  PLACEHOLDERS,
  parseFormat,
  type RecordFormat,
  terminalFormat,
  valueFormat
} from '../../records/record-format.ts'
import { GroupMember } from '../../remote/group-member.ts'
import { type LateRecord, lateWarning } from '../../remote/late-records.ts'
import { parsePartitions } from '../../remote/places.ts'
import { type ReadOptions, type ReadRecords, readSpans, type Span } from '../../remote/reader.ts'
import type { Remote } from '../../remote/remote.ts'
import { type RangeOptions, spansOf } from '../../remote/spans.ts'
import { type Isolation, partitionOf, topicsOf } from '../../remote/topics.ts'
import { DECODE_NOTHING, type Decodings, RecordDecoder } from '../../schemas/decoder.ts'
import { withConnection, withRemote } from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { Output } from '../base/output.ts'
import { hint, note, printableJson } from '../base/print.ts'
import {
  checkRangeFlags,
  exactOption,
  latenessOption,
  noExactOption,
  noteWarnings,
  openTransactionsOption,
  PLACES_HELP,
  parseCount,
  parsed,
  parsedList,
  parsePlaceOf
} from '../base/record-flags.ts'
import { type RegistryFlags, registryFor, withRegistryFlag } from '../base/registry-flags.ts'
import { readAsMember } from './consume-group.ts'
import { addFilter, FilterReport } from './filter-flags.ts'

interface Flags extends RegistryFlags, Forms, Partial<RangeOptions> {
  readonly decode?: boolean
  readonly exit?: boolean
  readonly partition?: readonly number[]
  readonly number?: number
  readonly group?: string
  readonly filter?: readonly string[]
  readonly format?: RecordFormat
  readonly output?: 'text' | 'json'
  readonly isolation: Isolation
}

const HEX_BYTES = 32
/** How many different reasons are printed for keys and values that were not decoded. */
const PROBLEMS_NOTED = 5

const HELP = `
${PLACES_HELP}

${FILTERS_HELP}

On a terminal, each record is a line with its partition and offset (0@42), time,
key, value and headers. Into a pipe or a file, only the value is written, with a
line break. -o json writes all details as JSON lines, which
'moldau produce --json' reads back unchanged.

Keys and values with a schema id (Avro, Protobuf, JSON Schema) are shown as
JSON on a terminal, and elsewhere with --decode. JSON lines keep the bytes, and
get decodedKey and decodedValue. Filters always see the decoded fields.

With --group, reading starts at the group's committed offsets. --from applies to
partitions where it has none.

Examples:
  moldau consume orders                    new records, until Ctrl-C
  moldau consume orders --from -10 --exit  the last 10 of each partition
  moldau consume orders --from 2h --filter key=customer-1
  moldau consume totals --exit --key-as uuid --value-as int64 --filter 'value>9'
  moldau consume orders --exit -o json > orders.jsonl`

export function define(command: Command): void {
  withRegistryFlag(withConnection(command))
    .argument('<TOPIC...>')
    .option(
      '--from <PLACE>',
      'where to start (default: the end; with --to or --exit: the start)',
      parsePlaceOf('--from')
    )
    .option('--to <PLACE>', 'stop before this offset or time', parsePlaceOf('--to'))
    .addOption(exactOption().conflicts('group'))
    .addOption(noExactOption())
    .addOption(latenessOption())
    .addOption(openTransactionsOption())
    .option('--exit', 'exit after the last record that exists when the command starts')
    .option('-p, --partition <N>', 'only this partition; 0,2 for several', parsedList('--partition', parsePartitions))
    .option('-n, --number <N>', 'exit after this number of records', parsed('--number', parseCount))
    .option('-g, --group <GROUP>', 'read as a member of this group, from its offsets, and commit what was printed')
    .option('--filter <FILTER>', 'only records that match, such as key=customer-1; may be repeated', addFilter)
    .option('--decode', 'show keys and values with a schema id as JSON (default: on a terminal)')
    .option('--no-decode', 'show raw keys and values, even on a terminal')
    .addOption(new Option('--key-as <FORM>', 'show and filter keys in this format').choices(FORMS))
    .addOption(new Option('--value-as <FORM>', 'show and filter values in this format').choices(FORMS))
    .addOption(
      new Option('--format <FORMAT>', PLACEHOLDERS)
        .argParser(parsed('--format', text => parseFormat(text, process.stdout.isTTY)))
        .conflicts('output')
    )
    .addOption(new Option('-o, --output <FORMAT>', 'text, or json for JSON lines').choices(['text', 'json']))
    .addOption(
      new Option('--isolation <LEVEL>', 'read_uncommitted also prints records of open and aborted transactions')
        .choices(['read_committed', 'read_uncommitted'])
        .default('read_committed')
    )
    .addHelpText('after', HELP)
    .action((topics: readonly string[], flags: Flags) => {
      if (flags.group !== undefined && flags.partition !== undefined) {
        command.error('error: --partition cannot be used with --group: the group assigns the partitions')
      }
      checkRangeFlags(flags)
      return consume([...new Set(topics)], flags)
    })
}

async function consume(topics: readonly string[], flags: Flags): Promise<void> {
  const interrupt = interrupts()
  const output = new Output()
  const signal = AbortSignal.any([interrupt.signal, output.closed])
  const isEndless = flags.exit !== true && flags.to === undefined
  const filter = new Filter(flags.filter ?? [])
  const report = new FilterReport(filter)
  const afterRead = (): void => {
    if (isEndless) report.printNotes()
  }
  const printed = await withRemote(flags, async remote => {
    const search = { filter, decoder: new RecordDecoder(await registryFor(remote, flags)) }
    const selection = { ...flags, ...search, decode: flags.decode ?? process.stdout.isTTY === true, afterRead }
    const printer = new Printer(output, formatOf(flags, topics), selection, signal)
    const { spans, onEarlier } = await chosenSpans(remote, topics, flags)
    if (isEndless) {
      const older = flags.from === undefined && flags.group === undefined ? '; --from start prints old records' : ''
      hint(`waiting for new records${older} (Ctrl-C ends)`)
    }
    const options = { isolation: flags.isolation, signal, onGap: noteGap, onEarlier }
    if (flags.group === undefined) await printSpans(remote, spans, options, printer)
    else {
      const member = await GroupMember.open(remote, flags.group, topics)
      await readAsMember(remote, member, { spans, isEndless, ...options }, printer)
    }
    return printer.printed
  })
  if (interrupt.exitCode !== null) {
    // Exits explicitly, because unread output in a pipe would keep the process running. If the command reads without a
    // limit, the exit code is 0, because Ctrl-C is the normal way to stop it.
    process.exit(isEndless && flags.number === undefined ? 0 : interrupt.exitCode)
  }
  if (!isEndless && !signal.aborted) report.printNotes()
  if (!isEndless && printed === 0) hint('no records there')
}

async function printSpans(
  remote: Remote,
  spans: readonly Span[],
  options: ReadOptions,
  printer: Printer
): Promise<void> {
  for await (const read of readSpans(remote, spans, options)) {
    if (!(await printer.print(read))) return
  }
}

const terminalJsonFormat: RecordFormat = (...record) => {
  return [Buffer.from(printableJson(Buffer.concat(jsonFormat(...record)).toString()))]
}

function formatOf({ format, output }: Flags, topics: readonly string[]): RecordFormat {
  if (format !== undefined) return format
  if (output === 'json') return process.stdout.isTTY ? terminalJsonFormat : jsonFormat
  return process.stdout.isTTY ? terminalFormat(pc, topics.length > 1) : valueFormat
}

async function chosenSpans(
  remote: Remote,
  topics: readonly string[],
  flags: Flags
): Promise<{ readonly spans: readonly Span[] } & Pick<ReadOptions, 'onEarlier'>> {
  const found = await topicsOf(remote, topics)
  const partitions = found.flatMap(topic => {
    const numbers = flags.partition ?? topic.partitions.map(each => each.partition)
    return [...new Set(numbers)].map(number => {
      return { topic: topic.name, partition: partitionOf(topic, number).partition }
    })
  })
  const isBounded = flags.exit === true || flags.to !== undefined
  const { spans, warnings, shortening, watchesLate } = await spansOf(remote, partitions, {
    ...flags,
    from: flags.from ?? { kind: isBounded ? 'start' : 'end' },
    // A group would commit the records that a time leaves out.
    exact: flags.group === undefined ? flags.exact : false,
    // The records of open transactions count as new ones.
    openTransactions: isBounded ? flags.openTransactions : 'stop'
  })
  noteWarnings(isBounded && shortening !== null ? [...warnings, shortening] : warnings)
  if (isBounded) return { spans }
  let isWatching = watchesLate
  const onEarlier = (late: LateRecord): void => {
    if (isWatching) noteWarnings([lateWarning(late)])
    isWatching = false
  }
  return { spans: spans.map(each => ({ ...each, to: null, log: undefined })), onEarlier }
}

function noteGap({
  topic,
  partition,
  from,
  to
}: TopicPartition & { readonly from: Offset; readonly to: Offset }): void {
  note(
    `moldau: topic ${topic}, partition ${partition}: offsets ${from} to ${to - 1} were deleted before they were read`
  )
}

interface Selection extends Forms, Search, Pick<Flags, 'number' | 'output'> {
  /** Whether what a schema has decoded is printed. */
  readonly decode: boolean
  readonly afterRead: () => void
}

/** Prints the records that match, up to the limit. */
export class Printer {
  readonly #output: Output
  readonly #format: RecordFormat
  readonly #selection: Selection
  readonly #misfits = new Set<string>()
  readonly #problems = new Set<string>()
  readonly #limit: number
  readonly #signal: AbortSignal
  /** Called when the operating system has accepted printed records. `nextOffset` is the offset after these records. */
  onPrinted: (topic: string, partition: number, nextOffset: Offset) => void = () => {}
  printed = 0

  constructor(output: Output, format: RecordFormat, selection: Selection, signal: AbortSignal) {
    this.#output = output
    this.#format = format
    this.#selection = selection
    this.#limit = selection.number ?? Number.POSITIVE_INFINITY
    this.#signal = signal
  }

  /** Resolves with false when no more records are wanted. */
  async print({ topic, partition, records, nextOffset }: ReadRecords): Promise<boolean> {
    const { filter, decoder, decode: isDecoding } = this.#selection
    const isNeeded = isDecoding || !filter.isEmpty
    const decode = isNeeded ? await decoder.prepare(topic, records, sidesWithoutForm(this.#selection)) : DECODE_NOTHING
    for (const record of records) {
      const decodings = decode(record)
      if (!filter.matches(inForms(record, this.#selection), partition, decodings)) continue
      const isFull = this.#output.add(this.#formatted(topic, partition, this.#shown(record, partition), decodings))
      this.printed++
      const isLast = this.printed >= this.#limit
      if (!isFull && !isLast) continue
      if (!(await this.#output.flush(this.#signal))) return false
      this.onPrinted(topic, partition, record.offset + 1)
      if (isLast) return false
    }
    if (!(await this.#output.flush(this.#signal))) return false
    this.onPrinted(topic, partition, nextOffset)
    this.#selection.afterRead()
    return true
  }

  #formatted(topic: string, partition: number, record: LogRecord, decodings: Decodings): readonly Uint8Array[] {
    if (!this.#selection.decode) return this.#format(topic, partition, record)
    const [key, value] = (['key', 'value'] as const).map(side => {
      const { json, problem } = decodings(side) ?? {}
      if (problem !== undefined && !this.#problems.has(problem) && this.#problems.size < PROBLEMS_NOTED) {
        const last = this.#problems.add(problem).size === PROBLEMS_NOTED ? '; further reasons are not printed' : ''
        note(`moldau: the ${side} at ${partition}@${record.offset} is shown as it is stored: ${problem}${last}`)
      }
      return json === undefined ? record[side] : Buffer.from(json)
    })
    if (this.#selection.output === 'json') return this.#format(topic, partition, record, decodings)
    const { offset, timestamp, headers } = record
    return this.#format(topic, partition, { offset, timestamp, headers, key: key ?? null, value: value ?? null })
  }

  /** Bytes that do not fit their form are not printed as they are, because the text 12 would look like the number. */
  #shown(record: LogRecord, partition: number): LogRecord {
    return inForms(record, this.#selection, (bytes, why, part) => {
      if (!this.#misfits.has(part))
        note(`moldau: the ${part} at ${partition}@${record.offset} is ${why}; such ${part}s are shown in brackets`)
      this.#misfits.add(part)
      const hex = `${bytes.toString('hex', 0, HEX_BYTES)}${bytes.length > HEX_BYTES ? '…' : ''}`
      return Buffer.from(`(${why}${hex === '' ? '' : `; hex ${hex}`})`)
    })
  }
}
