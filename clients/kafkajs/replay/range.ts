// Looks up the partitions and offsets that a replay reads.
import type { Logger } from 'kafkajs'
import { EARLIEST, LATEST, READ_UNCOMMITTED } from '../../../protocol/constants.ts'
import { pauseMsAfter } from '../../cluster/waiting.ts'
import { pause } from '../../pause.ts'
import { type Bounds, type DeletedRange, type OffsetRange, resolveRanges } from '../../ranges.ts'
import type { Place } from '../by-topic.ts'
import type { Cluster } from '../cluster.ts'
import { kafkajs } from '../hooks/stock.ts'
import { invalidOption } from '../option-checks.ts'
import { beyondEndError, listOf, nameOf } from './errors.ts'
import type { Lookups } from './lookups.ts'
import type { Settings } from './settings.ts'

/** A commit resolves before its markers are written, so the last stable offset is polled for about a second. */
const STABLE_ATTEMPTS = 9
/** Date.now() for the years 2001 to 2286. */
const isLikeTime = (offset: number): boolean => offset >= 1e12 && offset < 1e13

interface LogBounds extends Bounds {
  readonly highWatermark: number
}

export function selectedPartitions(cluster: Cluster, { topics, chosen }: Settings): Place[] {
  return topics.flatMap(topic => {
    const numbers = chosen.get(topic) ?? cluster.partitionsOf(topic).map(each => each.partitionId)
    return numbers.toSorted((one, other) => one - other).map(partition => ({ topic, partition }))
  })
}

export async function lookUpRanges(
  { cluster, logger }: { cluster: Cluster; logger: Logger },
  lookups: Lookups,
  settings: Settings
): Promise<{ ranges: OffsetRange[]; deleted: DeletedRange[] }> {
  const places = selectedPartitions(cluster, settings)
  for (const { topic, partition } of [...places, ...settings.named]) {
    const topics = topic === undefined ? settings.topics : [topic]
    if (topics.some(each => cluster.leaderOf({ topic: each, partition }) !== undefined)) continue
    throw new kafkajs.KafkaJSNonRetriableError(
      `The replay has no partition ${partition} of topic ${topics.join(' or ')}`
    )
  }
  const bounds = await boundsOf(places, lookups, settings)
  for (const each of bounds) checkOffsets(each, settings)
  const { ranges, deleted } = await resolveRanges(bounds, settings, lookups.offsets)
  const shortened = bounds.filter((each, index) => isUnstable(each, settings) && ranges[index]!.to === each.end)
  if (shortened.length > 0) {
    const list = listOf(shortened.map(each => `${nameOf(each)}, offset ${each.end}`))
    logger.namespace('Replay').warn(`The replay ends before an open transaction: ${list}`)
  }
  return { ranges: ranges.map((each, index) => withUnstableStart(each, bounds[index]!, settings)), deleted }
}

async function boundsOf(places: Place[], lookups: Lookups, settings: Settings): Promise<LogBounds[]> {
  const highWatermarks = await lookups.offsets(places, LATEST, READ_UNCOMMITTED)
  const starts = await lookups.offsets(places, EARLIEST)
  const bounds = places.map((each, index) => {
    const start = starts[index]!
    return { ...each, start, end: start, highWatermark: Math.max(start, highWatermarks[index]!) }
  })
  let unstable = bounds
  for (let attempt = 0; attempt < STABLE_ATTEMPTS && unstable.length > 0; attempt++) {
    if (attempt > 0) await pause(pauseMsAfter(attempt))
    const stable = await lookups.offsets(unstable, LATEST)
    for (const [index, each] of unstable.entries())
      each.end = Math.max(each.start, Math.min(each.highWatermark, stable[index]!))
    unstable = unstable.filter(each => isUnstable(each, settings))
  }
  return bounds
}

/** Whether an open transaction hides requested offsets. */
function isUnstable(bounds: LogBounds, settings: Settings): boolean {
  const to = settings.to(bounds)
  return !settings.follow && bounds.end < bounds.highWatermark && (to.kind !== 'offset' || bounds.end < to.offset)
}

function checkOffsets(bounds: LogBounds, settings: Settings): void {
  for (const option of ['from', 'to'] as const) {
    const limit = settings[option](bounds)
    if (limit.kind !== 'offset' || limit.offset <= bounds.highWatermark) continue
    if (isLikeTime(limit.offset)) throw invalidOption(option, 'a Date to mean a time', limit.offset)
    if (option === 'from' && (settings.resumed || settings.follow))
      throw beyondEndError(bounds, limit.offset, bounds.highWatermark)
  }
}

/** If `from` is behind an open transaction, a continuation must not deliver the records between the two. */
function withUnstableStart(range: OffsetRange, { highWatermark }: LogBounds, settings: Settings): OffsetRange {
  const limit = settings.from(range)
  if (limit.kind !== 'offset' || limit.offset <= range.from) return range
  const from = Math.min(limit.offset, highWatermark)
  return { ...range, from, to: from }
}
