// Metrics of the share partitions that this broker leads and has in memory, and of the broker's share sessions.

import type { SharePartition } from '../features/shares/share-partition.ts'
import { countStates, oldestLockMs } from '../features/shares/window/view.ts'
import type { Services } from '../handlers/base/services.ts'
import { counter, escaped, gauge, metricOf } from './exposition.ts'

export type ShareSources = Pick<Services, 'shares'>

export function* sharePieces({ shares: { sessions, partitions } }: ShareSources): Generator<string> {
  const lines = [
    ...gauge('moldau_share_sessions', 'Open share sessions.', sessions.size),
    ...counter(
      'moldau_share_sessions_refused_total',
      'Share sessions rejected because of group.share.max.share.sessions.',
      sessions.refused
    )
  ]
  yield `${lines.join('\n')}\n`
  yield* metricOf(
    {
      name: 'moldau_share_archived_records_total',
      type: 'counter',
      help: 'Records that share groups have archived without processing them successfully. The cause is exhausted (the delivery limit) or deleted (from the log).'
    },
    Object.entries(partitions.archived),
    ([cause, count]) => `{cause="${cause}"} ${count}\n`
  )
  const all = [...partitions.all()].flatMap(figuresOf)
  yield* metricOf(
    { name: 'moldau_share_records', type: 'gauge', help: 'Unfinished records of a share group.' },
    all.flatMap(({ labels, states }) => linesOf(labels, 'state', states)),
    line => line
  )
  yield* metricOf(
    { name: 'moldau_share_events_total', type: 'counter', help: 'Results of the deliveries to a share group.' },
    all.flatMap(({ labels, events }) => linesOf(labels, 'event', events)),
    line => line
  )
  yield* metricOf(
    {
      name: 'moldau_share_oldest_lock_seconds',
      type: 'gauge',
      help: 'Age of the oldest lock, 0 if there is none. If it grows, a worker is stuck.'
    },
    all,
    ({ labels, lockMs }) => `{${labels}} ${lockMs / 1000}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_share_dead_letter_failures_total',
      type: 'counter',
      help: 'Failed attempts to write dead letters. The log event dead-letters-not-written gives the reason.'
    },
    all,
    ({ labels, failures }) => `{${labels}} ${failures}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_share_stalled_seconds',
      type: 'gauge',
      help: 'How long a pause, limit or fault has stopped delivery. The series exists only during the stall.'
    },
    all.flatMap(({ labels, stall }) =>
      stall ? linesOf(labels, 'reason', { [stall.reason]: stall.forMs / 1000 }) : []
    ),
    line => line
  )
  yield* metricOf(
    {
      name: 'moldau_share_last_discard_timestamp_seconds',
      type: 'gauge',
      help: 'When a record last failed or was deleted without a dead letter, 0 if none has. It survives restarts and leader changes.'
    },
    all,
    ({ labels, discardMs }) => `{${labels}} ${discardMs / 1000}\n`
  )
}

function figuresOf(share: SharePartition) {
  const { window } = share.stored
  if (window === null) return []
  const { topic, partition } = share.partition.topicPartition
  return {
    labels: `consumergroup="${escaped(share.groupId)}",topic="${topic}",partition="${partition}"`,
    states: countStates(window, share.readableEnd),
    events: window.totals,
    lockMs: oldestLockMs(window, share.time),
    stall: share.stall,
    discardMs: window.discards?.timeMs ?? 0,
    failures: share.deadLetters.failures
  }
}

function linesOf(labels: string, label: string, counts: Readonly<Record<string, number>>): string[] {
  return Object.entries(counts).map(([name, count]) => `{${labels},${label}="${name}"} ${count}\n`)
}
