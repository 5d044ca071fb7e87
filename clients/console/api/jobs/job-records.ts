// Reads the keys and values of listed jobs.
import { isFailure } from '../../../../protocol/failure.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { notBeforeOf } from '../../../../protocol/not-before.ts'
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { readSpans, type Span } from '../../../operations/requests/reader.ts'
import type { Job } from '../../contract/jobs.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { recordView } from '../records/record-view.ts'

const PREVIEW_BYTES = 1024
const READ_MS = 2000

/** Leaves out the offsets that turn out to have no record, such as transaction markers. */
export async function withRecords(cluster: ClusterAccess, jobs: readonly Job[], hasSchedules: boolean): Promise<Job[]> {
  const read = new Map<Job, Job | null>()
  const signal = AbortSignal.timeout(READ_MS)
  for (const ofTopic of groupedBy(jobs, each => each.topic).values()) {
    try {
      for await (const [job, record] of recordsOf(cluster, ofTopic, signal)) {
        const shown = record !== null && hasSchedules ? withSchedule(job, record) : job
        read.set(job, record && { ...shown, record: await previewOf(cluster, job.topic, record) })
      }
    } catch (error) {
      // The state of a job is also of use to a caller who cannot read its topic.
      if (!isFailure(error)) throw error
    }
  }
  return jobs.flatMap(job => (read.has(job) ? (read.get(job) ?? []) : job))
}

async function* recordsOf(
  cluster: ClusterAccess,
  jobs: readonly Job[],
  signal: AbortSignal
): AsyncGenerator<[Job, LogRecord | null]> {
  const unread = groupedBy(
    jobs.toSorted((a, b) => a.offset - b.offset),
    each => each.partition
  )
  const spans = [...unread.values()].map(spanOf)
  const reading = readSpans(await cluster.reader(), spans, { isolation: 'read_uncommitted', signal })
  for await (const { partition, records, nextOffset } of reading) {
    const left: Job[] = unread.get(partition) ?? []
    while (left[0] !== undefined && left[0].offset < nextOffset) {
      const job = left.shift()!
      yield [job, records.find(each => each.offset === job.offset) ?? null]
    }
  }
}

/** The jobs must be in one partition, in ascending order. */
function spanOf(jobs: readonly Job[]): Span {
  const { topic, partition, offset } = jobs[0]!
  const gaps = jobs.slice(1).map((each, index) => ({ from: jobs[index]!.offset + 1, to: each.offset }))
  return {
    topic,
    partition,
    from: offset,
    to: jobs.at(-1)!.offset + 1,
    skipped: gaps.filter(each => each.from < each.to)
  }
}

/** The leader knows a schedule only after a fetch has reached the job, and only the earliest of consecutive due times. */
function withSchedule(job: Job, { headers }: LogRecord): Job {
  const dueMs = notBeforeOf(headers)
  const isUndelivered = job.state === 'scheduled' || (job.state === 'waiting' && job.attempts === 0)
  return isUndelivered && dueMs > Date.now() ? { ...job, state: 'scheduled', dueMs } : job
}

export async function previewOf(cluster: ClusterAccess, topic: string, record: LogRecord): Promise<Job['record']> {
  const decode = await cluster.schemas.decoder.prepare(topic, [record], ['key', 'value'])
  const { key, value } = recordView(0, record, PREVIEW_BYTES, {}, decode(record))
  return { key, value }
}
