// How far the groups are behind, and whether they catch up. The positions of all groups are read only while a page is
// open.

import type { Offset, TimestampMs, TopicPartition } from '../../../../protocol/types.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { ledBounds, timesAt } from '../../../operations/group-positions.ts'
import { type ExaminedGroup, examinedGroups } from '../../../operations/group-troubles/verdicts.ts'
import { isProgressGroup } from '../../../operations/internal.ts'
import { type ConfiguredQueue, configuredQueue } from '../../../operations/queue-settings.ts'
import { isOnSchedule } from '../../../operations/queue-status.ts'
import type { Bounds } from '../../../operations/ranges.ts'
import { unlessDenied } from '../../../operations/requests/denied.ts'
import { lagOf, QUEUES_AT_ONCE } from '../../../operations/requests/groups.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { allPartitions, keyOf, topicsOf } from '../../../operations/requests/topics.ts'
import type { Group } from '../../contract/groups.ts'
import { joined, type LagPoint } from './history.ts'

export interface GroupLag extends Omit<ExaminedGroup, 'committed'> {
  readonly lag: number | null
  readonly behindMs: number | null
  readonly withoutLeader: number
  readonly isPaused?: boolean
  /** The lag in each topic, keyed by topic name. */
  readonly topics: ReadonlyMap<string, { readonly lag: number; readonly behindMs: number | null }>
}

interface Behind extends TopicPartition {
  readonly group: string
  readonly offset: Offset
  readonly lag: number
}

const POINTS_MAX = 720
/** For all groups together. With many groups, each has a shorter history, down to the two points of a trend. */
const ALL_POINTS_MAX = 500_000
/** The maximum number of partitions whose time lag is measured in one pass, because each measurement fetches a batch.
 *  The partitions with the most unread records come first. */
const TIMES_MAX = 200
/** The length of the time window over which the lag trend is computed. */
const TREND_MS = 120_000
const OBSERVED_MS = 10_000
/** Records that arrive at random make a lag of N vary by some multiples of the square root of N. */
const DEVIATIONS = 4
/** This many rises without a fall are no chance, however small they are. */
const RISES_MIN = 5

export class Lags {
  #groups: readonly GroupLag[] = []
  #queues = new Map<string, ConfiguredQueue | undefined>()
  readonly #points = new Map<string, LagPoint[]>()
  /** For each group and partition, the offset and timestamp of the next record that the group will read. */
  #times = new Map<string, { readonly offset: Offset; readonly timestamp: TimestampMs }>()

  get groups(): readonly GroupLag[] {
    return this.#groups
  }

  async measure(remote: Remote): Promise<void> {
    const listed = await examinedGroups(remote)
    const bounds = await ledBounds(
      remote,
      listed.flatMap(each => each.committed)
    )
    const behind = listed
      .flatMap(({ group, committed }) =>
        committed.map((each): Behind => {
          const found = bounds.get(keyOf(each))
          return { ...each, group, lag: found === undefined ? 0 : lagOf(each, found) }
        })
      )
      .filter(each => each.lag > 0)
    this.#queues = await queuesAmong(remote, listed, behind)
    await this.#findTimes(
      remote,
      behind.filter(each => !this.#isOnSchedule(each.group, each))
    )
    const lacksEnds = listed.some(({ committed }) => committed.some(each => !bounds.has(keyOf(each))))
    const leaderless = lacksEnds ? await leaderlessPartitions(remote) : undefined
    this.add(listed, bounds, Date.now(), leaderless)
  }

  /** Records the lag of all groups as measured at `nowMs`. */
  add(
    listed: readonly ExaminedGroup[],
    bounds: ReadonlyMap<string, Pick<Bounds, 'start' | 'end'>>,
    nowMs: number,
    leaderless?: ReadonlySet<string>
  ): void {
    this.#groups = listed.map(({ committed, ...group }) => {
      const topics = new Map<string, { lag: number; behindMs: number | null }>()
      for (const each of committed) {
        const found = bounds.get(keyOf(each))
        if (found === undefined) continue
        const time = this.#times.get(timeKey(group.group, each))
        const ageMs = time?.offset === each.offset ? Math.max(0, nowMs - time.timestamp) : null
        const behindMs = this.#isOnSchedule(group.group, each) ? 0 : ageMs
        const known = topics.get(each.topic) ?? { lag: 0, behindMs: null }
        topics.set(each.topic, {
          lag: known.lag + lagOf(each, found),
          behindMs: group.ignoredTopics?.includes(each.topic) ? 0 : largest(known.behindMs, behindMs)
        })
      }
      const parts = [...topics.values()]
      const lag = parts.length === 0 ? null : parts.reduce((sum, each) => sum + each.lag, 0)
      const behindMs = lag === 0 ? 0 : parts.reduce<number | null>((most, each) => largest(most, each.behindMs), null)
      const withoutLeader = committed.filter(each => leaderless?.has(keyOf(each))).length
      const isPaused = this.#queues.get(group.group)?.isPaused
      return { ...group, lag, behindMs, withoutLeader, topics, ...(isPaused && { isPaused }) }
    })
    const measured = this.#groups.filter(each => each.lag !== null).length
    const pointsMax = Math.max(2, Math.min(POINTS_MAX, Math.floor(ALL_POINTS_MAX / measured)))
    for (const { group, lag, behindMs } of this.#groups) {
      if (lag === null) continue
      const points = this.#points.get(group) ?? []
      points.push({ atMs: nowMs, lag, behindMs })
      points.splice(0, points.length - pointsMax)
      this.#points.set(group, points)
    }
    const names = new Set(listed.map(each => each.group))
    for (const name of this.#points.keys()) if (!names.has(name)) this.#points.delete(name)
  }

  /** Returns the growth of the lag in records per second: 0 if the lag only varies around one level, and null until it
   *  has been observed for some seconds. */
  trendOf(group: string): number | null {
    const all = this.#points.get(group) ?? []
    const points = all.filter(each => all.at(-1)!.atMs - each.atMs <= TREND_MS)
    const first = points[0]
    const last = points.at(-1)
    if (first === undefined || last === undefined || last.atMs - first.atMs < OBSERVED_MS) return null
    return isSteady(points) ? 0 : ((last.lag - first.lag) * 1000) / (last.atMs - first.atMs)
  }

  /** `recorded` fills the times without measurements. */
  seriesOf(group: string, recorded: readonly LagPoint[] = []): Group['lagSeries'] {
    const points = joined(recorded, this.#points.get(group) ?? [])
    return {
      atMs: points.map(each => each.atMs),
      lag: points.map(each => each.lag),
      behindMs: points.map(each => each.behindMs)
    }
  }

  /** The age of a job that was added with a delay does not show that its queue is behind. */
  #isOnSchedule(group: string, partition: TopicPartition): boolean {
    const queue = this.#queues.get(group)
    return queue !== undefined && isOnSchedule(queue, partition)
  }

  async #findTimes(remote: Remote, behind: readonly Behind[]): Promise<void> {
    const known = this.#times
    this.#times = new Map()
    const unknown: Behind[] = []
    for (const each of behind) {
      const key = timeKey(each.group, each)
      const time = known.get(key)
      if (time?.offset === each.offset) this.#times.set(key, time)
      else unknown.push(each)
    }
    const asked = unknown.sort((a, b) => b.lag - a.lag).slice(0, TIMES_MAX)
    const times = await timesAt(remote, asked)
    for (const [index, each] of asked.entries()) {
      const timestamp = times[index] ?? null
      if (timestamp !== null) this.#times.set(timeKey(each.group, each), { offset: each.offset, timestamp })
    }
  }
}

/** The lag of a healthy group rises and falls with its batches and commits. So it counts as changing only if all of the
 *  last third of the time lies clearly above or below all of the first third. A lag that grows while the oldest unread
 *  record gets no older is also steady: the group gets more records, and handles them as soon as before. */
function isSteady(points: readonly LagPoint[]): boolean {
  const fromMs = points[0]!.atMs
  const toMs = points.at(-1)!.atMs
  const early = points.filter(each => each.atMs - fromMs <= (toMs - fromMs) / 3)
  const late = points.filter(each => toMs - each.atMs <= (toMs - fromMs) / 3)
  const gap = (low: readonly LagPoint[], high: readonly LagPoint[], key: 'lag' | 'behindMs'): number =>
    Math.min(...high.map(each => each[key] ?? Infinity)) - Math.max(...low.map(each => each[key] ?? -Infinity))
  const noise = DEVIATIONS * Math.sqrt(Math.min(...points.map(each => each.lag)) + 1)
  const steps = points.slice(1).map((each, index) => each.lag - points[index]!.lag)
  const alwaysRises = steps.length >= RISES_MIN && steps.every(each => each > 0)
  const grows = (gap(early, late, 'lag') > noise || alwaysRises) && gap(early, late, 'behindMs') > 0
  // A group that reads slowly through a large lag is catching up, however small the difference is. Two measurements
  // between the same two commits are equal.
  const shrinks = gap(late, early, 'lag') > (steps.every(each => each <= 0) ? 0 : noise)
  return !grows && !shrinks
}

/** The state of each queue, limited to the partitions in which it has a lag. */
async function queuesAmong(remote: Remote, groups: readonly ExaminedGroup[], behind: readonly Behind[]) {
  const queues = groups.filter(each => each.type === 'share' && !isProgressGroup(each))
  const byGroup = Map.groupBy(behind, each => each.group)
  const read = await severalAtOnce(QUEUES_AT_ONCE, queues, async ({ group }) => {
    return [group, await unlessDenied(configuredQueue(remote, group, byGroup.get(group) ?? []), undefined)] as const
  })
  return new Map(read)
}

async function leaderlessPartitions(remote: Remote): Promise<ReadonlySet<string>> {
  const all = allPartitions(await topicsOf(remote, null))
  return new Set(all.filter(each => each.leader < 0).map(keyOf))
}

function timeKey(group: string, partition: TopicPartition): string {
  return `${group}\0${keyOf(partition)}`
}

function largest(a: number | null, b: number | null): number | null {
  return a === null ? b : b === null ? a : Math.max(a, b)
}
