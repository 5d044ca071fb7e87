// The state of a queue on the page of its share group: counts for each partition, unfinished records, dead letters.
import type { Group, Queue } from '../../contract/groups.ts'
import { type Column, Empty, Problem, Table } from '../components/ui.tsx'
import { linkTo } from '../state/router.ts'
import { count, duration, time } from '../text/format.ts'

type Counts = Queue['partitions'][number]
type BlockedKey = Queue['blockedKeys'][number]
type Range = Queue['ranges'][number]

const SHOWN = 200

const COUNT_COLUMNS: readonly Column<Counts>[] = [
  { name: 'Topic', cell: each => <a href={linkTo(['topics', each.topic])}>{each.topic}</a> },
  { name: 'Partition', isNumber: true, cell: each => each.partition },
  { name: 'Waiting', isNumber: true, cell: each => count(each.waiting) },
  { name: 'Delayed', isNumber: true, isMinor: true, cell: each => count(each.delayed) },
  { name: 'Blocked', isNumber: true, isMinor: true, cell: each => count(each.blocked) },
  { name: 'In work', isNumber: true, cell: each => count(each.inWork) },
  { name: 'Accepted', isNumber: true, isMinor: true, cell: each => count(each.accepted) },
  { name: 'Returned', isNumber: true, isMinor: true, cell: each => count(each.returned) },
  { name: 'Failed', isNumber: true, isMinor: true, cell: each => count(each.failed) },
  { name: 'Counted since', isMinor: true, cell: each => (each.countedSinceMs > 0 ? time(each.countedSinceMs) : '–') }
]

const KEY_COLUMNS: readonly Column<BlockedKey>[] = [
  { name: 'Key', cell: each => (each.key === null ? 'needs Read on the topic' : <code>{each.key}</code>) },
  { name: 'Topic', isMinor: true, cell: each => each.topic },
  { name: 'Partition', isNumber: true, isMinor: true, cell: each => each.partition },
  { name: 'Blocked', isNumber: true, cell: each => count(each.backlog) },
  {
    name: 'By offset',
    isNumber: true,
    cell: each => offsetsLink({ ...each, firstOffset: each.offset, lastOffset: each.offset })
  },
  { name: 'Deliveries', isNumber: true, isMinor: true, cell: each => each.deliveries },
  { name: 'State', cell: each => stateText({ ...each, inWorkMs: null }) }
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
        <div>
          <dt>Waiting</dt>
          <dd>{total('waiting')}</dd>
        </div>
        <div>
          <dt>Delayed</dt>
          <dd>{total('delayed')}</dd>
        </div>
        <div>
          <dt>In work</dt>
          <dd>{total('inWork')}</dd>
        </div>
        {isOrdered && (
          <div>
            <dt>Blocked</dt>
            <dd>
              {total('blocked')} <small>ordered by key</small>
            </dd>
          </div>
        )}
        {discarded > 0 && (
          <div>
            <dt>Discarded</dt>
            <dd>{count(discarded)}</dd>
          </div>
        )}
        <div>
          <dt>Dead letters</dt>
          <dd>
            <DeadLetters deadLetters={deadLetters} />
          </dd>
        </div>
      </dl>
    </>
  )
}

function DeadLetters({ deadLetters }: Pick<Queue, 'deadLetters'>) {
  if (deadLetters === null)
    return (
      <>
        – <small>needs DescribeConfigs</small>
      </>
    )
  const { topic, pending } = deadLetters
  if (topic === null)
    return (
      <>
        Off <small>failed records are skipped</small>
      </>
    )
  return (
    <>
      {count(pending)}{' '}
      <small>
        in <a href={linkTo(['topics', topic])}>{topic}</a>
      </small>
    </>
  )
}

export function QueuePartitions({ queue: { partitions } }: { queue: Queue }) {
  if (partitions.length === 0) return <Empty title="No leader reports a partition of this queue." />
  const rows = partitions.toSorted((a, b) => b.waiting - a.waiting).slice(0, SHOWN)
  return (
    <Table
      label="Partitions"
      columns={COUNT_COLUMNS}
      rows={rows}
      keyOf={(each: Counts) => `${each.topic} ${each.partition}`}
    />
  )
}

export function BlockedKeys({ queue: { blockedKeys } }: { queue: Queue }) {
  if (blockedKeys.length === 0) return null
  const keyOf = (each: BlockedKey): string => `${each.topic} ${each.partition} ${each.offset}`
  return (
    <section>
      <h2>Blocked keys</h2>
      <Table label="Blocked keys" columns={KEY_COLUMNS} rows={blockedKeys.slice(0, SHOWN)} keyOf={keyOf} />
    </section>
  )
}

export function QueueRecords({ queue: { ranges }, members }: { queue: Queue; members: Group['members'] }) {
  const names = new Map(members.map(each => [each.memberId, `${each.clientId} ${each.memberId} at ${each.host}`]))
  const columns: readonly Column<Range>[] = [
    { name: 'Topic', isMinor: true, cell: each => each.topic },
    { name: 'Partition', isNumber: true, cell: each => each.partition },
    { name: 'Offsets', isNumber: true, cell: offsetsLink },
    { name: 'Deliveries', isNumber: true, isMinor: true, cell: each => each.deliveries },
    { name: 'State', cell: stateText },
    { name: 'Member', isMinor: true, cell: each => names.get(each.memberId ?? '') ?? each.memberId ?? '–' }
  ]
  const keyOf = (each: Range): string => `${each.topic} ${each.partition} ${each.firstOffset}`
  return (
    <section>
      <h2>Unfinished records</h2>
      {ranges.length === 0 ? (
        <Empty title="No record is in work, delayed or waiting for another delivery." />
      ) : (
        <Table label="Unfinished records" columns={columns} rows={ranges.slice(0, SHOWN)} keyOf={keyOf} />
      )}
    </section>
  )
}

function offsetsLink({
  topic,
  partition,
  firstOffset,
  lastOffset
}: Pick<Range, 'topic' | 'partition' | 'firstOffset' | 'lastOffset'>) {
  const link = linkTo(['topics', topic], { view: 'offset', from: String(firstOffset), partition: String(partition) })
  return (
    <a href={link}>
      {count(firstOffset)}
      {lastOffset > firstOffset && ` to ${count(lastOffset)}`}
    </a>
  )
}

function stateText({ state, inWorkMs, dueMs }: Pick<Range, 'state' | 'inWorkMs' | 'dueMs'>): string {
  if (inWorkMs !== null) return `${state} for ${duration(inWorkMs)}`
  return dueMs === null ? state : `${state} until ${time(dueMs)}`
}
