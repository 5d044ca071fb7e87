// `npm run bench -- cluster`: the options and the subjects of the rows with three brokers (rows/cluster.ts).
import { parseArgs } from 'node:util'
import { findKafka, KAFKA_PREREQUISITES } from '../kafka/launcher.ts'
import { failWith, listOf, progress, rowsOf, runRows, WARM_OPTIONS, warmOptionsOf } from './command.ts'
import { restartWithReno } from './congestion-control.ts'
import { joined, type RowResult, reportOf } from './report.ts'
import { clusterRows } from './rows/cluster.ts'
import type { RunOptions } from './run.ts'
import { kafkaClusterOf, moldauClusterOf } from './subjects/cluster.ts'
import { DEFAULT_DIRECTORY, type Subject } from './subjects/subject.ts'
import type { Row } from './workload.ts'

const OPTIONS = {
  rounds: { type: 'string', default: '10' },
  'against-rounds': { type: 'string', default: '3' },
  seconds: { type: 'string', default: '5' },
  ...WARM_OPTIONS,
  idle: { type: 'string', default: '20' },
  rate: { type: 'string', default: '10000' },
  partitions: { type: 'string', default: '12' },
  'load-partitions': { type: 'string', default: '3' },
  'idle-partitions': { type: 'string', default: '0' },
  only: { type: 'string' },
  against: { type: 'string' },
  set: { type: 'string', multiple: true },
  'system-network': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
  markdown: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false }
} as const

const HELP = `npm run bench -- cluster [options]

  --only NAME,NAME      run only these rows or groups
  --rounds N            rounds for each kind of failure (10); a round takes a few seconds, or ten with sigstop
  --seconds N           duration of each load measurement (5)
  --warm N              seconds of load before each measurement (default: until the CPU cost has stopped falling)
  --warm-limit N        the longest warm-up of a new cluster, in seconds (240); a quarter of it for its later rows
  --idle N              duration of the idle measurement, in seconds (20)
  --rate N              records per second in the latency measurement (10000)
  --partitions N        partitions in the failure measurements (12)
  --load-partitions N   partitions in the load measurements (3, one led by each broker)
  --idle-partitions N   additional partitions that exist during the load measurements and get no records (0)
  --set KEY=VALUE       a broker setting
  --against kafka       also measure Apache Kafka, once with its defaults and once with moldau's session timeouts
  --against-rounds N    rounds for Apache Kafka (3); each takes about a minute
  --system-network      keep the system's congestion control, instead of Reno for all
  --json, --markdown    print JSON or Markdown instead of a table

A failure is measured as the longest time without a response, over all partitions and rounds. A note lists each moldau
broker that was fenced although no fault was injected into it.
`

const MOLDAU_SESSIONS = ['broker.session.timeout.ms=6000', 'broker.heartbeat.interval.ms=500']

function others(against: string | undefined): Subject[] {
  if (against === undefined) return []
  if (against !== 'kafka') failWith(`cluster --against takes kafka, not ${against}`)
  const program = findKafka() ?? failWith(KAFKA_PREREQUISITES)
  return [kafkaClusterOf('kafka', program, []), kafkaClusterOf('kafka with our sessions', program, MOLDAU_SESSIONS)]
}

export async function benchCluster(args: string[]): Promise<void> {
  const { values } = parseArgs({ args, options: OPTIONS })
  const all = clusterRows({
    faultPartitions: Number(values.partitions),
    loadPartitions: Number(values['load-partitions']),
    idlePartitions: Number(values['idle-partitions']),
    idleSeconds: Number(values.idle),
    perSecond: Number(values.rate)
  })
  if (values.help) return console.log(`${HELP}\n${listOf(all)}`)
  const rows = rowsOf(all, values.only)
  const warmOptions = warmOptionsOf(values)
  const subjects = [moldauClusterOf('moldau', values.set ?? []), ...others(values.against)]
  if (!values['system-network']) await restartWithReno(values.against && findKafka())
  const results: RowResult[] = []
  // The subjects do not take turns, because an idle cluster would use a part of the cores that the other one needs.
  for (const subject of subjects) {
    const faultRounds = Number(subject === subjects[0] ? values.rounds : values['against-rounds'])
    const optionsOf = (row: Row): RunOptions => ({
      seconds: Number(values.seconds),
      rounds: row.fault === undefined ? 1 : faultRounds,
      ...warmOptions,
      idleSeconds: Number(values.idle),
      crashBytes: 0,
      warmMemoryBytes: 0,
      directory: DEFAULT_DIRECTORY,
      progress
    })
    results.push(...(await runRows(rows, [subject], optionsOf)))
  }
  const names = subjects.map(each => each.name)
  console.log(reportOf(joined(results), names, values))
}
