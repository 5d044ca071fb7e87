// A topic and a share group with the same name, on a cluster of moldau or Apache Kafka, for the tests of queue().
import assert from 'node:assert/strict'
import { type Job, type Queue, type QueueOptions, queue } from '../../../clients/index.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { alterSettings, ofGroup, settingsOf } from '../../../clients/operations/requests/configs.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { shareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { requestDeletion } from '../../../clients/operations/requests/topic-changes.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createEach, whenKnown } from '../../../clients/operations/topics.ts'
import type { WorkerOptions } from '../../../clients/queue/options.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { Codec } from '../../../protocol/records/batch.ts'
import { until } from '../../harness/waiting.ts'

export { LIMIT_MS } from '../../harness/waiting.ts'
/** Broker settings that speed up the creation of groups and their assignments. */
export const QUEUE_SETTINGS = {
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'group.share.assignment.interval.ms': '0',
  'group.share.min.record.lock.duration.ms': '1000'
}

export const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index))

export class Stage {
  /** Options for all queues. Apache Kafka before 4.4 has no dead letters. */
  baseOptions: Partial<QueueOptions> = {}
  readonly bootstrap: string
  readonly name: string
  readonly remote: Remote
  readonly warnings: Error[] = []
  readonly #queues: Queue[] = []
  #partitions = 1

  private constructor(bootstrap: string, name: string, remote: Remote) {
    this.bootstrap = bootstrap
    this.name = name
    this.remote = remote
  }

  /** Runs `work`, and then closes all its queues. */
  static async use(bootstrap: string, name: string, work: (stage: Stage) => Promise<void>): Promise<void> {
    const stage = new Stage(bootstrap, name, await Remote.connect({ addresses: parseAddresses(bootstrap, 'test') }))
    try {
      await work(stage)
    } finally {
      await Promise.all(stage.#queues.map(each => each.close()))
      stage.remote.close()
    }
  }

  /** Creates the topic with these values. */
  async fill(values: readonly string[], partitions = 1): Promise<void> {
    this.#partitions = partitions
    const replicas = this.bootstrap.split(',').length
    assert.equal((await createEach(this.remote, [{ name: this.name, partitions, replicas }]))[0]?.error, null)
    await whenKnown(this.remote, this.name)
    await this.write(values)
  }

  /** Deletes the topic permanently. */
  async purge(): Promise<void> {
    await requestDeletion(this.remote, { topicNames: [this.name], timeoutMs: 30_000 })
    await this.remote.any(describeCluster, { undeleteRequest: [{ action: 'purge', name: this.name }] })
    await until(async () => !(await topicsOf(this.remote, null)).some(each => each.name === this.name), 'the deletion')
  }

  async write(values: readonly string[], compression: Codec = 'none'): Promise<void> {
    const writer = await RecordWriter.open(this.remote, { compression })
    for (const [index, text] of values.entries()) {
      const value = Buffer.from(text)
      const record = { key: Buffer.from(`key ${text}`), value, headers: [{ key: 'trace', value }] }
      await writer.write({ topic: this.name, partition: index % this.#partitions, ...record })
    }
    await writer.flush()
  }

  async set(name: string, value: string): Promise<void> {
    await alterSettings(this.remote, ofGroup(this.name), [{ name, value }], [])
    await until(async () => {
      return (await settingsOf(this.remote, [ofGroup(this.name)], [name]))[0]?.find(each => each.value === value)
    }, name)
  }

  options(more: Partial<QueueOptions> = {}): WorkerOptions {
    return {
      bootstrap: this.bootstrap,
      onWarning: each => this.warnings.push(each),
      ...this.baseOptions,
      ...more,
      group: more.group ?? this.name
    }
  }

  queue(options: Partial<QueueOptions> = {}): Queue {
    const jobs = queue(this.name, this.options(options))
    this.#queues.push(jobs)
    return jobs
  }

  /** Returns a function that takes the next job of a new worker. */
  worker(options: Partial<QueueOptions> = {}): () => Promise<Job> {
    const jobs = this.queue({ stopTimeoutMs: 0, ...options })[Symbol.asyncIterator]()
    return async () => (await jobs.next()).value
  }

  /** Settles jobs with a new worker, and returns them as VALUE#DELIVERY. */
  async take(
    count: number,
    outcome: 'accept' | 'reject' | 'release' = 'accept',
    options: Partial<QueueOptions> = { backoff: { firstMs: 0 } }
  ): Promise<string[]> {
    const taken: string[] = []
    for await (const job of this.queue(options)) {
      await job[outcome]()
      if (taken.push(titleOf(job)) === count) break
    }
    return taken
  }

  /** Resolves when the group has finished all but `left` records of each partition. */
  async finished(left = 0): Promise<void> {
    await until(async () => {
      const offsets = await shareOffsets(this.remote, this.name)
      return (offsets.length > 0 && offsets.every(each => each.lag === left)) || undefined
    }, `a lag of ${left}`)
  }
}

export function titleOf({ text, deliveryCount }: Job): string {
  return `${text}#${deliveryCount}`
}
