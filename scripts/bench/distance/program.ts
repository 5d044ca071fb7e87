// The process of one library in one row. It prints the row's time in milliseconds, and exits.
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { pause } from '../../../clients/cluster/pause.ts'
import type { Kafka } from '../../../clients/kafkajs/types.ts'
import type { Queue, queue } from '../../../clients/queue/index.ts'
import { withKafkajs } from '../node-clients/kafkajs.ts'
import type { Client, Library, Place, Send } from '../node-clients/library.ts'
import { withPlatformatic } from '../node-clients/platformatic.ts'
import { recordOf } from '../node-clients/rows.ts'
import { CONCURRENCY, type Row, SENDS_PER_TRIP, sendsOf } from './rows.ts'

export interface Task extends Place {
  readonly client: Client
  readonly row: Row
  readonly tripMs: number
}

const WARM_TRIPS = 10
const MEASURED_TRIPS = 20
/** The default of all clients. */
const MAX_WAIT_MS = 5000

const task: Task = JSON.parse(process.argv[2]!)
const { client, row, brokers, topic, isTls = false } = task
const load = createRequire(import.meta.url)

async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work()
  return performance.now() - startMs
}

async function meanLatency(send: Send): Promise<number> {
  const latencies: Promise<number>[] = []
  const startMs = performance.now()
  for (let index = 0; index < (WARM_TRIPS + MEASURED_TRIPS) * SENDS_PER_TRIP; index++) {
    const dueMs = startMs + (index * task.tripMs) / SENDS_PER_TRIP
    while (performance.now() < dueMs) await pause(1)
    latencies.push(timeOf(() => send([recordOf(index)])))
  }
  const measured = (await Promise.all(latencies)).slice(WARM_TRIPS * SENDS_PER_TRIP)
  return measured.reduce((sum, each) => sum + each) / measured.length
}

async function sending(send: Send): Promise<number> {
  // With enough keys for every partition, this opens the connections to all leaders.
  await send(Array.from({ length: 100 }, (_, index) => recordOf(index)))
  if (row.load === 'busy') return await meanLatency(send)
  const sends = sendsOf(row.load)
  return await timeOf(() => Promise.all(sends.map(each => send(each))))
}

function reading(start: (onRecord: () => void) => Promise<unknown>): Promise<number> {
  let count = 0
  return timeOf(
    () =>
      new Promise<void>((resolve, reject) => {
        start(() => {
          if (++count === row.load) resolve()
        }).catch(reject)
      })
  )
}

function replaying(kafka: Kafka): Promise<number> {
  return timeOf(async () => {
    let count = 0
    for await (const _ of kafka.replay!({ topic, from: 0 })) count++
    if (count !== row.load) throw new Error(`the replay has ${count} records instead of ${row.load}`)
  })
}

function library(): Library {
  return (client.api === 'platformatic' ? withPlatformatic : withKafkajs)(load(client.entry), task)
}

function jobs(): Queue {
  const entry: { queue: typeof queue } = load(join(dirname(client.entry), 'queue.cjs'))
  const properties = { 'security.protocol': isTls ? 'SSL' : 'PLAINTEXT' }
  return entry.queue(topic, { group: topic, bootstrap: brokers, concurrency: CONCURRENCY, properties })
}

async function measure(): Promise<number> {
  if (row.kind === 'send') return await sending(await library().producer(row))
  if (row.kind === 'replay') return await replaying(new (load(client.entry).Kafka)({ brokers, ssl: isTls }))
  if (row.kind === 'read') {
    const { consumer } = library()
    return await reading(onRecord =>
      consumer({ groupId: topic, handler: 'eachMessage', maxWaitMs: MAX_WAIT_MS, onRecord })
    )
  }
  const { addAll, run } = jobs()
  return await (row.kind === 'add' ? sending(addAll) : reading(run))
}

process.stdout.write(String(await measure()), () => process.exit(0))
