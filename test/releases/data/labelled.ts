// Writes and reads the records of the archives that 0.8.0 has added. The value of each is its topic and a number.
import type { Message } from 'kafkajs'
import type { Broker } from '../broker.ts'
import { ownKafka } from '../own-client.ts'
import { retry } from '../retries.ts'
import { linesOf } from '../shell.ts'

export const labelled = (topic: string, numbers: readonly number[]): string[] => numbers.map(n => `${topic} ${n}`)

/** Uses `moldau/kafkajs`, because stock kafkajs fails while any partition has no leader. */
export async function sendMessages(broker: Broker, topic: string, messages: Message[]): Promise<void> {
  const producer = await broker.connect(ownKafka(broker).producer({ allowAutoTopicCreation: false }))
  await producer.send({ topic, messages })
  await producer.disconnect()
}

export function produceLabelled(broker: Broker, topic: string, numbers: readonly number[]): Promise<void> {
  const messages = labelled(topic, numbers).map(value => ({ partition: 0, value }))
  return sendMessages(broker, topic, messages)
}

/** `selection` is a topic, optionally followed by flags of `moldau consume`. */
export async function valuesIn(broker: Broker, selection: string): Promise<string[]> {
  return linesOf(await broker.ok(`consume ${selection} --exit --format %v`))
}

/** Waits until the first partition of each topic has this number of replicas, and all of them are in sync. */
export async function waitForReplicas(broker: Broker, counts: Readonly<Record<string, number>>): Promise<void> {
  const admin = await broker.connect(ownKafka(broker).admin())
  await retry(
    () => admin.fetchTopicMetadata({ topics: Object.keys(counts) }),
    ({ topics }) =>
      topics.every(({ name, partitions }) => {
        const { replicas, isr } = partitions[0]!
        return replicas.length === counts[name] && isr.length === counts[name]
      })
  )
  await admin.disconnect()
}
