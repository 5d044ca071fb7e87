// Leads a cluster through a restore: a broker creates the topics, their leaders take the records from the store, the
// offsets of the groups are committed from here, and a broker adds the users and rights. All of it can be repeated.
import type {
  FinishedRestore,
  GroupOffsets,
  RestoreOptions,
  RestoreReport,
  TopicRestoreOptions,
  TopicRestoreReport
} from '../../../broker/backup/reports.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../pause.ts'
import { hasErrorCode, mayPass, type Remote, ResponseError } from '../../remote/remote.ts'
import { setShareOffsets } from '../../remote/share-offsets.ts'
import { END, keyOf, offsetsAt } from '../../remote/topics.ts'
import { brokerReports, storeJob, type Watch } from './jobs.ts'

const GROUPS_AT_ONCE = 16
/** Keeps the batch of one commit below max.message.bytes. */
const OFFSETS_PER_COMMIT = 200
/** After this time without the leaders, the brokers are asked for the cause. */
const LEADERS_WAIT_MS = 1000
const WAITS_NOTED = 30
const PAUSE_MS = 100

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
  const report = await storeJob<RestoreReport | FinishedRestore>(remote, { action: 'topics', ...options }, watch)
  if (report.state === 'finished') return report
  const ends = await endsOnceLed(remote, report, watch)
  for (let from = 0; from < report.groups.length; from += GROUPS_AT_ONCE) {
    checkGoesOn(watch)
    watch.onProgress?.(`committing the offsets of group ${from + 1} of ${report.groups.length}`)
    await Promise.all(report.groups.slice(from, from + GROUPS_AT_ONCE).map(group => setOffsets(remote, group, ends)))
  }
  await storeJob(remote, { action: 'finish', ...options }, watch)
  return report
}

/** Resolves when the new topic can be read. */
export async function restoreTopic(
  remote: Remote,
  options: TopicRestoreOptions,
  watch: Watch = {}
): Promise<TopicRestoreReport> {
  const report = await storeJob<TopicRestoreReport>(remote, { action: 'one-topic', ...options }, watch)
  await endsOnceLed(remote, { topics: [report.topic] }, watch)
  return report
}

function checkGoesOn({ signal }: Watch): void {
  if (signal?.aborted) throw new MoldauError('ERR_CLOSED', 'interrupted')
}

/** Waits without a limit, because a leader reads all of a partition that is not tiered before it answers. */
async function endsOnceLed(
  remote: Remote,
  { topics }: Pick<RestoreReport, 'topics'>,
  watch: Watch
): Promise<ReadonlyMap<string, Offset>> {
  const queries = topics.flatMap(({ name, source, partitions }) =>
    source === 'none' ? [] : partitions.map(({ partition }) => ({ topic: name, partition, timestamp: END }))
  )
  const impatient = await remote.another({ apiTimeoutMs: LEADERS_WAIT_MS, onWait: () => {} })
  try {
    for (let waits = 1; ; waits++) {
      checkGoesOn(watch)
      try {
        return new Map((await offsetsAt(impatient, queries)).map(each => [keyOf(each), each.offset]))
      } catch (error) {
        // Another broker may not know the topics yet.
        if (!mayPass(error) && !isFailure(error, 'ERR_UNKNOWN_NAME')) throw error
        const text = `waiting for the leaders to read from the object store: ${(error as Error).message}`
        watch.onProgress?.(text)
        if (waits === WAITS_NOTED) watch.onWait?.(`${text}; if they cannot, the brokers log leadership-delayed`)
      }
      const [damage] = (await remote.persist(() => brokerReports(remote))).flatMap(
        each => each.report?.damagedCopies ?? []
      )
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

async function setOffsets(remote: Remote, group: GroupOffsets, ends: ReadonlyMap<string, Offset>): Promise<void> {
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
async function commit(remote: Remote, groupId: string, offsets: GroupOffsets['offsets']): Promise<void> {
  const topics = Array.from(
    groupedBy(offsets, each => each.topic),
    ([name, some]) => ({
      name,
      partitions: some.map(each => ({
        partitionIndex: each.partition,
        committedOffset: each.offset,
        committedMetadata: each.metadata
      }))
    })
  )
  const response = await remote.toCoordinator(
    groupId,
    offsetCommit,
    { groupId, topics, removeMembers: true },
    ({ topics: [first] }) => first?.partitions[0]?.errorCode ?? ErrorCode.NONE,
    { from: 8, upTo: 9 }
  )
  for (const { name, partitions } of response.topics) {
    const failed = partitions.find(each => each.errorCode !== ErrorCode.NONE)
    if (failed) throw new ResponseError(failed.errorCode, `group ${groupId}, topic ${name}`, null, 'READ')
  }
}
