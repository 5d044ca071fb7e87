// `npm run bench -- deploy`: how long a rolling deploy of consumers pauses their partitions.

import { pause } from '../../../clients/cluster/pause.ts'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { OWN, STOCK } from '../client/names.ts'
import { announce, command } from '../command.ts'
import { clientOf, entryOf } from '../node-clients/command.ts'
import { chosen, listOf, MARKDOWN, ONLY, text, type Values } from '../options.ts'
import { moldauClusterOf } from '../subjects/cluster.ts'
import { SAME_FOR_BOTH } from '../subjects/launch.ts'
import { linesOf } from '../table.ts'
import { PARTITIONS } from './consumers.ts'
import { Deploy, type Outcome } from './deploy.ts'
import type { Task } from './program.ts'

const OPTIONS = {
  only: ONLY,
  packages: text('DIR', 'the directory in which the clients of the last two rows are installed', '.'),
  markdown: MARKDOWN
}

export const KAFKAJS_DEPLOYS = [
  { name: 'consumer', client: OWN, api: 'kafkajs', groupProtocol: 'consumer' },
  { name: 'classic', client: OWN, api: 'kafkajs', groupProtocol: 'classic' },
  { name: 'kafkajs', client: STOCK, api: 'kafkajs', groupProtocol: 'classic' }
] as const

const ROWS = [
  ...KAFKAJS_DEPLOYS,
  { name: 'platformatic', client: '@platformatic/kafka', api: 'platformatic', groupProtocol: 'consumer' },
  { name: 'confluent', client: '@confluentinc/kafka-javascript', api: 'confluent', groupProtocol: 'consumer' }
] as const

const SEND_INTERVAL_MS = 100
const HEAD = ['client', 'protocol', 'steady s', 'stays s', 'moves s', 'moved', 'repeated', 'overlapping', 'skipped']

const NOTES = `Needs Linux. A fourth member joins a group with ${PARTITIONS} partitions, and each member is then replaced. A row takes one to two minutes.

  steady s              the longest pause between two handlers of a partition, before the first change
  stays s, moves s      the same in the whole run, within one member and between two members
  moved                 partitions that the fourth member's join has moved
  repeated, skipped     records that were handled again, or never
  overlapping           handlers that began during another handler of their partition

${listOf(ROWS.map(({ name, client, groupProtocol }) => ({ name, what: `${client}, ${groupProtocol} protocol` })))}`

export async function measureDeploy(task: Task): Promise<Outcome> {
  const { brokers, topic } = task
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  const producer = kafka.producer({ idempotent: true })
  const deploy = new Deploy(task)
  const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: Buffer.alloc(200) }))
  let isRunning = true
  const produce = async () => {
    while (isRunning) await Promise.all([producer.send({ topic, messages }), pause(SEND_INTERVAL_MS)])
  }
  try {
    await admin.createTopics({ topics: [{ topic, numPartitions: PARTITIONS, replicationFactor: brokers.length }] })
    await producer.connect()
    const deployed = deploy.run().finally(() => {
      isRunning = false
    })
    const [outcome] = await Promise.all([deployed, produce()])
    return outcome
  } finally {
    await Promise.all([deploy.end(), admin.disconnect(), producer.disconnect()])
  }
}

function cellsOf({ steadyMs, stayingMs, movingMs, movedByJoin, repeated, overlapping, skipped }: Outcome): string[] {
  const seconds = [steadyMs, stayingMs, movingMs].map(ms => (ms / 1000).toFixed(2))
  return [...seconds, ...[movedByJoin, repeated, overlapping, skipped].map(String)]
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const rows = chosen('row', ROWS, values.only)
  const cluster = moldauClusterOf('moldau', SAME_FOR_BOTH)
  const body: string[][] = []
  let status = 0
  try {
    const brokers = (await cluster.nodes!()).places.map(({ host, port }) => `${host}:${port}`)
    for (const { name, client, api, groupProtocol } of rows) {
      const entry = api === 'kafkajs' ? clientOf(client, values.packages).entry : entryOf(client, values.packages)
      if (entry === undefined) {
        announce(`${name} is skipped, because ${client} is not installed; see --packages`)
        continue
      }
      try {
        const outcome = await measureDeploy({ api, entry, groupProtocol, brokers, topic: `deploy-${name}` })
        body.push([client, groupProtocol, ...cellsOf(outcome)])
        announce(`${name} is done`)
      } catch (error) {
        announce(`${name} has failed: ${error}`)
        status = 1
      }
    }
    console.log(['', ...linesOf(HEAD, body, values.markdown)].join('\n'))
    return status
  } finally {
    await cluster.end()
  }
}

export const benchDeploy = command({
  usage: 'npm run bench -- deploy [options]',
  options: OPTIONS,
  notes: NOTES,
  needsLinux: true,
  run
})
