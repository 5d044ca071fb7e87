// A kafkajs producer that writes to the topic orders all the time, and a watch on the in-sync replicas.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { Kafka, type KafkaConfig, logLevel, Partitioners } from 'kafkajs'
import { violationsOf } from '../../../scripts/harness/ledger.ts'
import { until } from '../frame/suite.ts'
import { type Release, WAIT_MS } from './release.ts'

export const PARTITIONS = 6
const BATCH = 10
const PAUSE_MS = 25

export function kafkaWith(config: KafkaConfig): Kafka {
  return new Kafka({
    logLevel: logLevel.NOTHING,
    connectionTimeout: 3000,
    requestTimeout: 5000,
    retry: { retries: 0 },
    ...config
  })
}

export class Load {
  /** `PARTITION:OFFSET:VALUE` of each acknowledged record. */
  readonly acknowledged: string[] = []
  /** The fewest in-sync replicas that a partition has had since this field was reset. */
  fewestInSync = Number.POSITIVE_INFINITY
  readonly #kafka: Kafka
  readonly #counts = Array.from({ length: PARTITIONS }, () => 0)
  #isStopped = false

  constructor(kafka: Kafka) {
    this.#kafka = kafka
    void this.#repeat(() => this.#produce())
    void this.#repeat(() => this.#watch())
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Waits until each partition has taken more records, and then finds every acknowledged record at its offset. */
  async checkNothingIsLost(release: Release): Promise<void> {
    const before = [...this.#counts]
    await until(
      'each partition takes records',
      WAIT_MS,
      () => this.#counts.every((count, at) => count > before[at]!) || undefined
    )
    const acknowledged = this.acknowledged.map(value => ({ value }))
    const lines = (await release.moldau('consume orders --exit --format %p:%o:%v\\n')).split('\n')
    assert.deepEqual(violationsOf({ log: lines.entries(), acknowledged }, 'lost').slice(0, 5), [])
  }

  /** Begins with a new client after each failure, as an application would that is restarted. */
  async #repeat(work: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) await work().catch(() => pause(100))
  }

  async #produce(): Promise<void> {
    const producer = this.#kafka.producer({
      createPartitioner: Partitioners.DefaultPartitioner,
      allowAutoTopicCreation: false
    })
    try {
      await producer.connect()
      for (; !this.#isStopped; await pause(PAUSE_MS)) {
        const partition = Math.floor(Math.random() * PARTITIONS)
        const messages = Array.from({ length: BATCH }, () => ({ partition, value: Math.random().toString(36) }))
        const [written] = await producer.send({ topic: 'orders', acks: -1, messages })
        const first = Number(written!.baseOffset)
        this.acknowledged.push(...messages.map(({ value }, index) => `${partition}:${first + index}:${value}`))
        this.#counts[partition]!++
      }
    } finally {
      producer.disconnect().catch(() => {})
    }
  }

  async #watch(): Promise<void> {
    const admin = this.#kafka.admin()
    try {
      await admin.connect()
      for (; !this.#isStopped; await pause(2 * PAUSE_MS)) {
        const { topics } = await admin.fetchTopicMetadata({ topics: ['orders'] })
        this.fewestInSync = Math.min(this.fewestInSync, ...topics[0]!.partitions.map(each => each.isr.length))
      }
    } finally {
      admin.disconnect().catch(() => {})
    }
  }
}
