// moldau consume: prints the records of topics from a given offset or time. It follows new records or stops at the
// current end, and it can read as a member of a group.
import { type Command, Option } from 'commander'
import pc from 'picocolors'
import type { LogRecord } from '../../../protocol/records/records.ts'
import type { Offset } from '../../../protocol/types.ts'
import { FILTERS_HELP, Filter } from '../../operations/records/filter/filter.ts'
import { FORMS, type Forms, inForms, sidesWithoutForm } from '../../operations/records/forms.ts'
import {
  jsonFormat,
  PLACEHOLDERS,
  parseFormat,
  type RecordFormat,
  terminalFormat,
  valueFormat
} from '../../operations/records/record-format.ts'
import type { Search } from '../../operations/replay-plan.ts'
import { GroupMember } from '../../operations/requests/group-member.ts'
import { parsePartitions } from '../../operations/requests/places.ts'
import { type ReadRecords, readSpans } from '../../operations/requests/reader.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { type RangeOptions, type Spans, spansOf } from '../../operations/requests/spans.ts'
import { clusterIdOf, type Isolation, partitionOf, topicsOf } from '../../operations/requests/topics.ts'
import {
  DECODE_NOTHING,
  type Decodings,
  type Labels,
  outageError,
  RecordDecoder
} from '../../operations/schemas/decoder.ts'
import { withAnyBroker, withConnection } from '../base/connection-flags.ts'
import type { Output } from '../base/output.ts'
import { hint, note, printableJson } from '../base/print.ts'
import {
  allowMissingOption,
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
import { type MemberOptions, readAsMember } from './consume-group.ts'
import { Delivery } from './delivery.ts'
import { addFilter, FilterReport } from './filter-flags.ts'

interface Flags extends RegistryFlags, Forms, Partial<RangeOptions> {
  readonly decode?: boolean
  readonly exit?: boolean
  readonly allowMissing?: boolean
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
partitions where it has none. With --exit, --to or -n, the offsets are committed
at the end, and only if all records were delivered.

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
    .addOption(allowMissingOption())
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
  const { group, isolation } = flags
  const isEndless = flags.exit !== true && flags.to === undefined
  const delivery = new Delivery({
    isBounded: !isEndless || flags.number !== undefined,
    allowsMissing: flags.allowMissing === true,
    remedy: '--allow-missing',
    group
  })
  const { output, signal, onGap } = delivery
  const filter = new Filter(flags.filter ?? [])
  const report = new FilterReport(filter)
  const afterRead = (): void => {
    if (isEndless) report.printNotes()
  }
  const printed = await withAnyBroker(flags, async remote => {
    const decoder = new RecordDecoder(await registryFor(remote, flags))
    const { spans, deleted } = await chosenSpans(remote, topics, flags, isEndless)
    const selection = { ...flags, filter, decoder, afterRead, cluster: clusterIdOf(remote) }
    const printer = new Printer(output, formatOf(flags, topics), selection, signal)
    if (group !== undefined) {
      const member = await GroupMember.open(remote, group, topics)
      await readAsMember(remote, member, { spans, deleted, isEndless, isolation, delivery, signal }, printer)
    } else {
      delivery.noteDeleted(deleted)
      const readsAddedPartitions = isEndless && flags.partition === undefined
      for await (const read of readSpans(remote, spans, { isolation, signal, onGap, readsAddedPartitions })) {
        if (!(await printer.print(read))) break
      }
    }
    return printer.printed
  })
  if (!isEndless && !signal.aborted) report.printNotes()
  delivery.end()
  if (!isEndless && !signal.aborted && printed === 0) hint('no records there')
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
  flags: Flags,
  isEndless: boolean
): Promise<Pick<MemberOptions, 'spans'> & Pick<Spans, 'deleted'>> {
  const found = await topicsOf(remote, topics)
  const partitions = found.flatMap(topic => {
    const numbers = flags.partition ?? topic.partitions.map(each => each.partition)
    return [...new Set(numbers)].map(number => {
      return { topic: topic.name, partition: partitionOf(topic, number).partition }
    })
  })
  remote.cluster.connectAhead(partitions, ['fetch'])
  const { spans, deleted, warnings, shortening } = await spansOf(remote, partitions, {
    ...flags,
    from: flags.from ?? { kind: isEndless ? 'end' : 'start' },
    // A group would commit the records that a time leaves out, and a new record may have any timestamp.
    exact: flags.group === undefined ? (flags.exact ?? (isEndless ? false : undefined)) : false,
    // The records of open transactions count as new ones.
    openTransactions: isEndless ? 'stop' : flags.openTransactions
  })
  noteWarnings(isEndless || shortening === null ? warnings : [...warnings, shortening])
  if (!isEndless) return { spans, deleted }
  const older = flags.from === undefined && flags.group === undefined ? '; --from start prints old records' : ''
  hint(`waiting for new records${older} (Ctrl-C ends)`)
  return { spans: spans.map(each => ({ ...each, to: null })), deleted }
}

interface Selection extends Forms, Search, Pick<Flags, 'number' | 'output' | 'decode'> {
  readonly cluster: string | null
  readonly afterRead: () => void
}

/** Prints the records that match, up to the limit. */
class Printer {
  readonly #output: Output
  readonly #format: RecordFormat
  readonly #selection: Selection
  readonly #misfits = new Set<string>()
  readonly #problems = new Set<string>()
  /** Whether what a schema has decoded is printed. */
  readonly #decodes: boolean
  readonly #limit: number
  readonly #signal: AbortSignal
  /** Called when the operating system has accepted printed records. `nextOffset` is the offset after these records. */
  onPrinted: (topic: string, partition: number, nextOffset: Offset) => void = () => {}
  printed = 0

  constructor(output: Output, format: RecordFormat, selection: Selection, signal: AbortSignal) {
    this.#output = output
    this.#format = format
    this.#selection = selection
    this.#decodes = selection.decode ?? process.stdout.isTTY === true
    this.#limit = selection.number ?? Number.POSITIVE_INFINITY
    this.#signal = signal
  }

  /** Resolves with false when no more records are wanted. */
  async print({ topic, partition, records, nextOffset }: ReadRecords): Promise<boolean> {
    const { filter, decoder, cluster, output } = this.#selection
    const sides = sidesWithoutForm(this.#selection)
    const isNeeded = this.#decodes || !filter.isEmpty
    const decode = isNeeded ? await decoder.prepare(topic, records, sides) : DECODE_NOTHING
    const labelsOf = output === 'json' ? await decoder.labels({ topic, cluster }, records, sides) : undefined
    for (const [index, record] of records.entries()) {
      const decodings = decode(record)
      if (!filter.matches(inForms(record, this.#selection), partition, decodings)) continue
      const shown = this.#shown(record, partition)
      const isFull = this.#output.add(this.#formatted(topic, partition, shown, decodings, labelsOf?.(record)))
      this.printed++
      const isLast = this.printed >= this.#limit
      if (!isFull && !isLast) continue
      if (!(await this.#output.flush(this.#signal))) return false
      // A transaction marker may follow. If the group stayed before it, its deletion would count as a missing record.
      this.onPrinted(topic, partition, records[index + 1]?.offset ?? nextOffset)
      if (isLast) return false
    }
    if (!(await this.#output.flush(this.#signal))) return false
    this.onPrinted(topic, partition, nextOffset)
    this.#selection.afterRead()
    return true
  }

  #formatted(
    topic: string,
    partition: number,
    record: LogRecord,
    decodings: Decodings,
    labels?: Labels
  ): readonly Uint8Array[] {
    if (!this.#decodes) return this.#format(topic, partition, record, undefined, labels)
    const [key, value] = (['key', 'value'] as const).map(side => {
      const { json, problem, isOutage } = decodings(side) ?? {}
      if (isOutage && this.#selection.decode) throw outageError(problem)
      if (problem !== undefined && !this.#problems.has(problem) && this.#problems.size < PROBLEMS_NOTED) {
        const last = this.#problems.add(problem).size === PROBLEMS_NOTED ? '; further reasons are not printed' : ''
        note(`moldau: the ${side} at ${partition}@${record.offset} is shown as it is stored: ${problem}${last}`)
      }
      return json === undefined ? record[side] : Buffer.from(json)
    })
    if (this.#selection.output === 'json') return this.#format(topic, partition, record, decodings, labels)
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
