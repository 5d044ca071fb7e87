// What a replay will copy: the range of each partition, the number of its records, and their times.
import type { Codec } from '../../protocol/records/batch.ts'
import type { LogRecord } from '../../protocol/records/records.ts'
import type { TimestampMs } from '../../protocol/types.ts'
import type { Action } from './claims.ts'
import type { ExpiryCheck } from './expiry-check.ts'
import { isWithin, type OffsetRange, type Times, timeFactsOf } from './ranges.ts'
import type { Filter } from './records/filter/filter.ts'
import { lookupsOf } from './requests/places.ts'
import { type ReadRecords, readSpans, type Span } from './requests/reader.ts'
import type { Remote } from './requests/remote.ts'
import { type BoundedSpan, type RangeOptions, type Spans, spansOf } from './requests/spans.ts'
import { partitionOf, type TopicInfo } from './requests/topics.ts'
import type { RecordDecoder } from './schemas/decoder.ts'

export interface Part extends OffsetRange {
  /** Null if the records were not counted. */
  readonly records: number | null
  /** The timestamps of the first and the last record. Null if there is none, or if it was not looked up. */
  readonly first: TimestampMs | null
  readonly last: TimestampMs | null
}

/** `lastRead` searches backwards for the last record of a range. The last offsets may have no record because of
 *  transaction markers or compaction, so each retry reads a window that is larger by this factor. */
const STEP_FACTOR = 16

/** Returns the range of each partition. A range never includes records that are written later: otherwise copying a
 *  topic to itself would never end. */
export async function rangesOf(
  remote: Remote,
  topic: TopicInfo,
  range: RangeOptions & { readonly partition?: readonly number[] }
): Promise<Pick<Spans, 'spans' | 'deleted' | 'warnings'>> {
  const numbers = range.partition ?? topic.partitions.map(each => each.partition)
  const partitions = [...new Set(numbers)].map(number => {
    return { topic: topic.name, partition: partitionOf(topic, number).partition }
  })
  remote.cluster.connectAhead(partitions, ['fetch'])
  const { spans, deleted, warnings, shortening } = await spansOf(remote, partitions, range)
  return { spans, deleted, warnings: shortening === null ? warnings : [...warnings, shortening] }
}

/** Two replays are the same if they begin at the same offsets. Their ends differ while the topic is written to. */
export function replayAction(into: string, ranges: readonly Span[], filters: readonly string[] = []): Action {
  const starts = ranges.map(({ topic, partition, from }) => [topic, partition, from])
  const text = `replay of these records into ${into}`
  return { text, resource: into, isOfGroup: false, identity: [starts, filters] }
}

/** Finds the times of the first and the last record in each range, without reading the records between them.
 *  `compression` is the codec of the last batch that was read. */
export async function preview(
  remote: Remote,
  ranges: readonly BoundedSpan[]
): Promise<{ readonly parts: readonly Part[]; readonly compression: Codec }> {
  let compression: Codec = 'none'
  const parts = await Promise.all(
    ranges.map(async ({ topic, partition, from, to, times, skipped, log, stableTo = to, laterFrom = to }) => {
      const range = { topic, partition, from, to: Math.min(stableTo, laterFrom), skipped, log }
      // With `times`, the search for a selected record could read the whole range, so only the two ends of its part
      // before the first later record are examined.
      const selected = (record: LogRecord | undefined): TimestampMs | null =>
        record !== undefined && (times === undefined || isWithin(times, record.timestamp)) ? record.timestamp : null
      const first = await firstRead(remote, range)
      const last = first === null ? null : await lastRead(remote, range)
      compression = last?.compression ?? compression
      return {
        topic,
        partition,
        from,
        to,
        records: null,
        first: selected(first?.records[0]),
        last: stableTo < to ? null : selected(last?.records.at(-1))
      }
    })
  )
  return { parts, compression }
}

async function firstRead(remote: Remote, span: Span): Promise<ReadRecords | null> {
  for await (const read of readSpans(remote, [span])) return read
  return null
}

async function lastRead(remote: Remote, span: BoundedSpan): Promise<ReadRecords | null> {
  for (let step = 1; ; step *= STEP_FACTOR) {
    const from = Math.max(span.from, span.to - step)
    let last: ReadRecords | null = null
    for await (const read of readSpans(remote, [{ ...span, from }])) last = read
    if (last !== null || from === span.from) return last
  }
}

/** The filters that select these times within a range of offsets. */
export function timeFilters({ since, before }: Times): string[] {
  return Object.entries({ '>=': since, '<': before })
    .filter(([, time]) => Number.isFinite(time))
    .map(([operator, time]) => `timestamp${operator}${time}`)
}

/** A filter, and the decoder for the keys and values that it looks into. */
export interface Search {
  readonly filter: Filter
  readonly decoder: RecordDecoder
}

/** Returns the test for the records of one read. Without a filter, no schema is fetched. */
export async function matcherFor(
  { filter, decoder }: Search,
  read: ReadRecords
): Promise<(record: LogRecord) => boolean> {
  if (filter.isEmpty) return () => true
  const decode = await decoder.prepare(read.topic, read.records)
  return record => filter.matches(record, read.partition, decode(record))
}

/** Checks the first matching record whose timestamp the topic `into` does not keep. moldau's brokers tell which parts of
 *  a log can have one, and only those are read. `search` needs a filter of its own, because a filter counts records. */
export async function refuseExpired(
  remote: Remote,
  ranges: readonly BoundedSpan[],
  { expiry, into, signal, ...search }: Search & { expiry: ExpiryCheck; into: string; signal?: AbortSignal }
): Promise<void> {
  const selected = ranges[0]?.times
  const times = {
    since: Math.max(0, selected?.since ?? 0),
    before: Math.min(await expiry.oldestKept(into), selected?.before ?? Number.POSITIVE_INFINITY)
  }
  if (times.since >= times.before) return
  const filled = ranges.filter(each => each.from < each.to)
  const facts = await timeFactsOf(filled, times, lookupsOf(remote))
  const spans = filled.map((each, index) => ({ ...each, times, skipped: facts[index]?.skipped }))
  for await (const read of readSpans(remote, spans, signal && { signal })) {
    const expired = read.records.find(await matcherFor(search, read))
    if (expired !== undefined) return await expiry.check(into, expired.timestamp)
  }
}

/** Reads the ranges and counts the records that match. The records cannot be counted by their offsets, because
 *  transaction markers, compacted records and aborted transactions have offsets too. */
export async function countMatches(
  remote: Remote,
  ranges: readonly BoundedSpan[],
  search: Search,
  signal: AbortSignal
): Promise<readonly Part[]> {
  const parts = new Map<number, Part>()
  for (const { topic, partition, from, to } of ranges)
    parts.set(partition, { topic, partition, from, to, records: 0, first: null, last: null })
  for await (const read of readSpans(remote, ranges, { signal })) {
    const { partition } = read
    const found = read.records.filter(await matcherFor(search, read))
    const part = parts.get(partition) as Part
    parts.set(partition, {
      ...part,
      records: (part.records ?? 0) + found.length,
      first: part.first ?? found[0]?.timestamp ?? null,
      last: found.at(-1)?.timestamp ?? part.last
    })
  }
  return [...parts.values()]
}
