// A producer whose batches each contain an old and a new record. The largest timestamp in the batch header is wrong: it
// is the timestamp of the old record, a time in the future, or missing. kafkajs writes the old record's timestamp if
// only some messages have an explicit timestamp. At the end every new record must still exist, and a lookup by its
// timestamp must find it. A lookup of the largest timestamp must find the newest record.

import { EARLIEST, MAX_TIMESTAMP } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { NO_TIMESTAMP } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Courier } from '../world/courier.ts'
import { demand } from '../world/violation.ts'
import { createOwnTopic, deliver } from './delivery.ts'
import type { Load } from './load.ts'
import { Stoppable } from './stoppable.ts'

export const TIMED_TOPIC = 'timed'
const DAY_MS = 86_400_000
/** The retention time is longer than a run, so all new records must be kept. The old records are a day old. That is
 *  longer than the retention time plus the largest jump of a clock, so old records may always be deleted. */
const RETENTION_MS = DAY_MS / 4
const LIST_VERSION = 7
const RESPONSE_TIMEOUT_MS = 5000

interface Written {
  readonly offset: Offset
  readonly timestamp: TimestampMs
}

export class TimedWriter extends Stoppable {
  readonly #courier: Courier
  readonly #load: Load
  readonly #written: Written[] = []
  /** The largest timestamp of all records that were sent. */
  #largest: TimestampMs = NO_TIMESTAMP

  constructor(courier: Courier, load: Load) {
    super()
    this.#courier = courier
    this.#load = load
  }

  async run(): Promise<void> {
    const { clock, random } = this.#courier.room
    const settings = { 'retention.ms': String(RETENTION_MS), 'segment.ms': '20000' }
    await createOwnTopic(this.#courier, TIMED_TOPIC, settings)
    while (!this.isStopping) {
      await pause(clock, Math.min(this.#load.restMs(clock.monotonicMs()), 5000) + 1000 + random.below(9000))
      await this.#write()
    }
  }

  async #write(): Promise<void> {
    const { clock, random } = this.#courier.room
    const timestamp = Math.floor(clock.nowMs())
    const old = timestamp - DAY_MS
    const claimed = [old, timestamp + DAY_MS, NO_TIMESTAMP][random.below(3)]!
    const records = [old, timestamp].map(each => ({ timestamp: each, key: null, value: Buffer.from(`at ${each}`) }))
    const batch = buildBatch({ records, maxTimestamp: claimed })
    this.#largest = Math.max(this.#largest, timestamp)
    const baseOffset = await deliver(this.#courier, TIMED_TOPIC, batch, () => this.isStopping)
    if (baseOffset !== null) this.#written.push({ offset: baseOffset + 1, timestamp })
  }

  /** Called when the cluster has recovered from all faults and all producers have stopped. */
  async verify(): Promise<void> {
    const [first] = this.#written
    if (first !== undefined) {
      const { offset: earliest } = await this.#lookUp(EARLIEST)
      demand(
        earliest <= first.offset,
        'timestamps',
        () =>
          `${TIMED_TOPIC} begins at offset ${earliest}: ` +
          `the record with timestamp ${first.timestamp} at offset ${first.offset} was deleted`
      )
    }
    for (const { offset, timestamp } of this.#written) {
      const found = await this.#lookUp(timestamp)
      demand(
        found.offset >= 0 && found.offset <= offset && found.timestamp >= timestamp,
        'timestamps',
        () =>
          `${TIMED_TOPIC}: the record with timestamp ${timestamp} is at offset ${offset}; ` +
          `the lookup returned offset ${found.offset} with timestamp ${found.timestamp}`
      )
    }
    await this.#verifyLargest()
    this.#courier.close()
  }

  async #verifyLargest(): Promise<void> {
    const largest = Math.max(NO_TIMESTAMP, ...this.#written.map(({ timestamp }) => timestamp))
    const found = await this.#lookUp(MAX_TIMESTAMP)
    demand(
      found.timestamp >= largest && found.timestamp <= this.#largest,
      'timestamps',
      () =>
        `${TIMED_TOPIC}: the largest timestamp is at least ${largest} and at most ${this.#largest}; ` +
        `the lookup returned timestamp ${found.timestamp} at offset ${found.offset}`
    )
  }

  async #lookUp(timestamp: TimestampMs): Promise<Written> {
    for (;;) {
      const leader = this.#courier.leaderOf(TIMED_TOPIC, 0)
      if (leader !== null) {
        const partitions = [{ partitionIndex: 0, timestamp }]
        const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: TIMED_TOPIC, partitions }] }
        const answer = await this.#courier.ask(leader.nodeId, listOffsets, LIST_VERSION, request, RESPONSE_TIMEOUT_MS)
        const told = answer.response?.topics[0]?.partitions[0]
        if (told?.errorCode === ErrorCode.NONE) return told
        this.#courier.forgetLeader(TIMED_TOPIC, 0)
      }
      await this.#courier.refresh()
      await pause(this.#courier.room.clock, 200)
    }
  }
}
