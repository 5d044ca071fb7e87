// The process of one client in one row. It runs a round for each message of its parent, and exits at any error.

import { writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { createRequire } from 'node:module'
import { STOCK } from '../client/names.ts'
import { addLz4, withKafkajs } from './kafkajs.ts'
import type { Client, Place } from './library.ts'
import { Meter } from './meter.ts'
import { withPlatformatic } from './platformatic.ts'
import { withRdkafka } from './rdkafka.ts'
import type { Row } from './rows.ts'
import { idling, reading, sending, type Workload } from './workloads.ts'

export interface Task extends Place {
  readonly client: Client
  readonly cluster: string
  readonly row: Row
  readonly brokerPids: readonly number[]
  readonly backlog: number
  readonly idleConsumers: number
}

export interface Order {
  readonly seconds: number
  readonly profileFile?: string
}

const ADAPTERS = { kafkajs: withKafkajs, platformatic: withPlatformatic, rdkafka: withRdkafka }

async function workloadOf(task: Task): Promise<Workload> {
  const { client, row } = task
  const loaded = createRequire(import.meta.url)(client.entry)
  if (client.name === STOCK) addLz4(loaded)
  const library = ADAPTERS[client.api](loaded, task)
  if (row.kind === 'send') return sending(library, row)
  return row.kind === 'read' ? reading(library, row, task.backlog) : idling(library, task.idleConsumers)
}

async function profiled(file: string, run: () => Promise<void>): Promise<void> {
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.start')
  await run()
  writeFileSync(file, JSON.stringify((await session.post('Profiler.stop')).profile))
  session.disconnect()
}

const task: Task = JSON.parse(process.argv[2]!)
const prepared = workloadOf(task)
process.once('disconnect', () => process.exit(1))
process.on('message', async ({ seconds, profileFile }: Order) => {
  const workload = await prepared
  const meter = new Meter(task.brokerPids)
  const run = () => workload(meter, seconds)
  await (profileFile === undefined ? run() : profiled(profileFile, run))
  process.send!(meter.round())
})
