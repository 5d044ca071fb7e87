// Copies the application's options by name, as kafkajs reads them. A spread would omit getters and inherited properties.
import type { AdminConfig, ConsumerRunConfig, KafkaConfig, RetryOptions } from 'kafkajs'
import type { HandlerOptions } from './options.ts'
import type { ConsumerConfig, ProducerConfig } from './types.ts'

type Reader = (value: unknown) => unknown
/** The type requires an entry for each option. */
type Readers<T> = Record<keyof T, Reader>

/** Environment variables give text, and `Number()` of a variable that is not set gives NaN. */
export function numberOf(value: unknown): number | undefined {
  const number = value === null || value === '' ? Number.NaN : Number(value)
  return Number.isNaN(number) ? undefined : number
}

const same: Reader = value => value
/** For the numbers that kafkajs lacks. Other invalid values are kept, and rejected later. */
const unlessNaN: Reader = value => (Number.isNaN(value) ? undefined : value)

/** The result has no property that is undefined. */
function readerOf<T>(readers: Readers<T>): ((given: T) => T) & { readonly names: readonly string[] } {
  const readAll = (given: T): T => {
    const entries = Object.entries<Reader>(readers).map(([name, read]) => [name, read(given?.[name as keyof T])])
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
  }
  return Object.assign(readAll, { names: Object.keys(readers) })
}

export const retryOptionsOf = readerOf<RetryOptions>({
  retries: numberOf,
  initialRetryTime: numberOf,
  maxRetryTime: numberOf,
  multiplier: numberOf,
  factor: numberOf,
  restartOnFailure: same
})
const retry: Reader = value => (value == null ? undefined : retryOptionsOf(value))

export const clientOptionsOf = readerOf<KafkaConfig>({
  brokers: same,
  ssl: same,
  sasl: same,
  clientId: same,
  connectionTimeout: numberOf,
  authenticationTimeout: numberOf,
  reauthenticationThreshold: numberOf,
  requestTimeout: numberOf,
  enforceRequestTimeout: same,
  retry,
  socketFactory: same,
  logLevel: same,
  logCreator: same
})

export const adminOptionsOf = readerOf<AdminConfig>({ retry })

const CLUSTER = { retry, metadataMaxAge: numberOf, allowAutoTopicCreation: same, maxInFlightRequests: numberOf }

export const producerOptionsOf = readerOf<ProducerConfig>({
  ...CLUSTER,
  createPartitioner: same,
  idempotent: same,
  transactionalId: same,
  transactionTimeout: numberOf,
  deliveryTimeout: unlessNaN,
  maxBufferedBytes: unlessNaN
})

const HANDLERS = { onPartitionsAssigned: same, onPartitionsRevoked: same, maxBatchRecords: unlessNaN, deadLetter: same }

export const consumerOptionsOf = readerOf<ConsumerConfig>({
  ...CLUSTER,
  ...HANDLERS,
  groupId: same,
  partitionAssigners: same,
  sessionTimeout: numberOf,
  rebalanceTimeout: numberOf,
  heartbeatInterval: numberOf,
  maxBytesPerPartition: numberOf,
  minBytes: numberOf,
  maxBytes: numberOf,
  maxWaitTimeInMs: numberOf,
  readUncommitted: same,
  rackId: same,
  groupProtocol: same,
  groupInstanceId: unlessNaN,
  handlerTimeout: unlessNaN,
  maxBufferedBytes: unlessNaN,
  commitInitialOffsets: same,
  followNewTopics: same
})

export const runOptionsOf = readerOf<ConsumerRunConfig & HandlerOptions>({
  ...HANDLERS,
  autoCommit: same,
  autoCommitInterval: numberOf,
  autoCommitThreshold: numberOf,
  eachBatchAutoResolve: same,
  partitionsConsumedConcurrently: numberOf,
  eachBatch: same,
  eachMessage: same
})
