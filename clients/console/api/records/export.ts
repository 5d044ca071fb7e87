// The results of a search as the lines of a file, with whole keys and values. One request returns a part, so that the
// broker never holds the file. Each partition is read forwards, so the lines can be produced again in their order.
import { isUtf8 } from 'node:buffer'
import { MoldauError } from '../../../../protocol/failure.ts'
import { listed } from '../../../../protocol/listing.ts'
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { inForms, sidesWithoutForm } from '../../../operations/records/forms.ts'
import { jsonLineOf } from '../../../operations/records/json-line.ts'
import { readSpans } from '../../../operations/requests/reader.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { refuseDeleted } from '../../../operations/requests/spans.ts'
import { clusterIdOf, topicsOf } from '../../../operations/requests/topics.ts'
import type { RecordDecoder } from '../../../operations/schemas/decoder.ts'
import type { ExportPart } from '../../contract/contract.ts'
import { csvHeading, csvLine } from './csv.ts'
import { parseRange, rangeText } from './cursor.ts'
import {
  boundsFor,
  firstRanges,
  READING,
  type RecordQuery,
  SEARCH_MS,
  timeSelection,
  type Wanted,
  wantedBy
} from './records.ts'
import type { Range } from './search.ts'

interface ExportQuery extends RecordQuery {
  readonly format?: 'jsonl' | 'csv'
  readonly range?: readonly string[]
  readonly allowMissing?: boolean
}

const PART_LENGTH = 1024 * 1024
/** The heap of the console's thread is small, and holds several copies of a line. */
const RECORD_BYTES_MAX = 2 * 1024 * 1024
/** In JSON, a control character of a text takes up to this many bytes. */
const ESCAPE_BYTES = 6
/** A read for one key returns only with a match, so the time is also checked after this many offsets. */
const STEP = 100_000

export async function exportPart(
  remote: Remote,
  decoder: RecordDecoder,
  topic: string,
  query: ExportQuery
): Promise<ExportPart> {
  const wanted = await wantedBy(remote, decoder, topic, query)
  const { ranges, withoutLeader, deleted, warnings } = await rangesOf(remote, topic, query)
  const lines = new Lines(topic, wanted, query.format === 'csv')
  const rest: string[] = []
  for (const range of ranges.map(await timeSelection(remote, topic, ranges))) {
    let { from } = range
    while (from < range.to && !lines.isFull) {
      from = await lines.read(remote, { ...range, from, to: Math.min(range.to, from + STEP) })
    }
    if (from < range.to) rest.push(rangeText({ ...range, from }))
  }
  const { text, records, tooLarge } = lines
  const part = {
    heading: query.format === 'csv' ? csvHeading(wanted.fields) : '',
    text,
    records,
    rest,
    tooLarge,
    withoutLeader,
    deleted: [...deleted, ...lines.deleted],
    ...(warnings.length > 0 && { warnings })
  }
  if (!query.allowMissing) refuseIncomplete(part)
  return part
}

function refuseIncomplete({ deleted, tooLarge, withoutLeader }: ExportPart): void {
  const omissions = Object.entries({
    'deleted records': deleted,
    'records above 2 MiB': tooLarge,
    'partitions without a leader': withoutLeader.map(String)
  }).flatMap(([what, names]) => (names.length === 0 ? [] : `${what} (${listed(names)})`))
  if (omissions.length === 0) return
  throw new MoldauError(
    'ERR_OUT_OF_RANGE',
    `the export would lack ${omissions.join(' and ')}; allowMissing accepts that`
  )
}

async function rangesOf(remote: Remote, topic: string, query: ExportQuery) {
  const given = query.range?.map(parseRange)
  const partitions = given ? [...new Set(given.map(each => each.partition))] : query.partitions
  // A complete export waits for the outcome of open transactions, because committed records may follow them.
  const isolation = query.allowMissing ? 'read_committed' : 'read_uncommitted'
  const [info] = await topicsOf(remote, [topic])
  const bounds = new Map((await boundsFor(remote, topic, partitions, isolation)).map(each => [each.partition, each]))
  const asked = partitions ?? info?.partitions.map(each => each.partition) ?? []
  const first = given
    ? { ranges: given, deleted: [], warnings: [] }
    : await firstRanges(remote, topic, query, query.allowMissing ? 'stop' : 'wait')
  if (!query.allowMissing) refuseDeleted(first.deleted, 'allowMissing')
  // A read beyond the end would wait for new records.
  const ranges = first.ranges.flatMap(({ partition, from, to, times }) => {
    const found = bounds.get(partition)
    return found ? [{ partition, from: Math.max(from, found.start), to: Math.min(to, found.end), times }] : []
  })
  const deleted = first.ranges.flatMap(range => {
    const to = Math.min(range.to, bounds.get(range.partition)?.start ?? 0)
    return range.from < to ? [rangeText({ ...range, to, times: undefined })] : []
  })
  return { ranges, deleted, warnings: first.warnings, withoutLeader: asked.filter(each => !bounds.has(each)) }
}

class Lines {
  text = ''
  records = 0
  readonly tooLarge: string[] = []
  readonly deleted: string[] = []
  readonly #topic: string
  readonly #wanted: Wanted
  readonly #isCsv: boolean
  readonly #endMs = performance.now() + SEARCH_MS

  constructor(topic: string, wanted: Wanted, isCsv: boolean) {
    this.#topic = topic
    this.#wanted = wanted
    this.#isCsv = isCsv
  }

  get isFull(): boolean {
    return this.text.length >= PART_LENGTH || performance.now() > this.#endMs
  }

  /** Returns the offset at which reading has to continue. */
  async read(remote: Remote, range: Range): Promise<number> {
    const topic = this.#topic
    const wanted = this.#wanted
    const onGap = (gap: Range) => this.deleted.push(rangeText(gap))
    const reading = readSpans(remote, [{ topic, ...range }], { ...READING, key: wanted.key, onGap })
    for await (const { partition, records, nextOffset } of reading) {
      const decode = await wanted.decoder.prepare(topic, records, sidesWithoutForm(wanted))
      const labelsOf = await wanted.decoder.labels({ topic, cluster: clusterIdOf(remote) }, records)
      for (const record of records) {
        if (this.text.length >= PART_LENGTH) return record.offset
        const decodings = decode(record)
        const shown = inForms(record, wanted)
        if (!wanted.filter.matches(shown, partition, decodings)) continue
        if (isTooLarge(record)) {
          this.tooLarge.push(`${partition}@${record.offset}`)
          continue
        }
        this.text += this.#isCsv
          ? csvLine(partition, shown, decodings, wanted.fields)
          : `${jsonLineOf(topic, partition, record, decodings, labelsOf(record))}\n`
        this.records++
      }
      if (this.isFull) return Math.min(nextOffset, range.to)
    }
    return range.to
  }
}

/** Reads the bytes only if the lengths leave a doubt, because that takes longer than writing the line. */
function isTooLarge({ key, value, headers }: LogRecord): boolean {
  const exceeds = (sizeOf: (bytes: Buffer | null) => number): boolean =>
    headers.reduce((sum, each) => sum + each.key.length + sizeOf(each.value), sizeOf(key) + sizeOf(value)) >
    RECORD_BYTES_MAX
  return exceeds(bytes => ESCAPE_BYTES * (bytes?.length ?? 0)) && exceeds(escapedBytes)
}

function escapedBytes(bytes: Buffer | null): number {
  if (bytes === null) return 0
  if (bytes.length > RECORD_BYTES_MAX || !isUtf8(bytes)) return bytes.length
  return bytes.reduce((sum, byte) => sum + (byte < 0x20 ? ESCAPE_BYTES : 1), 0)
}
