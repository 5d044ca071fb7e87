// `npm run bench -- rented`: its options and subjects.
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { findKafka, KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { which } from '../../kafka/process.ts'
import { announce, command, progress } from '../command.ts'
import { isInOwnNamespace, restartInNamespace } from '../namespace.ts'
import {
  chosen,
  count,
  failWith,
  flag,
  JSON_OUTPUT,
  listOf,
  MARKDOWN,
  number,
  ONLY,
  text,
  type Values
} from '../options.ts'
import { programIn } from '../subjects/cluster.ts'
import type { Launch } from '../subjects/launch.ts'
import { withCluster } from './cluster.ts'
import { LINK_SET_UP } from './link.ts'
import { DISKS, ROUND_TRIP_MS, STRETCH, SYNC_MS } from './machine.ts'
import { KAFKA_FLUSH, measureRow, type Plan, warmNewCluster } from './measure.ts'
import { jsonOf, type Result, tableOf } from './results.ts'
import { ROWS, type Row } from './rows.ts'

const JVM_FACTOR = 6

const OPTIONS = {
  only: ONLY,
  subjects: text(
    'NAME,NAME',
    'moldau, page-cache (moldau without fsyncs), kafka, kafka-flush (flush.messages=1), or a\n' +
      'directory with another build of moldau',
    'moldau,page-cache,kafka,kafka-flush'
  ),
  client: text('NAME', 'kafkajs, moldau/kafkajs, or a directory with another build of moldau', 'kafkajs'),
  disks: text('NAME,NAME', 'unlimited, gp3 (both); gp3 takes 3,000 operations and 125 MiB in a stretched second'),
  warm: number(`seconds of load before each row; ${JVM_FACTOR} times as long for Apache Kafka`, 2),
  rounds: count('rounds of each row, subject and disk', 2),
  seconds: number('duration of a round', 2, { least: 0.1 }),
  proxy: flag('delay streams in a TCP proxy instead of packets; needs no network namespace'),
  json: JSON_OUTPUT,
  markdown: MARKDOWN
}

const TIMES = `Time is stretched ${STRETCH} times: a sync takes ${SYNC_MS} ms, and a round trip ${ROUND_TRIP_MS} ms.`

const NOTES = `${TIMES}
Needs Linux, a C compiler and 4 GB in /dev/shm. A full run takes about 10 minutes.

  floors                the median, divided by the floor: two measured round trips and one fsync
  to kafka              the median, divided by that of Apache Kafka with its defaults
  syncs                 fsyncs of all three nodes, per send
  disk/B                the bytes that a node writes for each byte of the values

${listOf(ROWS)}`

/** A cluster, and the subjects that it plays. */
interface Run {
  readonly launch: Launch
  readonly plan: Plan
}

function libraryOf(name: string): Plan['library'] {
  const require = createRequire(import.meta.url)
  if (name === 'kafkajs' || name === 'moldau/kafkajs') return require(name)
  const file = resolve(name, 'bin/kafkajs.cjs')
  return existsSync(file) ? require(file) : failWith(`no client or directory with a build is called ${name}`)
}

function planOf(values: Values<typeof OPTIONS>): Plan {
  return {
    subjects: [...new Set(values.subjects.split(','))],
    library: libraryOf(values.client),
    disks: chosen('disk', DISKS, values.disks),
    warmSeconds: values.warm,
    rounds: values.rounds,
    seconds: values.seconds
  }
}

function moldauOf(name: string): Launch {
  const program = programIn(name === 'page-cache' ? 'moldau' : name)
  const policy = name === 'page-cache' ? ['moldau.log.flush.policy=page-cache'] : []
  return { kind: 'moldau', program, settings: ['moldau.http.listener=off', ...policy], flags: [] }
}

/** Both subjects of Apache Kafka share a cluster, because its warm-up is long. */
function runsOf(plan: Plan): Run[] {
  const subjects = plan.subjects.filter(name => ['kafka', KAFKA_FLUSH].includes(name))
  const others = plan.subjects.filter(name => !subjects.includes(name))
  const runs = others.map(name => ({ launch: moldauOf(name), plan: { ...plan, subjects: [name] } }))
  if (subjects.length === 0) return runs
  const program = findKafka() ?? failWith(`${KAFKA_PREREQUISITES}; or use --subjects moldau`)
  const launch: Launch = { kind: 'kafka', program, settings: [], flags: [] }
  return [...runs, { launch, plan: { ...plan, subjects, warmSeconds: plan.warmSeconds * JVM_FACTOR } }]
}

async function measureAll(runs: readonly Run[], rows: readonly Row[], isProxy: boolean) {
  const results: Result[] = []
  const failures: string[] = []
  for (const { launch, plan } of runs) {
    const names = plan.subjects.join(' and ')
    progress(`${names}: the cluster starts and warms up`)
    await withCluster(launch, isProxy, async cluster => {
      await warmNewCluster(cluster, plan)
      for (const row of rows) {
        await measureRow(cluster, row, plan).then(
          measured => results.push(...measured),
          error => failures.push(`${row.name} failed for ${names}: ${error.message}`)
        )
        announce(`${row.name} is done for ${names}`)
      }
    }).catch(error => failures.push(`${names} failed: ${error.message}`))
  }
  return { results, failures }
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const rows = chosen('row', ROWS, values.only)
  const runs = runsOf(planOf(values))
  if (which('cc') === undefined) failWith('rented needs a C compiler (cc)')
  if (!values.proxy && !isInOwnNamespace()) {
    await restartInNamespace(LINK_SET_UP, runs.find(({ launch }) => launch.kind === 'kafka')?.launch.program)
    failWith('this system allows no network namespace with a TUN device (it needs unshare and ip); --proxy needs none')
  }
  const { results, failures } = await measureAll(runs, rows, values.proxy)
  const method = `${TIMES} ${values.proxy ? 'A TCP proxy delays the streams.' : 'The link delays packets.'}`
  console.log(values.json ? jsonOf(results) : `${tableOf(results, values.markdown)}\n\n${method}`)
  for (const failure of failures) console.error(failure)
  return failures.length > 0 ? 1 : 0
}

export const benchRented = command({
  usage: 'npm run bench -- rented [options]',
  options: OPTIONS,
  notes: NOTES,
  needsLinux: true,
  run
})
