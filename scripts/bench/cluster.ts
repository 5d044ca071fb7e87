// `npm run bench -- cluster`: the options and the subjects of the rows with three brokers (rows/cluster.ts).
import { findKafka, KAFKA_PREREQUISITES } from '../kafka/launcher.ts'
import { command } from './command.ts'
import { restartWithReno } from './congestion-control.ts'
import {
  count,
  failWith,
  JSON_OUTPUT,
  MARKDOWN,
  number,
  parse,
  SET,
  SYSTEM_NETWORK,
  text,
  type Values,
  WARM_LIMIT
} from './options.ts'
import { joined, type RowResult, reportOf } from './report.ts'
import { clusterRows } from './rows/cluster.ts'
import { listByGroup, rowsOf } from './rows/index.ts'
import { type RunOptions, runRows } from './run.ts'
import { kafkaClusterOf, moldauClusterOf } from './subjects/cluster.ts'
import { DEFAULT_DIRECTORY, type Subject } from './subjects/subject.ts'
import type { Row } from './workload.ts'

const OPTIONS = {
  only: text('NAME,NAME', 'run only these rows or groups'),
  rounds: count('rounds for each kind of failure; a round takes a few seconds, or ten with sigstop', 10),
  seconds: number('duration of each load measurement', 5),
  warm: number('seconds of load before each measurement (until the CPU cost has stopped falling)'),
  'warm-limit': WARM_LIMIT,
  idle: number('duration of the idle measurement, in seconds', 20),
  rate: number('records per second in the latency measurement', 10_000),
  partitions: count('partitions in the failure measurements', 12),
  'load-partitions': count('partitions in the load measurements', 3),
  'idle-partitions': number('additional partitions that exist during the load measurements and get no records', 0),
  set: SET,
  against: text('kafka', "also measure Apache Kafka, once with its defaults and once with moldau's session timeouts"),
  'against-rounds': count('rounds for Apache Kafka; each takes about a minute', 3),
  'system-network': SYSTEM_NETWORK,
  json: JSON_OUTPUT,
  markdown: MARKDOWN
}

const NOTES = `A failure is measured as the longest time without a response, over all partitions and rounds. A note lists each moldau
broker that was fenced although no fault was injected into it.

${listByGroup(rowsWith(parse([], OPTIONS, false).values))}`

const MOLDAU_SESSIONS = ['broker.session.timeout.ms=6000', 'broker.heartbeat.interval.ms=500']

function rowsWith(values: Values<typeof OPTIONS>): Row[] {
  return clusterRows({
    faultPartitions: values.partitions,
    loadPartitions: values['load-partitions'],
    idlePartitions: values['idle-partitions'],
    idleSeconds: values.idle,
    perSecond: values.rate
  })
}

function others(against: string | undefined): Subject[] {
  if (against === undefined) return []
  if (against !== 'kafka') failWith(`cluster --against takes kafka, not ${against}`)
  const program = findKafka() ?? failWith(KAFKA_PREREQUISITES)
  return [kafkaClusterOf('kafka', program, []), kafkaClusterOf('kafka with our sessions', program, MOLDAU_SESSIONS)]
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const rows = rowsOf(rowsWith(values), values.only)
  const subjects = [moldauClusterOf('moldau', values.set), ...others(values.against)]
  if (!values['system-network']) await restartWithReno(values.against && findKafka())
  const results: RowResult[] = []
  // The subjects do not take turns, because an idle cluster would use a part of the cores that the other one needs.
  for (const subject of subjects) {
    const faultRounds = subject === subjects[0] ? values.rounds : values['against-rounds']
    const optionsOf = (row: Row): RunOptions => ({
      seconds: values.seconds,
      rounds: row.fault === undefined ? 1 : faultRounds,
      warmSeconds: values.warm ?? null,
      warmLimitSeconds: values['warm-limit'],
      idleSeconds: values.idle,
      crashBytes: 0,
      warmMemoryBytes: 0,
      directory: DEFAULT_DIRECTORY
    })
    results.push(...(await runRows(rows, [subject], optionsOf)))
  }
  const names = subjects.map(each => each.name)
  console.log(reportOf(joined(results), names, values))
  return 0
}

export const benchCluster = command({
  usage: 'npm run bench -- cluster [options]',
  options: OPTIONS,
  notes: NOTES,
  run
})
