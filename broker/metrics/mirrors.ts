// Metrics of mirrors. Each broker reports the partitions that it leads, summed up for each topic. A promoted mirror has
// none, so that its alerts end.
import type { MirrorReport, PartitionReport, PartitionState, Round } from '../../protocol/calls/mirror.ts'
import { escaped, type MetricType, metricOf } from './exposition.ts'

export interface MirrorSources {
  readonly mirrors: { reports(): readonly MirrorReport[] }
}

type Sample = readonly [labels: string, value: number]
type Metric = readonly [name: string, type: MetricType, help: string, samples: (report: MirrorReport) => Sample[]]

const STATES: readonly PartitionState[] = ['copying', 'waiting', 'paused', 'deleted', 'stopped']

const METRICS: readonly Metric[] = [
  [
    'moldau_mirror_lag_records',
    'gauge',
    'Offsets not yet copied, as of the last contact with the source cluster.',
    report => byTopic(report, (lag, each) => lag + Math.max(0, each.sourceEndOffset - each.endOffset))
  ],
  [
    'moldau_mirror_lag_seconds',
    'gauge',
    'The longest time since a mirrored partition was last caught up. It also grows while the source is unreachable, so use it for alerts.',
    report => byTopic(report, (seconds, each) => Math.max(seconds, each.lagMs / 1000))
  ],
  [
    'moldau_mirror_partitions',
    'gauge',
    'Mirrored partitions that this broker leads, by state.',
    ({ partitions }) =>
      STATES.map(state => [`,state="${state}"`, partitions.filter(each => each.state === state).length])
  ],
  [
    'moldau_mirror_copied_bytes_total',
    'counter',
    'Bytes copied from the source.',
    report => [['', report.copiedBytes]]
  ],
  [
    'moldau_mirror_round_age_seconds',
    'gauge',
    'Time since topics or group offsets were last refreshed from the source cluster.',
    report => roundsOf(report).flatMap(([labels, { ageMs }]): Sample[] => (ageMs < 0 ? [] : [[labels, ageMs / 1000]]))
  ],
  [
    'moldau_mirror_round_failing',
    'gauge',
    '1 if the last refresh from the source cluster failed.',
    report => roundsOf(report).map(([labels, { failure }]) => [labels, Number(failure !== null)])
  ],
  [
    'moldau_mirror_obstacles',
    'gauge',
    'Items in the source cluster that cannot be mirrored, such as a topic whose name is in use.',
    report => [['', roundsOf(report).reduce((sum, [, round]) => sum + round.obstacles.length, 0)]]
  ]
]

export function* mirrorPieces({ mirrors }: MirrorSources): Generator<string> {
  const running = mirrors.reports().filter(each => each.mirror.promotedMs < 0)
  if (running.length === 0) return
  for (const [name, type, help, samples] of METRICS) {
    const lines = running.flatMap(report =>
      samples(report).map(([labels, value]) => `{mirror="${escaped(report.mirror.name)}"${labels}} ${value}\n`)
    )
    yield* metricOf({ name, type, help }, lines, line => line)
  }
}

/** A topic that is promoted, or that the source has deleted, is not behind. */
function byTopic({ partitions }: MirrorReport, add: (before: number, partition: PartitionReport) => number): Sample[] {
  const values = new Map<string, number>()
  for (const each of partitions) {
    if (!['deleted', 'opening', 'open'].includes(each.state))
      values.set(each.topic, add(values.get(each.topic) ?? 0, each))
  }
  return Array.from(values, ([topic, value]) => [`,topic="${topic}"`, value])
}

function roundsOf({ topicRound, groupRound }: MirrorReport): (readonly [labels: string, round: Round])[] {
  const rounds = Object.entries({ topics: topicRound, groups: groupRound })
  return rounds.flatMap(([of, round]) => (round === null ? [] : [[`,of="${of}"`, round] as const]))
}
