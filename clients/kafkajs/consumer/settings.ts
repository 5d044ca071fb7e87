// The options of a consumer and of its run(), with their defaults.
import type { Assigner, ConsumerConfig, ConsumerRunConfig, Logger, RetryOptions } from 'kafkajs'
import { READ_COMMITTED } from '../../../protocol/constants.ts'
import type { FetchSizes } from '../../cluster/fetch/plan.ts'
import type { Cluster } from '../cluster.ts'
import { Emitter } from '../hooks/internals.ts'
import { plugInCluster } from '../hooks/plug-in-cluster.ts'
import { kafkajs } from '../hooks/stock.ts'
import { checkPositive, invalidOption } from '../option-checks.ts'
import { runOptionsOf } from '../option-reading.ts'
import type { ConsumerOptions, DeadLetterOptions, HandlerOptions } from '../options.ts'
import { type HandlerRetry, handlerRetryOf } from '../retry-policy.ts'

const MIB = 1024 * 1024
/** A member learns of a rebalance from a heartbeat, and the whole group waits until the last one has. */
const HEARTBEAT_MS = 500
const IDLE_HEARTBEAT_MS = 3000
/** The default of max.poll.interval.ms in Kafka's Java client. */
const HANDLER_TIMEOUT_MS = 300_000

export interface GivenOptions extends ConsumerConfig, ConsumerOptions {
  readonly cluster: Cluster
  readonly logger: Logger
  readonly instrumentationEmitter?: Emitter
  readonly isolationLevel?: number | undefined
  /** For failed handlers. `retry` is for requests. */
  readonly handlerRetry?: HandlerRetry
}

export interface Settings extends FetchSizes, HandlerOptions {
  readonly cluster: Cluster
  readonly logger: Logger
  readonly emitter: Emitter
  readonly groupId: string
  readonly isIncremental: boolean
  readonly groupInstanceId: string | null
  /** Null stands for the default assigners. */
  readonly assigners: (Assigner | null)[]
  readonly sessionTimeout: number
  readonly rebalanceTimeout: number
  readonly heartbeatInterval: number
  /** While no records arrive. */
  readonly idleHeartbeatInterval: number
  readonly handlerTimeout: number
  readonly metadataMaxAge: number
  readonly maxBufferedBytes: number
  readonly isolationLevel: number
  readonly rackId: string
  readonly retry: RetryOptions
  readonly handlerRetry: HandlerRetry
  readonly deadLetter: Required<DeadLetterOptions> | undefined
  readonly commitInitialOffsets: boolean | undefined
  readonly followNewTopics: boolean
}

export interface RunSettings extends Settings {
  readonly autoCommit: boolean
  /** These two are infinite if they are not set. */
  readonly autoCommitInterval: number
  readonly autoCommitThreshold: number
  readonly eachBatchAutoResolve: boolean
  readonly concurrency: number
  readonly eachMessage: ConsumerRunConfig['eachMessage']
  readonly eachBatch: ConsumerRunConfig['eachBatch']
}

export function settingsOf(given: GivenOptions): Settings {
  checkPositive(given, 'handlerTimeout', 'maxBufferedBytes')
  const { cluster, groupId, retry = {}, partitionAssigners = [kafkajs.PartitionAssigners.roundRobin] } = given
  const logger = given.logger.namespace('Consumer')
  const sessionTimeout = given.sessionTimeout ?? 30_000
  const rebalanceTimeout = given.rebalanceTimeout ?? 60_000
  const idleMs = Math.floor(Math.min(IDLE_HEARTBEAT_MS, sessionTimeout / 3, rebalanceTimeout / 3))
  const maxBytes = given.maxBytes ?? 10 * MIB
  return {
    cluster,
    logger: given.logger,
    emitter: given.instrumentationEmitter ?? new Emitter(),
    groupId,
    ...protocolOf(given),
    ...handlerOptionsOf(given, {}),
    assigners: partitionAssigners.map(create =>
      isDefault(create) ? null : create({ groupId, logger, cluster: plugInCluster(cluster) })
    ),
    sessionTimeout,
    rebalanceTimeout,
    heartbeatInterval: given.heartbeatInterval ?? HEARTBEAT_MS,
    idleHeartbeatInterval: given.heartbeatInterval ?? Math.max(HEARTBEAT_MS, idleMs),
    handlerTimeout: given.handlerTimeout ?? Math.max(HANDLER_TIMEOUT_MS, sessionTimeout),
    metadataMaxAge: given.metadataMaxAge ?? 300_000,
    minBytes: given.minBytes ?? 1,
    maxBytes,
    maxBytesPerPartition: given.maxBytesPerPartition ?? MIB,
    fillsResponses: given.maxBytesPerPartition === undefined,
    maxWaitMs: given.maxWaitTimeInMs ?? 5000,
    maxBufferedBytes: given.maxBufferedBytes ?? Math.max(32 * MIB, 2 * maxBytes),
    isolationLevel: given.isolationLevel ?? READ_COMMITTED,
    rackId: given.rackId ?? '',
    retry,
    handlerRetry: given.handlerRetry ?? handlerRetryOf(undefined, retry),
    commitInitialOffsets: given.commitInitialOffsets,
    followNewTopics: Boolean(given.followNewTopics ?? true)
  }
}

const isDefault = (assigner: unknown): boolean => assigner === kafkajs.PartitionAssigners.roundRobin

function protocolOf({ groupProtocol = 'classic', groupInstanceId, partitionAssigners = [] }: GivenOptions) {
  if (groupProtocol !== 'classic' && groupProtocol !== 'consumer')
    throw invalidOption('groupProtocol', "'classic' or 'consumer'", groupProtocol)
  if (groupProtocol === 'consumer' && !partitionAssigners.every(isDefault))
    throw new kafkajs.KafkaJSNonRetriableError(
      "With groupProtocol: 'consumer', the broker assigns the partitions. Remove either that option or partitionAssigners"
    )
  // An environment variable may be empty, and an ordinal may be a number.
  return { isIncremental: groupProtocol === 'consumer', groupInstanceId: String(groupInstanceId ?? '') || null }
}

function handlerOptionsOf(
  given: HandlerOptions,
  defaults: HandlerOptions
): HandlerOptions & Pick<Settings, 'deadLetter'> {
  const maxBatchRecords = Number(given.maxBatchRecords ?? defaults.maxBatchRecords ?? Number.POSITIVE_INFINITY)
  if (!(maxBatchRecords >= 1 && Math.floor(maxBatchRecords) === maxBatchRecords))
    throw invalidOption('maxBatchRecords', 'a positive integer', given.maxBatchRecords)
  const callbacks = {
    onPartitionsAssigned: given.onPartitionsAssigned ?? defaults.onPartitionsAssigned,
    onPartitionsRevoked: given.onPartitionsRevoked ?? defaults.onPartitionsRevoked
  }
  for (const [name, value] of Object.entries(callbacks))
    if (value !== undefined && typeof value !== 'function') throw invalidOption(name, 'a function', value)
  const deadLetter = given.deadLetter ?? defaults.deadLetter
  return { ...callbacks, maxBatchRecords, deadLetter: deadLetter ? deadLetterOf(deadLetter) : undefined }
}

function deadLetterOf({ topic, attempts = 5 }: DeadLetterOptions): Required<DeadLetterOptions> {
  if (typeof topic !== 'string' || topic === '') throw invalidOption('deadLetter.topic', 'the name of a topic', topic)
  if (!Number.isInteger(attempts) || attempts < 1)
    throw invalidOption('deadLetter.attempts', 'a positive integer', attempts)
  return { topic, attempts }
}

export function runSettingsOf(settings: Settings, given: ConsumerRunConfig & HandlerOptions): RunSettings {
  const config = runOptionsOf(given)
  const { autoCommit = true, eachBatchAutoResolve = true, eachMessage, eachBatch } = config
  return {
    ...settings,
    ...handlerOptionsOf(config, settings),
    autoCommit,
    autoCommitInterval: config.autoCommitInterval ?? Number.POSITIVE_INFINITY,
    autoCommitThreshold: config.autoCommitThreshold ?? Number.POSITIVE_INFINITY,
    eachBatchAutoResolve,
    concurrency: Math.max(1, config.partitionsConsumedConcurrently ?? 1),
    eachMessage,
    eachBatch
  }
}
