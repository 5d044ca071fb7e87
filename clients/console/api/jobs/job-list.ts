// Chooses the jobs to show from the ranges of offsets that the leaders of a queue report. Pure.
import type { LeaderView } from '../../../operations/queue-status.ts'
import type { Job, JobList } from '../../contract/jobs.ts'

type Reported = LeaderView['ranges'][number]
type Range = Partial<Reported> & Pick<Reported, 'firstOffset' | 'lastOffset' | 'state' | 'deliveryCount'>

/** Returns up to `limit` jobs of each state, without their records. */
export function chosenJobs(views: readonly LeaderView[], limit: number, states: readonly Job['state'][]): JobList {
  const lists = states.map(state =>
    views
      .flatMap(view => jobsIn(view, state, limit + 1).map((job, rank) => ({ job, rank })))
      // The rank lets the partitions take turns.
      .sort((a, b) => byUrgency(a.job, b.job) || a.rank - b.rank)
      .map(each => each.job)
  )
  return { jobs: lists.flatMap(each => each.slice(0, limit)), hasMore: lists.some(each => each.length > limit) }
}

function byUrgency(a: Job, b: Job): number {
  return b.blocks - a.blocks || b.attempts - a.attempts || (b.inProgressMs ?? 0) - (a.inProgressMs ?? 0)
}

/** The first `limit` jobs in a state, and those that block their keys. */
function jobsIn(view: LeaderView, state: Job['state'], limit: number): Job[] {
  if (view.startOffset < 0) return []
  const unexamined = {
    firstOffset: view.endOffset,
    lastOffset: view.highWatermark - 1,
    state: 'waiting',
    deliveryCount: 0
  }
  const jobs = new Map<number, Job>()
  for (const range of [...view.ranges, unexamined].filter(each => stateOf(each) === state)) {
    for (let offset = range.firstOffset; offset <= range.lastOffset && jobs.size < limit; offset++) {
      jobs.set(offset, jobAt(view, range, offset))
    }
  }
  for (const { offset, backlog, ...head } of view.blockedKeys) {
    const listed = view.ranges.find(each => each.firstOffset <= offset && offset <= each.lastOffset)
    const range = listed ?? { ...head, firstOffset: offset, lastOffset: offset }
    if (stateOf(range) === state) jobs.set(offset, { ...jobAt(view, range, offset), blocks: backlog })
  }
  return [...jobs.values()]
}

function stateOf({ state, cause, deliveryCount }: Range): Job['state'] {
  if (state === 'acquired') return 'in progress'
  if (state === 'archiving') return 'awaiting dead letter'
  if (state !== 'delayed') return 'waiting'
  if (deliveryCount > 0) return 'backing off'
  return cause && cause !== 'header' ? 'postponed' : 'scheduled'
}

function jobAt({ topic, partition, lastErrors }: LeaderView, range: Range, offset: number): Job {
  return {
    topic,
    partition,
    offset,
    state: stateOf(range),
    attempts: range.deliveryCount,
    lastError: lastErrors.find(each => each.offset === offset)?.error ?? null,
    dueMs: range.state === 'delayed' ? (range.notBeforeMs ?? null) : null,
    memberId: range.memberId || null,
    inProgressMs: range.state === 'acquired' ? (range.heldMs ?? null) : null,
    blocks: 0,
    record: null
  }
}
