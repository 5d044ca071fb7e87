// The values that a plan can give to each option. The types make the build fail if an option is missing here.
import type * as KafkaJs from 'kafkajs'
import type { Backoff } from '../../../../clients/cluster/retry-delay.ts'
import type { HandlerOptions } from '../../../../clients/kafkajs/options.ts'
import type { ConsumerConfig, ProducerConfig, ReplayOptions } from '../../../../clients/kafkajs/types.ts'
import type { AddOptions } from '../../../../clients/queue/job.ts'
import type { QueueOptions } from '../../../../clients/queue/options.ts'
import type { Dice } from '../../../../clients/simulate/world/random.ts'
import type { Options } from './plan.ts'

/** Values, the table of a nested object, or a text that says why no value is drawn. */
export type Choice = readonly unknown[] | Table | string
export interface Table {
  readonly [option: string]: Choice
}
type TableOf<T> = Readonly<Record<keyof T, Choice>>

/** What `Number(process.env.NAME)` gives for a variable that is not set. */
const UNSET = Number.NaN
const BY_PLAN = 'a field of the plan or its step decides it'
const BY_PROCESS = 'the simulated process needs its own value'

const RETRY: TableOf<KafkaJs.RetryOptions> = {
  retries: [0, 2, 12, 1000, UNSET],
  initialRetryTime: [1, 100, 2000, UNSET],
  maxRetryTime: [300, 5000, UNSET],
  multiplier: [1, 3, UNSET],
  factor: [0, 0.5],
  restartOnFailure: ['declines', 'throws']
}

const CLIENT: TableOf<KafkaJs.KafkaConfig> = {
  brokers: ['function'],
  ssl: 'the simulator has no TLS, so it occurs only as a mistake',
  sasl: ['token'],
  clientId: ['shop'],
  connectionTimeout: [1000, 30_000, UNSET],
  authenticationTimeout: [2000, UNSET],
  reauthenticationThreshold: [1000, 30_000, UNSET],
  requestTimeout: [6000, 60_000, '20000', UNSET],
  enforceRequestTimeout: [false],
  retry: RETRY,
  socketFactory: ['function'],
  logLevel: [2, 5],
  logCreator: BY_PROCESS
}

const PRODUCER: TableOf<ProducerConfig> = {
  createPartitioner: ['legacy'],
  retry: RETRY,
  metadataMaxAge: [0, 2000, UNSET],
  allowAutoTopicCreation: [false],
  idempotent: [true, false],
  transactionalId: ['slot'],
  transactionTimeout: [8000, UNSET],
  maxInFlightRequests: [1, 5, UNSET],
  deliveryTimeout: [4000, 90_000],
  maxBufferedBytes: [100_000]
}

const SEND: TableOf<KafkaJs.ProducerRecord> = {
  topic: BY_PLAN,
  messages: BY_PLAN,
  acks: [-1, 0, 1],
  timeout: [3000, UNSET],
  compression: [1]
}

const MESSAGE: TableOf<KafkaJs.Message> = {
  key: 'every second single record has one',
  value: 'it names the record',
  partition: 'every record without a key has one',
  headers: 'every third record has one',
  timestamp: 'test/clients/kafkajs/replay covers the times of events'
}

const HANDLERS: TableOf<HandlerOptions> = {
  deadLetter: { topic: BY_PROCESS, attempts: [1, 3] },
  onPartitionsAssigned: BY_PLAN,
  onPartitionsRevoked: BY_PLAN,
  maxBatchRecords: [1, 7]
}

const CONSUMER: TableOf<ConsumerConfig> = {
  ...HANDLERS,
  groupId: BY_PLAN,
  groupProtocol: ['classic', 'consumer', 'alternating'],
  groupInstanceId: ['slot'],
  partitionAssigners: ['round-robin'],
  metadataMaxAge: [2000, UNSET],
  sessionTimeout: [6000, 60_000, '10000', UNSET],
  rebalanceTimeout: [10_000, UNSET],
  heartbeatInterval: [100, 2000, UNSET],
  maxBytesPerPartition: [1, 1024, UNSET],
  minBytes: [2, 100_000, UNSET],
  maxBytes: [1, 4096, UNSET],
  maxWaitTimeInMs: [100, 8000, UNSET],
  retry: RETRY,
  allowAutoTopicCreation: [false],
  maxInFlightRequests: [1, UNSET],
  readUncommitted: [true],
  rackId: ['north'],
  handlerTimeout: [20_000],
  maxBufferedBytes: [1, 8192],
  commitInitialOffsets: [true, false],
  followNewTopics: [false]
}

const RUN: TableOf<KafkaJs.ConsumerRunConfig> = {
  autoCommit: BY_PLAN,
  autoCommitInterval: [200, 5000, UNSET],
  autoCommitThreshold: [1, 10, UNSET],
  eachBatchAutoResolve: [false],
  partitionsConsumedConcurrently: [2, 8, UNSET],
  eachBatch: BY_PLAN,
  eachMessage: BY_PLAN
}

const ADMIN: TableOf<KafkaJs.AdminConfig> = { retry: RETRY }

const REPLAY: TableOf<ReplayOptions> = {
  topic: BY_PLAN,
  topics: ['list'],
  partitions: [[0]],
  from: [0, 3, 'recently'],
  to: [5, 'now'],
  maxLateness: [60_000],
  openTransactions: ['stop'],
  order: ['timestamp'],
  follow: [true],
  batches: [true],
  allowMissing: [true, 'uncertain'],
  signal: BY_PROCESS,
  stallTimeout: [5000],
  maxBufferedBytes: [1]
}

const BACKOFF: TableOf<Backoff> = { firstMs: [0, 300], factor: [1, 2], maxMs: [3000] }

const WORKER: TableOf<QueueOptions> = {
  group: BY_PLAN,
  bootstrap: BY_PROCESS,
  brokers: BY_PROCESS,
  ssl: BY_PROCESS,
  sasl: BY_PROCESS,
  concurrency: [1, 4, 100],
  from: ['start', 'end'],
  order: ['key'],
  attempts: [2, 4],
  backoff: BACKOFF,
  deadLetters: [true, false],
  delays: [true],
  isolation: ['read_committed', 'read_uncommitted'],
  jobTimeoutMs: [3000],
  signal: ['at-stop'],
  stopTimeoutMs: [0, 30_000],
  properties: [{ 'request.timeout.ms': 4000 }],
  onWarning: BY_PROCESS
}

const ADD: TableOf<AddOptions> = {
  key: ['a', 'b'],
  delayMs: [0, 20_000],
  at: ['soon'],
  headers: [{ origin: 'test' }],
  topic: ['jobs']
}

export const TABLES = {
  client: CLIENT,
  producer: PRODUCER,
  send: SEND,
  message: MESSAGE,
  consumer: CONSUMER,
  run: RUN,
  admin: ADMIN,
  replay: REPLAY,
  worker: WORKER,
  add: ADD
} as const

export const WRONG_VALUES: readonly unknown[] = [null, -1, 0.5, '', 'text', true, [], [null], {}, { length: 3 }]

/** Gives a value to about one option in `oneIn`. A nested table is drawn more often, because it has several. */
export function drawOptions(table: Table, dice: Dice, oneIn: number): Options {
  const options: Record<string, unknown> = {}
  for (const [name, choice] of Object.entries(table)) {
    if (typeof choice === 'string') continue
    if (!Array.isArray(choice)) {
      if (dice.isOneIn(Math.ceil(oneIn / 2))) options[name] = drawOptions(choice as Table, dice, 3)
    } else if (dice.isOneIn(oneIn)) options[name] = dice.pick(choice)
  }
  return options
}
