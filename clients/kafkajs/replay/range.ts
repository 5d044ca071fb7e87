// Looks up the partitions and offsets that a replay reads.
import type { Logger } from 'kafkajs'
import { EARLIEST, LATEST } from '../../../protocol/constants.ts'
import { isFailure } from '../../../protocol/failure.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { keyOf } from '../../cluster/by-topic.ts'
import { type Bounds, highestEnd, type Resolved, resolveRanges } from '../../operations/ranges.ts'
import type { Cluster } from '../cluster.ts'
import { kafkajs } from '../hooks/stock.ts'
import { startFor } from './coverage.ts'
import { beyondEndError } from './errors.ts'
import type { Lookups } from './lookups.ts'
import type { Settings } from './settings.ts'

export function selectedPartitions(cluster: Cluster, { topics, chosen }: Settings): TopicPartition[] {
  return topics.flatMap(topic => {
    const numbers = chosen.get(topic) ?? cluster.partitionsOf(topic).map(each => each.partitionId)
    return numbers.toSorted((one, other) => one - other).map(partition => ({ topic, partition }))
  })
}

export async function lookUpRanges(
  { cluster, logger }: { cluster: Cluster; logger: Logger },
  lookups: Lookups,
  settings: Settings
): Promise<Resolved> {
  const places = selectedPartitions(cluster, settings)
  for (const { topic, partition } of [...places, ...settings.named]) {
    const topics = topic === undefined ? settings.topics : [topic]
    if (topics.some(each => cluster.leaderOf({ topic: each, partition }) !== undefined)) continue
    throw new kafkajs.KafkaJSNonRetriableError(
      `The replay has no partition ${partition} of topic ${topics.join(' or ')}`
    )
  }
  const [ends, starts, stableEnds] = await Promise.all([
    lookups.offsetsAt(places, LATEST),
    lookups.offsetsAt(places, EARLIEST),
    lookups.stableEnds(places)
  ])
  const bounds = places.map((each, at) => ({ ...each, start: starts[at]!, end: Math.max(starts[at]!, ends[at]!) }))
  // Only a stable end that is newer than the end proves an open transaction.
  const known = bounds.every((each, at) => stableEnds[at]! >= each.end) ? stableEnds : undefined
  const resolved = await resolveRanges(bounds, settings, lookups, known).catch(error => {
    if (!isFailure(error, 'ERR_USAGE')) throw error
    throw new kafkajs.KafkaJSNonRetriableError(`from and to must be a Date to mean a time: ${error.message}`)
  })
  const lastEnd = highestEnd(bounds)
  for (const each of bounds) checkStart(each, lastEnd, settings)
  await lookups.checkLogs(places.flatMap(each => markOf(each, settings)))
  if (resolved.shortening !== null && !settings.follow) logger.namespace('Replay').warn(resolved.shortening)
  return resolved
}

/** One offset for all partitions may be beyond the end of some, but not of all. Otherwise it is from another log. */
function checkStart(bounds: Bounds, lastEnd: number, { from, commonFrom, follow }: Settings): void {
  const limit = from(bounds)
  const end = limit === commonFrom && !follow ? lastEnd : bounds.end
  if (limit.kind === 'offset' && limit.offset > end) throw beyondEndError(bounds, limit.offset, bounds.end)
}

/** Without its topic id, a position is meant for a copy of the topic, which has other epochs. */
function markOf(place: TopicPartition, { resumed }: Settings) {
  const covered = resumed?.topicIds.has(place.topic) ? resumed.partitions.get(keyOf(place)) : undefined
  if (covered === undefined || covered.leaderEpoch < 0) return []
  return { ...covered, offset: startFor(covered, Number.NEGATIVE_INFINITY) }
}
