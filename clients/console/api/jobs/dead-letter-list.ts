// Lists the waiting dead letters of a group with a dry run, so that the list shows exactly what a redrive would send.
import { deadLetterTopicOf } from '../../../operations/dead-letters.ts'
import { type RunOptions, visitDeadLetters } from '../../../operations/redrive.ts'
import { knownGroup } from '../../../operations/requests/groups.ts'
import type { DeadLetter, DeadLetterList } from '../../contract/jobs.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { filterOf } from '../records/filters.ts'
import { previewOf } from './job-records.ts'

/** A search examines the dead-letter topic for at most this long. */
const SEARCH_MS = 5000

export async function listedDeadLetters(
  cluster: ClusterAccess,
  group: string,
  limit: number,
  filters?: readonly string[],
  after?: string
): Promise<DeadLetterList> {
  const remote = await cluster.remote()
  const from = await deadLetterTopicOf(remote, group, (await knownGroup(remote, group)).type)
  if (from === null) return { deadLetters: [], hasMore: false }
  const found: DeadLetter[] = []
  const signal = AbortSignal.timeout(SEARCH_MS)
  const options: RunOptions = {
    from,
    max: limit + 1,
    search: { filter: filterOf(filters), decoder: cluster.schemas.decoder },
    signal,
    onLetter: async (id, { letter: { topic, partition, offset, deliveries, reason, record }, content }) => {
      const preview = content && (await previewOf(cluster, topic, { ...record, ...content }))
      found.push({
        id,
        topic,
        partition,
        offset,
        failedMs: record.timestamp,
        attempts: deliveries,
        reason,
        record: preview
      })
    }
  }
  await visitDeadLetters(remote, group, options, after)
  return { deadLetters: found.slice(0, limit), hasMore: found.length > limit || signal.aborted }
}
