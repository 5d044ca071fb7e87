// An application with moldau/kafkajs: an idempotent producer of numbered records, and a group that notes what it gets.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { setTimeout as pause } from 'node:timers/promises'
import type * as kafkajs from 'kafkajs'
import { violationsOf } from '../../../scripts/harness/ledger.ts'
import { until } from '../frame/suite.ts'
import { PARTITIONS } from './load.ts'
import { CLONE, type Release, WAIT_MS } from './release.ts'

const topic = 'orders'
const PAUSE_MS = 50

export class Application {
  readonly #acknowledged: { value: string }[] = []
  /** The values by `OFFSET VALUE`, so that a second delivery of a record is no duplicate. */
  readonly #consumed = new Map<string, string>()
  #longestPauseMs = 0

  /** The clients run until the process ends. */
  async start(bootstrap: string): Promise<void> {
    const { Kafka, logLevel } = createRequire(import.meta.url)(`${CLONE}/build/bin/kafkajs.cjs`) as typeof kafkajs
    const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ idempotent: true })
    const consumer = kafka.consumer({ groupId: 'ledger' })
    await Promise.all([producer.connect(), consumer.connect()])
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ message: { value, offset } }) => {
        this.#consumed.set(`${offset} ${value}`, `${value}`)
      }
    })
    void this.#produce(producer)
  }

  /** Waits for one more write, and until the group has had all acknowledged records. Prints the figures. */
  async check(): Promise<void> {
    const before = this.#acknowledged.length
    await until('a write is acknowledged', WAIT_MS, () => this.#acknowledged.length > before || undefined)
    const ledger = { log: this.#consumed, acknowledged: [...this.#acknowledged] }
    await until('the group has every record', WAIT_MS, () => violationsOf(ledger, 'lost').length === 0 || undefined)
    assert.deepEqual(violationsOf(ledger), [])
    console.log(
      `# ${ledger.acknowledged.length} records so far; writes paused for at most ${Math.round(this.#longestPauseMs)} ms`
    )
    this.#longestPauseMs = 0
  }

  /** `read` returns all values of the topic, one in each line. */
  async checkStored(read: () => Promise<string>): Promise<void> {
    const acknowledged = [...this.#acknowledged]
    const log = (await read()).split('\n').entries()
    assert.deepEqual(violationsOf({ log, acknowledged }, 'lost').slice(0, 5), [])
  }

  async #produce(producer: kafkajs.Producer): Promise<void> {
    let lastMs = performance.now()
    for (let round = 0; ; round++) {
      await pause(PAUSE_MS)
      const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({
        partition,
        value: `${round}/${partition}`
      }))
      const written = await producer.send({ topic, messages }).catch(error => console.log(`# a write failed: ${error}`))
      if (written === undefined) continue
      this.#acknowledged.push(...messages)
      this.#longestPauseMs = Math.max(this.#longestPauseMs, performance.now() - lastMs)
      lastMs = performance.now()
    }
  }
}

/** Returns a function that plays a scene, and then checks the application. */
export function scenesBeside(release: Release, application: Application) {
  return (name: string, body: () => Promise<unknown>): Promise<void> =>
    release.scene(name, async () => {
      await body()
      await application.check()
      await application.checkStored(() => release.moldau('consume orders --exit'))
    })
}
