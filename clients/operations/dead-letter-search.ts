// Finds the dead-letter topics of consumer groups. Unlike a queue, a consumer names that topic only in its code, so the
// topics are recognised by the headers of their latest records.
import { AclOperation } from '../../protocol/acls.ts'
import { isStagedName } from '../../protocol/calls/replacement.ts'
import { ignoreFailure } from '../../protocol/failure.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import type { Bounds } from './ranges.ts'
import { deadLetterOf } from './records/dead-letter.ts'
import { boundsOf } from './requests/places.ts'
import { readSpans } from './requests/reader.ts'
import type { Remote } from './requests/remote.ts'

/** In a larger cluster, the topics with a likely name come first. */
const TOPICS_MAX = 200
const PARTITIONS_MAX = 2000
const LIKELY_NAME = /dl[qt]|dead|fail|error|poison/i
/** Several groups can share a topic. */
const LETTERS_READ = 500
const READING_MS = 3000
/** A result is reused for this many times the duration of its search, because the console asks every few seconds. */
const REUSE_FACTOR = 50

/** By group. */
type Found = ReadonlyMap<string, ReadonlySet<string>>

const latest = new WeakMap<Remote, { readonly found: Found; readonly untilMs: number }>()

export async function foundDeadLetterTopics(remote: Remote, { isFresh = false } = {}): Promise<Found> {
  const startMs = performance.now()
  const known = latest.get(remote)
  if (!isFresh && known !== undefined && startMs < known.untilMs) return known.found
  const filled = (await boundsOf(remote, await searchedPartitions(remote))).filter(each => each.start < each.end)
  const samples = Array.from(groupedBy(filled, each => each.topic).values(), ([first]) => first)
  const topics = new Set([...(await lettersIn(remote, samples, 1)).values()].flatMap(each => [...each]))
  const found = await lettersIn(
    remote,
    filled.filter(each => topics.has(each.topic)),
    LETTERS_READ
  )
  latest.set(remote, { found, untilMs: startMs + REUSE_FACTOR * (performance.now() - startMs) })
  return found
}

/** Those of topics that the user may read, so that the search causes no denials. */
async function searchedPartitions(remote: Remote): Promise<TopicPartition[]> {
  const { topics } = await remote.any(metadata, { topics: null, includeTopicAuthorizedOperations: true })
  return topics
    .map(each => ({ ...each, name: each.name ?? '' }))
    .filter(
      each => !each.isInternal && !isStagedName(each.name) && each.topicAuthorizedOperations & (1 << AclOperation.READ)
    )
    .sort((a, b) => Number(LIKELY_NAME.test(b.name)) - Number(LIKELY_NAME.test(a.name)))
    .slice(0, TOPICS_MAX)
    .flatMap(({ name: topic, partitions }) =>
      partitions.filter(each => each.leaderId >= 0).map(each => ({ topic, partition: each.partitionIndex }))
    )
    .slice(0, PARTITIONS_MAX)
}

/** Reads the last `count` offsets of each partition, as far as they can be read soon. */
async function lettersIn(remote: Remote, bounds: readonly Bounds[], count: number): Promise<Found> {
  const found = new Map<string, Set<string>>()
  const spans = bounds.map(each => ({ ...each, from: Math.max(each.start, each.end - count), to: each.end }))
  const options = { isolation: 'read_uncommitted', signal: AbortSignal.timeout(READING_MS) } as const
  try {
    for await (const { topic, records } of readSpans(remote, spans, options)) {
      for (const letter of records.map(deadLetterOf))
        if (letter !== null && letter.topic !== topic)
          found.set(letter.group, (found.get(letter.group) ?? new Set()).add(topic))
    }
  } catch (error) {
    ignoreFailure(error)
  }
  return found
}
