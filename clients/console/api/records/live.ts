// New records of a topic for the console's live views. The cursor has the position in each partition, and the broker keeps
// nothing, so a view continues after a pause, a restart or a leader change. Each new record is returned or counted once.
import assert from 'node:assert/strict'
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import { pause } from '../../../cluster/pause.ts'
import { type Bounds, resolvePlaces } from '../../../operations/ranges.ts'
import { endOfEpoch, type LogIdentity, logsOf } from '../../../operations/requests/log-identity.ts'
import { boundsOf, lookupsOf } from '../../../operations/requests/places.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { keyOf } from '../../../operations/requests/topics.ts'
import type { RecordDecoder } from '../../../operations/schemas/decoder.ts'
import type { RecordPage, RecordView } from '../../contract/contract.ts'
import { type LivePosition, liveCursorText, parseLiveCursor } from './cursor.ts'
import {
  isNarrowed,
  keeping,
  leaderWarnings,
  notesOf,
  partitionsOf,
  READING,
  readRanges,
  SEARCH_MS,
  type Selection,
  topicIdOf,
  type Wanted,
  wantedBy
} from './records.ts'
import { type Range, search, sizeOf } from './search.ts'

interface LiveRange extends Range {
  readonly log: LogIdentity | undefined
}

interface Arrivals {
  /** The newest ones, oldest first. */
  readonly records: readonly RecordView[]
  readonly skipped: number
  /** The position of each range after the read. */
  readonly next: readonly Offset[]
}

/** A view reads at most once in this time. */
const INTERVAL_MS = 1000
/** The maximum number of records in a response. */
const LIMIT = 200
/** A view starts with about this many older records, so that the view of a quiet topic is not empty. */
const OLDER = 10
/** A read for one key returns only with a match, so a request also ends after this many offsets of a partition. */
const SEARCHED_MAX = 100_000

export async function liveRecords(
  remote: Remote,
  decoder: RecordDecoder,
  topic: string,
  query: Selection & { readonly cursor?: string }
): Promise<RecordPage> {
  const known = parseLiveCursor(query.cursor ?? '')
  const beganMs = known?.beganMs ?? Date.now()
  const wanted = await wantedBy(remote, decoder, topic, query, beganMs)
  if (known !== null) await pause(Math.max(0, Math.min(INTERVAL_MS, known.readMs + INTERVAL_MS - Date.now())))
  const readMs = Date.now()
  const { led, withoutLeader } = await partitionsOf(remote, topic, query.partitions)
  const { logs, result: bounds } = await logsOf(remote, led, requests => boundsOf(requests, led, READING.isolation))
  const topicId = logs.get(keyOf(led[0]!))?.topicId ?? (await topicIdOf(remote, topic))
  const isReplaced = known !== null && known.topicId !== topicId
  const positions = new Map(isReplaced ? [] : (known?.positions ?? firstPositions(bounds, withoutLeader, readMs)))
  const offsets = await offsetsIn(remote, bounds, positions)
  const intactEnds = await Promise.all(
    bounds.map(each => intactEndOf(remote, each, logs.get(keyOf(each)), positions.get(each.partition)))
  )
  const ranges = bounds.map((each, index): LiveRange => {
    const from = Math.max(each.start, Math.min(intactEnds[index]!, offsets[index]!))
    return { partition: each.partition, from, to: each.end, log: logs.get(keyOf(each)) }
  })
  const read = isNarrowed(query) && known !== null ? matchesIn : newestIn
  const { records, skipped, next } = await read(remote, topic, ranges, wanted)
  for (const [index, { partition, from, to, log }] of ranges.entries()) {
    assert(from <= next[index]! && next[index]! <= to, 'a position stays within its range')
    positions.set(partition, { kind: 'offset', offset: next[index]!, epoch: log?.leaderEpoch })
  }
  const left = sizeOf(ranges.map((each, index) => ({ ...each, from: next[index]! })))
  const deleted = bounds.reduce((sum, { start }, index) => sum + Math.max(0, start - offsets[index]!), 0)
  const truncated = bounds
    .map(({ partition }, index) => ({ partition, offset: intactEnds[index]! }))
    .filter(({ offset }, index) => offset < offsets[index]!)
  const warnings = [
    ...(known === null && query.cursor !== undefined ? ['the cursor is not valid, so the view has begun again'] : []),
    ...leaderWarnings(withoutLeader)
  ]
  return {
    records: [...records],
    cursor: liveCursorText({ topicId, beganMs, readMs, positions }),
    searched: sizeOf(ranges) - left,
    left,
    skipped: known === null ? 0 : skipped + deleted,
    ...(isReplaced && { isReplaced }),
    ...(truncated.length > 0 && { truncated }),
    ...(warnings.length > 0 && { warnings }),
    ...notesOf(wanted.filter)
  }
}

/** The end of a partition without a leader is not known, so its position is the present time. */
function firstPositions(
  bounds: readonly Bounds[],
  withoutLeader: readonly number[],
  nowMs: TimestampMs
): ReadonlyMap<number, LivePosition> {
  const older = Math.ceil(OLDER / bounds.length)
  const positions = new Map<number, LivePosition>()
  for (const { partition, start, end } of bounds)
    positions.set(partition, { kind: 'offset', offset: Math.max(start, end - older) })
  for (const partition of withoutLeader) positions.set(partition, { kind: 'time', timestamp: nowMs })
  return positions
}

/** An offset can be outside its bounds. A partition without a position is new, and so are all its records. */
async function offsetsIn(
  remote: Remote,
  bounds: readonly Bounds[],
  positions: ReadonlyMap<number, LivePosition>
): Promise<readonly Offset[]> {
  const timed = bounds.filter(each => positions.get(each.partition)?.kind === 'time')
  const found = await resolvePlaces(timed, each => positions.get(each.partition)!, lookupsOf(remote))
  return bounds.map(each => {
    const position = positions.get(each.partition)
    return position?.kind === 'time' ? found[timed.indexOf(each)]! : (position?.offset ?? 0)
  })
}

/** The end alone hides a truncation: a view at offset 8 whose log is cut at 5 and then grows to 10 would miss 5 to 7. */
async function intactEndOf(
  remote: Remote,
  bounds: Bounds,
  log: LogIdentity | undefined,
  position: LivePosition | undefined
): Promise<Offset> {
  if (log === undefined || position?.epoch === undefined || log.leaderEpoch <= position.epoch) return bounds.end
  return Math.min(bounds.end, await endOfEpoch(remote, bounds, log, position.epoch))
}

/** Reads backwards until the response is full, and counts the other offsets. Some of them may have no record. */
async function newestIn(
  remote: Remote,
  topic: string,
  ranges: readonly LiveRange[],
  wanted: Wanted
): Promise<Arrivals> {
  const logs = new Map(ranges.map(each => [each.partition, each.log]))
  const withLog = (range: Range): LiveRange => ({ ...range, log: logs.get(range.partition) })
  const isTimeUp = (): boolean => false
  const { found, rest } = await search(ranges, {
    order: 'newest',
    limit: LIMIT,
    isTimeUp,
    read: asked => readRanges(remote, topic, asked.map(withLog), wanted, isTimeUp, keeping('newest', LIMIT + 1))
  })
  return { records: found.toReversed(), skipped: sizeOf(rest), next: ranges.map(each => each.to) }
}

/** Reads forwards, because any record may match. The next request continues where the time has run out. */
async function matchesIn(
  remote: Remote,
  topic: string,
  ranges: readonly LiveRange[],
  wanted: Wanted
): Promise<Arrivals> {
  const endMs = performance.now() + SEARCH_MS
  const asked = ranges.map(each => ({ ...each, to: Math.min(each.to, each.from + SEARCHED_MAX) }))
  const read = await readRanges(remote, topic, asked, wanted, () => performance.now() > endMs, keeping('newest', LIMIT))
  const records = read
    .flatMap(each => each.found)
    .sort((a, b) => a.timestamp - b.timestamp)
    .slice(-LIMIT)
  const matchedOrLost = read.reduce((sum, each) => sum + each.matched + sizeOf(each.deleted), 0)
  return { records, skipped: matchedOrLost - records.length, next: read.map(each => each.next) }
}
