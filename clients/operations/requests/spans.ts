// Turns the range of a command or an HTTP request into spans for reader.ts, by the rules of ../ranges.ts.
import { MoldauError } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { listed } from '../../../protocol/listing.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import {
  type DeletedRange,
  highestEnd,
  isReversed,
  type OpenTransactions,
  type Place,
  type ResolvedRange,
  resolveRanges,
  timesOf
} from '../ranges.ts'
import { countedInRecords } from './last-records.ts'
import { findLateRecord, lateWarning } from './late-records.ts'
import { logsOf } from './log-identity.ts'
import { boundsOf, lookupsOf } from './places.ts'
import type { Span } from './reader.ts'
import type { Remote } from './remote.ts'
import { type Isolation, keyOf } from './topics.ts'

export interface RangeOptions {
  readonly from: Place
  readonly to?: Place | undefined
  /** Times select records by their timestamps. Otherwise a time stands for the first offset that has reached it. By
   *  default, they do if the brokers can tell where the records of a time are, with a warning if that passes over records. */
  readonly exact?: boolean | undefined
  /** In milliseconds; only with `exact`. */
  readonly maxLateness?: number | undefined
  readonly openTransactions?: OpenTransactions | undefined
  /** An HTTP request is urgent (see `RangeRequest`), and its warnings name fields instead of flags. */
  readonly isHttp?: boolean
  readonly isolation?: Isolation | undefined
}

export interface BoundedSpan extends Span, Partial<Pick<ResolvedRange, 'stableTo' | 'laterFrom'>> {
  readonly to: Offset
}

export interface Spans {
  readonly spans: readonly BoundedSpan[]
  readonly deleted: readonly DeletedRange[]
  /** About late records that the spans leave out. */
  readonly warnings: readonly string[]
  /** Set if `openTransactions` has shortened a span. */
  readonly shortening: string | null
}

/** How long the search for a late record may delay the first result. */
const LATE_SEARCH_MS = { http: 1000, command: 3000 }
const REVERSED = 'the range is empty, because it ends before it begins; swap the values of'

export async function spansOf(
  remote: Remote,
  partitions: readonly TopicPartition[],
  options: RangeOptions
): Promise<Spans> {
  const { from, to = { kind: 'end' }, isolation = 'read_committed', isHttp } = options
  if (isReversed(from, to))
    throw new MoldauError('ERR_USAGE', `${REVERSED} ${isHttp ? 'from and to' : '--from and --to'}`)
  const times = timesOf(from, to)
  const { logs, result } = await logsOf(remote, partitions, async requests => {
    const bounds = await boundsOf(requests, partitions)
    const lookups = lookupsOf(requests, isolation)
    const stableEnds = await lookups.stableEnds(bounds)
    const counted = (place: Place) => countedInRecords(remote, place, bounds, stableEnds, options)
    const request = { ...options, from: await counted(from), to: await counted(to), times, isUrgent: isHttp }
    return { bounds, ...(await resolveRanges(bounds, request, lookups, stableEnds)) }
  })
  const { bounds, ranges, deleted, shortening, isExact } = result
  const hasTimes = isExact && (from.kind === 'time' || to.kind === 'time')
  // An export would be empty, and a group would skip its backlog. The user may have meant a date, such as 20261218.
  if (from.kind === 'offset' && from.offset > highestEnd(bounds)) {
    const what = `the offset ${from.offset} is beyond the end, ${highestEnd(bounds)}`
    throw new MoldauError('ERR_OUT_OF_RANGE', `${what}; a time is written as 2026-12-18T09:00`)
  }
  const mayPassOver = isExact && options.exact === undefined && from.kind === 'time'
  const limitMs = LATE_SEARCH_MS[isHttp ? 'http' : 'command']
  const late = mayPassOver ? await findLateRecord(remote, ranges, { since: times.since, isolation, limitMs }) : null
  return {
    spans: ranges.map(each => ({ ...each, log: logs.get(keyOf(each)), ...(hasTimes && { times }) })),
    deleted,
    warnings: late === null ? [] : [lateWarning(late, isHttp)],
    shortening
  }
}

export function deletionWarnings(deleted: readonly DeletedRange[]): string[] {
  const textOf = ({ topic, partition, from, to }: DeletedRange) =>
    `offsets ${from} to ${to - 1} of ${topic}:${partition}`
  return Array.from(
    groupedBy(deleted, each => each.certain),
    ([certain, ranges]) => {
      const what = certain ? 'requested records have been deleted' : 'deleted records may have had the requested time'
      return `${what}: ${listed(ranges, undefined, textOf)}`
    }
  )
}

/** `remedy` names the option that accepts the loss. */
export function refuseDeleted(deleted: readonly DeletedRange[], remedy: string): void {
  if (deleted.length === 0) return
  throw new MoldauError('ERR_OUT_OF_RANGE', `${deletionWarnings(deleted).join('; ')}; ${remedy} accepts that`)
}
