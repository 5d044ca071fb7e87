// The state of a queue on the page of its share group: totals, counts for each partition, and jobs per second.
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Queue } from '../../contract/groups.ts'
import { type JobRates, jobRates, type Reading } from '../../contract/job-rates.ts'
import { Chart } from '../components/chart.tsx'
import { type Column, Empty, Fact, LongTable, Problem } from '../components/ui.tsx'
import { linkTo } from '../state/router.ts'
import { count, short, time } from '../text/format.ts'

type Counts = Queue['partitions'][number]

const POINTS_MAX = 1200

const COUNT_COLUMNS: readonly Column<Counts>[] = [
  { name: 'Topic', cell: each => <a href={linkTo(['topics', each.topic])}>{each.topic}</a> },
  { name: 'Partition', isNumber: true, cell: each => each.partition },
  { name: 'Waiting', isNumber: true, cell: each => count(each.waiting) },
  { name: 'Delayed', isNumber: true, isMinor: true, cell: each => count(each.delayed) },
  { name: 'Blocked', isNumber: true, isMinor: true, cell: each => count(each.blocked) },
  { name: 'In progress', isNumber: true, cell: each => count(each.inWork) },
  { name: 'Done', isNumber: true, isMinor: true, cell: each => count(each.accepted) },
  { name: 'Released', isNumber: true, isMinor: true, cell: each => count(each.returned) },
  { name: 'Failed', isNumber: true, isMinor: true, cell: each => count(each.failed) },
  { name: 'Counted since', isMinor: true, cell: each => (each.countedSinceMs > 0 ? time(each.countedSinceMs) : '–') }
]

export function QueueFacts({ queue: { partitions, deadLetters, isOrdered } }: { queue: Queue }) {
  const total = (name: 'waiting' | 'delayed' | 'inWork' | 'blocked'): string =>
    count(partitions.reduce((sum, each) => sum + each[name], 0))
  const discarded = partitions.reduce((sum, each) => sum + (each.discarded?.count ?? 0), 0)
  const faults = [...new Set(partitions.flatMap(each => each.deadLetterFault ?? []))]
  return (
    <>
      {faults.map(fault => (
        <Problem text={`Dead letters cannot be written, so failed records stay in the queue: ${fault}`} />
      ))}
      <dl class="facts">
        <Fact name="Waiting">{total('waiting')}</Fact>
        <Fact name="Delayed">
          {total('delayed')} <small>scheduled or backing off</small>
        </Fact>
        <Fact name="In progress">{total('inWork')}</Fact>
        {isOrdered && (
          <Fact name="Blocked">
            {total('blocked')} <small>ordered by key</small>
          </Fact>
        )}
        {discarded > 0 && <Fact name="Discarded">{count(discarded)}</Fact>}
        <DeadLetterFact deadLetters={deadLetters} />
      </dl>
    </>
  )
}

export function DeadLetterFact({ deadLetters }: Pick<Queue, 'deadLetters'>) {
  return (
    <Fact name="Dead letters">
      <DeadLetters deadLetters={deadLetters} />
    </Fact>
  )
}

function DeadLetters({ deadLetters }: Pick<Queue, 'deadLetters'>) {
  if (deadLetters === null)
    return (
      <>
        – <small>needs DescribeConfigs</small>
      </>
    )
  const { topic, pending, expired } = deadLetters
  if (topic === null)
    return (
      <>
        Off <small>failed jobs are discarded</small>
      </>
    )
  return (
    <>
      {count(pending)}{' '}
      <small>
        in <a href={linkTo(['topics', topic])}>{topic}</a>
        {expired !== undefined && `, and ${count(expired)} expired without a redrive`}
      </small>
    </>
  )
}

export function QueuePartitions({ queue: { partitions } }: { queue: Queue }) {
  if (partitions.length === 0) return <Empty title="No leader reports a partition of this queue." />
  const rows = partitions.toSorted((a, b) => b.waiting - a.waiting)
  return (
    <LongTable
      label="Partitions"
      columns={COUNT_COLUMNS}
      rows={rows}
      keyOf={(each: Counts) => `${each.topic} ${each.partition}`}
    />
  )
}

/** Covers the time since the page was opened. */
export function JobsPerSecond({ queue: { partitions } }: { queue: Queue }) {
  const last = useRef<Reading | null>(null)
  const [points, setPoints] = useState<readonly JobRates[]>([])
  useEffect(() => {
    const now = { atMs: Date.now(), partitions }
    setPoints([...points, jobRates(last.current ?? now, now)].slice(-POINTS_MAX))
    last.current = now
  }, [partitions])
  const lines = [
    { name: 'done', values: points.map(each => each.accepted), color: '--green' },
    { name: 'released', values: points.map(each => each.returned), color: '--blue' },
    { name: 'failed', values: points.map(each => each.failed), color: '--problem' }
  ]
  return <Chart title="Jobs per second" atMs={points.map(each => each.atMs)} lines={lines} format={short} />
}
