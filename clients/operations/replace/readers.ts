// Finds the groups that read the recovered or the present topic, and where they stand in both.
import { partitionFor } from '../../../broker/coordination/placement.ts'
import { decodeRecord, orNull } from '../../../broker/groups/state/records.ts'
import { stagedName } from '../../../protocol/calls/replacement.ts'
import type { SoftDeletedPositions } from '../../../protocol/calls/undelete.ts'
import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { unlessDenied } from '../requests/denied.ts'
import { listedGroups, type Position } from '../requests/groups.ts'
import { boundsOf, offsetsOf } from '../requests/places.ts'
import { readSpans } from '../requests/reader.ts'
import type { Remote } from '../requests/remote.ts'
import { topicsOf } from '../requests/topics.ts'

export const GROUPS_AT_ONCE = 16

/** By partition. */
export type Committed = ReadonlyMap<number, Omit<Position, 'topic'> & { readonly metadata?: string | null }>

export interface Reader {
  readonly group: string
  readonly type: 'share' | 'classic'
  readonly isRunning: boolean
  readonly recovered: Committed
  readonly present: Committed
}

/** The start offsets of a present topic of which the recovered one is a snapshot, and the time of that snapshot. */
export interface Trim {
  readonly starts: readonly Offset[]
  readonly sinceMs: TimestampMs
}

/** By group and partition; see `Trimmed.resumed`. */
export type Resumptions = ReadonlyMap<string, ReadonlyMap<number, Offset>>

export function committedIn(topic: string, positions: readonly Position[]): Committed {
  return byPartition(positions.filter(each => each.topic === topic))
}

function byPartition(positions: readonly Omit<Position, 'topic'>[]): Committed {
  return new Map(positions.filter(each => each.offset >= 0).map(each => [each.partition, each]))
}

/** `saved` has the positions in a recovered topic that is not staged yet. */
export async function readersOf(
  remote: Remote,
  name: string,
  saved: readonly SoftDeletedPositions[] = []
): Promise<Reader[]> {
  const recovered = new Map(saved.map(each => [each.groupId, byPartition(each.offsets)]))
  const readers = (await listedGroups(remote)).map(
    ({ group, type, members, committed }): Reader => ({
      group,
      type: type === 'share' ? type : 'classic',
      isRunning: Boolean(members),
      recovered: recovered.get(group) ?? committedIn(stagedName(name), committed),
      present: committedIn(name, committed)
    })
  )
  return readers.filter(each => each.recovered.size + each.present.size > 0)
}

export async function resumptionsOf(
  remote: Remote,
  name: string,
  readers: readonly Reader[],
  { starts, sinceMs }: Trim
): Promise<Resumptions> {
  const entries = await severalAtOnce(GROUPS_AT_ONCE, readers, async ({ group, type, recovered, present }) => {
    const passed = new Map(
      [...starts.entries()].filter(
        ([partition, start]) =>
          (recovered.get(partition)?.offset ?? start) < start && (present.get(partition)?.offset ?? 0) >= start
      )
    )
    // A share group continues exactly at the start of the log.
    if (type === 'share' || passed.size === 0) return [group, passed] as const
    const commits = firstCommits(remote, { group, topic: name, sinceMs }, passed)
    return [group, await unlessDenied(commits, new Map<number, Offset>())] as const
  })
  return new Map(entries)
}

/** The first commits at or after `starts`. If compaction has removed them, later ones take their place, which is safe. */
async function firstCommits(
  remote: Remote,
  { group, topic, sinceMs }: { readonly group: string; readonly topic: string; readonly sinceMs: TimestampMs },
  starts: ReadonlyMap<number, Offset>
): Promise<Map<number, Offset>> {
  const [log] = await topicsOf(remote, [CONSUMER_OFFSETS])
  const [present] = (await remote.metadata([topic])).topics
  const place = { topic: CONSUMER_OFFSETS, partition: partitionFor(group, log!.partitions.length) }
  const bounds = await boundsOf(remote, [place], 'read_committed')
  const [from = 0] = await offsetsOf(remote, { kind: 'time', timestamp: sinceMs }, bounds)
  const found = new Map<number, Offset>()
  for await (const { records } of readSpans(remote, [{ ...place, from, to: bounds[0]!.end }])) {
    for (const { key, value } of records) {
      const commit = key && orNull(() => decodeRecord(key, value))
      if (commit?.kind !== 'offset' || commit.group !== group || commit.topic !== topic) continue
      // An undeleted topic may have shared its name with another one since the snapshot.
      if (commit.value === null || commit.value.topicId !== present?.topicId) continue
      const isPast = commit.value.offset >= (starts.get(commit.partition) ?? Number.POSITIVE_INFINITY)
      if (isPast && !found.has(commit.partition)) found.set(commit.partition, commit.value.offset)
    }
    if (found.size === starts.size) break
  }
  return found
}
