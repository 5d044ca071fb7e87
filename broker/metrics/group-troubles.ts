// Metrics of the troubles of groups. A healthy group has no line.
import type { Trouble } from '../groups/troubles/facts.ts'
import { escaped, metricOf } from './exposition.ts'

interface Group {
  readonly id: string
  readonly troubles: readonly Trouble[]
  readonly isExcused: boolean
}

export function* troublePieces(groups: readonly Group[]): Generator<string> {
  yield* metricOf(
    {
      name: 'moldau_group_trouble',
      type: 'gauge',
      help: '1 for each problem detected in the group. moldau group describe shows the fix.'
    },
    groups.flatMap(({ id, troubles }) => [...new Set(troubles.map(each => each.kind))].map(kind => ({ id, kind }))),
    ({ id, kind }) => `{consumergroup="${escaped(id)}",trouble="${kind}"} 1\n`
  )
  yield* metricOf(
    { name: 'moldau_group_alerts_disabled', type: 'gauge', help: '1 for each group with moldau.alerts.enable=false.' },
    groups.filter(each => each.isExcused),
    ({ id }) => `{consumergroup="${escaped(id)}"} 1\n`
  )
  const partitions = groups.flatMap(({ id, troubles }) =>
    troubles.flatMap(({ kind, partitions: all }) =>
      all.map(each => ({
        ...each,
        labels: `consumergroup="${escaped(id)}",topic="${each.topic}",partition="${each.partition}",trouble="${kind}"`
      }))
    )
  )
  yield* metricOf(
    {
      name: 'moldau_group_trouble_offset',
      type: 'gauge',
      help: 'Offset of the first record affected by a group problem.'
    },
    partitions,
    ({ labels, offset }) => `{${labels}} ${offset}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_group_trouble_records',
      type: 'gauge',
      help: 'Records that are pending, deleted or skipped because of a group problem.'
    },
    partitions,
    ({ labels, records, skipped }) => `{${labels}} ${records + skipped}\n`
  )
}
