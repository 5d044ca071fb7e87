// The types that applications see.
import type * as stock from 'kafkajs'
import type { ConsumerOptions, ProducerOptions } from './options.ts'
import type { Replay, ReplayBatch, ReplayMessage, ReplayOptions } from './replay-types.ts'

export * from 'kafkajs'
export type { ConsumerOptions, DeadLetterOptions, ProducerOptions } from './options.ts'
export type * from './replay-types.ts'

export interface ProducerConfig extends stock.ProducerConfig, ProducerOptions {}
export interface ConsumerConfig extends stock.ConsumerConfig, ConsumerOptions {}

/** This client or a stock one. */
export interface Kafka extends stock.Kafka {
  producer(config?: ProducerConfig): stock.Producer
  consumer(config: ConsumerConfig): stock.Consumer
  /** A stock client lacks this method. Use the type `KafkaWithReplay` to require it. */
  replay?: KafkaWithReplay['replay']
}

export interface KafkaWithReplay extends Kafka {
  /** Reads the committed records of a range, without a consumer group. */
  replay(options: ReplayOptions & { batches?: false | undefined }): Replay<ReplayMessage>
  replay(options: ReplayOptions & { batches: true }): Replay<ReplayBatch>
  replay(options: ReplayOptions): Replay<ReplayMessage | ReplayBatch>
}

export declare const Kafka: {
  new (config: stock.KafkaConfig): KafkaWithReplay
  readonly prototype: KafkaWithReplay
}
