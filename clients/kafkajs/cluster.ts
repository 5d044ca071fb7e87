// The cluster of one producer, consumer, admin or replay: clients/cluster with the options, retries and metadata format
// of kafkajs.
import type { BrokerMetadata, PartitionMetadata, RetryOptions } from 'kafkajs'
import { ErrorCode } from '../../protocol/errors.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import { closedError } from '../cluster/brokers.ts'
import { Cluster as BaseCluster } from '../cluster/cluster.ts'
import { decisiveCode } from '../cluster/errors.ts'
import { ClusterIdentity } from '../cluster/identity.ts'
import { pause } from '../cluster/pause.ts'
import { Requests } from '../cluster/requests.ts'
import type { ClusterMetadata, TopicMetadata } from '../cluster/topics.ts'
import { pauseMsAfter } from '../cluster/waiting.ts'
import type { Failure } from './errors.ts'
import { errorOf } from './errors.ts'
import type { HookedCluster } from './hooks/plug-in-cluster.ts'
import { RetryPolicy } from './retry-policy.ts'
import { type Offsets, Siblings } from './siblings.ts'
import { seedsOf } from './transport/seeds.ts'
import { type CompleteOptions, type TransportOptions, transportOf, withDefaults } from './transport/transport.ts'

interface ClusterOptions extends TransportOptions {
  readonly metadataMaxAge?: number | undefined
  readonly allowAutoTopicCreation?: boolean | undefined
  readonly isolationLevel?: number | undefined
  readonly siblings?: Siblings
  readonly identity?: ClusterIdentity
}

/** Apache Kafka reports a topic as unknown until it has created it, and until the responding broker has heard of it. */
const CREATION_MS = 4000
const PROPAGATION_MS = 500

export class Cluster extends BaseCluster implements HookedCluster {
  readonly options: ClusterOptions & CompleteOptions
  readonly siblings: Siblings
  readonly onDisconnect = new Set<() => Promise<void>>()
  /** Tracers and assigners read the metadata here. */
  readonly brokerPool: { readonly metadata: BrokerMetadata | null }
  /** For connect(), subscribe() and the metadata of plug-ins, which need no certain broker and so await no failover. */
  readonly #retryPolicy: RetryPolicy

  constructor(given: ClusterOptions) {
    const options = withDefaults(given)
    super({
      transport: transportOf(options),
      identity: options.identity ?? new ClusterIdentity(),
      seeds: () => seedsOf(options.brokers),
      metadataMaxAgeMs: options.metadataMaxAge ?? 0,
      mayCreateTopics: options.allowAutoTopicCreation ?? true
    })
    this.options = options
    this.#retryPolicy = new RetryPolicy(options.retry, options.logger, 0)
    this.siblings = options.siblings ?? new Siblings()
    const byResponse = new WeakMap<ClusterMetadata, BrokerMetadata>()
    const current = (): BrokerMetadata | null => {
      const { latest } = this
      if (latest === undefined) return null
      if (!byResponse.has(latest)) byResponse.set(latest, metadataOf({ ...latest, topics: this.topics.all() }))
      return byResponse.get(latest)!
    }
    this.brokerPool = {
      get metadata() {
        return current()
      }
    }
  }

  /** The same cluster, with separate connections. */
  duplicate(): Cluster {
    return new Cluster(this.options)
  }

  requests(retry: RetryOptions | undefined): Requests {
    const retryPolicy = RetryPolicy.ofAdmin(retry, this.options.logger)
    return new Requests(this, attempt => retryPolicy.repeat(this.untilDisconnect(attempt)))
  }

  async withOwnConnections<T>(use: (requests: Requests) => Promise<T>): Promise<T> {
    const cluster = this.duplicate()
    try {
      return await use(cluster.requests(cluster.options.retry))
    } finally {
      await cluster.disconnect(false)
    }
  }

  async connect(): Promise<void> {
    if (!this.isConnected()) await this.#retry(() => this.brokers.askAny(async () => {}))
  }

  override async disconnect(awaitsRequests = true): Promise<void> {
    const listeners = [...this.onDisconnect]
    this.onDisconnect.clear()
    await Promise.all([super.disconnect(awaitsRequests), ...listeners.map(each => each())])
  }

  /** Keeps the retries of `attempt` from connecting again after the next `disconnect`. */
  untilDisconnect<T>(attempt: () => Promise<T>): () => Promise<T> {
    const { brokers } = this
    return () => (brokers.isClosed ? Promise.reject(closedError()) : attempt())
  }

  #retry<T>(attempt: () => Promise<T>): Promise<T> {
    return this.#retryPolicy.repeat(this.untilDisconnect(attempt), 'UNKNOWN_TOPIC_OR_PARTITION')
  }

  refreshMetadata(): Promise<void> {
    return this.#retry(() => this.refresh())
  }

  async refreshMetadataIfNecessary(): Promise<void> {
    if (this.isOlder()) await this.refreshMetadata()
  }

  /** Of all topics, unless some are named. */
  metadata({ topics = [] }: { topics?: string[] } = {}): Promise<BrokerMetadata> {
    return this.#retry(async () => {
      const response = await this.load(topics.length > 0 ? topics : null, this.options.allowAutoTopicCreation ?? true)
      const code = decisiveCode(topics.map(each => this.topics.get(each)?.errorCode ?? ErrorCode.NONE))
      if (code !== ErrorCode.NONE) throw errorOf(code)
      return metadataOf(response)
    })
  }

  async addMultipleTargetTopics(topics: string[]): Promise<void> {
    const learn = this.untilDisconnect(() => this.learn(topics))
    let leftMs = this.options.allowAutoTopicCreation === false ? PROPAGATION_MS : CREATION_MS
    for (let failures = 1; ; failures++) {
      try {
        return await this.#retry(learn)
      } catch (error) {
        if ((error as Failure).type !== 'UNKNOWN_TOPIC_OR_PARTITION' || leftMs <= 0) throw error
      }
      const pauseMs = pauseMsAfter(failures)
      leftMs -= pauseMs
      await pause(pauseMs)
    }
  }

  errorOfTopic(topic: string): Failure | undefined {
    const code = this.topics.get(topic)?.errorCode
    return code ? errorOf(code) : undefined
  }

  partitionsOf(name: string): PartitionMetadata[] {
    const topic = this.topics.get(name)
    return topic === undefined ? [] : partitionMetadataOf(topic)
  }

  getNodeIds(): string[] {
    return Array.from(this.brokers.listed.keys(), String)
  }

  committedOffsets({ groupId }: { groupId: string }): Offsets {
    return this.siblings.offsetsOf(groupId)
  }

  markOffsetAsCommitted({
    groupId,
    topic,
    partition,
    offset
  }: TopicPartition & { groupId: string; offset: string }): void {
    const byName = this.committedOffsets({ groupId })
    byName[topic] ??= {}
    byName[topic][partition] = offset
  }
}

/** A partitioner gets this list for each message. */
const converted = new WeakMap<TopicMetadata, PartitionMetadata[]>()

export function partitionMetadataOf(topic: TopicMetadata): PartitionMetadata[] {
  const known = converted.get(topic)
  if (known !== undefined) return known
  const partitions = topic.partitions.map(each => ({
    partitionErrorCode: each.errorCode,
    partitionId: each.partitionIndex,
    leader: each.leaderId,
    replicas: each.replicaNodes,
    isr: each.isrNodes,
    offlineReplicas: each.offlineReplicas
  }))
  converted.set(topic, partitions)
  return partitions
}

function metadataOf({ brokers, clusterId, controllerId, topics, throttleTimeMs }: ClusterMetadata): BrokerMetadata {
  const topicMetadata = topics.map(each => ({
    topicErrorCode: each.errorCode,
    topic: each.name!,
    isInternal: each.isInternal,
    partitionMetadata: partitionMetadataOf(each)
  }))
  const throttle = { throttleTime: 0, clientSideThrottleTime: throttleTimeMs }
  return { ...throttle, brokers, clusterId, controllerId, topicMetadata } as BrokerMetadata
}
