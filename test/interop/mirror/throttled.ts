// A move under a consumer quota: compacted topics get transactions and tombstones all the time, and are promoted one by one.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { createTopics } from '../frame/cluster-requests.ts'
import { send } from '../frame/kafkajs-client.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import { COMPACTED } from './following.ts'
import { committedOf, logsOf } from './logs.ts'
import { mirrorCommand, type Scene, untilCopied } from './scene.ts'

const BYTES_PER_SECOND = 100_000
/** Kafka lets the bytes of ten seconds pass at once. */
const BACKLOG_SECONDS = 15
const KEYS = 23
const PARTITIONS = 3
const PAUSE_MS = 100

/** Writes transactions to one topic, and knows what a reader must end with. */
class Application {
  readonly topic: string
  readonly values = new Map<string, string>()
  commits = 0
  #round = 0
  #isStopping = false
  #running: Promise<unknown> = Promise.resolve()

  constructor(topic: string) {
    this.topic = topic
  }

  start(bootstrap: string): void {
    this.#isStopping = false
    this.#running = this.#run(bootstrap).catch(error => error)
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    assert.ifError(await this.#running)
  }

  async #run(bootstrap: string): Promise<void> {
    const producer = patientKafka(bootstrap).producer({ transactionalId: this.topic, maxInFlightRequests: 1 })
    await producer.connect()
    try {
      while (!this.#isStopping) {
        const round = this.#round++
        const messages = [round % KEYS, (round + 7) % KEYS, (round + 11) % KEYS].map((key, at) => ({
          partition: key % PARTITIONS,
          key: `key-${key}`,
          value: at === round % 5 ? null : `${round}`.padEnd(200)
        }))
        const transaction = await producer.transaction()
        await transaction.send({ topic: this.topic, messages })
        await pause(PAUSE_MS)
        if (round % 4 === 0) {
          await transaction.abort()
          continue
        }
        await transaction.commit()
        this.commits++
        for (const { key, value } of messages) apply(this.values, key, value)
      }
    } finally {
      await producer.disconnect()
    }
  }
}

function apply(values: Map<string, string>, key: string, value: string | null): void {
  if (value === null) values.delete(key)
  else values.set(key, value)
}

export async function checkThrottledMove(scene: Scene): Promise<void> {
  const { source, tools, load, from } = scene
  const name = `${scene.name}.throttled`
  const applications = ['accounts', 'stock'].map(each => new Application(`${name}.${each}`))
  const topics = applications.map(each => each.topic)
  const quota = `--alter --entity-type clients --entity-name moldau-mirror-${name} --add-config consumer_byte_rate=${BYTES_PER_SECOND}`
  await tools.ok('kafka-configs', ['--bootstrap-server', source.bootstrap, ...quota.split(' ')])
  await createTopics(source.bootstrap, topics, PARTITIONS, COMPACTED)
  await writeBacklog(scene, applications[0]!)
  try {
    for (const each of applications) each.start(source.bootstrap)
    await load.until(
      'a compaction',
      async () => ((await logsOf(source.bootstrap, topics[1]!))[0]?.[0]?.offset ?? 0) > 0
    )
    const beganMs = performance.now()
    await mirrorCommand(scene, 'create', name, ...from, '--topics', topics.join(), '--acls')
    await untilCopied(scene, topics)
    const seconds = (performance.now() - beganMs) / 1000
    console.log(`        the quota of ${BACKLOG_SECONDS} s was copied in ${Math.round(seconds)} s`)
    assert.ok(seconds > BACKLOG_SECONDS - 10, 'the quota has slowed the copy')
    for (const each of applications) await move(scene, name, each)
    await mirrorCommand(scene, 'promote', name)
  } finally {
    await Promise.all(applications.map(each => each.stop()))
  }
}

async function writeBacklog({ source }: Scene, { topic, values }: Application): Promise<void> {
  for (let at = 0; at < 2 * BACKLOG_SECONDS; at++) {
    const message = { partition: 0, key: `old-${at}`, value: randomBytes(BYTES_PER_SECOND / 4).toString('hex') }
    await send(patientKafka(source.bootstrap), topic, [message])
    values.set(message.key, message.value)
  }
}

async function move(scene: Scene, name: string, application: Application): Promise<void> {
  const { target, load } = scene
  const { topic } = application
  assert.match(await mirrorCommand(scene, 'verify', name), /^no differences$/m)
  await application.stop()
  assert.doesNotMatch(await mirrorCommand(scene, 'promote', name, '--topics', topic), /difference|not compared|aborted/)
  const values = new Map<string, string>()
  for (const { key, value } of (await logsOf(target.bootstrap, topic)).flatMap(committedOf))
    apply(values, String(key), value && String(value))
  assert.deepEqual(values, application.values)
  const { commits } = application
  application.start(target.bootstrap)
  await load.until(`a transaction in ${topic} at the target`, () => application.commits > commits)
}
