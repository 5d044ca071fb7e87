// Adds jobs to a queue. Calls are checked and sent in their order, and each then waits only for its own partitions.
// The connections stay open for further calls, but do not keep the process alive.
import type { Socket } from 'node:net'
import type { Address, Network } from '../../../broker/net/network.ts'
import { keepingAlive } from '../../../broker/runtime/clock.ts'
import { hasMeaning } from '../../cluster/errors.ts'
import { ignore } from '../../cluster/waiting.ts'
import { type OutgoingRecord, type Recipient, RecordSender } from '../../operations/requests/record-sender.ts'
import { Remote } from '../../operations/requests/remote.ts'
import { type TopicInfo, topicsOf } from '../../operations/requests/topics.ts'
import type { QueueOptions } from '../options.ts'
import { connectionOf } from '../preparation.ts'
import { DelayCheck } from './delay-check.ts'

interface Call extends Recipient {
  readonly records: readonly OutgoingRecord[]
  readonly reject: (error: unknown) => void
}

interface Client {
  readonly remote: Remote
  readonly sender: RecordSender
  readonly delays: DelayCheck
  readonly topics: Map<string, TopicInfo & { readonly askedMs: number }>
}

/** After partitions were added, writers disagree about the partition of a key for this long. */
const METADATA_AGE_MS = 1000
/** A leader reads a whole batch to deliver one of its jobs. */
const BATCH_BYTES = 32 * 1024

export class JobWriter {
  readonly #o: QueueOptions
  /** The calls whose jobs the producer has not got yet. */
  readonly #unsent = new Set<Call>()
  #isScheduled = false
  #lastWork: Promise<void> = Promise.resolve()
  #client: Client | undefined
  /** The brokers that the previous client knew, in case the bootstrap broker has failed. */
  #knownAddresses: readonly Address[] = []
  #hasFailed = false

  constructor(options: QueueOptions) {
    this.#o = options
  }

  async add(records: readonly OutgoingRecord[]): Promise<void> {
    if (records.length === 0) return
    await new Promise<void>((resolve, reject) => {
      let unacknowledged = records.length
      const onStored = ({ length }: readonly unknown[]): void => {
        unacknowledged -= length
        if (unacknowledged === 0) resolve()
      }
      const onRefused = (error: Error, topic: string): void => {
        reject(error)
        if (!hasMeaning(error, 'too-large')) this.#failUnsent(error, topic)
      }
      this.#unsent.add({ records, reject, onStored, onRefused })
      if (!this.#isScheduled) this.#lastWork = keepingAlive(this.#lastWork.then(() => this.#sendCalls()))
      this.#isScheduled = true
    })
  }

  /** Waits for the earlier calls. A later call connects again. */
  close(): Promise<void> {
    this.#lastWork = this.#lastWork.then(() => this.#disconnect())
    return this.#lastWork
  }

  async #sendCalls(): Promise<void> {
    this.#isScheduled = false
    const calls = [...this.#unsent]
    try {
      // A new client fails at once if no broker responds.
      if (this.#hasFailed && !this.#client?.remote.cluster.isConnected()) await this.#disconnect()
      this.#hasFailed = false
      if (calls.length === 0) return
      this.#client ??= await this.#connect()
    } catch (error) {
      this.#failUnsent(error)
      return
    }
    const { sender, delays, topics } = this.#client
    await this.#describeTopics(this.#client, calls)
    const refusals = await delays.refusals(calls)
    for (const call of calls.filter(each => this.#unsent.delete(each))) {
      if (refusals.has(call)) call.reject(refusals.get(call))
      else for (const record of call.records) sender.collect(topics.get(record.topic)!, record, call)
    }
    sender.send()
    // The producer's timer keeps the process alive until then.
    void sender.producer.idle()
  }

  /** Their jobs would otherwise be stored without the earlier jobs of their keys. */
  #failUnsent(error: unknown, topic?: string): void {
    this.#hasFailed = true
    for (const call of this.#unsent) {
      if (topic !== undefined && !call.records.some(each => each.topic === topic)) continue
      this.#unsent.delete(call)
      call.reject(error)
    }
  }

  /** A job without a key waits for metadata only after a lost connection, which may have been that of a leader. */
  async #describeTopics({ remote, topics }: Client, calls: readonly Call[]): Promise<void> {
    const { cluster } = remote
    const startMs = performance.now()
    const awaited = new Set<string>()
    for (const { topic, key } of calls.flatMap(each => each.records)) {
      const isKnown = cluster.knows(topic) && !cluster.isOlder()
      if (!isKnown || (key !== null && startMs > topics.get(topic)!.askedMs + METADATA_AGE_MS)) awaited.add(topic)
    }
    if (awaited.size === 0) cluster.refreshIfOlder(METADATA_AGE_MS).catch(ignore)
    const describe = async (topic: string): Promise<void> => {
      const [info] = await topicsOf(remote, [topic])
      cluster.track([topic])
      topics.set(topic, { ...info!, askedMs: startMs })
    }
    await Promise.all(Array.from(awaited, topic => describe(topic).catch(error => this.#failUnsent(error, topic))))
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
    const remote = await Remote.connect({ ...connection, addresses, network: unreferenced(connection.network) })
    try {
      const sender = await RecordSender.open(remote, { batchBytes: BATCH_BYTES, skipsTooLarge: true })
      return { remote, sender, topics: new Map(), delays: new DelayCheck(remote, this.#o) }
    } catch (error) {
      remote.close()
      throw error
    }
  }
}

function unreferenced(network: Network): Network {
  return { ...network, connect: (host, port) => (network.connect(host, port) as Socket).unref() }
}
