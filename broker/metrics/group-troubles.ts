// Metrics of the troubles of groups. A healthy group has no line.
import type { Trouble } from '../groups/troubles/facts.ts'
import { escaped, metricOf } from './exposition.ts'

interface Group {
  readonly id: string
  readonly troubles: readonly Trouble[]
}

export function* troublePieces(groups: readonly Group[]): Generator<string> {
  yield* metricOf(
    { name: 'moldau_group_trouble', type: 'gauge', help: '1 for each trouble that the group has.' },
    groups.flatMap(({ id, troubles }) => [...new Set(troubles.map(each => each.kind))].map(kind => ({ id, kind }))),
    ({ id, kind }) => `{consumergroup="${escaped(id)}",trouble="${kind}"} 1\n`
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
    { name: 'moldau_group_trouble_offset', type: 'gauge', help: 'The first record that a trouble concerns.' },
    partitions,
    ({ labels, offset }) => `{${labels}} ${offset}\n`
  )
  yield* metricOf(
    { name: 'moldau_group_trouble_records', type: 'gauge', help: 'Records that wait, or were deleted or skipped.' },
    partitions,
    ({ labels, records, skipped }) => `{${labels}} ${records + skipped}\n`
  )
}
