// Many producers of single records, with the timeouts of a client library. Real clients would need more CPU time than
// the brokers have.
import { connectPlain } from '../../../broker/net/network.ts'
import { Connection } from '../../../clients/connection.ts'
import { decodeResponse, encodeRequest } from '../../../protocol/frame.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { batchOf } from '../client/request.ts'
import { type Cluster, HOST, PARTITIONS, TOPIC } from './cluster.ts'

export interface Behaviour {
  /** A broker recognises stock kafkajs by its version of Produce. */
  readonly version: number
  readonly connectMs: number
  /** The connection is closed if a response takes longer. */
  readonly requestMs: number
  /** An older send is not sent, or sent again. */
  readonly deliveryMs: number
  /** For each connection. */
  readonly inFlight: number
}

interface Send {
  readonly producer: number
  readonly partition: number
  readonly calledMs: number
}

interface Link {
  readonly connection: Connection
  readonly unsent: Send[]
  readonly sentMs: number[]
  connectByMs: number
}

export const PRODUCERS = 300
const RETRY_MS = 100

export class Producers {
  /** Sends that are neither acknowledged nor expired. */
  open = 0
  expired = 0
  onAcknowledged = (_send: Send, _latencyMs: number): void => {}
  readonly #cluster: Cluster
  readonly #behaviour: Behaviour
  readonly #frames: Buffer[]
  readonly #links = new Map<number, Link>()
  readonly #leaders: number[] = []
  readonly #failed: Send[] = []
  readonly #timer = setInterval(() => this.#check(), RETRY_MS)
  #isRefreshing = false

  constructor(cluster: Cluster, behaviour: Behaviour) {
    this.#cluster = cluster
    this.#behaviour = behaviour
    const records = batchOf({ recordBytes: 200, recordsPerBatch: 1 })
    this.#frames = Array.from({ length: PARTITIONS }, (_, index) => {
      const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }]
      const request = { acks: -1, timeoutMs: behaviour.requestMs, topicData }
      return Buffer.concat(encodeRequest(produce, behaviour.version, 0, 'bench', request))
    })
  }

  /** True if sends wait in the producers. */
  get hasBacklog(): boolean {
    return (
      this.#failed.length + [...this.#links.values()].filter(each => each.unsent.length > 0).length > PRODUCERS / 100
    )
  }

  send(count: number): void {
    const calledMs = performance.now()
    for (let left = count; left > 0; left--) {
      this.open++
      this.#enqueue({ producer: below(PRODUCERS), partition: below(PARTITIONS), calledMs })
    }
  }

  close(): void {
    clearInterval(this.#timer)
    for (const { connection } of this.#links.values()) connection.destroy()
  }

  #enqueue(send: Send): void {
    const leader = this.#leaders[send.partition] ?? -1
    if (leader < 0) {
      this.#failed.push(send)
      return
    }
    const key = leader * PRODUCERS + send.producer
    const link = this.#links.get(key) ?? this.#connect(leader)
    this.#links.set(key, link)
    link.unsent.push(send)
    this.#write(link)
  }

  #connect(leader: number): Link {
    const stream = connectPlain(HOST, this.#cluster.portOf(leader))
    const connectByMs = performance.now() + this.#behaviour.connectMs
    const link: Link = { connection: new Connection(stream), unsent: [], sentMs: [], connectByMs }
    stream.once('connect', () => {
      link.connectByMs = Number.POSITIVE_INFINITY
    })
    return link
  }

  #write(link: Link): void {
    const { inFlight, deliveryMs } = this.#behaviour
    while (link.unsent.length > 0 && link.sentMs.length < inFlight && link.connection.failure === null) {
      const send = link.unsent.shift()!
      if (performance.now() - send.calledMs <= deliveryMs) void this.#request(link, send)
      else {
        this.open--
        this.expired++
      }
    }
  }

  async #request(link: Link, send: Send): Promise<void> {
    link.sentMs.push(performance.now())
    const frame = await link.connection.exchange(this.#frames[send.partition]!).catch(() => null)
    link.sentMs.shift()
    const response = frame && decodeResponse(produce, this.#behaviour.version, frame).body
    if (response?.responses[0]?.partitionResponses[0]?.errorCode === 0) {
      this.open--
      this.onAcknowledged(send, performance.now() - send.calledMs)
    } else this.#failed.push(send)
    this.#write(link)
  }

  #check(): void {
    const nowMs = performance.now()
    for (const [key, { connection, unsent, sentMs, connectByMs }] of this.#links) {
      if (nowMs > connectByMs || nowMs - (sentMs[0] ?? nowMs) > this.#behaviour.requestMs) void connection.close()
      if (connection.failure === null) continue
      connection.abandon(connection.failure)
      this.#links.delete(key)
      for (const each of unsent) this.#failed.push(each)
    }
    if (this.#failed.length > 0 && !this.#isRefreshing) void this.#retry()
  }

  async #retry(): Promise<void> {
    this.#isRefreshing = true
    const partitions = await this.#cluster.partitions().catch(() => null)
    this.#isRefreshing = false
    if (partitions === null) return
    for (const { partitionIndex, leaderId } of partitions) this.#leaders[partitionIndex] = leaderId
    for (const each of this.#failed.splice(0)) this.#enqueue(each)
  }
}

const below = (limit: number): number => Math.floor(Math.random() * limit)
