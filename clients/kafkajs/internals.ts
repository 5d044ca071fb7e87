// The parts of kafkajs 2.2.4 that are not in its public interface, with types.
import type { Socket } from 'node:net'
import type * as Public from 'kafkajs'
import admin from 'kafkajs/src/admin/index.js'
import cluster from 'kafkajs/src/cluster/index.js'
import consumer from 'kafkajs/src/consumer/index.js'
import emitter from 'kafkajs/src/instrumentation/emitter.js'
import connection from 'kafkajs/src/network/connection.js'
import connectionPool from 'kafkajs/src/network/connectionPool.js'
import socketFactory from 'kafkajs/src/network/socketFactory.js'
import eosManager from 'kafkajs/src/producer/eosManager/index.js'
import producer from 'kafkajs/src/producer/index.js'
import messageProducer from 'kafkajs/src/producer/messageProducer.js'
import Encoder from 'kafkajs/src/protocol/encoder.js'
import protocolErrors from 'kafkajs/src/protocol/error.js'
import apiVersions from 'kafkajs/src/protocol/requests/apiVersions/index.js'
import retryDefaults from 'kafkajs/src/retry/defaults.js'

export { BrokerNotFound, kafkajs } from './stock.ts'

export interface Failure extends Error {
  readonly type?: string
  readonly retriable?: boolean
  readonly memberId?: string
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

export interface PlainConnection {
  readonly broker: string
  readonly socket?: Socket
  readonly authHandlers: { onError(): void } | null
  readonly requestQueue: { pending: unknown[]; scheduleCheckPendingRequests(): void; destroy(): void }
  logger: Public.Logger
  connectionStatus: string
  versions: unknown
  supportAuthenticationProtocol: unknown
  logError(message: string): void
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

export interface FetchRequest {
  readonly topics: ByTopic<{ partition: number; fetchOffset: string }>[]
  readonly maxWaitTime: number
}

export interface Fetched {
  readonly partition: number
  readonly errorCode: number
  readonly messages: unknown[]
  preferredReadReplica?: number
}

export interface FetchResponse {
  readonly responses: { topicName: string; partitions: Fetched[] }[]
}

export interface ProduceResponse {
  readonly topics: { topicName: string; partitions: Omit<Public.RecordMetadata, 'topicName'>[] }[]
}

export type Offsets = ByTopic<{ partition: number; offset: string }>[]

export interface CoordinatorKey {
  readonly groupId: string
  readonly coordinatorType?: number
}

export interface Member {
  readonly groupId: string
  readonly memberId: string
  readonly groupGenerationId: number
}

/** The requests to a coordinator whose content does not matter here. */
export type PassedOn =
  | 'heartbeat'
  | 'leaveGroup'
  | 'describeGroups'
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
  produce(request: object): Promise<ProduceResponse | undefined>
  fetch(request: FetchRequest): Promise<FetchResponse>
  listOffsets(request: object): Promise<{ responses: Offsets }>
  joinGroup(request: { memberId: string }): Promise<unknown>
  syncGroup(request: { memberId: string; generationId: number }): Promise<{ memberAssignment: Buffer }>
  offsetFetch(request: { groupId: string; topics: ByTopic<{ partition: number }>[] }): Promise<{ responses: Offsets }>
  offsetCommit(request: Member & { topics: Offsets }): Promise<unknown>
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
  committedOffsets(group: { groupId: string }): object
  markOffsetAsCommitted(offset: { groupId: string; topic: string; partition: number; offset: string }): void
}

/** A producer id with its epoch, and the state of its transaction. kafkajs calls this an EoS manager. */
export interface Identity {
  initProducerId(): Promise<void>
  getProducerId(): string | number
  getProducerEpoch(): number
  beginTransaction(): void
  isInTransaction(): boolean
  addPartitionsToTransaction(topics: ByTopic<{ partition: number }>[]): Promise<void>
  sendOffsets(offsets: object): Promise<void>
  commit(): Promise<void>
  abort(): Promise<void>
}

export const PlainCluster: new (options: ClusterOptions) => PlainCluster = cluster
export const PlainConnection: new (options: object) => PlainConnection = connection
export const PlainPool: new (options: object) => PlainPool = connectionPool
export const Emitter: new () => object = emitter
export const plainAdmin: (options: object) => Public.Admin = admin
export const plainConsumer: (options: object) => Public.Consumer = consumer
export const plainProducer: (options: object) => Public.Producer = producer
export const plainSender: (options: object) => Pick<Public.Producer, 'sendBatch'> = messageProducer
export const plainSockets: () => Public.ISocketFactory = socketFactory
export const createIdentity: (options: object) => Identity = eosManager
export const errorOf: (code: number) => Failure = protocolErrors.createErrorFromCode
export const RETRY_DEFAULTS: Required<Public.RetryOptions> = retryDefaults
export const createEncoder = (bytes: Buffer): { buffer: Buffer } => new Encoder().writeBuffer(bytes)

export const apiVersionsAt = (version: number): Exchange =>
  (apiVersions as { protocol(of: { version: number }): () => Exchange }).protocol({ version })()
