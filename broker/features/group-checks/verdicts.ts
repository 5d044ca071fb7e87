// Examines groups that this broker coordinates. What cannot be read in time is left unjudged until the next call.
import { EARLIEST, READ_COMMITTED, ResourceType } from '../../../protocol/constants.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { linkTo } from '../../controller/links.ts'
import type { GroupCoordinator } from '../../groups/coordinator.ts'
import { type GroupParts, localBounds } from '../../groups/setup.ts'
import type { Examination, Search } from '../../groups/troubles/examination.ts'
import type { Bounds, Verdict } from '../../groups/troubles/facts.ts'
import type { Network } from '../../net/network.ts'
import { type OpenLink, type RemotePartition, remoteEndOffsets } from '../../partitions/fetchers/remote-end-offsets.ts'
import { systemClock } from '../../runtime/clock.ts'
import { inSlices } from '../../runtime/slices.ts'
import { excusesOf, withExcuses } from './excuses.ts'
import { fromLeader, fromReplica, runSearch } from './next-record.ts'

interface Sources extends Pick<GroupParts, 'config' | 'clock' | 'metadata' | 'partitions'> {
  readonly groups: GroupCoordinator
  readonly security: { networkFor(listener: string): Network }
}

/** For each broker that is read from. A search reads at least one batch, and its result is remembered. */
const SEARCHES_MAX = 128
const SEARCHES_MS = 1000
const HERE = -1
/** A broker examines so many partitions at a time, for all callers together. That limits the memory. */
const ROUND_PARTITIONS = 20_000
const lastRounds = new WeakMap<GroupCoordinator, Promise<void>>()

export function linksOf({ metadata, clock, config, security }: Sources): OpenLink {
  return id => linkTo(id, { metadata, clock, config, network: security.networkFor(config.interBrokerListener) })
}

/** A group that is not here, or that has nothing to judge, has no troubles. */
export async function verdictsOf(
  groupIds: readonly string[],
  sources: Sources,
  openLink = linksOf(sources)
): Promise<Map<string, Verdict>> {
  const left = new Set(groupIds)
  const verdicts = new Map<string, Verdict>()
  const run = () => examineSome(left, verdicts, sources, openLink)
  while (left.size > 0) {
    const round = lastRounds.get(sources.groups)?.then(run, run) ?? run()
    lastRounds.set(sources.groups, round)
    await round
  }
  await inSlices(systemClock, groupIds, id => verdicts.set(id, withExcuses(verdicts.get(id), excusesOf(id, sources))))
  return verdicts
}

/** Begins the examinations of one round, and removes their groups from `left`. */
function* roundOf(left: Set<string>, { groups }: Sources): Generator<Examination> {
  let partitions = 0
  for (const groupId of left) {
    if (partitions >= ROUND_PARTITIONS) return
    left.delete(groupId)
    const examination = groups.examine(groupId)
    partitions += 1 + (examination?.places.length ?? 0)
    if (examination !== null) yield examination
  }
}

async function examineSome(
  left: Set<string>,
  verdicts: Map<string, Verdict>,
  sources: Sources,
  openLink: OpenLink
): Promise<void> {
  const examinations: Examination[] = []
  const remote: RemotePartition[] = []
  await inSlices(systemClock, roundOf(left, sources), examination => {
    examinations.push(examination)
    for (const each of examination.places) {
      if (localBounds(each, sources) !== null) continue
      remote.push({ topic: each.topic, index: each.partition, leaderId: leaderOf(each, sources) })
    }
  })
  const [starts, ends] = await Promise.all([
    remoteEndOffsets(remote, openLink, { timestamp: EARLIEST }),
    remoteEndOffsets(remote, openLink, { isolationLevel: READ_COMMITTED })
  ])
  const remoteBounds = ({ topic, partition }: TopicPartition): Bounds | null => {
    const [start, end] = [starts, ends].map(each => each.get(`${topic}-${partition}`))
    return start === undefined || end === undefined ? null : { start, end }
  }
  const byBroker = new Map<number, Search[]>()
  await inSlices(systemClock, examinations, examination => {
    const { ignoredTopics } = excusesOf(examination.groupId, sources)
    const boundsOf = (each: TopicPartition): Bounds | null =>
      ignoredTopics.includes(each.topic) ? null : (localBounds(each, sources) ?? remoteBounds(each))
    for (const search of examination.searches(boundsOf, topic => isCompacted(topic, sources))) {
      const brokerId = localBounds(search, sources) ? HERE : leaderOf(search, sources)
      const searches = byBroker.get(brokerId) ?? []
      searches.push(search)
      byBroker.set(brokerId, searches)
    }
  })
  await Promise.all([...byBroker].map(([brokerId, searches]) => searchAt(brokerId, searches, sources, openLink)))
  await inSlices(systemClock, examinations, each => verdicts.set(each.groupId, each.verdict()))
}

function isCompacted(topic: string, { config, metadata }: Sources): boolean {
  return config.logConfig(metadata.image.configs(ResourceType.TOPIC, topic)).compacts
}

function leaderOf({ topic, partition }: TopicPartition, { metadata }: Sources): number {
  return metadata.image.topicsByName.get(topic)?.partitions[partition]?.leader ?? -1
}

async function searchAt(brokerId: number, searches: Search[], sources: Sources, openLink: OpenLink): Promise<void> {
  const { metadata, partitions, clock } = sources
  const link = brokerId === HERE ? null : openLink(brokerId)
  const untilMs = clock.monotonicMs() + SEARCHES_MS
  try {
    // The longest waits come first, so that partitions that advance cannot use up the limit at every call.
    for (const search of searches.sort((a, b) => a.sinceMs - b.sinceMs).slice(0, SEARCHES_MAX)) {
      if (clock.monotonicMs() >= untilMs) return
      const topic = metadata.image.topicsByName.get(search.topic)
      const replica = topic && partitions.get(topic.topicId, search.partition)
      const read = link ? fromLeader(link, search) : replica && fromReplica(replica)
      if (read) await runSearch(search, read).catch(ignoreFailure)
    }
  } finally {
    link?.close()
  }
}
