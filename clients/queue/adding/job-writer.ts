// Adds jobs to a queue, in the order of the calls. The calls that arrive while a write is in flight share the next one.
// The connections stay open for further calls, but do not keep the process alive.
import type { Socket } from 'node:net'
import type { Address, Network } from '../../../broker/net/network.ts'
import { keepingAlive } from '../../../broker/runtime/clock.ts'
import { Remote } from '../../operations/requests/remote.ts'
import { type OutgoingRecord, RecordWriter } from '../../operations/requests/writer.ts'
import type { QueueOptions } from '../options.ts'
import { connectionOf } from '../preparation.ts'
import { DelayCheck } from './delay-check.ts'

interface Call {
  readonly records: readonly OutgoingRecord[]
  unacknowledged: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

interface Producer {
  readonly remote: Remote
  readonly writer: RecordWriter
  describedMs: number
  readonly delays: DelayCheck
}

/** After partitions were added, writers disagree about the partition of a key for this long. */
const METADATA_AGE_MS = 1000
/** A leader reads a whole batch to deliver one of its jobs. */
const BATCH_BYTES = 32 * 1024

export class JobWriter {
  readonly #o: QueueOptions
  readonly #waiting: Call[] = []
  /** The calls whose records are being written. A record's origin is the index of its call. */
  #writing: readonly Call[] = []
  #lastWork: Promise<void> = Promise.resolve()
  #producer: Producer | null = null
  /** The brokers that the previous producer knew, in case the bootstrap broker has failed. */
  #knownAddresses: readonly Address[] = []

  constructor(options: QueueOptions) {
    this.#o = options
  }

  async add(records: readonly OutgoingRecord[]): Promise<void> {
    if (records.length === 0) return
    await new Promise<void>((resolve, reject) => {
      this.#waiting.push({ records, unacknowledged: records.length, resolve, reject })
      if (this.#waiting.length === 1) this.#lastWork = keepingAlive(this.#lastWork.then(() => this.#writeWaiting()))
    })
  }

  /** Waits for the earlier calls. A later call connects again. */
  close(): Promise<void> {
    this.#lastWork = this.#lastWork.then(() => this.#disconnect())
    return this.#lastWork
  }

  async #writeWaiting(): Promise<void> {
    this.#writing = this.#waiting.splice(0)
    if (this.#writing.length === 0) return
    try {
      this.#producer ??= await this.#connect()
      await this.#refuseUnkeptDelays(this.#producer)
      await this.#write(this.#producer)
    } catch (error) {
      // The waiting calls fail too, because their jobs would otherwise be stored without the earlier jobs of their keys.
      for (const call of [...this.#writing, ...this.#waiting.splice(0)]) call.reject(error)
      this.#disconnect()
    }
    this.#writing = []
  }

  async #write(producer: Producer): Promise<void> {
    const { writer } = producer
    if (performance.now() - producer.describedMs > METADATA_AGE_MS) {
      producer.describedMs = performance.now()
      writer.forgetTopics()
    }
    try {
      for (const [origin, { records }] of this.#writing.entries()) {
        for (const record of records) await writer.write({ ...record, origin })
      }
    } finally {
      await writer.flush()
    }
  }

  async #refuseUnkeptDelays(producer: Producer): Promise<void> {
    const refusals = await producer.delays.refusals(this.#writing)
    for (const [call, error] of refusals) call.reject(error)
    this.#writing = this.#writing.filter(call => !refusals.has(call))
  }

  async #connect(): Promise<Producer> {
    const connection = await connectionOf(this.#o)
    const addresses = [...connection.addresses, ...this.#knownAddresses]
    const remote = await Remote.connect({ ...connection, addresses, network: unreferenced(connection.network) })
    try {
      const writer = await RecordWriter.open(remote, {
        batchBytes: BATCH_BYTES,
        onAcknowledged: (_total, _topic, origins) => {
          for (const origin of origins) {
            const call = this.#writing[origin as number] as Call
            if (--call.unacknowledged === 0) call.resolve()
          }
        },
        onTooLarge: error => this.#writing[error.origin as number]?.reject(error)
      })
      return { remote, writer, describedMs: performance.now(), delays: new DelayCheck(remote, this.#o) }
    } catch (error) {
      remote.close()
      throw error
    }
  }

  #disconnect(): void {
    this.#knownAddresses = this.#producer?.remote.cluster.latest?.brokers ?? this.#knownAddresses
    this.#producer?.remote.close()
    this.#producer = null
  }
}

function unreferenced(network: Network): Network {
  return { ...network, connect: (host, port) => (network.connect(host, port) as Socket).unref() }
}
