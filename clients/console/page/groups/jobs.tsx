// The unfinished jobs of a queue, each with the reason why it is not done yet.
import { useState } from 'preact/hooks'
import type { Group } from '../../contract/groups.ts'
import type { Job, JobList, RetryResult } from '../../contract/jobs.ts'
import { pathOf } from '../../contract/paths.ts'
import { ListStatus } from '../components/forms.tsx'
import { type Column, Empty, inputOf, Problem, Table, useAction } from '../components/ui.tsx'
import { queryText, request, useData } from '../state/api.ts'
import type { May } from '../state/permissions.ts'
import { capital, duration, NONE, plural, time } from '../text/format.ts'
import { ErrorText, placeText, RECORD_COLUMNS } from './job-cells.tsx'

const REFRESH_MS = 3000
const OF_EACH_STATE = 5
const OF_ONE_STATE = 100

const STATE_CLASSES: Readonly<Record<Job['state'], string>> = {
  'backing off': 'warning',
  'in progress': 'ok',
  waiting: '',
  scheduled: '',
  postponed: '',
  'awaiting dead letter': 'problem'
}

export function Jobs({ data: group, may }: { data: Group; may: May }) {
  const [state, setState] = useState('')
  const [note, setNote] = useState('')
  const limit = state === '' ? OF_EACH_STATE : OF_ONE_STATE
  const path = pathOf('group', group.group, `/jobs${queryText({ state, limit })}`)
  const { data, error, reload } = useData<JobList>(path, REFRESH_MS)
  const action = useAction()
  const retry = async (job: Job): Promise<void> => {
    setNote('')
    setNote(await retryNow(group, job))
    reload()
  }
  const mayRetry = (job: Job): boolean =>
    ['backing off', 'postponed'].includes(job.state) && may.group(group.group, 'READ') && may.topic(job.topic, 'READ')
  const button = (job: Job) =>
    mayRetry(job) && (
      <button class="small" disabled={action.isBusy} onClick={() => action.run(() => retry(job))}>
        Retry now
      </button>
    )
  return (
    <section class="jobs">
      <header>
        <h2>Jobs</h2>
        <select aria-label="State of the jobs" value={state} onChange={inputOf(setState)}>
          <option value="">All states</option>
          {Object.keys(STATE_CLASSES).map(each => (
            <option value={each}>{capital(each)}</option>
          ))}
        </select>
      </header>
      <ListStatus data={data} error={error} />
      {action.error !== null && <Problem text={action.error} />}
      {note !== '' && (
        <p class="notice" role="status">
          {note}
        </p>
      )}
      {data?.jobs.length === 0 && <Empty title={`No job is known to be ${state || 'unfinished'}.`} />}
      {data !== null && data.jobs.length > 0 && (
        <Table
          label="Jobs"
          columns={[...columnsOf(group), { name: '', cell: button }]}
          rows={data.jobs}
          keyOf={placeText}
        />
      )}
      {data?.hasMore && (
        <p class="muted">
          {state === ''
            ? `Up to ${limit} jobs of each state are shown. Select a state to see more.`
            : `The first ${limit} jobs were examined.`}
        </p>
      )}
    </section>
  )
}

/** Returns the outcome in words. */
async function retryNow({ group, queue }: Group, job: Job): Promise<string> {
  const { topic, partition, offset } = job
  const { isChanged } = await request<RetryResult>('POST', pathOf('group', group, '/retry'), {
    topic,
    partition,
    offset
  })
  if (!isChanged) return `The delay of the job in ${placeText(job)} had already ended.`
  return `The job in ${placeText(job)} goes to the next free worker${queue?.isPaused ? ' after the pause' : ''}.`
}

function columnsOf({ settings, members }: Group): readonly Column<Job>[] {
  const limit = settings?.find(each => each.name === 'share.delivery.count.limit')?.value
  const ofLimit = limit ? ` of ${limit}` : ''
  return [
    ...RECORD_COLUMNS,
    { name: 'State', cell: job => <JobState job={job} members={members} /> },
    { name: 'Attempt', isNumber: true, cell: ({ attempts }) => (attempts === 0 ? NONE : attempts + ofLimit) },
    { name: 'Last error', cell: each => <ErrorText text={each.lastError} /> }
  ]
}

function JobState({
  job: { state, dueMs, inProgressMs, memberId, blocks },
  members
}: {
  job: Job
  members: Group['members']
}) {
  const member = members.find(each => each.memberId === memberId)
  return (
    <>
      <span class={`state ${STATE_CLASSES[state]}`}>{state}</span>
      {dueMs !== null && <small>until {time(dueMs)}</small>}
      {inProgressMs !== null && (
        <small title={memberId ?? undefined}>
          for {duration(inProgressMs)}
          {member && ` in ${member.clientId} at ${member.host}`}
        </small>
      )}
      {blocks > 0 && <small>blocks {plural(blocks, 'job')} of its key</small>}
    </>
  )
}
