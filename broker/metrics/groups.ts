// Metrics of all groups: the committed offsets, and how far each group is behind the end of the log, in records and in
// seconds. The coordinator of a group reports the group's metrics. The metric names are those of kafka_exporter.
import { EARLIEST } from '../../protocol/constants.ts'
import { isFailure } from '../../protocol/failure.ts'
import { Holds } from '../../protocol/memory-pool.ts'
import { baseTimestamp, maxTimestamp, timestampTypeOf } from '../../protocol/records/batch.ts'
import { firstIn } from '../features/group-checks/next-record.ts'
import { linksOf, verdictsOf } from '../features/group-checks/verdicts.ts'
import { isRemote } from '../fetch/store-reads.ts'
import type { ListedGroup } from '../groups/describe.ts'
import type { Trouble, Verdict } from '../groups/troubles/facts.ts'
import type { Services } from '../handlers/base/services.ts'
import { type OpenLink, remoteEndOffsets } from '../partitions/fetchers/remote-end-offsets.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import { systemClock } from '../runtime/clock.ts'
import { inSlices } from '../runtime/slices.ts'
import { escaped, metricOf } from './exposition.ts'
import { committedOffsets, type Position, redriveOffsets, startOffsets } from './group-positions.ts'
import { troublePieces } from './group-troubles.ts'
import { monitoredGroups } from './monitored-groups.ts'

export type GroupSources = Pick<
  Services,
  'nodeId' | 'config' | 'clock' | 'metadata' | 'partitions' | 'groups' | 'security' | 'shareState' | 'tiering'
>

interface Group {
  readonly id: string
  readonly isQueue: boolean
  readonly members: number
  readonly offsets: readonly Committed[]
  /** Of a share group, by the partitions of its dead-letter topic. */
  readonly deadLetters: readonly Committed[]
  readonly troubles: readonly Trouble[]
  readonly isExcused: boolean
}

interface Committed extends Position {
  /** Identifies group and partition: `consumergroup="a",topic="b",partition="0"`. */
  readonly labels: string
  readonly leaderId: number
  /** False if `offset` is only where the group has presumably begun. */
  readonly isCommitted: boolean
  readonly counts: 'retained' | 'expired too'
  /** Null as long as the end offset of the partition is not known. */
  lag: number | null
  readonly partition: Partition | undefined
  lagSeconds: number | null
}

/** The timestamp of a record is only in its batch on the disk, so the batch has to be read. Each request for /metrics
 *  reads at most BATCHES_MAX batches, and starts no further read after BATCHES_MS. */
const BATCHES_MAX = 64
const BATCHES_MS = 50
/** A request waits this long for batches from the object store. Those that come later serve the next request. */
const STORE_WAIT_MS = 200
const STORE_TIMEOUT_MS = 10_000
/** So many markers and aborted batches are skipped in search of a group's next record. The next request continues. */
const SKIPPED_MAX = 32
/** Each offset has three series of together 250 bytes. With more offsets, they are reported only by topic. */
const DETAILED_OFFSETS_MAX = 50_000

/** No record for an application lies between the group's `offset` and `emptyUntil`. */
interface NextTime {
  readonly offset: number
  readonly emptyUntil: number
  /** Of the batch at `emptyUntil`. Infinity if no record has been found. */
  readonly timestampMs: number
}

export class GroupMetrics {
  /** The offset and time of the next record that each group reads from each partition. */
  #times = new Map<string, NextTime>()
  /** Index of the partition at which the last request for /metrics stopped reading batches. The next request continues
   *  there, so that every partition is reached. */
  #from = 0

  async read(sources: GroupSources, openLink: OpenLink = linksOf(sources)): Promise<Group[]> {
    const reading: Promise<Group>[] = []
    const groups = await monitoredGroups(sources)
    await inSlices(systemClock, groups, group => reading.push(groupOf(group, sources)))
    const committed = await Promise.all(reading)
    const remote = committed.flatMap(each => [...each.offsets, ...each.deadLetters]).filter(each => each.lag === null)
    const ids = groups.map(each => each.groupId)
    const [starts, ends, verdicts] = await Promise.all([
      remoteEndOffsets(remote, openLink, { timestamp: EARLIEST }),
      remoteEndOffsets(remote, openLink),
      verdictsOf(ids, sources, openLink)
    ])
    for (const each of remote) {
      const key = `${each.topic}-${each.index}`
      const start = each.counts === 'retained' ? (starts.get(key) ?? 0) : 0
      const end = ends.get(key)
      if (end !== undefined) each.lag = Math.max(0, end - Math.max(each.offset + each.finished, start))
    }
    const found = committed.map(each => withVerdict(each, verdicts.get(each.id), sources))
    const all = found.flatMap(each => each.offsets)
    await this.#findTimes(all, sources)
    return found
  }

  async #findTimes(all: readonly Committed[], sources: GroupSources): Promise<void> {
    const nowMs = sources.clock.nowMs()
    const late = all.filter(each => each.partition !== undefined && (each.lag ?? 0) > 0 && each.lagSeconds === null)
    const known = this.#times
    this.#times = new Map()
    const untilMs = systemClock.monotonicMs() + BATCHES_MS
    const start = this.#from % Math.max(1, late.length)
    const fromStore: Promise<void>[] = []
    let batches = 0
    for (const each of [...late.slice(start), ...late.slice(0, start)]) {
      const time = known.get(each.labels)
      if (time !== undefined) this.#times.set(each.labels, time)
      const isFound = time?.offset === each.offset && time.timestampMs !== Infinity
      const isCurrent = isFound && time.emptyUntil >= (each.partition?.logStartOffset ?? 0)
      if (isCurrent || batches >= BATCHES_MAX || systemClock.monotonicMs() >= untilMs) continue
      batches++
      if (isInStore(each)) fromStore.push(this.#findTime(each, sources))
      else await this.#findTime(each, sources)
    }
    this.#from = start + batches
    if (fromStore.length > 0) await waitAtMost(STORE_WAIT_MS, Promise.all(fromStore))
    for (const each of late) {
      const time = this.#times.get(each.labels)
      if (time !== undefined) each.lagSeconds = Math.max(0, nowMs - time.timestampMs) / 1000
    }
    for (const each of all) if (each.lag === 0) each.lagSeconds = 0
  }

  async #findTime(committed: Committed, sources: GroupSources): Promise<void> {
    const { labels, offset } = committed
    const known = this.#times.get(labels)
    const time = await timeOfNext(committed, known?.offset === offset ? known.emptyUntil : offset, sources)
    if (time === null) this.#times.delete(labels)
    else this.#times.set(labels, time)
  }
}

function isInStore({ partition, offset }: Committed): boolean {
  return partition !== undefined && isRemote(partition, Math.max(offset, partition.logStartOffset))
}

function waitAtMost(ms: number, work: Promise<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const timer = systemClock.after(ms, () => resolve(null))
    work.finally(() => timer.cancel()).then(resolve, reject)
  })
}

async function groupOf({ groupId: id, groupType }: ListedGroup, sources: GroupSources): Promise<Group> {
  const [positions, redriven] = await Promise.all(
    groupType === 'share'
      ? [startOffsets(id, sources), redriveOffsets(id, sources)]
      : [committedOffsets(id, sources), []]
  )
  const idle = sources.groups.idleTopicsOf(id)
  const offsets = positions.flatMap(each => (idle.has(each.topic) ? [] : (measured(id, each, sources) ?? [])))
  return {
    id,
    isQueue: groupType === 'share',
    members: sources.groups.sizeOf(id),
    offsets,
    deadLetters: redriven.flatMap(each => measured(id, each, sources, 'expired too') ?? []),
    troubles: [],
    isExcused: false
  }
}

function withVerdict(group: Group, verdict: Verdict | undefined, sources: GroupSources): Group {
  if (verdict === undefined) return group
  const { troubles, uncommitted, isExcused = false, ignoredTopics = [] } = verdict
  for (const each of group.offsets) if (ignoredTopics.includes(each.topic)) each.lagSeconds = 0
  if (uncommitted.length === 0) return { ...group, troubles, isExcused }
  const known = new Set(group.offsets.map(each => each.labels))
  const further = uncommitted.flatMap(({ topic, partition: index, offset, records }) => {
    const found = measured(group.id, { topic, index, offset, finished: 0 }, sources)
    return found === null || known.has(found.labels) ? [] : { ...found, lag: found.lag ?? records, isCommitted: false }
  })
  return { ...group, troubles, isExcused, offsets: [...group.offsets, ...further] }
}

function measured(
  groupId: string,
  position: Position,
  sources: GroupSources,
  counts: Committed['counts'] = 'retained'
): Committed | null {
  const { topic: name, index, offset, finished } = position
  const topic = sources.metadata.image.topicsByName.get(name)
  const registered = topic?.partitions[index]
  if (topic === undefined || registered === undefined || offset < 0) return null
  const partition = sources.partitions.get(topic.topicId, index)
  // If this broker leads a partition and has not opened its log, the partition was never used and is empty.
  const end = partition?.highWatermark ?? (registered.leader === sources.nodeId ? 0 : null)
  const start = counts === 'retained' ? (partition?.logStartOffset ?? 0) : 0
  return {
    topic: name,
    index,
    offset,
    finished,
    labels: `consumergroup="${escaped(groupId)}",topic="${name}",partition="${index}"`,
    leaderId: registered.leader,
    isCommitted: true,
    counts,
    lag: end === null ? null : Math.max(0, end - Math.max(offset + finished, start)),
    partition,
    lagSeconds: null
  }
}

/** Null if the batch cannot be read, or has no time. Many consumers do not commit past markers and aborted records. */
async function timeOfNext(
  { partition, offset }: Committed,
  emptyUntil: number,
  { tiering, clock }: GroupSources
): Promise<NextTime | null> {
  if (partition === undefined) return null
  let from = Math.max(emptyUntil, partition.logStartOffset)
  const deadlineMs = clock.monotonicMs() + STORE_TIMEOUT_MS
  const holds = new Holds()
  try {
    const o = { upto: partition.lastStableOffset, maxBytes: 1, minOneMessage: true, holds }
    for (let skipped = 0; skipped < SKIPPED_MAX && from < o.upto; skipped++) {
      const read = await tiering.reads.readEitherTier(partition, from, o, deadlineMs)
      const [batch] = read.records
      if (batch === undefined) return null
      const next = firstIn(batch, from, read.aborted ?? partition.log.abortedIn(from, read))
      if (typeof next !== 'number') {
        const time = timestampTypeOf(batch, 0) === 'LogAppendTime' ? maxTimestamp(batch, 0) : baseTimestamp(batch, 0)
        return time < 0 ? null : { offset, emptyUntil: from, timestampMs: time }
      }
      from = next
    }
    return { offset, emptyUntil: from, timestampMs: Infinity }
  } catch (error) {
    if (!isFailure(error)) throw error
    return null
  } finally {
    holds.letGo()
  }
}

export function* groupPieces(groups: readonly Group[], detailedMax = DETAILED_OFFSETS_MAX): Generator<string> {
  const isDetailed = groups.reduce((sum, each) => sum + each.offsets.length, 0) <= detailedMax
  const detailed = isDetailed ? groups.flatMap(each => each.offsets) : []
  yield* metricOf(
    { name: 'kafka_consumergroup_members', type: 'gauge', help: 'Members of the group.' },
    groups,
    ({ id, members }) => `{consumergroup="${escaped(id)}"} ${members}\n`
  )
  yield* metricOf(
    { name: 'kafka_consumergroup_current_offset', type: 'gauge', help: 'The committed offset of the group.' },
    detailed.filter(each => each.isCommitted),
    ({ labels, offset }) => `{${labels}} ${offset}\n`
  )
  yield* metricOf(
    {
      name: 'kafka_consumergroup_lag',
      type: 'gauge',
      help: 'Records after the committed offset. If it grows, add consumers, up to the number of partitions.'
    },
    detailed.filter(each => each.lag !== null),
    ({ labels, lag }) => `{${labels}} ${lag}\n`
  )
  yield* metricOf(
    { name: 'kafka_consumergroup_lag_sum', type: 'gauge', help: 'Records after the committed offsets, by topic.' },
    groups.flatMap(sumsOf),
    line => line
  )
  yield* metricOf(
    {
      name: 'moldau_group_lag_seconds',
      type: 'gauge',
      help: 'Age of the first record after the committed offset, 0 if there is none.'
    },
    isDetailed ? detailed.filter(each => each.lagSeconds !== null) : groups.flatMap(furthestBehind),
    ({ labels, lagSeconds }) => `{${labels}} ${lagSeconds}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_share_start_offset',
      type: 'gauge',
      help: 'The first offset that a share group has not finished. The coordinator reports it, also while no worker runs.'
    },
    groups.flatMap(each => (each.isQueue ? each.offsets : [])),
    ({ labels, offset }) => `{${labels}} ${offset}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_share_dead_letters',
      type: 'gauge',
      help: "Records in the group's dead-letter topic that have been neither redriven nor dismissed, also if they have expired."
    },
    groups.flatMap(each => each.deadLetters).filter(each => each.lag !== null),
    ({ labels, lag }) => `{${labels}} ${lag}\n`
  )
  yield* troublePieces(groups)
}

/** For each topic, the partition with the oldest unread record. */
function furthestBehind({ offsets }: Group): Committed[] {
  const found = new Map<string, Committed>()
  for (const each of offsets) {
    if ((each.lagSeconds ?? -1) > (found.get(each.topic)?.lagSeconds ?? -1)) found.set(each.topic, each)
  }
  return [...found.values()]
}

function sumsOf({ id, offsets }: Group): string[] {
  const sums = new Map<string, number>()
  for (const { topic, lag } of offsets) if (lag !== null) sums.set(topic, (sums.get(topic) ?? 0) + lag)
  return [...sums].map(([topic, lag]) => `{consumergroup="${escaped(id)}",topic="${topic}"} ${lag}\n`)
}
