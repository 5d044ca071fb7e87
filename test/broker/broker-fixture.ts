// A complete broker in this process, with real files and sockets, and a raw client with one method for each common
// request. The test advances the broker's clock. The broker must not close idle connections, because the clock may
// advance a lot between two requests.
import { readdirSync } from 'node:fs'
import type { Test } from 'tap'
import { type Broker, type BrokerOptions, startBroker } from '../../broker/broker.ts'
import { loadConfig } from '../../broker/config/config.ts'
import { type Network, nodeNetwork } from '../../broker/net/network.ts'
import { systemRandom } from '../../broker/runtime/clock.ts'
import { type Connection, connect } from '../../clients/connection.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { type BatchDraft, buildBatch } from '../../protocol/records/builder.ts'
import { testLogger } from '../harness/brokers.ts'
import { RealTurnsClock } from '../harness/clock.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { stepUntil, until } from '../harness/waiting.ts'
import type { FaultyFiles } from '../storage/catalog/fixture.ts'
import { FaultyFiles as Recorder } from '../storage/catalog/fixture.ts'

export interface Record {
  readonly key?: string | null
  readonly value: string | Buffer | null
  readonly headers?: readonly { key: string; value: Buffer }[]
  readonly timestamp?: number
}

export class TestBroker {
  readonly broker: Broker
  readonly clock: RealTurnsClock
  readonly files: FaultyFiles
  readonly lines: { readonly level: string; readonly msg: string }[]
  readonly directory: string
  /** Blocks all syncs until the returned function is called. */
  readonly holdSyncs: () => () => void
  /** If true, the test does not fail when the broker exits with a fatal error. */
  mayFail = false
  readonly #opened: Connection[] = []
  #client: Connection | null = null

  constructor(parts: Pick<TestBroker, 'broker' | 'clock' | 'files' | 'lines' | 'directory' | 'holdSyncs'>) {
    this.broker = parts.broker
    this.clock = parts.clock
    this.files = parts.files
    this.lines = parts.lines
    this.directory = parts.directory
    this.holdSyncs = parts.holdSyncs
  }

  portOf(listenerName: string): number {
    return this.broker.listeners.find(each => each.name === listenerName)?.port ?? 0
  }

  /** Opens a connection to the listener with this name. */
  async connect(listenerName = 'PLAINTEXT', network: Network = nodeNetwork): Promise<Connection> {
    const connection = await connect('127.0.0.1', this.portOf(listenerName), { network })
    this.#opened.push(connection)
    return connection
  }

  async client(): Promise<Connection> {
    this.#client ??= await this.connect()
    return this.#client
  }

  async create(name: string, configs: { readonly [key: string]: string } = {}, numPartitions = 1) {
    const topic = {
      name,
      numPartitions,
      replicationFactor: -1,
      configs: Object.entries(configs).map(([name, value]) => ({ name, value }))
    }
    const response = await (await this.client()).send(createTopics, 7, { topics: [topic], timeoutMs: 10_000 })
    return response.topics[0]!
  }

  /** Changes one dynamic setting, or deletes it if `value` is null. Returns the error code. */
  async set(resourceType: number, resourceName: string, name: string, value: string | null): Promise<number> {
    const configs = [{ name, configOperation: value === null ? 1 : 0, value }]
    const request = { resources: [{ resourceType, resourceName, configs }] }
    const response = await (await this.client()).send(incrementalAlterConfigs, 1, request)
    return response.responses[0]!.errorCode
  }

  /** Produces one batch to partition 0. */
  async produce(topic: string, records: readonly Record[], draft: Partial<BatchDraft> = {}, acks = -1) {
    const batch = buildBatch({
      ...draft,
      records: records.map(({ key = null, value, headers = [], timestamp = this.clock.nowMs() }) => ({
        headers,
        timestamp,
        key: key === null ? null : Buffer.from(key),
        value: typeof value === 'string' ? Buffer.from(value) : value
      }))
    })
    return this.produceBatch(topic, batch, acks)
  }

  /** Produces raw bytes to partition 0. */
  async produceBatch(topic: string, records: Buffer, acks = -1) {
    const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
    const response = await (await this.client()).send(produce, 9, { acks, timeoutMs: 10_000, topicData })
    return response.responses[0]!.partitionResponses[0]!
  }

  async fetch(topic: string, fetchOffset: number, o: { maxBytes?: number; partitionMaxBytes?: number } = {}) {
    const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: o.partitionMaxBytes ?? 1 << 30 }]
    const request = { maxWaitMs: 0, minBytes: 0, maxBytes: o.maxBytes ?? 1 << 30, topics: [{ topic, partitions }] }
    const response = await (await this.client()).send(fetch, 12, request)
    return response.responses[0]!.partitions[0]!
  }

  /** Returns the offset for EARLIEST, LATEST or a timestamp. */
  async offset(topic: string, timestamp: number): Promise<number> {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp }] }]
    const response = await (await this.client()).send(listOffsets, 7, { replicaId: -1, topics })
    return response.topics[0]!.partitions[0]!.offset
  }

  async metadata(topics: readonly string[], connection?: Connection) {
    const request = { topics: topics.map(name => ({ name })), allowAutoTopicCreation: true }
    return (connection ?? (await this.client())).send(metadata, 8, request)
  }

  /** Returns the names of the files of partition 0. */
  filesOf(topic: string): string[] {
    return readdirSync(`${this.directory}/${topic}-0`).sort()
  }

  logFiles(topic: string): string[] {
    return this.filesOf(topic).filter(each => each.endsWith('.log'))
  }

  /** Advances the clock a little in each turn of the event loop, until `work` is done. */
  async passing<T>(work: Promise<T>, stepMs = 1): Promise<T> {
    let isDone = false
    const done = work.finally(() => {
      isDone = true
    })
    await stepUntil(() => {
      if (!isDone) this.clock.advance(stepMs)
      return isDone
    }, 'an answer')
    return done
  }

  /** The clock stands still while the disk works, so the time that passes on it does not depend on the machine. */
  async advanceUntil(holds: () => unknown, stepMs: number, what: string): Promise<void> {
    await stepUntil(async () => {
      await until(() => this.files.atWork === 0, 'an idle disk')
      this.clock.advance(stepMs)
      return await holds()
    }, what)
  }

  async stop(): Promise<void> {
    for (const each of this.#opened) await each.close()
    await this.broker.stop()
  }
}

/** A disk whose syncs can be blocked. */
class Brake {
  #held: Promise<void> | null = null

  /** Blocks all syncs until the returned function is called. */
  hold(): () => void {
    let release = (): void => {}
    this.#held = new Promise(resolve => {
      release = resolve
    })
    return () => {
      this.#held = null
      release()
    }
  }

  on(files: FaultyFiles): FaultyFiles {
    const fdatasync = async (fd: number) => {
      await this.#held
      return files.fdatasync(fd)
    }
    return new Proxy(files, { get: (target, key) => (key === 'fdatasync' ? fdatasync : Reflect.get(target, key)) })
  }
}

/** Starts a broker with these settings (`key=value`), in addition to the settings that every test needs. The broker is
 *  stopped when the test ends. */
export function worldOf(t: Test, ...set: string[]): Promise<TestBroker> {
  return worldWith(t, {}, ...set)
}

export async function worldWith(t: Test, options: Partial<BrokerOptions>, ...set: string[]): Promise<TestBroker> {
  const directory = temporaryDirectory()
  const clock = new RealTurnsClock()
  const brake = new Brake()
  const files = brake.on(Recorder.create())
  const lines: TestBroker['lines'] = []
  const logger = testLogger(lines)
  const { config } = loadConfig({
    set: ['listeners=PLAINTEXT://127.0.0.1:0', `log.dirs=${directory}`, 'connections.max.idle.ms=-1', ...set]
  })
  const onFatal = (reason: Error) => world.mayFail || t.fail(reason.message)
  const broker = await startBroker({ config, logger, clock, random: systemRandom, files, onFatal, ...options })
  const world: TestBroker = new TestBroker({ broker, clock, files, lines, directory, holdSyncs: () => brake.hold() })
  t.teardown(() => world.stop())
  return world
}
