// Adds jobs to a queue. Calls are checked and sent in their order, and each then waits only for its own partitions.
// The connections stay open for further calls, but do not keep the process alive.
import type { Socket } from 'node:net'
import type { Address, Network } from '../../../broker/net/network.ts'
import { keepingAlive } from '../../../broker/runtime/clock.ts'
import { hasMeaning } from '../../cluster/errors.ts'
import { ClusterIdentity } from '../../cluster/identity.ts'
import { ignore } from '../../cluster/waiting.ts'
import { type PlacedRecord, type Recipient, RecordSender } from '../../operations/requests/record-sender.ts'
import { Remote } from '../../operations/requests/remote.ts'
import { topicsOf } from '../../operations/requests/topics.ts'
import { connectionOf } from '../connection.ts'
import { topicsOnFirstUse } from '../first-use.ts'
import type { JobPosition } from '../job.ts'
import type { QueueOptions } from '../options.ts'
import { warn } from '../warn.ts'
import { DelayCheck, hasDelay } from './delay-check.ts'
import type { JobRecord } from './new-job.ts'

interface Client {
  readonly remote: Remote
  readonly sender: RecordSender
  readonly delays: DelayCheck
}

/** After partitions were added, writers disagree about the partition of a key for this long. */
const METADATA_AGE_MS = 1000
/** A leader reads a whole batch to deliver one of its jobs. */
const BATCH_BYTES = 32 * 1024

class Call implements Recipient {
  readonly records: readonly JobRecord[]
  readonly result: Promise<JobPosition[]>
  hasFailed = false
  readonly #writer: JobWriter
  readonly #positions: JobPosition[]
  #unacknowledged: number
  #resolve!: (positions: JobPosition[]) => void
  #reject!: (error: unknown) => void

  constructor(writer: JobWriter, records: readonly JobRecord[]) {
    this.records = records
    this.#writer = writer
    this.#positions = new Array(records.length)
    this.#unacknowledged = records.length
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  onStored(records: readonly PlacedRecord[], firstOffset: number): void {
    let offset = firstOffset
    for (const { origin, partition } of records)
      this.#positions[origin!] = { topic: this.records[origin!]!.topic, partition, offset: offset < 0 ? -1 : offset++ }
    this.#unacknowledged -= records.length
    if (this.#unacknowledged === 0) this.#resolve(this.#positions)
  }

  onRefused(error: Error, topic: string): void {
    this.fail(error)
    if (!hasMeaning(error, 'too-large')) this.#writer.failUnsent(error, topic)
  }

  fail(error: unknown): void {
    this.hasFailed = true
    this.#reject(error)
  }
}

export class JobWriter {
  readonly #o: QueueOptions
  readonly #identity: ClusterIdentity
  /** When the partitions of each topic were last asked for. Only a topic that was never found is created, so that a
   *  running application does not undo a deletion. */
  readonly #askedMs = new Map<string, number>()
  /** The calls whose jobs the producer has not got yet. */
  readonly #unsent: Call[] = []
  #isScheduled = false
  #lastWork: Promise<void> = Promise.resolve()
  #client: Client | undefined
  /** The brokers that the previous client knew, in case the bootstrap broker has failed. */
  #knownAddresses: readonly Address[] = []
  #hasFailed = false

  constructor(options: QueueOptions) {
    this.#o = options
    this.#identity = new ClusterIdentity(message => warn(options, new Error(message)))
  }

  add(records: readonly JobRecord[]): Promise<JobPosition[]> {
    if (records.length === 0) return Promise.resolve([])
    const call = new Call(this, records)
    this.#unsent.push(call)
    if (!this.#isScheduled) this.#lastWork = this.#lastWork.then(this.#sendCalls)
    this.#isScheduled = true
    return call.result
  }

  /** Waits for the earlier calls. A later call connects again. */
  close(): Promise<void> {
    this.#lastWork = this.#lastWork.then(() => this.#disconnect())
    return this.#lastWork
  }

  /** Their jobs would otherwise be stored without the earlier jobs of their keys. */
  failUnsent(error: unknown, topic?: string): void {
    this.#hasFailed = true
    for (const call of this.#unsent)
      if (topic === undefined || call.records.some(each => each.topic === topic)) call.fail(error)
  }

  readonly #sendCalls = (): Promise<void> | void => {
    this.#isScheduled = false
    const client = this.#client
    const count = this.#unsent.length
    if (client !== undefined && !this.#hasFailed && this.#areReady(client)) return this.#send(client, count)
    return keepingAlive(this.#prepareAndSend(count))
  }

  #areReady({ remote }: Client): boolean {
    const nowMs = performance.now()
    const isReady = (record: JobRecord) => !hasDelay(record) && !this.#needsMetadata(remote, record, nowMs)
    return !remote.cluster.isOlder() && this.#unsent.every(call => call.records.every(isReady))
  }

  #needsMetadata({ cluster }: Remote, { topic, key }: JobRecord, nowMs: number): boolean {
    return !cluster.knows(topic) || (key !== null && nowMs > this.#askedMs.get(topic)! + METADATA_AGE_MS)
  }

  async #prepareAndSend(count: number): Promise<void> {
    const calls = this.#unsent.filter(each => !each.hasFailed)
    try {
      // A new client fails at once if no broker responds.
      if (this.#hasFailed && !this.#client?.remote.cluster.isConnected()) await this.#disconnect()
      this.#hasFailed = false
      if (calls.length > 0) this.#client ??= await this.#connect()
    } catch (error) {
      this.failUnsent(error)
    }
    if (this.#client === undefined) return void this.#unsent.splice(0, count)
    await this.#describeTopics(this.#client.remote, calls)
    for (const [call, error] of await this.#client.delays.refusals(calls)) call.fail(error)
    this.#send(this.#client, count)
  }

  /** A job without a key waits for metadata only after a lost connection, which may have been that of a leader. */
  async #describeTopics(remote: Remote, calls: readonly Call[]): Promise<void> {
    const { cluster } = remote
    const startMs = performance.now()
    const isExpired = cluster.isOlder()
    const records = calls.flatMap(each => each.records)
    const awaited = records.filter(each => isExpired || this.#needsMetadata(remote, each, startMs))
    const describe = async (topic: string): Promise<void> => {
      await (this.#askedMs.has(topic) ? topicsOf : topicsOnFirstUse)(remote, [topic])
      cluster.track([topic])
      this.#askedMs.set(topic, startMs)
    }
    const topics = new Set(awaited.map(each => each.topic))
    await Promise.all(Array.from(topics, topic => describe(topic).catch(error => this.failUnsent(error, topic))))
  }

  #send({ remote: { cluster }, sender }: Client, count: number): void {
    for (const call of this.#unsent.splice(0, count)) {
      if (call.hasFailed) continue
      let origin = 0
      // For a topic that was deleted a moment ago, the producer reports the error.
      for (const each of call.records) sender.collect(each, cluster.partitionCount(each.topic) || 1, call, origin++)
    }
    sender.send()
    if (cluster.isOlder(METADATA_AGE_MS)) cluster.refresh().catch(ignore)
  }

  async #disconnect(): Promise<void> {
    if (this.#client === undefined) return
    const { remote, sender } = this.#client
    await sender.producer.idle()
    this.#knownAddresses = remote.cluster.latest?.brokers ?? this.#knownAddresses
    remote.close()
    this.#client = undefined
  }

  async #connect(): Promise<Client> {
    const connection = await connectionOf(this.#o)
    const addresses = [...connection.addresses, ...this.#knownAddresses]
    const network = unreferenced(connection.network)
    const remote = await Remote.connect({ ...connection, addresses, network, identity: this.#identity })
    try {
      const sender = await RecordSender.open(remote, { batchBytes: BATCH_BYTES, skipsTooLarge: true })
      return { remote, sender, delays: new DelayCheck(remote, this.#o) }
    } catch (error) {
      remote.close()
      throw error
    }
  }
}

function unreferenced(network: Network): Network {
  return { ...network, connect: (host, port) => (network.connect(host, port) as Socket).unref() }
}
