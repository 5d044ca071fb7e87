// Finds out whether selecting by timestamps passes over a record: one that follows the first record of `from` in its log,
// but has an earlier timestamp. If it arrived after the preceding range was exported, it is in no export.
import { once } from 'node:events'
import { ignoreFailure } from '../../../protocol/failure.ts'
import type { Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'
import { type ResolvedRange, timeFactsOf } from '../ranges.ts'
import { isDenied } from './denied.ts'
import { lookupsOf } from './places.ts'
import { readSpans } from './reader.ts'
import type { Remote } from './remote.ts'
import type { Isolation } from './topics.ts'

interface LateRecord extends TopicPartition {
  readonly offset: Offset
}

export interface LateSearch {
  readonly since: TimestampMs
  readonly isolation: Isolation
  readonly limitMs: number
}

/** The search is only for a warning, so a failure or the time limit leaves it undecided. */
export async function findLateRecord(
  remote: Remote,
  ranges: readonly ResolvedRange[],
  search: LateSearch
): Promise<LateRecord | 'undecided' | null> {
  const signal = AbortSignal.timeout(search.limitMs)
  try {
    const found = await Promise.race([
      firstLate(remote, ranges, search, signal),
      once(signal, 'abort').then(() => null)
    ])
    return found ?? (signal.aborted ? 'undecided' : null)
  } catch (error) {
    ignoreFailure(error)
    return isDenied(error) ? null : 'undecided'
  }
}

async function firstLate(
  remote: Remote,
  ranges: readonly ResolvedRange[],
  { since, isolation, limitMs }: LateSearch,
  signal: AbortSignal
): Promise<LateRecord | null> {
  const times = { since: Number.NEGATIVE_INFINITY, before: since }
  const positional = ranges
    .map(each => ({ ...each, to: Math.min(each.laterFrom, each.stableTo), times }))
    .filter(each => each.from < each.to)
  const facts = await timeFactsOf(positional, times, lookupsOf(remote, isolation, limitMs))
  const spans = positional.map((each, index) => ({ ...each, skipped: facts[index]?.skipped }))
  for await (const { topic, partition, records } of readSpans(remote, spans, { isolation, signal, storageWaitMs: 0 }))
    return { topic, partition, offset: records[0]!.offset }
  return null
}

export function lateWarning(late: LateRecord | 'undecided', isHttp = false): string {
  const [from, positional, exact] = isHttp ? ['from', 'exact=false', 'exact=true'] : ['--from', '--no-exact', '--exact']
  const records = `records that arrived late, with a timestamp before ${from},`
  const what =
    late === 'undecided'
      ? `${records} may be left out`
      : `${records} are left out, such as offset ${late.offset} of ${late.topic}:${late.partition}`
  return `${what}; ${positional} includes them, and ${exact} leaves them out without this warning`
}
