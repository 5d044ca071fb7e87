// The parts of kafkajs 2.2.4 that are not in its public interface, with types.
import type { Socket } from 'node:net'
import type * as Public from 'kafkajs'
import admin from 'kafkajs/src/admin/index.js'
import cluster from 'kafkajs/src/cluster/index.js'
import batch from 'kafkajs/src/consumer/batch.js'
import consumer from 'kafkajs/src/consumer/index.js'
import subscriptionState from 'kafkajs/src/consumer/subscriptionState.js'
import emitter from 'kafkajs/src/instrumentation/emitter.js'
import connection from 'kafkajs/src/network/connection.js'
import connectionPool from 'kafkajs/src/network/connectionPool.js'
import socketFactory from 'kafkajs/src/network/socketFactory.js'
import eosManager from 'kafkajs/src/producer/eosManager/index.js'
import producer from 'kafkajs/src/producer/index.js'
import messageProducer from 'kafkajs/src/producer/messageProducer.js'
import Decoder from 'kafkajs/src/protocol/decoder.js'
import Encoder from 'kafkajs/src/protocol/encoder.js'
import protocolErrors from 'kafkajs/src/protocol/error.js'
import messageSet from 'kafkajs/src/protocol/messageSet/decoder.js'
import retryDefaults from 'kafkajs/src/retry/defaults.js'
import Long from 'kafkajs/src/utils/long.js'

export { BrokerNotFound, kafkajs } from './stock.ts'

export interface Failure extends Error {
  readonly type?: string
  readonly retriable?: boolean
  readonly memberId?: string
  readonly retryCount?: number
  readonly retryTime?: number
}

export interface Address {
  readonly host: string
  readonly port: number
}

/** A request with the functions that read its response. `parse` throws the first error that the response contains. */
export interface Exchange {
  readonly request: { apiName: string; apiVersion: number; encode(): Promise<{ buffer: Buffer }> }
  readonly response: { decode(bytes: Buffer): Promise<unknown>; parse(decoded: unknown): Promise<unknown> }
  readonly requestTimeout?: number | undefined
  readonly logResponseError?: boolean
}

interface RequestQueue {
  readonly pending: unknown[]
  readonly inflight: ReadonlyMap<number, unknown>
  push(request: { entry: object; expectResponse: boolean; requestTimeout: number; sendRequest(): void }): void
  checkPendingRequests(): void
  maybeThrottle(ms: number): void
  scheduleCheckPendingRequests(): void
  destroy(): void
}

export interface PlainConnection {
  readonly clientId: string
  readonly sasl: object | null
  readonly broker: string
  readonly socket?: Socket
  readonly authHandlers: { onError(): void } | null
  readonly requestQueue: RequestQueue
  logger: Public.Logger
  connectionStatus: string
  versions: Record<number, { minVersion: number; maxVersion: number }>
  supportAuthenticationProtocol: unknown
  logError(message: string): void
  nextCorrelationId(): number
  failIfNotConnected(): void
  isConnected(): boolean
  connect(): Promise<unknown>
  disconnect(): Promise<unknown>
  authenticate(): Promise<void>
  send(exchange: Exchange): Promise<unknown>
  rejectRequests(error: Error): void
}

export interface PlainPool extends Address {
  pool: PlainConnection[]
  getConnection(index?: number): Promise<PlainConnection>
  send(exchange: Exchange): Promise<unknown>
  destroy(): Promise<void>
}

export interface ByTopic<T> {
  readonly topic: string
  readonly partitions: T[]
}

export type Metadata = Public.BrokerMetadata & { controllerId: number }

export interface JoinResponse {
  readonly generationId: number
  readonly leaderId: string
  readonly memberId: string
  readonly groupProtocol: string
  readonly members: Public.GroupMember[]
}

export type Offsets = ByTopic<{ partition: number; offset: string }>[]

export interface CoordinatorKey {
  readonly groupId: string
  readonly coordinatorType?: number
}

export interface MemberIdentity {
  readonly groupId: string
  readonly memberId: string
  readonly groupGenerationId: number
}

/** The requests to a coordinator whose content does not matter here. */
export type PassedOn =
  | 'heartbeat'
  | 'leaveGroup'
  | 'initProducerId'
  | 'addPartitionsToTxn'
  | 'addOffsetsToTxn'
  | 'txnOffsetCommit'
  | 'endTxn'

export interface PlainBroker extends Record<PassedOn, (request: object) => Promise<unknown>> {
  nodeId: number | null
  allowAutoTopicCreation: boolean
  isConnected(): boolean
  connect(): Promise<void>
  metadata(topics: string[]): Promise<Metadata>
  findGroupCoordinator(key: CoordinatorKey): Promise<{ coordinator: { nodeId: number } }>
  listOffsets(request: object): Promise<{ responses: Offsets }>
  joinGroup(request: object): Promise<JoinResponse>
  syncGroup(request: object): Promise<{ memberAssignment: Buffer }>
  offsetFetch(request: { groupId: string; topics: ByTopic<{ partition: number }>[] }): Promise<{ responses: Offsets }>
  offsetCommit(request: MemberIdentity & { topics: object[] }): Promise<unknown>
}

export interface ClusterOptions extends Public.KafkaConfig {
  readonly logger: Public.Logger
  readonly metadataMaxAge?: number
}

export interface PlainCluster {
  readonly targetTopics: Set<string>
  readonly isolationLevel: number | undefined
  readonly connectionPoolBuilder: { build(): Promise<Address> }
  readonly brokerPool: {
    brokers: Record<string, PlainBroker>
    metadata: Metadata | null
    seedBroker: PlainBroker | undefined
    createBroker(options: object): PlainBroker
  }
  retrier<T>(attempt: (bail: (error: Error) => void) => Promise<T>): Promise<T>
  getNodeIds(): string[]
  committedOffsets(group: { groupId: string }): Record<string, Record<number, string>>
  markOffsetAsCommitted(offset: { groupId: string; topic: string; partition: number; offset: string }): void
}

/** A producer id with its epoch. */
export interface Identity {
  getProducerId(): string | number
  getProducerEpoch(): number
}

/** kafkajs calls this an EoS manager. */
export interface TransactionalIdentity extends Identity {
  initProducerId(): Promise<void>
  beginTransaction(): void
  isInTransaction(): boolean
  addPartitionsToTransaction(topics: ByTopic<{ partition: number }>[]): Promise<void>
  sendOffsets(offsets: object): Promise<void>
  commit(): Promise<void>
  abort(): Promise<void>
}

export interface Emitter {
  emit(event: Public.ValueOf<Public.ConsumerEvents>, payload?: object): void
}

/** Which partitions the application has paused. */
export interface Pauses {
  assign(topics: Public.TopicPartitions[]): void
  assigned(): Public.TopicPartitions[]
  pause: Public.Consumer['pause']
  resume: Public.Consumer['resume']
  paused(): Public.TopicPartitions[]
  isPaused(topic: string, partition: number): boolean
}

export const Pauses: new () => Pauses = subscriptionState
export const PlainBatch: new (topic: string, fetchedOffset: string, partition: object) => Public.Batch = batch
export const PlainCluster: new (options: ClusterOptions) => PlainCluster = cluster
export const PlainConnection: new (options: object) => PlainConnection = connection
export const PlainPool: new (options: object) => PlainPool = connectionPool
export const Emitter: new () => Emitter = emitter
export const plainAdmin: (options: object) => Public.Admin = admin
export const plainConsumer: (options: object) => Public.Consumer = consumer
export const plainProducer: (options: object) => Public.Producer = producer
export const plainSender: (options: object) => Pick<Public.Producer, 'sendBatch'> = messageProducer
export const plainSockets: () => Public.ISocketFactory = socketFactory
export const createIdentity: (options: object) => TransactionalIdentity = eosManager
export const errorOf: (code: number) => Failure = protocolErrors.createErrorFromCode
export const RETRY_DEFAULTS: Required<Public.RetryOptions> = retryDefaults
/** kafkajs retries a failed handler sooner in an application's tests. Its file with these values is named like a test, so
 *  it can be missing from a pruned node_modules. */
const TEST_RETRY = { retries: 15, initialRetryTime: 50, multiplier: 1.5, maxRetryTime: 1000, factor: 0.02 }
export const HANDLER_RETRY_DEFAULTS: typeof RETRY_DEFAULTS =
  process.env.NODE_ENV === 'test' ? TEST_RETRY : retryDefaults

/** Throws unless the value is an integer in a form that kafkajs accepts as an offset. */
export const longOf = (value: unknown): { toString(): string } => Long.fromValue(value)

/** The argument of a codec's `compress`. The bytes are not copied. */
export const encoderOf = (bytes: Buffer): { buffer: Buffer } =>
  Object.assign(Object.create(Encoder.prototype), { buf: bytes, offset: bytes.length })

/** For message formats 0 and 1, which old logs of Apache Kafka can contain. */
export const decodeMessageSet = (bytes: Buffer): Promise<Public.KafkaMessage[]> =>
  messageSet(new Decoder(bytes), bytes.length)
