// The routes for the single jobs and dead letters of a group.
import { Type } from 'typebox'
import { MoldauError } from '../../../../protocol/failure.ts'
import { hasSchedules } from '../../../operations/queue-settings.ts'
import { leaderViews } from '../../../operations/queue-status.ts'
import { knownGroup } from '../../../operations/requests/groups.ts'
import { shareOffsets } from '../../../operations/requests/share-offsets.ts'
import { DeadLetterList, JOB_STATES, JobList, JobPlace, RetryResult } from '../../contract/jobs.ts'
import { listedDeadLetters } from '../jobs/dead-letter-list.ts'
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
      if ((await knownGroup(remote, group)).type !== 'share') return { jobs: [], hasMore: false }
      const views = await leaderViews(remote, group, await shareOffsets(remote, group), true)
      // A job that its leader reports as waiting may turn out to be scheduled.
      const states = JOB_STATES.filter(
        each => each === (state ?? each) || (state === 'scheduled' && each === 'waiting')
      )
      const chosen = chosenJobs(views, limit, states)
      const jobs = await withRecords(cluster, chosen.jobs, await hasSchedules(remote, group))
      const listed = (state ? [state] : JOB_STATES).map(each => jobs.filter(job => job.state === each))
      return {
        jobs: listed.flatMap(each => each.slice(0, limit)),
        hasMore: chosen.hasMore || listed.some(each => each.length > limit)
      }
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
      const { type } = await knownGroup(remote, group)
      if (type !== 'share')
        throw new MoldauError('ERR_USAGE', `${group} is a ${type} group; only share groups have jobs`)
      return await retryJob(remote, group, body)
    }
  }),
  route({
    method: 'GET',
    url: '/api/groups/:group/dead-letters',
    summary: 'The first dead letters of a group that have not been redriven, with their reasons',
    needs:
      'Describe on group {group} and on group {group}.redrive, DescribeConfigs on a share group, and Read on the dead-letter topic and the original topics',
    params: Named,
    query: Type.Object({
      filter: Type.Optional(Type.Array(Type.String())),
      after: Type.Optional(Type.String({ pattern: '^\\d{1,9}@\\d{1,15}$', description: 'An id' })),
      limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 100 }))
    }),
    response: DeadLetterList,
    handle: ({ params, query: { limit = LISTED, filter, after } }, cluster) =>
      listedDeadLetters(cluster, params.group, limit, filter, after)
  })
]
