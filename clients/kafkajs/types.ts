// The types that applications see.
import type * as stock from 'kafkajs'
import type { ConsumerOptions, ConsumerStatus, HandlerOptions, ProducerOptions } from './options.ts'
import type { Replay, ReplayBatch, ReplayMessage, ReplayOptions } from './replay-types.ts'

export * from 'kafkajs'
export type * from './options.ts'
export type * from './replay-types.ts'

export interface ProducerConfig extends stock.ProducerConfig, ProducerOptions {}
export interface ConsumerConfig extends stock.ConsumerConfig, ConsumerOptions {}

/** `append` and `subtract` change a setting that is a list. `delete` restores the default. */
export type ConfigChange =
  | { name: string; value: string; operation?: 'set' | 'append' | 'subtract' | undefined }
  | { name: string; value?: null | undefined; operation: 'delete' }

export interface AlteredResource {
  errorCode: number
  errorMessage: string | null
  resourceType: number
  resourceName: string
}

/** The methods that the admin client of kafkajs lacks. */
export interface AdminExtensions {
  /** Changes the named settings. Unlike `alterConfigs`, it keeps all others. */
  incrementalAlterConfigs(options: {
    /** `type` is one of `ConfigResourceTypes`, or 32 for a group. */
    resources: readonly { type: number; name: string; configEntries: readonly ConfigChange[] }[]
    validateOnly?: boolean | undefined
  }): Promise<{ resources: AlteredResource[] }>
  /** Deletes a group's committed offsets, by default for all partitions of the topic. No member may be subscribed to it. */
  deleteOffsets(options: { groupId: string; topic: string; partitions?: readonly number[] | undefined }): Promise<void>
}

export interface ExtendedAdmin extends stock.Admin, AdminExtensions {}

export interface ExtendedConsumer extends stock.Consumer {
  run(config?: stock.ConsumerRunConfig & HandlerOptions): Promise<void>
  /** Sends no request. */
  status(): ConsumerStatus
}

/** This client or a stock one. */
export interface Kafka extends stock.Kafka {
  producer(config?: ProducerConfig): stock.Producer
  /** A stock consumer or a fake lacks `status`. Write `kafka.consumer(config) as ExtendedConsumer` to require it. */
  consumer(config: ConsumerConfig): stock.Consumer & Partial<Pick<ExtendedConsumer, 'status'>>
  /** A stock admin or a fake lacks the extensions. Write `kafka.admin() as ExtendedAdmin` to call them. */
  admin(config?: stock.AdminConfig): stock.Admin & Partial<AdminExtensions>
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
