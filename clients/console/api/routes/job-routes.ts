// The routes for the single jobs of a group.
import { Type } from 'typebox'
import { MoldauError } from '../../../../protocol/failure.ts'
import { leaderViews } from '../../../admin/queue-status.ts'
import { knownGroup } from '../../../remote/groups.ts'
import type { Remote } from '../../../remote/remote.ts'
import { shareOffsets } from '../../../remote/share-offsets.ts'
import { JOB_STATES, JobList, JobPlace, RetryResult } from '../../contract/jobs.ts'
import { chosenJobs } from '../jobs/job-list.ts'
import { withRecords } from '../jobs/job-records.ts'
import { retryJob } from '../jobs/retry-job.ts'
import { type Route, route } from './route.ts'

const Named = Type.Object({ group: Type.String() })
const LISTED = 10

export const jobRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/groups/:group/jobs',
    summary: 'The first unfinished jobs of a share group, with their states and last errors',
    needs: 'Describe on group {group}, and Read on its topics for keys, values and errors',
    params: Named,
    query: Type.Object({
      state: Type.Optional(Type.Enum(JOB_STATES)),
      limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 100, description: 'For each state' }))
    }),
    response: JobList,
    handle: async ({ params: { group }, query: { state, limit = LISTED } }, cluster) => {
      const remote = await cluster.remote()
      await checkHasJobs(remote, group)
      const views = await leaderViews(remote, group, await shareOffsets(remote, group), true)
      const { jobs, hasMore } = chosenJobs(views, limit, state)
      return { jobs: await withRecords(cluster, jobs), hasMore }
    }
  }),
  route({
    method: 'POST',
    url: '/api/groups/:group/retry',
    summary: 'End the backoff of one job of a share group',
    needs: 'Read on group {group} and on topic {topic}',
    params: Named,
    body: JobPlace,
    response: RetryResult,
    handle: async ({ params: { group }, body }, cluster) => {
      const remote = await cluster.remote()
      await checkHasJobs(remote, group)
      return await retryJob(remote, group, body)
    }
  })
]

async function checkHasJobs(remote: Remote, group: string): Promise<void> {
  const { type } = await knownGroup(remote, group)
  if (type !== 'share') throw new MoldauError('ERR_USAGE', `${group} is a ${type} group; only share groups have jobs`)
}
