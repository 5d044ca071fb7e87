// Leads a cluster through a restore: a broker creates the topics, their leaders take the records from the store, the
// offsets of the groups are committed from here, and a broker adds the users and permissions. All of it can be repeated.

import type {
  FinishedRestore,
  GroupOffsets,
  RestoreOptions,
  RestoreReport,
  TopicRestoreOptions,
  TopicRestoreReport
} from '../../../protocol/calls/store.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { pause } from '../../cluster/pause.ts'
import { storeOffsets } from '../requests/group-offsets.ts'
import { hasErrorCode, mayPass, type Remote } from '../requests/remote.ts'
import { setShareOffsets } from '../requests/share-offsets.ts'
import { END, keyOf, offsetsAt } from '../requests/topics.ts'
import { brokerReports, checkGoesOn, storeJob, type Watch } from './jobs.ts'

const GROUPS_AT_ONCE = 16
/** Keeps the batch of one commit below max.message.bytes. */
const OFFSETS_PER_COMMIT = 200
/** After this time without the leaders, the brokers are asked for the cause. */
const LEADERS_WAIT_MS = 1000
const WAITS_NOTED = 30
const DELAYS_NOTED = 5
/** A topic that is unknown after this time was deleted. */
const KNOWN_WITHIN_MS = 30_000
const PAUSE_MS = 100

/** End offsets by `keyOf`. The offsets of groups are lowered to them. */
type Ends = ReadonlyMap<string, Offset>
const NO_ENDS: Ends = new Map()

interface Commit extends Omit<GroupOffsets, 'offsets'> {
  readonly offsets: readonly Omit<GroupOffsets['offsets'][number], 'isLowered'>[]
}

export function previewRestore(
  remote: Remote,
  options: RestoreOptions,
  watch?: Watch
): Promise<RestoreReport | FinishedRestore> {
  return storeJob(remote, { action: 'preview', ...options }, watch)
}

export async function restore(
  remote: Remote,
  options: RestoreOptions,
  watch: Watch = {}
): Promise<RestoreReport | FinishedRestore> {
  const report = await storeJob(remote, { action: 'topics', ...options }, watch)
  if (report.state === 'finished') return report
  const ends = await endsOnceLed(remote, restoredPartitions(report.topics), watch)
  await setAllOffsets(remote, report.groups, ends, watch)
  await storeJob(remote, { action: 'finish', ...options }, watch)
  return report
}

/** Resolves when the new topic can be read. Under its old name, the groups get their offsets back. */
export async function restoreTopic(
  remote: Remote,
  options: TopicRestoreOptions,
  watch: Watch = {}
): Promise<TopicRestoreReport> {
  const report = await storeJob(remote, { action: 'one-topic', ...options }, watch)
  const led = () => endsOnceLed(remote, restoredPartitions([report.topic]), watch)
  // Running groups need their offsets before the topic can be read. But lost objects may lower its end.
  const ends = options.acceptsLosses ? await led() : NO_ENDS
  const groups = options.as === options.topic ? report.groups : []
  const failures = await severalAtOnce(GROUPS_AT_ONCE, groups, group => trySetOffsets(remote, group, ends))
  await led()
  return { ...report, notes: [...report.notes, ...failures.flat()] }
}

/** A restore needs no permissions on groups, so a refusal becomes a note. */
async function trySetOffsets(remote: Remote, group: GroupOffsets, ends: Ends): Promise<string[]> {
  try {
    await setOffsets(remote, group, ends)
    return []
  } catch (error) {
    if (!isFailure(error)) throw error
    const offsets = group.offsets.map(each => `${each.offset} in partition ${each.partition}`).join(', ')
    return [`group ${group.groupId} did not get its offsets (${error.message}); use 'moldau group seek': ${offsets}`]
  }
}

function restoredPartitions(topics: RestoreReport['topics']): TopicPartition[] {
  return topics.flatMap(({ name, source, partitions }) =>
    source === 'none' ? [] : partitions.map(({ partition }) => ({ topic: name, partition }))
  )
}

/** Waits without a limit, because a leader reads all of a partition that is not tiered before it answers. */
export async function endsOnceLed(remote: Remote, partitions: readonly TopicPartition[], watch: Watch): Promise<Ends> {
  const queries = partitions.map(each => ({ ...each, timestamp: END }))
  const delays = new Set<string>()
  const startMs = performance.now()
  const impatient = await remote.another({ apiTimeoutMs: LEADERS_WAIT_MS, onWait: () => {} })
  try {
    for (let waits = 1; ; waits++) {
      checkGoesOn(watch)
      try {
        return new Map((await offsetsAt(impatient, queries)).map(each => [keyOf(each), each.offset]))
      } catch (error) {
        // Another broker may not know the topics yet.
        const mayAppear = isFailure(error, 'ERR_UNKNOWN_NAME') && performance.now() - startMs < KNOWN_WITHIN_MS
        if (!mayPass(error) && !mayAppear) throw error
        const text = `waiting for the leaders to have the records: ${(error as Error).message}`
        watch.onProgress?.(text)
        if (waits === WAITS_NOTED) watch.onWait?.(`${text}; if they cannot, the brokers log leadership-delayed`)
      }
      const reports = (await remote.persist(() => brokerReports(remote))).flatMap(each => each.report ?? [])
      for (const { delay } of reports) {
        if (delay && !delays.has(delay) && delays.add(delay).size <= DELAYS_NOTED) watch.onWait?.(`waiting: ${delay}`)
      }
      const [damage] = reports.flatMap(each => each.damagedCopies)
      if (damage !== undefined)
        throw new MoldauError(
          'ERR_REMOTE_CORRUPT',
          `${damage}; put the object back, or add --accept-losses to restore the rest`
        )
      await pause(PAUSE_MS)
    }
  } finally {
    impatient.close()
  }
}

export async function setAllOffsets(
  remote: Remote,
  groups: readonly Commit[],
  ends = NO_ENDS,
  watch: Watch = {}
): Promise<void> {
  for (let from = 0; from < groups.length; from += GROUPS_AT_ONCE) {
    checkGoesOn(watch)
    watch.onProgress?.(`committing the offsets of group ${from + 1} of ${groups.length}`)
    await Promise.all(groups.slice(from, from + GROUPS_AT_ONCE).map(group => setOffsets(remote, group, ends)))
  }
}

export async function setOffsets(remote: Remote, group: Commit, ends = NO_ENDS): Promise<void> {
  const { groupId, isShare } = group
  const offsets = group.offsets.map(each => ({
    ...each,
    offset: Math.min(each.offset, ends.get(keyOf(each)) ?? each.offset)
  }))
  try {
    for (let from = 0; from < offsets.length; from += OFFSETS_PER_COMMIT) {
      const some = offsets.slice(from, from + OFFSETS_PER_COMMIT)
      await (isShare ? setShareOffsets(remote, groupId, some) : remote.persist(() => commit(remote, groupId, some)))
    }
  } catch (error) {
    if (!hasErrorCode(error, ErrorCode.NON_EMPTY_GROUP)) throw error
    throw new MoldauError(
      'ERR_REQUEST_FAILED',
      `share group ${groupId} has running members; stop them, and repeat the restore`
    )
  }
}

/** Members that have joined too early are removed, and begin again at these offsets. */
async function commit(remote: Remote, groupId: string, offsets: Commit['offsets']): Promise<void> {
  const stored = offsets.map(each => ({ ...each, offset: BigInt(each.offset) }))
  await storeOffsets(remote, groupId, stored, { removeMembers: true })
}
