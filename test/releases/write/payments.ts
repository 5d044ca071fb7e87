// Writes the transactions of the topic `payments`, which most archives contain.

import type { Transaction } from 'kafkajs'
import { until } from '../../harness/waiting.ts'
import type { Broker } from '../broker.ts'
import { committedOffsets, send } from '../data/records.ts'
import { ownKafka } from '../own-client.ts'

/** The coordinator writes a marker after it has responded to the producer. */
export async function waitForMarker(broker: Broker, topic: string, offset: number): Promise<void> {
  const admin = await broker.admin()
  await until(async () => {
    const [partition] = await admin.fetchTopicOffsets(topic)
    return Number(partition?.high) > offset
  })
}

/** Counted from `first`: commits offsets 0 and 1, and aborts offset 3. Returns the open transaction that contains offset 5. */
export async function beginPayments(broker: Broker, first = 0, topic = 'payments'): Promise<Transaction> {
  const producer = await broker.producer({ transactionalId: 'teller', transactionTimeout: 600_000 })
  const begin = async (offsets: number[]): Promise<Transaction> => {
    const transaction = await producer.transaction()
    await send(
      transaction,
      topic,
      offsets.map(each => first + each)
    )
    return transaction
  }
  await (await begin([0, 1])).commit()
  await waitForMarker(broker, topic, first + 2)
  await (await begin([3])).abort()
  await waitForMarker(broker, topic, first + 4)
  return await begin([5])
}

export async function producePayments(broker: Broker, first = 0, topic = 'payments'): Promise<void> {
  await (await beginPayments(broker, first, topic)).commit()
  await waitForMarker(broker, topic, first + 6)
}

/** The same records from a producer whose epoch rises with each marker (KIP-890). Each transaction also commits its
 *  first offset for the group `billing` in the topic `fresh`. */
export async function producePaymentsWithOffsets(broker: Broker, first = 0): Promise<void> {
  const producer = await broker.connect(ownKafka(broker).producer({ transactionalId: 'teller', idempotent: true }))
  const transact = async (outcome: 'commit' | 'abort', ...offsets: number[]): Promise<void> => {
    const transaction = await producer.transaction()
    await send(transaction, 'payments', offsets)
    const partitions = [{ partition: 0, offset: String(offsets[0]) }]
    await transaction.sendOffsets({ consumerGroupId: 'billing', topics: [{ topic: 'fresh', partitions }] })
    await transaction[outcome]()
    await waitForMarker(broker, 'payments', offsets.at(-1)! + 1)
  }
  await transact('commit', first, first + 1)
  await transact('abort', first + 3)
  await transact('commit', first + 5)
  await until(async () => (await committedOffsets(broker, 'billing', 'fresh')).includes(first + 5))
}
