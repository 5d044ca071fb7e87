// A producer with acks=all and one or more batches in flight to each partition. After an unknown result, a plain
// producer sends the batch again or gives up. An idempotent producer sends the batch again until the result is known.
// The producer keeps its sequence numbers in order, and sometimes continues with a new producer id.

import { ErrorCode } from '../../../protocol/errors.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { pause } from '../../../storage/files/pause.ts'
import { checkAck, checkRefusal } from '../checkers/answers.ts'
import { type History, outcomeOf, type Send } from '../checkers/replicas/history.ts'
import type { Ledger } from '../checkers/replicas/ledger.ts'
import { fingerprintAt } from '../checkers/replicas/rows.ts'
import type { Courier } from '../world/courier.ts'
import type { Load } from './load.ts'
import { type ProducerId, requestProducerId } from './producer-id.ts'
import { Stoppable } from './stoppable.ts'

const PRODUCE_VERSION = 9
const TIMEOUT_MS = 4000
/** The client's timeout for a response. It is slightly longer than the timeout in the request. */
const RESPONSE_TIMEOUT_MS = 5000
const LARGEST_BATCH = 40
/** On average, one in this many rounds begins with a new producer id. */
const TURNS_OF_A_LIFE = 25

export interface WriterOptions {
  readonly name: string
  readonly courier: Courier
  readonly history: History
  readonly load: Load
  readonly topic: string
  readonly ledgers: readonly Ledger[]
  readonly isIdempotent: boolean
  /** The largest number of batches in flight to one partition. It is at most 5, because brokers remember the last 5
   *  batches of a producer. */
  readonly inFlight: number
}

interface Batch {
  readonly send: Send
  readonly bytes: Buffer
}

/** The error code for a request without a response. */
const NO_ANSWER = ErrorCode.UNKNOWN_SERVER_ERROR

const NO_PRODUCER_ID: ProducerId = { producerId: -1, producerEpoch: -1 }

export class Writer extends Stoppable {
  readonly name: string
  readonly #o: WriterOptions
  #count = 0

  constructor(options: WriterOptions) {
    super()
    this.name = options.name
    this.#o = options
  }

  async run(): Promise<void> {
    await Promise.all(this.#o.ledgers.map((ledger, partition) => this.#lane(ledger, partition)))
    this.#o.courier.close()
  }

  async #newProducerId(): Promise<ProducerId> {
    const { courier, history, isIdempotent } = this.#o
    const id = isIdempotent ? await requestProducerId(courier, history, () => this.isStopping) : null
    return id ?? NO_PRODUCER_ID
  }

  async #lane(ledger: Ledger, partition: number): Promise<void> {
    const { courier, load, inFlight } = this.#o
    const { clock, random } = courier.room
    let id = await this.#newProducerId()
    let sequence = 0
    while (!this.isStopping) {
      const restMs = load.restMs(clock.monotonicMs())
      if (restMs > 0) {
        await pause(clock, Math.min(restMs, 5000) + random.below(100))
        continue
      }
      await pause(clock, (30 + random.below(random.below(4) === 0 ? 200 : 4000)) * load.pauseFactor())
      if (id.producerId >= 0 && random.below(TURNS_OF_A_LIFE) === 0) {
        id = await this.#newProducerId()
        sequence = 0
      }
      if (this.isStopping) return
      const batches: Batch[] = []
      // The first batch of a producer id is sent alone. Like Kafka's brokers, a broker accepts any sequence from a
      // producer that it does not know. If a later batch arrived first, the broker would accept that batch, and would
      // then refuse the first batch.
      for (let left = inFlight === 1 || sequence === 0 ? 1 : 1 + random.below(inFlight); left > 0; left--) {
        const batch = this.#next(ledger, id, sequence)
        sequence += batch.send.count
        batches.push(batch)
      }
      const isDone = await this.#deliver(ledger, partition, batches)
      if (!isDone) return
    }
  }

  #next(ledger: Ledger, id: ProducerId, sequence: number): Batch {
    const { courier, history } = this.#o
    const { clock, random } = courier.room
    const count = 1 + random.below(random.below(3) === 0 ? LARGEST_BATCH : 4)
    const bytes = this.#batch(count, id, sequence)
    const { producerId, producerEpoch } = id
    const send = history.begin({
      writer: this.name,
      partition: ledger.name,
      fingerprint: fingerprintAt(bytes, 0),
      count,
      producerId,
      producerEpoch,
      sequence,
      sentMs: clock.monotonicMs()
    })
    return { send, bytes }
  }

  #batch(count: number, { producerId, producerEpoch }: ProducerId, sequence: number): Buffer {
    const { clock } = this.#o.courier.room
    const timestamp = Math.floor(clock.nowMs())
    const records = Array.from({ length: count }, () => ({
      timestamp,
      key: null,
      value: Buffer.from(`${this.name}:${this.#count++}`)
    }))
    const idempotent = producerId < 0 ? {} : { producerId, producerEpoch, baseSequence: sequence }
    return buildBatch({ ...idempotent, records })
  }

  /** Sends the batches until they are in the log. Returns true if all batches are in the log, or if a plain producer
   *  has given up. Returns false if the producer was stopped before it could send them. */
  async #deliver(ledger: Ledger, partition: number, batches: readonly Batch[]): Promise<boolean> {
    const { courier, topic, isIdempotent } = this.#o
    const { random } = courier.room
    let left = batches
    for (;;) {
      const leader = courier.leaderOf(topic, partition)
      if (leader === null) {
        // The batches were never sent, so they need not be delivered.
        if (this.isStopping && left.every(each => each.send.possible === 0)) return false
        await this.#pause()
        await courier.refresh()
        continue
      }
      left = await this.#round(ledger, partition, left, leader.nodeId)
      if (left.length === 0) return true
      courier.forgetLeader(topic, partition)
      if (!isIdempotent && random.below(2) === 0) return true
      if (this.isStopping && left.every(each => each.send.possible === 0)) return false
      await this.#pause()
      if (courier.leaderOf(topic, partition) === null) await courier.refresh()
    }
  }

  /** Sends all batches at once. Returns the failed batches, which have to be sent again. All batches before the first
   *  failed batch are acknowledged, and even a restarted broker remembers the last five batches of a producer. So the
   *  first failed batch must not have an out-of-order error. Later batches may have this error. */
  async #round(ledger: Ledger, index: number, batches: readonly Batch[], nodeId: number): Promise<readonly Batch[]> {
    const errors = await Promise.all(batches.map(batch => this.#attempt(ledger, index, batch, nodeId)))
    const first = errors.findIndex(error => error !== ErrorCode.NONE)
    if (first < 0) return []
    checkRefusal(ledger, batches[first]!.send, errors[first]!, nodeId)
    return batches.filter((_, index) => errors[index] !== ErrorCode.NONE)
  }

  /** Sends one batch once. Returns the error code in the response, or NO_ANSWER. */
  async #attempt(ledger: Ledger, index: number, { send, bytes }: Batch, nodeId: number): Promise<number> {
    const { courier, history, topic } = this.#o
    const { clock } = courier.room
    history.attempt(send)
    const records = Buffer.from(bytes)
    const request = {
      acks: -1,
      timeoutMs: TIMEOUT_MS,
      topicData: [{ name: topic, partitionData: [{ index, records }] }]
    }
    const answer = await courier.ask(nodeId, produce, PRODUCE_VERSION, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered') {
      const outcome = answer.kind === 'unsent' ? 'refused' : 'unknown'
      history.end(send, outcome, -1, clock.monotonicMs())
      return NO_ANSWER
    }
    const { errorCode = NO_ANSWER, baseOffset = -1 } = answer.response.responses[0]?.partitionResponses[0] ?? {}
    const outcome = outcomeOf(errorCode)
    history.end(send, outcome, baseOffset, clock.monotonicMs())
    if (outcome === 'acked') checkAck(ledger, send, baseOffset)
    return errorCode
  }

  #pause(): Promise<void> {
    const { clock, random } = this.#o.courier.room
    return pause(clock, 50 + random.below(200))
  }
}
