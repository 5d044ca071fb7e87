// Compares the topology of a Kafka Streams application with the topics of the cluster. Derives the number of tasks and
// the partition counts of the internal topics (InternalTopicManager.java, KIP-1071).
import { ErrorCode } from '../../../protocol/errors.ts'
import { listed } from '../../../protocol/listing.ts'
import { invalid, Refusal, type Topics } from '../assigned/context.ts'
import type { ValueOf } from '../assigned/table.ts'

export type Topology = ValueOf<'StreamsGroupTopology'>
export type Subtopology = Topology['subtopologies'][number]
/** In a topology, a partition count or replication factor of 0 means that the broker chooses the value. */
export type InternalTopic = Subtopology['stateChangelogTopics'][number]

export const StatusCode = {
  STALE_TOPOLOGY: 0,
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
  MISSING_CLIENT_TAGS: 6
} as const

export interface Status {
  readonly statusCode: number
  readonly statusDetail: string
}

/** A subtopology whose partition counts are all known. */
export type Sized = Subtopology & { readonly taskCount: number }

export interface Layout {
  /** Why no tasks can be assigned, or null. */
  readonly blockingStatus: Status | null
  /** Null if `blockingStatus` makes it impossible to derive the partition counts. */
  readonly subtopologies: ReadonlyMap<string, Sized> | null
  readonly missing: readonly InternalTopic[]
}

export function inputsOf({ sourceTopics, repartitionSourceTopics }: Subtopology): string[] {
  return [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)]
}

export function topicsIn({ subtopologies }: Pick<Topology, 'subtopologies'>): Set<string> {
  return new Set(
    subtopologies.flatMap(each => [
      ...inputsOf(each),
      ...each.repartitionSinkTopics,
      ...each.stateChangelogTopics.map(({ name }) => name)
    ])
  )
}

export function invalidTopology(why: string): Refusal {
  return new Refusal(ErrorCode.STREAMS_INVALID_TOPOLOGY, why)
}

/** Validates a topology without looking at the cluster's topics. `layoutOf` assumes that these checks have passed. */
export function topologyRefusal({ subtopologies }: Topology): Refusal | null {
  if (new Set(subtopologies.map(each => each.subtopologyId)).size < subtopologies.length) {
    return invalidTopology('two subtopologies have the same id')
  }
  const inputs = subtopologies.flatMap(inputsOf)
  if (new Set(inputs).size < inputs.length) return invalidTopology('the topology must not read the same topic twice')
  for (const each of subtopologies) {
    const name = `subtopology ${each.subtopologyId}`
    if (each.sourceTopicRegex.length > 0)
      return invalid(`${name}: source topics cannot be given by a regular expression`)
    if (inputsOf(each).length === 0) return invalidTopology(`${name} has no source topic`)
    const sized = each.stateChangelogTopics.find(({ partitions }) => partitions !== 0)
    if (sized) return invalidTopology(`the changelog topic ${sized.name} must not have a number of partitions`)
    const hasWrongIndex = each.copartitionGroups.some(
      group =>
        group.sourceTopics.some(i => !(i in each.sourceTopics)) ||
        group.repartitionSourceTopics.some(i => !(i in each.repartitionSourceTopics))
    )
    if (hasWrongIndex) return invalidTopology(`${name}: a copartition group refers to a topic that is not listed`)
  }
  const counts = partitionCounts(subtopologies, () => 1)
  const unknown = inputs.find(name => !counts.has(name))
  return unknown === undefined ? null : invalidTopology(`no source topic leads to the repartition topic ${unknown}`)
}

export function layoutOf({ subtopologies }: Topology, { byName }: Pick<Topics, 'byName'>): Layout {
  const unusable = (statusCode: number, statusDetail: string): Layout => ({
    blockingStatus: { statusCode, statusDetail },
    subtopologies: null,
    missing: []
  })
  const absent = subtopologies.flatMap(each => each.sourceTopics).filter(name => !byName.has(name))
  if (absent.length > 0)
    return unusable(StatusCode.MISSING_SOURCE_TOPICS, `Source topics ${namesText(absent)} are missing.`)
  const counts = partitionCounts(subtopologies, name => byName.get(name)?.partitions.length ?? 0)
  const conflict = copartition(subtopologies, counts)
  if (conflict !== null) return unusable(StatusCode.INCORRECTLY_PARTITIONED_TOPICS, conflict)
  const sized = withCounts(subtopologies, counts)
  const missing = new Map<string, InternalTopic>()
  for (const topic of sized.flatMap(each => [...each.repartitionSourceTopics, ...each.stateChangelogTopics])) {
    const actual = byName.get(topic.name)?.partitions.length
    if (actual === undefined) missing.set(topic.name, topic)
    else if (actual !== topic.partitions) {
      const detail = `The internal topic ${topic.name} has ${actual} partitions, but needs ${topic.partitions}.`
      return unusable(StatusCode.INCORRECTLY_PARTITIONED_TOPICS, detail)
    }
  }
  const statusDetail = `Internal topics are missing: ${namesText(missing.keys())}`
  return {
    blockingStatus: missing.size === 0 ? null : { statusCode: StatusCode.MISSING_INTERNAL_TOPICS, statusDetail },
    subtopologies: new Map(sized.map(each => [each.subtopologyId, each])),
    missing: [...missing.values()]
  }
}

/**
 * Derives the partition count of each topic. A repartition topic without an explicit count gets the largest count among
 * the inputs of the subtopology that writes to the topic.
 */
function partitionCounts(
  subtopologies: readonly Subtopology[],
  ofSource: (name: string) => number
): Map<string, number> {
  const counts = new Map<string, number>()
  const readers = new Map<string, Subtopology[]>()
  for (const each of subtopologies) {
    for (const name of each.sourceTopics) counts.set(name, ofSource(name))
    for (const { name, partitions } of each.repartitionSourceTopics) {
      if (partitions > 0) counts.set(name, partitions)
      else if (readers.has(name)) readers.get(name)?.push(each)
      else readers.set(name, [each])
    }
  }
  // A subtopology is visited again when one of its inputs gets a partition count.
  const open = new Set(subtopologies)
  const done = new Set<Subtopology>()
  for (const each of open) {
    open.delete(each)
    const count = largestInput(each, counts)
    if (count === 0) continue
    done.add(each)
    for (const name of each.repartitionSinkTopics.filter(sink => !counts.has(sink))) {
      counts.set(name, count)
      for (const reader of readers.get(name) ?? []) if (!done.has(reader)) open.add(reader)
    }
  }
  return counts
}

/** Gives the topics of each join the same number of partitions. Returns the reason if that is impossible. */
function copartition(subtopologies: readonly Subtopology[], counts: Map<string, number>): string | null {
  for (const { copartitionGroups, sourceTopics, repartitionSourceTopics } of subtopologies) {
    for (const group of copartitionGroups) {
      const internal = group.repartitionSourceTopics.map(i => repartitionSourceTopics[i]!)
      const free = internal.filter(each => each.partitions <= 0).map(each => each.name)
      const fixed = [
        ...group.sourceTopics.map(i => sourceTopics[i]!),
        ...internal.filter(each => each.partitions > 0).map(each => each.name)
      ]
      if (new Set(fixed.map(name => counts.get(name))).size > 1) {
        return `These topics need the same number of partitions: ${namesText(fixed.map(name => `${name} (${counts.get(name)})`))}`
      }
      const count = largest(fixed.length > 0 ? fixed : free, counts)
      for (const name of free) counts.set(name, count)
    }
  }
  return null
}

function withCounts(subtopologies: readonly Subtopology[], counts: ReadonlyMap<string, number>): Sized[] {
  return subtopologies.map(each => {
    const taskCount = largestInput(each, counts)
    // A source topic can serve as the changelog of a table. The topic then keeps its own partition count.
    const sized = (topic: InternalTopic): InternalTopic => ({
      ...topic,
      partitions: counts.get(topic.name) ?? taskCount
    })
    return {
      ...each,
      taskCount,
      repartitionSourceTopics: each.repartitionSourceTopics.map(sized),
      stateChangelogTopics: each.stateChangelogTopics.map(sized)
    }
  })
}

function largestInput(subtopology: Subtopology, counts: ReadonlyMap<string, number>): number {
  return largest(inputsOf(subtopology), counts)
}

function largest(names: readonly string[], counts: ReadonlyMap<string, number>): number {
  return names.reduce((most, name) => Math.max(most, counts.get(name) ?? 0), 0)
}

const LISTED_MAX = 10

/** Joins names for a status message. A long list is truncated, because the length of a status is limited. */
export function namesText(names: Iterable<string>): string {
  return listed([...new Set(names)].sort(), LISTED_MAX)
}
