// `npm run bench -- goals`: measures the rows that moldau's goals are about (goals-report.ts). moldau runs with its
// defaults and with `page-cache`, Apache Kafka with its defaults. The rows with three brokers share one cluster of each
// subject, and the other rows one broker, so that most of the warm-up is needed only once.
import { resolve } from 'node:path'
import { findKafka, KAFKA_PREREQUISITES } from '../kafka/launcher.ts'
import { command } from './command.ts'
import { congestionControl, restartWithReno } from './congestion-control.ts'
import { comparisonTableOf, KAFKA, LIMITS, limitsTableOf, MOLDAU, OTHER_BUILD, PAGE_CACHE } from './goals-report.ts'
import {
  count,
  failWith,
  flag,
  JSON_OUTPUT,
  number,
  SET,
  SYSTEM_NETWORK,
  text,
  type Values,
  WARM_LIMIT
} from './options.ts'
import { jsonOf, notesOf, type RowResult, tableOf } from './report.ts'
import { clusterRows } from './rows/cluster.ts'
import { listByGroup, ROWS, rowsOf } from './rows/index.ts'
import { type RunOptions, runRow } from './run.ts'
import { kafkaClusterOf, moldauClusterOf } from './subjects/cluster.ts'
import { DEFAULT_DIRECTORY, floorOf, kafkaOf, moldauOf, type Subject } from './subjects/subject.ts'
import type { Durability, Row } from './workload.ts'

const OPTIONS = {
  only: text('NAME,NAME', 'run only these rows or groups'),
  seconds: number('duration of a round; a quarter of it for large batches', 2),
  rounds: count('rounds of each row; twice as many for large batches', 3),
  warm: number('warm up for a fixed time, instead of until the CPU cost has stopped falling'),
  'warm-limit': WARM_LIMIT,
  'warm-memory': number('before each round with large batches, write and delete a file of N gigabytes', 0.7),
  set: SET,
  against: text('DIR', 'also measure this other build of moldau, in each row'),
  'without-kafka': flag('measure only moldau and the floors (processes that only move the bytes)'),
  'system-network': SYSTEM_NETWORK,
  json: JSON_OUTPUT
}

/** In the order of the limits, which replace the rows' own goals. Single records come first, because they warm up the code for requests soonest. */
function rowsWithGoals(): Row[] {
  const onCluster = clusterRows({
    faultPartitions: 0,
    loadPartitions: 3,
    idlePartitions: 0,
    idleSeconds: 0,
    perSecond: 0
  })
  return [...new Set(LIMITS.map(each => each.row))].map(name => {
    const { goal: _, ...row } = [...onCluster, ...ROWS].find(each => each.name === name)!
    const group = onCluster.some(each => each.name === name) ? 'three-nodes' : 'one-node'
    return { ...row, group, durability: 'default' }
  })
}

interface Peers {
  readonly kafka: string | undefined
  readonly otherBuild: string | undefined
}

function clustersOf(set: readonly string[], { kafka, otherBuild }: Peers): Subject[] {
  return [
    moldauClusterOf(MOLDAU, set),
    ...(otherBuild === undefined ? [] : [moldauClusterOf(OTHER_BUILD, set, resolve(otherBuild, 'bin/moldau.cjs'))]),
    ...(kafka === undefined ? [] : [kafkaClusterOf(KAFKA, kafka, [])]),
    moldauClusterOf(PAGE_CACHE, [...set, 'moldau.log.flush.policy=page-cache'])
  ]
}

function brokersOf(set: readonly string[], { kafka, otherBuild }: Peers): Subject[] {
  const options = { set, kafka: kafka ?? '', directory: DEFAULT_DIRECTORY }
  const moldau = (
    name: string,
    durability: Durability,
    build = resolve(import.meta.dirname, '../../build')
  ): Subject => {
    const subject = moldauOf(name, build, options)
    // Requests for /metrics would be a load that Apache Kafka does not get.
    const place: Subject['place'] = async row => {
      const { metricsUrl: _, ...found } = (await subject.place({ ...row, durability }))!
      return found
    }
    return { ...subject, place }
  }
  return [
    moldau(MOLDAU, 'default'),
    ...(otherBuild === undefined ? [] : [moldau(OTHER_BUILD, 'default', resolve(otherBuild))]),
    ...(kafka === undefined ? [] : [kafkaOf(options)!]),
    moldau(PAGE_CACHE, 'page-cache'),
    floorOf('take-sync', options),
    floorOf('take-write', options)
  ]
}

/** A floor runs only where a limit names it, and a row whose limits compare with nothing runs only on moldau. */
function isNeeded({ name, isFloor }: Subject, row: Row): boolean {
  const others = LIMITS.flatMap(each => (each.row === row.name ? (each.against ?? []) : []))
  return name === MOLDAU || name === OTHER_BUILD || (isFloor ? others.includes(name) : others.length > 0)
}

/** Prints each row when it is done, and ends the subjects after the last one. */
async function runAll(rows: readonly Row[], subjects: readonly Subject[], options: RunOptions): Promise<RowResult[]> {
  const results: RowResult[] = []
  try {
    for (const row of rows) {
      // The speed of large batches changes from one second to the next, so they get more rounds, and shorter ones.
      const own = row.name.startsWith('produce-')
        ? { seconds: options.seconds / 4, rounds: options.rounds * 2 }
        : { warmMemoryBytes: 0 }
      const needed = subjects.filter(each => isNeeded(each, row))
      const result = await runRow(row, needed, { ...options, ...own })
      results.push(result)
      console.error(`\n${tableOf([result])}\n${notesOf([result])}\n${Math.round(process.uptime())} s have passed`)
    }
  } finally {
    await Promise.all(subjects.map(each => each.end()))
  }
  return results
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const rows = rowsOf(rowsWithGoals(), values.only)
  const options: RunOptions = {
    seconds: values.seconds,
    rounds: values.rounds,
    warmSeconds: values.warm ?? null,
    warmLimitSeconds: values['warm-limit'],
    warmMemoryBytes: values['warm-memory'] * 1e9,
    idleSeconds: 2,
    crashBytes: 0,
    directory: DEFAULT_DIRECTORY
  }
  const kafka = values['without-kafka'] ? undefined : (findKafka() ?? failWith(KAFKA_PREREQUISITES))
  if (!values['system-network']) await restartWithReno(kafka)
  const { set } = values
  const peers = { kafka, otherBuild: values.against }
  const inGroup = (group: string) => rows.filter(each => each.group === group)
  const results = [
    ...(await runAll(inGroup('three-nodes'), clustersOf(set, peers), options)),
    ...(await runAll(inGroup('one-node'), brokersOf(set, peers), options))
  ]
  if (values.json) {
    console.log(jsonOf(results, [...new Set(results.flatMap(each => [...each.figures.keys()]))]))
    return 0
  }
  const versions = [`Node ${process.version}`, ...(kafka === undefined ? [] : [`Kafka ${process.env.KAFKA_VERSION}`])]
  const setting = `${versions.join(', ')}, congestion control ${congestionControl()}`
  console.log([setting, comparisonTableOf(results), limitsTableOf(results), notesOf(results)].join('\n\n'))
  return 0
}

export const benchGoals = command({
  usage: 'npm run bench -- goals [options]',
  options: OPTIONS,
  notes: listByGroup(rowsWithGoals()),
  run
})
