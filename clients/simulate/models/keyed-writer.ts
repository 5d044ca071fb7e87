// A series of idempotent producers that write to a compacted topic, one after the other. Compaction keeps the last
// batch of each producer, but removes the records in that batch if newer records have the same keys. At the end the
// topic is read from the beginning. The position of the reader only moves when it gets records, as in kafkajs. So every
// fetch below the high watermark has to return a record.

import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { batchesOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { History } from '../checkers/replicas/history.ts'
import type { Courier } from '../world/courier.ts'
import { demand } from '../world/violation.ts'
import { createOwnTopic, deliver } from './delivery.ts'
import type { Load } from './load.ts'
import { type ProducerId, requestProducerId } from './producer-id.ts'
import { Stoppable } from './stoppable.ts'

export const KEYED_TOPIC = 'keyed'
const SETTINGS = {
  'cleanup.policy': 'compact',
  'segment.ms': '20000',
  'min.cleanable.dirty.ratio': '0.01',
  'delete.retention.ms': '10000'
}
const KEYS = 6
/** On average, a new producer begins after this number of rounds. */
const ROUNDS_OF_A_PRODUCER = 3
/** The key of the last record in the topic. No other record has this key, so compaction never removes that record.
 *  Without that record, the log could end with empty batches, from which a fetch returns no record. */
const LAST_KEY = 'last'
/** The size limit of a fetch. It is so small that some fetches return a single batch. */
const LARGEST_FETCH = 400
const FETCH_VERSION = 11
const RESPONSE_TIMEOUT_MS = 5000
/** This many consecutive fetches are allowed to return no new records, because the high watermark may still be
 *  rising. */
const IDLE_FETCHES = 20

export class KeyedWriter extends Stoppable {
  readonly #courier: Courier
  readonly #load: Load
  readonly #history: History
  #producer: ProducerId | null = null
  #sequence = 0
  /** The newest acknowledged value of each key. Null if the key was deleted. */
  readonly #acked = new Map<string, number | null>()
  #count = 0
  #rounds = 0

  constructor(courier: Courier, load: Load, history: History) {
    super()
    this.#courier = courier
    this.#load = load
    this.#history = history
  }

  async run(): Promise<void> {
    const { clock, random } = this.#courier.room
    await createOwnTopic(this.#courier, KEYED_TOPIC, SETTINGS)
    while (!this.isStopping) {
      await pause(clock, Math.min(this.#load.restMs(clock.monotonicMs()), 5000) + 500 + random.below(5000))
      await this.#write()
    }
  }

  async #write(): Promise<void> {
    const { random } = this.#courier.room
    const isStopping = (): boolean => this.isStopping
    if (this.#producer === null || random.below(ROUNDS_OF_A_PRODUCER) === 0) {
      this.#producer = await requestProducerId(this.#courier, this.#history, isStopping)
      this.#sequence = 0
    }
    if (this.#producer === null) return
    // These keys are never written again, so a replica that has missed a tombstone differs until the end of the run.
    await this.#set(`once-${this.#rounds + 1}`, this.#count++, isStopping)
    await this.#set(`once-${this.#rounds++}`, null, isStopping)
    await this.#set(`key-${random.below(KEYS)}`, random.below(5) === 0 ? null : this.#count++, isStopping)
  }

  /** Writes one key at a time and waits for the response, so that the newest value is known. */
  async #set(key: string, value: number | null, isStopping: () => boolean): Promise<void> {
    const timestamp = Math.floor(this.#courier.room.clock.nowMs())
    const text = value === null ? null : Buffer.from(String(value))
    const idempotent = this.#producer === null ? {} : { ...this.#producer, baseSequence: this.#sequence++ }
    const batch = buildBatch({ ...idempotent, records: [{ timestamp, key: Buffer.from(key), value: text }] })
    // Until the acknowledgement, the batch may or may not be in the log. So the value of this key is unknown.
    this.#acked.delete(key)
    const offset = await deliver(this.#courier, KEYED_TOPIC, batch, isStopping)
    if (offset !== null) this.#acked.set(key, value)
  }

  /** Called when the cluster has recovered from all faults and all producers have stopped. */
  async verify(): Promise<void> {
    this.#producer = null
    await this.#set(LAST_KEY, this.#count, () => false)
    const newest = await this.#readAll()
    for (const [key, value] of this.#acked) {
      const found = newest.get(key) ?? null
      demand(
        found === value,
        'compaction',
        () => `${KEYED_TOPIC}: ${key} was set to ${value}, a consumer gets ${found}`
      )
    }
    this.#courier.close()
  }

  async #readAll(): Promise<Map<string, number | null>> {
    const newest = new Map<string, number | null>()
    let position = 0
    let idleFetches = 0
    for (;;) {
      const told = await this.#fetch(position)
      if (told === null) {
        await this.#courier.refresh()
        await pause(this.#courier.room.clock, 200)
        continue
      }
      if (position >= told.highWatermark) return newest
      const before = position
      for (const at of batchesOf(told.records)) {
        for (const { offset, key, value } of decodeRecords(told.records, at)) {
          if (offset < position) continue
          newest.set(String(key), value === null ? null : Number(value))
          position = offset + 1
        }
      }
      idleFetches = position === before ? idleFetches + 1 : 0
      demand(
        idleFetches < IDLE_FETCHES,
        'compaction',
        () =>
          `${KEYED_TOPIC}: fetches at ${position} return no records, but the high watermark is ${told.highWatermark}`
      )
    }
  }

  async #fetch(fetchOffset: Offset): Promise<{ readonly records: Buffer; readonly highWatermark: Offset } | null> {
    const leader = this.#courier.leaderOf(KEYED_TOPIC, 0)
    if (leader === null) return null
    const partitionMaxBytes = 1 + this.#courier.room.random.below(LARGEST_FETCH)
    const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes }]
    const request = {
      maxWaitMs: 100,
      minBytes: 1,
      maxBytes: 1 << 20,
      isolationLevel: 0,
      sessionId: 0,
      sessionEpoch: -1,
      topics: [{ topic: KEYED_TOPIC, partitions }]
    }
    const answer = await this.#courier.ask(leader.nodeId, fetch, FETCH_VERSION, request, RESPONSE_TIMEOUT_MS)
    const told = answer.response?.responses[0]?.partitions[0]
    if (told?.errorCode === ErrorCode.NONE)
      return { records: told.records ?? Buffer.alloc(0), highWatermark: told.highWatermark }
    this.#courier.forgetLeader(KEYED_TOPIC, 0)
    return null
  }
}
