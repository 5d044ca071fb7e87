// The client: kafkajs's class, whose producers, consumers and admins work on the cluster of this folder.
import type { Admin, AdminConfig, Consumer, KafkaConfig, Producer } from 'kafkajs'
import { ClusterIdentity } from '../cluster/identity.ts'
import { createAdmin } from './admin/admin.ts'
import { Cluster } from './cluster.ts'
import { createConsumer } from './consumer/consumer.ts'
import { hookedConsumer, hookedProducer } from './hooks/inner-hooks.ts'
import { Emitter } from './hooks/internals.ts'
import { markHandlers } from './hooks/marked-handlers.ts'
import { kafkajs } from './hooks/stock.ts'
import { isMock, spiedClient } from './hooks/substitute.ts'
import { throughWrappers } from './hooks/wrappers.ts'
import { warnOfMisplaced } from './misplaced-options.ts'
import { adminOptionsOf, clientOptionsOf, consumerOptionsOf, producerOptionsOf } from './option-reading.ts'
import { createProducer } from './producer/producer.ts'
import { ReplayIterator } from './replay/replay.ts'
import { settingsOf } from './replay/settings.ts'
import { handlerRetryOf } from './retry-policy.ts'
import { Siblings } from './siblings.ts'
import type { ConsumerConfig, ProducerConfig, Replay, ReplayBatch, ReplayMessage, ReplayOptions } from './types.ts'

/** The default of kafkajs. */
const METADATA_MAX_AGE_MS = 300_000

export class Kafka extends kafkajs.Kafka {
  readonly #config: KafkaConfig
  readonly #siblings = new Siblings()
  /** Shared, because an application may create a producer for each send. */
  readonly #identity = new ClusterIdentity(message => this.logger().warn(`The cluster has changed: ${message}`))

  constructor(config: KafkaConfig) {
    super(config)
    warnOfMisplaced(this.logger(), 'new Kafka()', config)
    this.#config = clientOptionsOf(config)
    const spied = spiedClient(config)
    // biome-ignore lint/correctness/noConstructorReturn: a test has replaced the class, and expects no real client
    if (spied !== undefined) return spied as Kafka
  }

  override producer(...args: [config?: ProducerConfig | undefined]): Producer {
    return throughWrappers(this, 'producer', args, (given = {}) => {
      warnOfMisplaced(this.logger(), 'kafka.producer()', given)
      const config = producerOptionsOf(given)
      const options = { ...config, ...this.#partsFor(config) }
      return hookedProducer(createProducer(options), options)
    })
  }

  override consumer(...args: [config?: ConsumerConfig]): Consumer {
    let ownRun: unknown
    const consumer = throughWrappers(this, 'consumer', args, (given = {} as ConsumerConfig) => {
      warnOfMisplaced(this.logger(), 'kafka.consumer()', given)
      const config = consumerOptionsOf(given)
      const handlerRetry = handlerRetryOf(this.#config.retry, config.retry)
      const options = { ...config, ...this.#partsFor(config, config.readUncommitted ? 0 : 1), handlerRetry }
      const own = hookedConsumer(createConsumer(options), options)
      ownRun = own.run
      return own
    })
    if (ownRun !== undefined && consumer.run !== ownRun && !isMock(consumer.run)) markHandlers(consumer)
    return consumer
  }

  override admin(...args: [config?: AdminConfig | undefined]): Admin {
    return throughWrappers(this, 'admin', args, (given = {}) => {
      warnOfMisplaced(this.logger(), 'kafka.admin()', given)
      return createAdmin(this.#partsFor({ ...adminOptionsOf(given), allowAutoTopicCreation: false, metadataMaxAge: 0 }))
    })
  }

  replay(options: ReplayOptions & { batches?: false | undefined }): Replay<ReplayMessage>
  replay(options: ReplayOptions & { batches: true }): Replay<ReplayBatch>
  replay(options: ReplayOptions): Replay<ReplayMessage | ReplayBatch>
  replay(options: ReplayOptions): Replay<ReplayMessage | ReplayBatch> {
    return new ReplayIterator(this.#partsFor({ allowAutoTopicCreation: false }), settingsOf(options))
  }

  #partsFor(own: ProducerConfig | ConsumerConfig, isolationLevel?: number) {
    const common = {
      logger: this.logger(),
      instrumentationEmitter: new Emitter(),
      metadataMaxAge: own.metadataMaxAge ?? METADATA_MAX_AGE_MS,
      isolationLevel
    }
    const options = {
      ...this.#config,
      ...common,
      allowAutoTopicCreation: own.allowAutoTopicCreation,
      maxInFlightRequests: own.maxInFlightRequests,
      siblings: this.#siblings,
      identity: this.#identity
    }
    return { ...common, cluster: new Cluster(options), retry: { ...this.#config.retry, ...own.retry } }
  }
}
