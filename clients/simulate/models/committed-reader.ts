// A consumer with read_committed for an output of the processors. Like the Java consumer, it knows of aborts only from
// the list of aborted transactions in each fetch response (CompletedFetch.java). It reports to the checker which
// batches it delivers and which it drops.

import { readMarker } from '../../../protocol/cluster/marker.ts'
import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { batchesOf, isControl, lastOffset, producerId } from '../../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../../protocol/records/records.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { checkFetched } from '../checkers/answers.ts'
import type { Ledger } from '../checkers/replicas/ledger.ts'
import type { Transactions } from '../checkers/transactions.ts'
import type { Courier } from '../world/courier.ts'
import { demand } from '../world/violation.ts'
import { Stoppable } from './stoppable.ts'

const FETCH_VERSION = 12
const MAX_WAIT_MS = 2000
const RESPONSE_TIMEOUT_MS = 4000

type Fetched = ResponseOf<typeof fetch>['responses'][number]['partitions'][number]

export interface Delivered {
  readonly key: string
  /** The number of the transaction. */
  readonly number: number
  readonly input: Offset
}

export interface CommittedReaderOptions {
  readonly courier: Courier
  readonly topic: string
  /** Null for a compacted topic. */
  readonly ledger: Ledger | null
  readonly transactions: Transactions
}

export interface ReadBatch {
  /** The offset after the batch. */
  readonly next: Offset
  readonly isDelivered: boolean
  /** Empty for a marker. */
  readonly records: Iterable<LogRecord>
}

/** Yields the batches of a fetch response. All writes of a transactional producer must be in transactions. */
export function* committedBatchesOf(fetched: Fetched): Generator<ReadBatch> {
  const bytes = fetched.records ?? Buffer.alloc(0)
  const listed = (fetched.abortedTransactions ?? []).toSorted((one, other) => one.firstOffset - other.firstOffset)
  const aborting = new Set<number | undefined>()
  for (const at of batchesOf(bytes)) {
    const next = lastOffset(bytes, at) + 1
    while ((listed[0]?.firstOffset ?? next) < next) aborting.add(listed.shift()?.producerId)
    const isMarker = isControl(bytes, at)
    if (isMarker && readMarker(bytes, at)?.commits === false) aborting.delete(producerId(bytes, at))
    yield { next, isDelivered: !aborting.has(producerId(bytes, at)), records: isMarker ? [] : decodeRecords(bytes, at) }
  }
}

export class CommittedReader extends Stoppable {
  readonly #o: CommittedReaderOptions

  constructor(options: CommittedReaderOptions) {
    super()
    this.#o = options
  }

  /** Follows the topic. Some fetches begin at an earlier offset, which may be inside of a transaction. */
  async run(): Promise<void> {
    const { clock, random } = this.#o.courier.room
    let position = 0
    while (!this.isStopping) {
      const from = random.below(4) === 0 ? random.below(position) : position
      position = Math.max(position, this.#deliver(from, await this.#fetch(from), []))
      await pause(clock, random.below(400))
    }
  }

  /** Reads from the beginning up to the high watermark. This includes waiting for open transactions to end. */
  async readAll(): Promise<Delivered[]> {
    const delivered: Delivered[] = []
    for (let position = 0; ;) {
      const fetched = await this.#fetch(position)
      position = this.#deliver(position, fetched, delivered)
      if (position >= fetched.highWatermark) return delivered
    }
  }

  /** Returns the next fetch offset. */
  #deliver(from: Offset, fetched: Fetched, delivered: Delivered[]): Offset {
    const { courier, ledger, topic, transactions } = this.#o
    const bytes = fetched.records ?? Buffer.alloc(0)
    if (ledger !== null) checkFetched(ledger, courier.clientId, from, bytes, fetched.highWatermark)
    let next = from
    for (const { next: end, isDelivered, records } of committedBatchesOf(fetched)) {
      next = end
      demand(
        next <= fetched.lastStableOffset,
        'isolation',
        () => `${topic}: a response has offset ${next - 1}, but the last stable offset is ${fetched.lastStableOffset}`
      )
      for (const { offset, key, value } of records) {
        const [number, input] = String(value).split(' ').map(Number) as [number, number]
        transactions.read(number, isDelivered, `offset ${offset} of ${topic}`)
        if (isDelivered) delivered.push({ key: String(key), number, input })
      }
    }
    return next
  }

  #fetch(fetchOffset: Offset): Promise<Fetched> {
    return fetchCommitted(this.#o.courier, { topic: this.#o.topic, partition: 0 }, fetchOffset, MAX_WAIT_MS)
  }
}

/** Fetches from the leader with read_committed, until a response has no error. */
export async function fetchCommitted(
  courier: Courier,
  { topic, partition }: TopicPartition,
  fetchOffset: Offset,
  maxWaitMs: number
): Promise<Fetched> {
  const { clock, random } = courier.room
  for (;;) {
    const leader = courier.leaderOf(topic, partition)
    if (leader !== null) {
      const maxBytes = 100 + random.below(8000)
      const asked = { partition, currentLeaderEpoch: leader.leaderEpoch, fetchOffset }
      const topics = [{ topic, partitions: [{ ...asked, partitionMaxBytes: maxBytes }] }]
      const limits = { maxWaitMs, minBytes: 1, maxBytes }
      const request = { ...limits, isolationLevel: READ_COMMITTED, sessionId: 0, sessionEpoch: -1, topics }
      const answer = await courier.ask(leader.nodeId, fetch, FETCH_VERSION, request, RESPONSE_TIMEOUT_MS)
      const fetched = answer.response?.responses[0]?.partitions[0]
      if (fetched?.errorCode === ErrorCode.NONE) return fetched
    }
    await pause(clock, 50 + random.below(800))
    await courier.refresh()
  }
}
