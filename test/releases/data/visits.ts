// The consumer of start-offsets.tgz: stock kafkajs, which starts at the end of a partition without a committed offset.
import type { Consumer } from 'kafkajs'
import type { Broker } from '../broker.ts'

/** Each record is added to `received` as `partition@offset`. */
export async function consumeVisits(broker: Broker): Promise<{ consumer: Consumer; received: string[] }> {
  const kafka = broker.kafka({ clientId: 'till' })
  const consumer = await broker.connect(kafka.consumer({ groupId: 'shop', maxWaitTimeInMs: 100 }))
  const received: string[] = []
  await consumer.subscribe({ topic: 'visits' })
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      received.push(`${partition}@${message.offset}`)
    }
  })
  return { consumer, received }
}
