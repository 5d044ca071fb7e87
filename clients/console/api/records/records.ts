// Reads the records of a topic for the page: a search in one direction, or one record.

import { MoldauError } from '../../../../protocol/failure.ts'
import { listed } from '../../../../protocol/listing.ts'
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { type Offset, type TimestampMs, type TopicPartition, ZERO_UUID } from '../../../../protocol/types.ts'
import {
  type Bounds,
  type DeletedRange,
  type OffsetRange,
  type OpenTransactions,
  timeFactsOf
} from '../../../operations/ranges.ts'
import type { Filter } from '../../../operations/records/filter/filter.ts'
import { type Forms, inForms, sidesWithoutForm } from '../../../operations/records/forms.ts'
import type { Search } from '../../../operations/replay-plan.ts'
import { boundsOf, lookupsOf, parsePlace } from '../../../operations/requests/places.ts'
import { readSpans, type Span } from '../../../operations/requests/reader.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { deletionWarnings, spansOf } from '../../../operations/requests/spans.ts'
import { type Isolation, partitionOf, type TopicInfo, topicsOf } from '../../../operations/requests/topics.ts'
import type { RecordDecoder } from '../../../operations/schemas/decoder.ts'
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
  const topicId = await topicIdOf(remote, topic)
  const { order, block, ranges, warnings } =
    query.cursor === undefined ? await firstPosition(remote, topic, query) : laterPosition(query.cursor, topic, topicId)
  const withTimes = await timeSelection(remote, topic, ranges)
  const endMs = performance.now() + SEARCH_MS
  const isTimeUp = (): boolean => performance.now() > endMs
  // The match after the limit tells where the next request continues. Further ones would be prepared in vain.
  const keep = keeping(order, limit + 1)
  const deleted: DeletedRange[] = []
  const read = async (asked: readonly Range[]) => {
    const stops = order === 'oldest' ? isTimeUp : () => false
    const parts = await readRanges(remote, topic, asked.map(withTimes), wanted, stops, keep)
    deleted.push(...parts.flatMap(each => each.deleted))
    return parts
  }
  const result = await search(ranges, { order, limit, isTimeUp, block, read })
  const { found, rest } = result
  // Blocks that grew with each page would soon hold thousands of records of every partition.
  const nextBlock = found.length === limit ? block : result.block
  const all = [...warnings, ...deletionWarnings(deleted)]
  return {
    records: [...found],
    cursor: rest.length === 0 ? null : cursorText({ order, block: nextBlock, ranges: rest.map(withTimes), topicId }),
    searched: result.searched,
    left: sizeOf(rest),
    skipped: 0,
    ...(all.length > 0 && { warnings: all }),
    ...notesOf(filter)
  }
}

async function firstPosition(remote: Remote, topic: string, query: RecordQuery) {
  const { warnings, withoutLeader, isEmptied, ...position } = await firstRanges(remote, topic, query)
  const emptied = isEmptied ? ['the records that were written have been deleted'] : []
  return { ...position, warnings: [...leaderWarnings(withoutLeader), ...warnings, ...emptied] }
}

function laterPosition(cursor: string, topic: string, topicId: string) {
  const position = parseCursor(cursor)
  if ((position.topicId ?? topicId) === topicId) return { ...position, warnings: [] }
  throw new MoldauError('ERR_OUT_OF_RANGE', `topic ${topic} was deleted or replaced; repeat the search`)
}

/** A topic that does not exist has the id of zeros. */
export async function topicIdOf(remote: Remote, topic: string): Promise<string> {
  const { topics } = await remote.persist(() => remote.metadata([topic]))
  return topics[0]?.topicId ?? ZERO_UUID
}

export function leaderWarnings(withoutLeader: readonly number[]): string[] {
  if (withoutLeader.length === 0) return []
  return [`the partitions without a leader are left out: ${listed(withoutLeader.map(String))}`]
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
  const isWhole = (from ?? 'start') === 'start' && to === undefined
  const { led, withoutLeader } = await partitionsOf(remote, topic, query.partitions)
  const { spans, deleted, warnings, shortening } = await spansOf(remote, led, {
    from: parsePlace(from ?? 'start'),
    to: parsePlace(to ?? 'end'),
    openTransactions,
    exact: query.exact,
    isHttp: true
  })
  return {
    order,
    // A filtered search reads larger blocks, because few records are expected to match.
    block: isNarrowed(query) ? FILTERED_BLOCK : PAGE_BLOCK,
    ranges: spans
      .filter(each => each.from < each.to)
      .map(({ partition, from, to, times }): Range => ({ partition, from, to, times })),
    deleted,
    withoutLeader,
    isEmptied: isWhole && spans.every(each => each.from === each.to) && spans.some(each => each.to > 0),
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
  return await boundsOf(remote, (await partitionsOf(remote, topic, partitions)).led, isolation)
}

/** Partitions without a leader are left out, so that the remaining partitions can still be read. */
export async function partitionsOf(
  remote: Remote,
  topic: string,
  partitions: readonly number[] | undefined
): Promise<{ readonly led: readonly TopicPartition[]; readonly withoutLeader: readonly number[] }> {
  const [info] = (await topicsOf(remote, [topic])) as [TopicInfo]
  const chosen = partitions ? [...new Set(partitions)].map(number => partitionOf(info, number)) : info.partitions
  const led = chosen.filter(each => each.leader >= 0)
  if (led.length === 0) {
    throw new MoldauError('ERR_REQUEST_FAILED', `topic ${topic}: no partition has a leader; start the missing brokers`)
  }
  return {
    led: led.map(({ partition }) => ({ topic, partition })),
    withoutLeader: chosen.filter(each => each.leader < 0).map(each => each.partition)
  }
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
  selection: Selection,
  nowMs?: TimestampMs
): Promise<Wanted> {
  const { keyAs, valueAs, filters, columns, key } = selection
  return {
    keyAs,
    valueAs,
    decoder,
    filter: filterOf(filters, nowMs),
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

export function keeping(order: Order, count: number): Keep {
  return matches => (order === 'oldest' ? matches.slice(0, count) : matches.slice(-count))
}

interface Progress {
  /** Also counts the matches that are not kept. */
  matched: number
  /** The offsets whose records were deleted before they could be read. */
  readonly deleted: DeletedRange[]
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
  keep: Keep
): Promise<readonly (Read<RecordView> & Progress)[]> {
  const progress = new Map<number, Progress>(
    ranges.map(({ partition, from }) => [
      partition,
      { matched: 0, deleted: [], found: [], next: from, first: null, last: null }
    ])
  )
  const spans = ranges.map(each => ({ topic, ...each }))
  const onGap = (gap: OffsetRange): void => {
    const lane = progress.get(gap.partition) as Progress
    lane.deleted.push({ ...gap, certain: true })
    lane.next = gap.to
  }
  const reading = readSpans(remote, spans, { ...READING, key: wanted.key, onGap })
  let isWhole = true
  for await (const { partition, records, nextOffset } of reading) {
    const lane = progress.get(partition) as Progress
    const decode = await wanted.decoder.prepare(topic, records, sidesWithoutForm(wanted))
    const matches = records.filter(each => wanted.filter.matches(inForms(each, wanted), partition, decode(each)))
    const views = keep(matches).map(each =>
      recordView(partition, each, LISTED_BYTES, wanted, decode(each), wanted.fields)
    )
    lane.matched += matches.length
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
