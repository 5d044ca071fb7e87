// What the writer and the tests of the archives with idle groups share.
import type { ConsumerSubscribeTopic } from 'kafkajs'
import { until } from '../../harness/waiting.ts'
import type { Broker } from '../broker.ts'

/** The time between the commits in empty-groups.tgz and the departure of the last member of `recent`. */
export const IDLE_DAYS = 400

/** The offsets that a consumer of stock kafkajs handles, up to `lastOffset`. */
export async function readWithStockClient(
  broker: Broker,
  groupId: string,
  subscription: ConsumerSubscribeTopic,
  lastOffset: number
): Promise<number[]> {
  const offsets: number[] = []
  const consumer = await broker.connect(broker.kafka().consumer({ groupId, maxWaitTimeInMs: 200 }))
  await consumer.subscribe(subscription)
  await consumer.run({
    eachMessage: async ({ message }) => {
      offsets.push(Number(message.offset))
    }
  })
  await until(() => offsets.includes(lastOffset))
  await consumer.disconnect()
  return offsets
}
