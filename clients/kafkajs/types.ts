// The types that applications see. The class has no private members, so a stock client remains assignable to it.
import * as stock from 'kafkajs'
import type { ConsumerOptions, ProducerOptions } from './options.ts'

export * from 'kafkajs'
export type { ConsumerOptions, DeadLetterOptions, ProducerOptions } from './options.ts'

export interface ProducerConfig extends stock.ProducerConfig, ProducerOptions {}
export interface ConsumerConfig extends stock.ConsumerConfig, ConsumerOptions {}

export declare class Kafka extends stock.Kafka {
  producer(config?: ProducerConfig): stock.Producer
  consumer(config: ConsumerConfig): stock.Consumer
}
