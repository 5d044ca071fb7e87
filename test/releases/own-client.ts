// Uses a broker through `moldau/kafkajs`, for the features that stock kafkajs lacks.
import type { ReplayOptions } from '../../clients/kafkajs/replay-types.ts'
import type { ConsumerConfig, ExtendedConsumer, KafkaWithReplay } from '../../clients/kafkajs/types.ts'
import { until } from '../harness/waiting.ts'
import { type Broker, clientConfig } from './broker.ts'
import { required } from './package.ts'

type Subscription = Parameters<ExtendedConsumer['subscribe']>[0]
type RunConfig = Parameters<ExtendedConsumer['run']>[0]

export function ownKafka({ bootstrap }: Broker): KafkaWithReplay {
  const { Kafka } = required('moldau/kafkajs')
  return new Kafka(clientConfig(bootstrap))
}

export async function runConsumer(
  broker: Broker,
  config: ConsumerConfig,
  subscription: Subscription,
  run: RunConfig = { eachMessage: async () => {} }
): Promise<ExtendedConsumer> {
  const consumer = await broker.connect(ownKafka(broker).consumer(config) as ExtendedConsumer)
  await consumer.subscribe(subscription)
  await consumer.run(run)
  return consumer
}

/** The offsets that a group handles until it has no lag. */
export async function readAsGroup(
  broker: Broker,
  config: ConsumerConfig,
  subscription: Subscription,
  run: RunConfig = {}
): Promise<number[]> {
  const offsets: number[] = []
  const consumer = await runConsumer(broker, { maxWaitTimeInMs: 200, ...config }, subscription, {
    ...run,
    eachMessage: async ({ message }) => {
      offsets.push(Number(message.offset))
    }
  })
  await until(() => consumer.status().partitions[0]?.lag === 0)
  await consumer.disconnect()
  return offsets
}

/** The offsets that a replay delivers, indexed by partition. */
export async function replayedOffsets(broker: Broker, options: ReplayOptions): Promise<number[][]> {
  const offsets: number[][] = []
  for await (const { partition, message } of ownKafka(broker).replay({ ...options, batches: false })) {
    offsets[partition] ??= []
    offsets[partition].push(Number(message.offset))
  }
  return offsets
}
