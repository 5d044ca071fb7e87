// Sends a series of requests to one broker, and keeps its responses. Ids, addresses, times and messages differ between
// any two brokers, so they are replaced by names.
import { type Connection, connect } from '../../../clients/connection.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { batchesOf, endOfBatch, isControl, isTransactional } from '../../../protocol/records/batch.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { until } from '../frame/suite.ts'

/** A series of requests. `version` is the version of the API that the scenario tests. */
export interface Scenario {
  name: string
  api: Api
  fromVersion?: number
  play(stage: Stage, version: number): Promise<void>
}

/** One broker to which a scenario is sent. */
export class Stage {
  readonly tag: string
  readonly answers: { step: string; answer: unknown }[] = []
  readonly #bootstrap: string
  readonly #names = new Names()
  #connection: Connection | undefined
  #clientId: string

  constructor(bootstrap: string, tag: string) {
    this.#bootstrap = bootstrap
    this.tag = tag
    this.#clientId = 'differential'
  }

  /** Sends a request and keeps its response for the comparison. */
  async call<A extends Api>(
    what: string,
    api: A,
    version: number,
    request: RequestDraft<A>
  ): Promise<ResponseOf<A> | null> {
    const answer = await this.ask(api, version, request)
    this.keep(`${what}: ${api.name} v${version}`, answer)
    return typeof answer === 'string' ? null : answer
  }

  /** Keeps a value for the comparison. */
  keep(step: string, answer: unknown): void {
    this.answers.push({ step, answer: this.#names.normal(answer, '') })
  }

  /** Like `ask`, but rejects if the broker closes the connection. Only the time limit of the check applies. */
  async send<A extends Api>(api: A, version: number, request: RequestDraft<A>): Promise<ResponseOf<A>> {
    this.#connection ??= await this.#connect()
    return await this.#connection.send(api, version, request)
  }

  /** Sends a request that only prepares the scenario. Its response is not compared. If the broker closes the
   *  connection, this is not an error. */
  async ask<A extends Api>(api: A, version: number, request: RequestDraft<A>): Promise<ResponseOf<A> | string> {
    this.#connection ??= await this.#connect()
    let timer: NodeJS.Timeout | undefined
    try {
      return await Promise.race([
        this.#connection.send(api, version, request),
        new Promise<string>(resolve => {
          timer = setTimeout(resolve, 15_000, '<no answer>')
        })
      ])
    } catch (cause) {
      this.#connection = undefined
      return cause instanceof Error && 'code' in cause && cause.code === 'ERR_DISCONNECTED' ? '<closed>' : String(cause)
    } finally {
      clearTimeout(timer)
    }
  }

  async createTopic(name: string, partitions = 1, configs: Record<string, string> = {}): Promise<string> {
    const entries = Object.entries(configs).map(([key, value]) => ({ name: key, value }))
    const topics = [{ name, numPartitions: partitions, replicationFactor: 1, configs: entries }]
    const created = await this.ask(createTopics, 7, { topics, timeoutMs: 10_000 })
    if (typeof created === 'string') throw new Error(`creating ${name}: ${created}`)
    await this.untilUsable(name, partitions)
    return created.topics[0]?.topicId ?? ''
  }

  async untilUsable(name: string, partitions = 1): Promise<void> {
    await until(`${name} can be used`, 10_000, async () => {
      const answer = await this.ask(metadata, 12, { topics: [{ name }] })
      return typeof answer !== 'string' && answer.topics[0]?.partitions.every(each => each.leaderId >= 0)
        ? true
        : undefined
    })
    // A broker may be named as the leader in the metadata before it accepts requests for the partition.
    const topic = {
      name,
      partitions: Array.from({ length: partitions }, (_, partitionIndex) => ({ partitionIndex, timestamp: -1 }))
    }
    await until(`${name} is led`, 10_000, async () => {
      const answer = await this.ask(listOffsets, 7, { replicaId: -1, topics: [topic] })
      return typeof answer !== 'string' && answer.topics[0]?.partitions.every(each => each.errorCode === 0)
        ? true
        : undefined
    })
    await this.settle()
  }

  /** Apache Kafka acknowledges a change before its own metadata contains the change. This function waits until the
   *  metadata has caught up. */
  settle(): Promise<void> {
    return new Promise(resolve => setTimeout(resolve, 250))
  }

  async close(): Promise<void> {
    await this.#connection?.close()
    this.#connection = undefined
  }

  #connect(): Promise<Connection> {
    const [host = '', port = ''] = this.#bootstrap.split(':')
    return connect(host, Number(port), { clientId: this.#clientId })
  }
}

/** Fields whose values differ between any two brokers. Each value is replaced by the name of its field, unless the
 *  value is listed here for that field. */
const OWN: Record<string, unknown[]> = {
  throttleTimeMs: [],
  host: [''],
  port: [-1],
  clusterId: [null, ''],
  producerId: [-1],
  sessionId: [0],
  logDir: [''],
  totalBytes: [-1],
  usableBytes: [-1],
  logAppendTimeMs: [-1],
  directoryId: [],
  replicaDirectoryId: [],
  clientInstanceId: [],
  subscriptionId: [],
  transactionStartTimeMs: [-1, 0],
  lastFetchTimestamp: [-1],
  lastCaughtUpTimestamp: [-1]
}

export const MESSAGE = '<message>'
const isMessage = (key: string): boolean => key === 'errorMessage' || key === 'batchIndexErrorMessage'
/** Replaces an error message by a fixed text, so that brokers may have different messages. Kafka's messages for "no
 *  error" are removed, because a broker may also omit the message. */
const messageOf = (text: unknown, isError: boolean): unknown =>
  isError || text === 'NONE' || text === '' ? MESSAGE : text

/** Removes an incomplete batch at the end. Apache Kafka cuts the last batch at the size limit, and clients ignore such
 *  a batch. */
function wholeBatches(records: Buffer): Buffer {
  let end = 0
  for (const position of batchesOf(records)) end = endOfBatch(records, position)
  return records.subarray(0, end)
}

/** Clears the checksum and the producer id in batches of transactions, and the timestamps of markers. */
function withoutOwnBytes(records: Buffer): Buffer {
  const copy = Buffer.from(records)
  for (const at of batchesOf(records)) {
    if (isTransactional(records, at)) copy.fill(0, at + 17, at + 21).fill(0, at + 43, at + 51)
    if (isControl(records, at)) copy.fill(0, at + 27, at + 43)
  }
  return copy
}

/** Replaces values that differ between any two brokers. An id always gets the same name. */
class Names {
  readonly #ids = new Map<string, string>()

  normal(value: unknown, key: string): unknown {
    if (Buffer.isBuffer(value))
      return (key === 'records' ? withoutOwnBytes(wholeBatches(value)) : value).toString('hex')
    if (Array.isArray(value)) return this.#list(value, key)
    if (value !== null && typeof value === 'object') {
      const isError = 'errorCode' in value ? value.errorCode !== 0 : true
      return Object.fromEntries(
        Object.entries(value).map(([name, inner]) => [
          name,
          isMessage(name) ? messageOf(inner, isError) : this.normal(inner, name)
        ])
      )
    }
    const keep = OWN[key]
    if (keep !== undefined) return keep.includes(value) ? value : `<${key}>`
    if (key === 'topicId' || key === 'memberId' || key === 'leader') return this.#id(String(value), key)
    return value
  }

  #list(values: unknown[], key: string): unknown[] {
    const list = values.map(value => this.normal(value, key))
    const isOfObjects = list.some(value => value !== null && typeof value === 'object')
    return isOfObjects || key === 'partitions'
      ? list.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1))
      : list
  }

  #id(value: string, key: string): string {
    if (value === '' || /^0{8}-/.test(value)) return value
    const known = this.#ids.get(value)
    if (known !== undefined) return known
    const name = `<${key === 'topicId' ? 'topic' : 'member'}-${this.#ids.size}>`
    this.#ids.set(value, name)
    return name
  }
}
