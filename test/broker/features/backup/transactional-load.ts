// Producers that commit and abort transactions over a tiered and a compacted topic until their cluster is gone, and the
// check of what a restored cluster shows of them.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import type { Kafka } from 'kafkajs'
import type { Remote } from '../../../../clients/operations/requests/remote.ts'
import type { RestoreReport } from '../../../../protocol/calls/store.ts'
import { eventually } from '../../../harness/waiting.ts'
import { committedRecords } from './fixture.ts'

const PARTITIONS = [0, 1, 2]
const TOPICS = {
  events: { name: 'remote.storage.enable', value: 'true' },
  table: { name: 'cleanup.policy', value: 'compact' }
}
const PRODUCERS = 3
const OPEN_MS_MAX = 1000

export const UNDER_LOAD = { 'moldau.remote.backup.interval.ms': '200', 'remote.log.manager.task.interval.ms': '200' }

interface Transaction {
  readonly key: string
  outcome: 'open' | 'aborted' | 'committing' | 'committed'
  confirmedMs: number
  /** By `topic-partition`. */
  readonly offsets: Map<string, number>
}

export class TransactionalLoad {
  readonly #transactions: Transaction[] = []
  #ended: Promise<unknown> = Promise.resolve()
  #isStopped = false
  readonly #openFactor: number

  /** A transaction stays open for `openFactor` times as long as its send took. */
  constructor(openFactor = 0) {
    this.#openFactor = openFactor
  }

  async start(kafka: Kafka): Promise<void> {
    const admin = kafka.admin()
    const topics = Object.entries(TOPICS).map(([topic, setting]) => ({
      topic,
      numPartitions: PARTITIONS.length,
      replicationFactor: 3,
      configEntries: [setting, { name: 'min.insync.replicas', value: '2' }]
    }))
    await admin.createTopics({ topics, waitForLeaders: false })
    await admin.disconnect()
    this.#ended = Promise.all(Array.from({ length: PRODUCERS }, (_, index) => this.#produce(kafka, `load-${index}`)))
  }

  /** Called when the cluster is gone. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#ended
  }

  /** Resolves when a snapshot in the store has records of several transactions in every partition. */
  async covered(preview: () => Promise<RestoreReport>): Promise<void> {
    const isCovered = async (): Promise<boolean> => {
      const committed = this.#transactions.filter(each => each.outcome === 'committed')[3]
      const { topics = [], cutMs = null } = (await preview().catch(() => null)) ?? {}
      // Without a snapshot, the preview counts all segments. The first snapshot may still be on its way, and have fewer records.
      if (cutMs === null) return false
      const covered = topics.flatMap(({ name, partitions }) =>
        partitions.filter(
          each => each.endOffset > (committed?.offsets.get(`${name}-${each.partition}`) ?? Number.POSITIVE_INFINITY)
        )
      )
      return covered.length === 2 * PARTITIONS.length
    }
    await eventually(isCovered, Boolean, { what: 'the store has transactions', pauseMs: 200 })
  }

  /** Each transaction is in all partitions or in none, at its offsets. Those that were confirmed before the snapshot are there. */
  async check(remote: Remote, { topics, cutMs }: RestoreReport): Promise<void> {
    assert.ok(cutMs !== null)
    const keys = new Set((await committedRecords(remote, 'events', 0)).map(each => /k\d+/.exec(each)?.[0]))
    const due = this.#transactions.filter(
      each => each.confirmedMs < cutMs || (each.outcome.startsWith('commit') && keys.has(each.key))
    )
    assert.ok(due.length > 0)
    for (const { name, partitions } of topics) {
      for (const { partition } of partitions) {
        const offsetOf = (each: Transaction): number => each.offsets.get(`${name}-${partition}`) ?? -1
        const expected = due
          .toSorted((a, b) => offsetOf(a) - offsetOf(b))
          .map(each => `${offsetOf(each)} ${each.key}=x`)
        assert.deepEqual(await committedRecords(remote, name, partition), expected, `${name}-${partition}`)
      }
    }
  }

  /** After a failure, a new producer fences the old one. */
  async #produce(kafka: Kafka, transactionalId: string): Promise<void> {
    while (!this.#isStopped) {
      const producer = kafka.producer({ transactionalId, retry: { initialRetryTime: 5, maxRetryTime: 50, retries: 3 } })
      try {
        await producer.connect()
        while (!this.#isStopped) await this.#transact(await producer.transaction())
      } catch {
        await producer.disconnect()
        continue
      }
      await producer.disconnect()
    }
  }

  async #transact(open: Awaited<ReturnType<ReturnType<Kafka['producer']>['transaction']>>): Promise<void> {
    const number = this.#transactions.length
    const transaction: Transaction = { key: `k${number}`, outcome: 'open', confirmedMs: Infinity, offsets: new Map() }
    this.#transactions.push(transaction)
    const messages = PARTITIONS.map(partition => ({ partition, key: transaction.key, value: 'x' }))
    const topicMessages = Object.keys(TOPICS).map(topic => ({ topic, messages }))
    const beganMs = performance.now()
    for (const { topicName, partition, baseOffset } of await open.sendBatch({ topicMessages }))
      transaction.offsets.set(`${topicName}-${partition}`, Number(baseOffset))
    await pause(Math.min(OPEN_MS_MAX, this.#openFactor * (performance.now() - beganMs)))
    transaction.outcome = number % 4 === 1 ? 'aborted' : 'committing'
    if (transaction.outcome === 'aborted') return await open.abort()
    await open.commit()
    transaction.outcome = 'committed'
    transaction.confirmedMs = Date.now()
  }
}
