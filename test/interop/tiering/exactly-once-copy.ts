// A kafkajs service that copies a growing input in transactions, and the check that a restore has neither skipped nor
// repeated any of its work. The topics have default settings.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { resolve } from 'node:path'
import type { Kafka, Producer } from 'kafkajs'
import { pause } from '../../../clients/cluster/pause.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import type { RestoreReport } from '../../../protocol/calls/store.ts'
import { end, launch } from '../../../scripts/kafka/process.ts'
import { committedRecords } from '../../broker/features/backup/fixture.ts'
import { kafkaOf } from '../frame/kafkajs-client.ts'
import { until } from '../frame/suite.ts'

/** Writes the offset of each input to the same partition of the output, and aborts some transactions. */
const SERVICE = resolve(import.meta.dirname, '../../../scripts/soak/chain-kafkajs.ts')
const INPUT = 'input'
/** Also the name of the group. */
const OUTPUT = 'output'
const PARTITIONS = [0, 1, 2]
/** The disks are lost when the group's positions in the store have moved this far. */
const SAVED_INPUTS_MIN = 300

const offsetsBelow = (length: number): number[] => Array.from({ length }, (_, offset) => offset)

export class ExactlyOnceCopy {
  /** When the inputs at each offset were acknowledged. */
  readonly #confirmedMs: number[] = []
  #service: ChildProcess | null = null
  #serviceErrors = ''
  #feeding: Promise<void> = Promise.resolve()
  #isStopped = false

  async start(kafka: Kafka, bootstrap: string): Promise<void> {
    const admin = kafka.admin()
    const topics = [INPUT, OUTPUT].map(topic => ({ topic, numPartitions: PARTITIONS.length, replicationFactor: 3 }))
    await admin.createTopics({ topics, waitForLeaders: false }).finally(() => admin.disconnect())
    const producer = await producerOf(bootstrap)
    await sendInputs(producer)
    this.#confirmedMs.push(Date.now())
    this.#feeding = this.#feed(producer)
    this.#startService(bootstrap)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    if (this.#service !== null) end(this.#service)
    await this.#feeding
  }

  /** Resolves when backup snapshots have been taken during many transactions. */
  async covered(preview: () => Promise<RestoreReport>): Promise<void> {
    let first: number | undefined
    await this.#whileServing('the store has work of the copy', async () => {
      await pause(200)
      const report = await preview().catch(() => null)
      if (report === null || report.cutMs === null) return false
      const offsets = report.groups.find(each => each.groupId === OUTPUT)?.offsets ?? []
      if (offsets.length < PARTITIONS.length) return false
      assert.ok(!offsets.some(each => each.isLowered), 'no snapshot has the group ahead of its input')
      const lowest = Math.min(...offsets.map(each => each.offset))
      first ??= lowest
      return lowest >= first + SAVED_INPUTS_MIN
    })
  }

  async check(remote: Remote, { cutMs }: RestoreReport, bootstrap: string): Promise<void> {
    assert.ok(cutMs !== null)
    const inputs = await Promise.all(PARTITIONS.map(async each => (await committedRecords(remote, INPUT, each)).length))
    const due = this.#confirmedMs.filter(each => each < cutMs).length
    assert.ok(Math.min(...inputs) >= due, `${inputs} inputs are back, and ${due} were confirmed before the snapshot`)
    const restored = await positionsOf(bootstrap)
    assert.ok(Math.min(...restored) >= SAVED_INPUTS_MIN, `the group is at ${restored}`)
    assert.deepEqual(await outputsOf(remote), restored.map(offsetsBelow), 'the output is the work up to the positions')

    // So the service has work in every partition, even if it had caught up at the backup snapshot.
    const producer = await producerOf(bootstrap)
    await sendInputs(producer).finally(() => producer.disconnect())
    const ends = inputs.map(each => each + 1)
    this.#startService(bootstrap)
    await this.#whileServing('the copy has finished', async () => `${await positionsOf(bootstrap)}` === `${ends}`)
    assert.deepEqual(await outputsOf(remote), ends.map(offsetsBelow), 'each input is in the output once')
  }

  #startService(bootstrap: string): void {
    this.#service = launch(process.execPath, [SERVICE, bootstrap, INPUT, OUTPUT, 'copy'])
    this.#serviceErrors = ''
    this.#service.stdout?.resume()
    this.#service.stderr?.on('data', text => (this.#serviceErrors += text))
  }

  async #whileServing(what: string, holds: () => Promise<boolean>): Promise<void> {
    await until(what, 90_000, async () => {
      assert.equal(this.#service?.exitCode, null, `the service has ended: ${this.#serviceErrors}`)
      return (await holds()) || undefined
    })
  }

  async #feed(producer: Producer): Promise<void> {
    try {
      while (!this.#isStopped) {
        await sendInputs(producer)
        this.#confirmedMs.push(Date.now())
      }
    } catch {
      // The cluster is gone. After an earlier failure, `covered` runs out of time.
    }
    await producer.disconnect()
  }
}

async function producerOf(bootstrap: string): Promise<Producer> {
  const retry = { initialRetryTime: 50, maxRetryTime: 300, retries: 8 }
  const producer = kafkaOf({ bootstrap }).producer({ idempotent: true, allowAutoTopicCreation: false, retry })
  await producer.connect()
  return producer
}

function sendInputs(producer: Producer): Promise<unknown> {
  return producer.send({ topic: INPUT, messages: PARTITIONS.map(partition => ({ partition, value: 'x' })) })
}

async function positionsOf(bootstrap: string): Promise<number[]> {
  const admin = kafkaOf({ bootstrap }).admin()
  const [topic] = await admin.fetchOffsets({ groupId: OUTPUT, topics: [INPUT] }).finally(() => admin.disconnect())
  return PARTITIONS.map(partition => Number(topic?.partitions.find(each => each.partition === partition)?.offset))
}

/** For each partition, the offsets of the inputs that were copied. */
function outputsOf(remote: Remote): Promise<number[][]> {
  const read = async (partition: number): Promise<number[]> =>
    (await committedRecords(remote, OUTPUT, partition)).map(each => Number(each.split('=')[1]))
  return Promise.all(PARTITIONS.map(read))
}
