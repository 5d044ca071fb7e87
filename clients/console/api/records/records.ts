// Reads the records of a topic for the page: a search in one direction, new records as they arrive, one record.

import { MoldauError } from '../../../../protocol/failure.ts'
import type { LogRecord } from '../../../../protocol/records/records.ts'
import type { Offset, TopicPartition } from '../../../../protocol/types.ts'
import type { Search } from '../../../admin/replay-plan.ts'
import { type Bounds, type OpenTransactions, timeFactsOf } from '../../../ranges.ts'
import type { Filter } from '../../../records/filter/filter.ts'
import { type Forms, inForms, sidesWithoutForm } from '../../../records/forms.ts'
import { boundsOf, lookupsOf, parsePlace } from '../../../remote/places.ts'
import { readSpans, type Span } from '../../../remote/reader.ts'
import type { Remote } from '../../../remote/remote.ts'
import { deletionWarnings, spansOf } from '../../../remote/spans.ts'
import { type Isolation, partitionOf, topicsOf } from '../../../remote/topics.ts'
import type { RecordDecoder } from '../../../schemas/decoder.ts'
import { type FieldColumn, parseColumns } from '../../contract/columns.ts'
import type { RecordPage, RecordView } from '../../contract/contract.ts'
import { cursorText, parseCursor } from './cursor.ts'
import { filterOf } from './filters.ts'
import { LISTED_BYTES, recordView } from './record-view.ts'
import { type Order, type Range, type Read, search, sizeOf } from './search.ts'

/** Which records a request asks for, and how they are shown. */
export interface Selection extends Forms {
  readonly partitions?: readonly number[]
  readonly filters?: readonly string[]
  /** The bytes of a key in base64, or PARTITION@OFFSET of a record that has the key. */
  readonly key?: string
  readonly columns?: string
}

export interface RecordQuery extends Selection {
  readonly from?: string
  readonly to?: string
  readonly exact?: boolean
  readonly order?: Order
  readonly limit?: number
  readonly cursor?: string
}

const ISOLATION = 'read_committed'
/** The page shows an error instead of waiting for an object store that is down. */
export const READING = { isolation: ISOLATION, storageWaitMs: 1000 } as const
const LIMIT = 50
/** How many offsets of each partition a search reads in its first step. PAGE_BLOCK applies without a filter, and
 *  FILTERED_BLOCK with a filter. PAGE_BLOCK is small, because records may be large. */
const PAGE_BLOCK = 16
const FILTERED_BLOCK = 4096
/** One request searches for about this long. The page then shows the progress and sends another request. */
export const SEARCH_MS = 500

/** Without `from`, the search begins with the newest records; otherwise at `from`. */
export async function findRecords(
  remote: Remote,
  decoder: RecordDecoder,
  topic: string,
  query: RecordQuery
): Promise<RecordPage> {
  const { limit = LIMIT } = query
  const wanted = await wantedBy(remote, decoder, topic, query)
  const { filter } = wanted
  const known =
    query.cursor === undefined
      ? await firstRanges(remote, topic, query)
      : { ...parseCursor(query.cursor), warnings: [] }
  const { order, block, ranges, warnings } = known
  const withTimes = await timeSelection(remote, topic, ranges)
  const endMs = performance.now() + SEARCH_MS
  const isTimeUp = (): boolean => performance.now() > endMs
  // The match after the limit tells where the next request continues. Further ones would be prepared in vain.
  const keep: Keep = matches => (order === 'oldest' ? matches.slice(0, limit + 1) : matches.slice(-limit - 1))
  const result = await search(ranges, {
    order,
    limit,
    isTimeUp,
    block,
    read: asked =>
      readRanges(remote, topic, asked.map(withTimes), wanted, order === 'oldest' ? isTimeUp : () => false, keep)
  })
  const { found, rest } = result
  return {
    records: [...found],
    cursor: rest.length === 0 ? null : cursorText({ order, block: result.block, ranges: rest.map(withTimes) }),
    searched: result.searched,
    left: sizeOf(rest),
    skipped: 0,
    ...(warnings.length > 0 && { warnings }),
    ...notesOf(filter)
  }
}

export function notesOf(filter: Filter): Pick<RecordPage, 'notes'> {
  return filter.hasRead ? { notes: [...filter.notes()] } : {}
}

/** A person waits for a search, so by default it reports an open transaction instead of waiting for it. */
export async function firstRanges(
  remote: Remote,
  topic: string,
  query: RecordQuery,
  openTransactions: OpenTransactions = 'stop'
) {
  const { from, to } = query
  const order = query.order ?? (from === undefined ? 'newest' : 'oldest')
  const { spans, deleted, warnings, shortening } = await spansOf(
    remote,
    await ledPartitions(remote, topic, query.partitions),
    {
      from: parsePlace(from ?? 'start'),
      to: parsePlace(to ?? 'end'),
      openTransactions,
      exact: query.exact,
      isHttp: true
    }
  )
  return {
    order,
    // A filtered search reads larger blocks, because few records are expected to match.
    block: isNarrowed(query) ? FILTERED_BLOCK : PAGE_BLOCK,
    ranges: spans
      .filter(each => each.from < each.to)
      .map(({ partition, from, to, times }): Range => ({ partition, from, to, times })),
    deleted,
    warnings: [...deletionWarnings(deleted), ...warnings, ...(shortening === null ? [] : [shortening])]
  }
}

/** Gives a part of the ranges their times, and the offsets that need not be read. A cursor has no room for those. */
export async function timeSelection(remote: Remote, topic: string, ranges: readonly Range[]) {
  const times = ranges[0]?.times
  const partitions = [...new Set(ranges.map(each => each.partition))].map(partition => ({ topic, partition }))
  const facts = times ? await timeFactsOf(partitions, times, lookupsOf(remote)) : []
  const skipped = new Map(partitions.map(({ partition }, index) => [partition, facts[index]?.skipped]))
  return (part: Range): Range & Pick<Span, 'skipped'> => ({ ...part, times, skipped: skipped.get(part.partition) })
}

export const isNarrowed = ({ filters = [], key }: Selection): boolean => filters.length > 0 || key !== undefined

export async function boundsFor(
  remote: Remote,
  topic: string,
  partitions: readonly number[] | undefined,
  isolation: Isolation = ISOLATION
): Promise<readonly Bounds[]> {
  return await boundsOf(remote, await ledPartitions(remote, topic, partitions), isolation)
}

/** Partitions without a leader are left out, so that the remaining partitions can still be read. */
async function ledPartitions(
  remote: Remote,
  topic: string,
  partitions: readonly number[] | undefined
): Promise<TopicPartition[]> {
  const [info] = await topicsOf(remote, [topic])
  if (info === undefined) return []
  const chosen = partitions?.map(number => partitionOf(info, number)) ?? info.partitions
  const led = chosen.filter(each => each.leader >= 0)
  if (led.length === 0) {
    throw new MoldauError('ERR_REQUEST_FAILED', `topic ${topic}: no partition has a leader; start the missing brokers`)
  }
  return led.map(({ partition }) => ({ topic, partition }))
}

/** Which records are wanted, and in which forms. */
export interface Wanted extends Forms, Search {
  readonly key: Buffer | undefined
  readonly fields: readonly FieldColumn[]
}

/** Throws ERR_USAGE. */
export async function wantedBy(
  remote: Remote,
  decoder: RecordDecoder,
  topic: string,
  selection: Selection
): Promise<Wanted> {
  const { keyAs, valueAs, filters, columns, key } = selection
  return {
    keyAs,
    valueAs,
    decoder,
    filter: filterOf(filters),
    fields: parseColumns(columns),
    key: key === undefined ? undefined : await keyNamed(remote, topic, key)
  }
}

async function keyNamed(remote: Remote, topic: string, text: string): Promise<Buffer> {
  const [, partition, offset] = /^(\d{1,9})@(\d{1,15})$/.exec(text) ?? []
  if (partition === undefined) {
    const key = Buffer.from(text, 'base64')
    if (key.toString('base64') === text) return key
    throw new MoldauError(
      'ERR_USAGE',
      'invalid key; write its bytes in base64, or PARTITION@OFFSET of a record with it'
    )
  }
  const { key } = await oneRecord(remote, topic, Number(partition), Number(offset))
  if (key === null) throw new MoldauError('ERR_USAGE', `the record at ${text} has no key`)
  // A view would keep the whole response in memory.
  return Buffer.from(key)
}

/** Chooses the matches of one partition that are returned. */
type Keep = <T>(matches: T[]) => T[]

interface Progress {
  found: RecordView[]
  next: Offset
  first: number | null
  last: number | null
}

export async function readRanges(
  remote: Remote,
  topic: string,
  ranges: readonly Range[],
  wanted: Wanted,
  isTimeUp: () => boolean,
  keep: Keep = matches => matches
): Promise<readonly Read<RecordView>[]> {
  const progress = new Map<number, Progress>(
    ranges.map(({ partition, from }) => [partition, { found: [], next: from, first: null, last: null }])
  )
  const spans = ranges.map(each => ({ topic, ...each }))
  let isWhole = true
  for await (const { partition, records, nextOffset } of readSpans(remote, spans, { ...READING, key: wanted.key })) {
    const lane = progress.get(partition) as Progress
    const decode = await wanted.decoder.prepare(topic, records, sidesWithoutForm(wanted))
    const matches = records.filter(each => wanted.filter.matches(inForms(each, wanted), partition, decode(each)))
    const views = keep(matches).map(each =>
      recordView(partition, each, LISTED_BYTES, wanted, decode(each), wanted.fields)
    )
    lane.found = keep([...lane.found, ...views])
    lane.first ??= records[0]?.timestamp ?? null
    lane.last = records.at(-1)?.timestamp ?? lane.last
    lane.next = nextOffset
    isWhole = !isTimeUp()
    if (!isWhole) break
  }
  return ranges.map(({ partition, to }) => {
    const lane = progress.get(partition) as Progress
    return { partition, ...lane, next: isWhole ? to : Math.min(lane.next, to) }
  })
}

/** Fetches one record. Rejects if there is no record at the offset: the record was deleted or compacted away, or the
 *  offset belongs to a transaction marker. */
export async function oneRecord(remote: Remote, topic: string, partition: number, offset: Offset): Promise<LogRecord> {
  const [bounds] = await boundsFor(remote, topic, [partition])
  const where = `topic ${topic}, partition ${partition}, offset ${offset}`
  if (bounds === undefined || offset < bounds.start || offset >= bounds.end) {
    const has = bounds === undefined ? '' : `; the partition has the offsets ${bounds.start} to ${bounds.end - 1}`
    throw new MoldauError('ERR_UNKNOWN_NAME', `${where}: there is no such record${has}`)
  }
  for await (const { records } of readSpans(remote, [{ topic, partition, from: offset, to: offset + 1 }], READING)) {
    const [record] = records
    if (record !== undefined) return record
  }
  throw new MoldauError('ERR_UNKNOWN_NAME', `${where}: there is no record; compaction or a transaction removed it`)
}
