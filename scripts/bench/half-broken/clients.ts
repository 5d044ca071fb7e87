// The clients of a scene. Each writes one record after the other to each partition, with acks=all.
import kafkajs from 'kafkajs'
import { nodeNetwork } from '../../../broker/net/network.ts'
import { PeerLink } from '../../../broker/net/peers.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { pause } from '../../../clients/cluster/pause.ts'
import type { Place } from '../../../clients/launch/processes/watch.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { batchesOf, lastOffset } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { untilDone } from '../client/preparation.ts'
import { Acknowledgements } from './acknowledgements.ts'

export const PARTITIONS = 6
const ALL = Array.from({ length: PARTITIONS }, (_, index) => index)
const METADATA_EVERY_MS = 50
const PACE_MS = 20
const REQUEST_MS = 5000
const FULL_LOAD_DEPTH = 5

export function linkTo(place: () => Place | undefined, timeoutMs = REQUEST_MS + 1000): PeerLink {
  const address = (): Place | null => place() ?? null
  return new PeerLink({
    network: nodeNetwork,
    clock: systemClock,
    clientId: 'bench',
    address,
    timeoutMs: () => timeoutMs
  })
}

/** Asks every node for the metadata of a topic, and sends to the newest leader that any of them names. */
export class PromptClient {
  readonly acknowledged = new Acknowledgements(PARTITIONS)
  leaderMoves = 0
  loadBytes = 0
  readonly #places: readonly Place[]
  readonly #topic: string
  readonly #leaders = new Map<number, { readonly id: number; readonly epoch: number; readonly link: PeerLink }>()
  #isWriting = true
  #isClosed = false

  constructor(places: readonly Place[], topic: string) {
    this.#places = places
    this.#topic = topic
    for (const place of places) void this.#follow(place)
  }

  write(): void {
    for (const partition of ALL) void this.#write(partition)
  }

  /** Writes batches of 64 KiB as fast as they are acknowledged. */
  load(): void {
    const record = { timestamp: Date.now(), key: null, value: Buffer.alloc(1000) }
    const batch = buildBatch({ records: Array.from({ length: 64 }, () => record) })
    const lane = async (partition: number): Promise<void> => {
      while (this.#isWriting) if (await this.#send(partition, batch)) this.loadBytes += batch.length
    }
    for (const partition of ALL) for (let count = 0; count < FULL_LOAD_DEPTH; count++) void lane(partition)
  }

  stopWriting(): void {
    this.#isWriting = false
  }

  /** The values in each partition. */
  readAll(): Promise<Set<string>[]> {
    return Promise.all(ALL.map(partition => this.#read(partition)))
  }

  close(): void {
    this.#isWriting = false
    this.#isClosed = true
    for (const { link } of this.#leaders.values()) link.close()
  }

  async #follow(place: Place): Promise<void> {
    const link = linkTo(() => place, 1000)
    const request = { topics: [{ name: this.#topic }], allowAutoTopicCreation: false }
    for (; !this.#isClosed; await pause(METADATA_EVERY_MS)) {
      const response = await link.send(metadata, 12, request).catch(() => null)
      for (const { partitionIndex, leaderId: id, leaderEpoch: epoch } of response?.topics[0]?.partitions ?? []) {
        const known = this.#leaders.get(partitionIndex)
        if (id < 0 || epoch <= (known?.epoch ?? -1) || this.#isClosed) continue
        const hasMoved = known !== undefined && known.id !== id
        if (hasMoved) this.leaderMoves++
        // A request that waits at the former leader fails, and is repeated at the new one.
        if (hasMoved) known.link.close()
        const link = known?.id === id ? known.link : linkTo(() => this.#places.find(each => each.nodeId === id))
        this.#leaders.set(partitionIndex, { id, epoch, link })
      }
    }
    link.close()
  }

  async #write(partition: number): Promise<void> {
    for (let number = 0; this.#isWriting; number++) {
      const value = `prompt ${number}`
      const batch = buildBatch({ records: [{ timestamp: Date.now(), key: null, value: Buffer.from(value) }] })
      const sentMs = performance.now()
      let isStored = false
      while (!isStored && this.#isWriting) isStored = await this.#send(partition, batch)
      if (this.#isWriting) this.acknowledged.add(partition, { value, sentMs, atMs: performance.now() })
      await pause(PACE_MS)
    }
  }

  /** Pauses after a failure. */
  async #send(index: number, records: Buffer): Promise<boolean> {
    const topicData = [{ name: this.#topic, partitionData: [{ index, records }] }]
    const response = await this.#leaders
      .get(index)
      ?.link.send(produce, 9, { acks: -1, timeoutMs: REQUEST_MS, topicData })
      .catch(() => null)
    if (response?.responses[0]?.partitionResponses[0]?.errorCode === 0) return true
    await pause(PACE_MS)
    return false
  }

  async #read(partition: number): Promise<Set<string>> {
    const values = new Set<string>()
    for (let fetchOffset = 0; ;) {
      const topics = [{ topic: this.#topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
      const { records, highWatermark } = await untilDone(`reading partition ${partition}`, async () => {
        const response = await this.#leaders
          .get(partition)
          ?.link.send(fetch, 12, { maxBytes: 1 << 20, topics })
          .catch(() => null)
        const found = response?.responses[0]?.partitions[0]
        return found?.errorCode === 0 ? found : null
      })
      for (const position of records === null ? [] : batchesOf(records)) {
        for (const { value } of decodeRecords(records as Buffer, position)) values.add(String(value))
        fetchOffset = lastOffset(records as Buffer, position) + 1
      }
      if (fetchOffset >= highWatermark) return values
    }
  }
}

/** An unchanged kafkajs producer with its defaults. After a failed send, the application sends its next record. */
export class KafkajsClient {
  readonly acknowledged = new Acknowledgements(PARTITIONS)
  readonly #producer: kafkajs.Producer
  readonly #topic: string
  #isWriting = true

  constructor(places: readonly Place[], topic: string) {
    const brokers = places.map(({ host, port }) => `${host}:${port}`)
    this.#producer = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING }).producer()
    this.#topic = topic
  }

  async write(): Promise<void> {
    await this.#producer.connect()
    for (const partition of ALL) void this.#write(partition)
  }

  /** Does not wait for sends that hang. */
  close(): void {
    this.#isWriting = false
    this.#producer.disconnect().catch(() => {})
  }

  async #write(partition: number): Promise<void> {
    for (let number = 0; this.#isWriting; number++) {
      const value = `kafkajs ${number}`
      const sentMs = performance.now()
      const stored = await this.#producer
        .send({ topic: this.#topic, messages: [{ partition, value }] })
        .catch(() => null)
      if (stored && this.#isWriting) this.acknowledged.add(partition, { value, sentMs, atMs: performance.now() })
      await pause(PACE_MS)
    }
  }
}
