// A service that writes records and an offset in each transaction of moldau/kafkajs. An instance keeps its producer
// through all errors, and goes on trying while its successor runs.

import type { Kafka, Producer, Transaction } from 'kafkajs'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { copiesIn, type Logs } from '../../checkers/application.ts'
import { checkTransfer, type Transfer } from '../../checkers/transfers.ts'
import type { Courier } from '../../world/courier.ts'
import { CoordinatorLink } from '../coordinator-link.ts'
import { Stoppable } from '../stoppable.ts'
import { ORDERS } from './application.ts'

const PARTITIONS = [0, 1, 2, 3]
/** So short that ordinary faults exceed them. */
const TIMEOUTS = { deliveryTimeout: 3000, transactionTimeout: 10_000 }
const LONGEST_TURN_MS = 25_000
const LONGEST_PAUSE_MS = 1000
const POLL_MS = 100

/** No two transfers commit an offset in the same place. */
const placeOf = ({ number }: Transfer) => ({
  groupId: `transfers-${Math.floor(number / PARTITIONS.length)}`,
  partition: number % PARTITIONS.length
})

export class Transfers extends Stoppable {
  readonly counts = { kafkajsCommits: 0 }
  readonly #kafka: Kafka
  readonly #courier: Courier
  readonly #rest: number
  readonly #transfers: Transfer[] = []
  /** The newest instance that has begun a transaction. */
  #owner = -1

  constructor(kafka: Kafka, courier: Courier, rest: number) {
    super()
    this.#kafka = kafka
    this.#courier = courier
    this.#rest = rest
  }

  /** Resolves after `stop`, when the last call has ended. */
  async run(onFailed: (error: unknown) => void): Promise<void> {
    const { clock, random } = this.#courier.room
    const instances: Promise<void>[] = []
    for (let instance = 0; !this.isStopping; instance++) {
      instances.push(this.#live(instance).catch(onFailed))
      const endMs = clock.monotonicMs() + random.below(LONGEST_TURN_MS * this.#rest)
      while (!this.isStopping && (this.#owner < instance || clock.monotonicMs() < endMs)) await pause(clock, POLL_MS)
    }
    await Promise.all(instances)
  }

  async verify(logs: Logs): Promise<void> {
    const copies = copiesIn(logs)
    for (const transfer of this.#transfers)
      checkTransfer(
        transfer,
        transfer.values.map(each => copies.get(each) ?? 0),
        await this.#hasOffset(transfer)
      )
  }

  async #live(instance: number): Promise<void> {
    const { clock, random } = this.#courier.room
    const producer = this.#kafka.producer({ transactionalId: 'transfers', idempotent: true, ...TIMEOUTS })
    while (!this.isStopping && this.#owner <= instance + 1) {
      await this.#transfer(producer, instance).catch(ignoreFailure)
      await pause(clock, random.below(LONGEST_PAUSE_MS * this.#rest))
    }
    await producer.disconnect()
  }

  async #transfer(producer: Producer, instance: number): Promise<void> {
    if (this.#owner < instance) await producer.connect()
    const transaction = await producer.transaction()
    this.#owner = Math.max(this.#owner, instance)
    const number = this.#transfers.length
    const values = PARTITIONS.map(partition => `transfer:${number}:${partition}`)
    const transfer: Transfer = { number, instance, values, told: 'aborted', wasFenced: false }
    this.#transfers.push(transfer)
    await this.#write(transaction, transfer)
    if (this.#courier.room.random.below(4) === 0) return await transaction.abort()
    transfer.told = 'unknown'
    transfer.wasFenced = this.#owner > instance
    try {
      await transaction.commit()
      transfer.told = 'committed'
      this.counts.kafkajsCommits++
    } catch (error) {
      ignoreFailure(error)
      await transaction.abort()
      transfer.told = 'aborted'
    }
  }

  /** Ignores errors and awaits only some calls, so the client alone must keep the transaction whole. */
  async #write(transaction: Transaction, transfer: Transfer): Promise<void> {
    const { random } = this.#courier.room
    const { groupId, partition } = placeOf(transfer)
    const topics = [{ topic: ORDERS, partitions: [{ partition, offset: '1' }] }]
    const calls: (() => Promise<unknown>)[] = transfer.values.map(
      (value, index) => () => transaction.send({ topic: ORDERS, messages: [{ partition: index, value }] })
    )
    calls.splice(random.below(calls.length + 1), 0, () => transaction.sendOffsets({ consumerGroupId: groupId, topics }))
    for (const call of calls) {
      const ended = call().catch(() => {})
      if (random.below(2) === 0) await ended
    }
  }

  async #hasOffset(transfer: Transfer): Promise<boolean> {
    const { groupId, partition } = placeOf(transfer)
    const link = new CoordinatorLink(this.#courier, groupId)
    const request = { groupId, requireStable: true, topics: [{ name: ORDERS, partitionIndexes: [partition] }] }
    for (;;) {
      const response = await link.ask(offsetFetch, 7, request)
      const isAnswered = response !== null && link.isSuccess(offsetFetch, response.errorCode, [])
      const found = isAnswered ? response.topics[0]?.partitions[0] : undefined
      if (found?.errorCode === ErrorCode.NONE) return found.committedOffset >= 0
      await pause(this.#courier.room.clock, POLL_MS)
    }
  }
}

/** An error of another class, such as a failed assertion of the state machine, is a bug. */
function ignoreFailure(error: unknown): void {
  if (!(error as Error).name.startsWith('KafkaJS')) throw error
}
