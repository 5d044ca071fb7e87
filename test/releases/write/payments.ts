// Writes the transactions of the topic `payments`, which most archives contain.
import type { Transaction } from 'kafkajs'
import { until } from '../../harness/waiting.ts'
import type { Broker } from '../broker.ts'
import { send } from '../data/records.ts'

/** The coordinator writes a marker after it has responded to the producer. */
async function waitForMarker(broker: Broker, topic: string, offset: number): Promise<void> {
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
