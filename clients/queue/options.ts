// The options of queue(). They are validated at run time, because callers in plain JavaScript get no type checking.
import { inspect } from 'node:util'
import type { KafkaConfig } from 'kafkajs'
import { DELIVERY_LIMIT_MAX } from '../../protocol/delivery-limit.ts'
import { MoldauError } from '../../protocol/failure.ts'
import type { Backoff } from '../cluster/retry-delay.ts'

export interface QueueOptions {
  /** The share group. Each record goes to one of the workers that have the same group. Required for a worker,
   *  and for adding a delayed job. */
  readonly group?: string | undefined
  /** Brokers as HOST:PORT. The default is bootstrap.servers in `properties`, then $MOLDAU_BOOTSTRAP, then
   *  localhost:9092. */
  readonly bootstrap?: string | readonly string[] | undefined
  /** Instead of `bootstrap`, as in kafkajs: a list, or a function that returns one. */
  readonly brokers?: KafkaConfig['brokers'] | undefined
  /** As in kafkajs: `true`, or options of `tls.connect()`. */
  readonly ssl?: KafkaConfig['ssl'] | undefined
  /** As in kafkajs: the mechanism and its credentials. */
  readonly sasl?: KafkaConfig['sasl'] | undefined
  /** The maximum number of unsettled jobs at a time. Without this option the worker has one job at a time, and a loop
   *  must settle each job before it takes the next job. */
  readonly concurrency?: number | undefined
  /** Where the group starts reading a topic that it has never read before. The default is the group's
   *  share.auto.offset.reset if that is set, and otherwise 'start'. */
  readonly from?: 'start' | 'end' | undefined
  /** With 'key', a job is delivered only after the previous job with its key is finished. A group setting. */
  readonly order?: 'key' | undefined
  /** The maximum number of deliveries of a job, from 1 to 32,767. A group setting, which is 5 by default. */
  readonly attempts?: number | undefined
  /** The delay after a job has failed, has timed out, or is released without a delay. The default is the group's backoff
   *  if that is set, and otherwise about 1, 6, 36 and 216 seconds. */
  readonly backoff?: Backoff | undefined
  /** Keeps failed jobs in this topic, which is created if necessary. `true` uses the group's dead-letter topic, or
   *  dlq.GROUP if it has none, and `false` discards failed jobs. A group setting, which is on by default. */
  readonly deadLetters?: boolean | string | undefined
  /** Whether a job that was added with a delay waits for its time. A group setting, which is on by default. */
  readonly delays?: boolean | undefined
  /** With 'read_uncommitted', records of open and aborted transactions are delivered too. A group setting, which is
   *  'read_committed' by default. */
  readonly isolation?: 'read_committed' | 'read_uncommitted' | undefined
  /** After this time, a job's signal is aborted, the attempt counts as failed, and another job can start. By default
   *  there is no limit. */
  readonly jobTimeoutMs?: number | undefined
  /** Stops the queue: the worker requests no further records, finishes its jobs and leaves the group. */
  readonly signal?: AbortSignal | undefined
  /** How long shutdown waits for unsettled jobs before it releases them. By default there is no limit.
   *  After `break` or an exception in the loop, it is 10 seconds. */
  readonly stopTimeoutMs?: number | undefined
  /** Kafka client properties: security.protocol, ssl.*, sasl.*, client.id, request.timeout.ms. */
  readonly properties?: Readonly<Record<string, string | number | boolean>> | undefined
  /** Called with each error that does not stop the worker. By default these errors are written to standard error. */
  readonly onWarning?: ((warning: Error) => void) | undefined
}

export type WorkerOptions = QueueOptions & { readonly group: string }

export interface Rule {
  readonly expected: string
  readonly allows: (value: unknown) => boolean
}

const CONCURRENCY_MAX = 10_000
/** 100 years. */
const DURATION_MAX_MS = 100 * 365 * 86_400_000
const SECURITY_PROPERTY = /^(security\.protocol$|ssl\.|sasl\.)/
/** Their values are not shown in errors, because they may contain a password or a key. */
const SECRET_OPTIONS = ['properties', 'ssl', 'sasl']
const EXAMPLE = "queue('orders', { group: 'billing' })"

const isName = (value: unknown): boolean => typeof value === 'string' && value.trim() !== ''
const areNames = (value: unknown): boolean =>
  Array.isArray(value) ? value.length > 0 && value.every(isName) : isName(value)
export const isObject = (value: unknown): value is object => Object.prototype.toString.call(value) === '[object Object]'

export const DURATION: Rule = {
  expected: 'a number of milliseconds',
  allows: value => typeof value === 'number' && value >= 0 && value <= DURATION_MAX_MS
}

const BACKOFF_RULES: Readonly<Record<keyof Backoff, Rule>> = {
  firstMs: DURATION,
  factor: { expected: 'a number of at least 1', allows: value => Number.isFinite(value) && Number(value) >= 1 },
  maxMs: DURATION
}

const RULES: Readonly<Record<keyof QueueOptions, Rule>> = {
  group: { expected: 'the name of a group', allows: isName },
  bootstrap: { expected: "'HOST:PORT' or a list of such addresses", allows: areNames },
  brokers: {
    expected: "a list such as ['HOST:PORT'], or a function that returns one",
    allows: value => typeof value === 'function' || (Array.isArray(value) && areNames(value))
  },
  ssl: {
    expected: 'true, false or an object with options of tls.connect()',
    allows: value => value === null || typeof value === 'boolean' || isObject(value)
  },
  sasl: {
    expected: "an object such as { mechanism: 'scram-sha-512', username, password }",
    allows: value => value === null || (isObject(value) && isName(Reflect.get(value, 'mechanism')))
  },
  concurrency: {
    expected: `a whole number from 1 to ${CONCURRENCY_MAX}`,
    allows: value => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= CONCURRENCY_MAX
  },
  from: { expected: "'start' or 'end'", allows: value => value === 'start' || value === 'end' },
  order: { expected: "'key'", allows: value => value === 'key' },
  attempts: {
    expected: `a whole number from 1 to ${DELIVERY_LIMIT_MAX}`,
    allows: value => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= DELIVERY_LIMIT_MAX
  },
  backoff: { expected: 'an object such as { firstMs: 1000, factor: 2, maxMs: 60000 }', allows: isObject },
  deadLetters: { expected: 'true, false or a topic', allows: value => typeof value === 'boolean' || isName(value) },
  delays: { expected: 'true or false', allows: value => typeof value === 'boolean' },
  isolation: {
    expected: "'read_committed' or 'read_uncommitted'",
    allows: value => value === 'read_committed' || value === 'read_uncommitted'
  },
  jobTimeoutMs: {
    expected: 'a positive number of milliseconds',
    allows: value => DURATION.allows(value) && value !== 0
  },
  signal: { expected: 'an AbortSignal', allows: value => typeof (value as AbortSignal | null)?.aborted === 'boolean' },
  stopTimeoutMs: { expected: 'a number of milliseconds', allows: value => typeof value === 'number' && value >= 0 },
  properties: {
    expected: 'an object whose values are strings, numbers or booleans',
    allows: value =>
      isObject(value) && Object.values(value).every(each => ['string', 'number', 'boolean'].includes(typeof each))
  },
  onWarning: { expected: 'a function', allows: value => typeof value === 'function' }
}

/** Maps kafkajs option names to the equivalent options of queue(). */
const KAFKAJS_OPTIONS = new Map<string, keyof QueueOptions>([
  ['groupId', 'group'],
  ['fromBeginning', 'from'],
  ['clientId', 'properties']
])

export function usageError(message: string): MoldauError {
  return new MoldauError('ERR_USAGE', `queue: ${message}`)
}

/** Throws ERR_USAGE for the first argument that cannot be used. */
export function checkArguments(topics: unknown, options: unknown): void {
  if (!areNames(topics)) throw usageError(`the first argument must be a topic or a list of topics, as in ${EXAMPLE}`)
  if (!isObject(options)) throw usageError(`the second argument must be an object, as in ${EXAMPLE}`)
  checkOptions(options, RULES)
  checkOptions((options as QueueOptions).backoff ?? {}, BACKOFF_RULES)
  checkConflicts(options)
}

function checkConflicts({ brokers, bootstrap, ssl, sasl, properties = {} }: QueueOptions): void {
  const refuse = (one: string, other: string) => usageError(`give either '${one}' or ${other}, not both`)
  if (brokers && bootstrap) throw refuse('brokers', "'bootstrap'")
  for (const name of Object.keys(properties)) {
    if (brokers && name === 'bootstrap.servers') throw refuse('brokers', `${name} in 'properties'`)
    if ((ssl || sasl) && SECURITY_PROPERTY.test(name)) throw refuse(ssl ? 'ssl' : 'sasl', `${name} in 'properties'`)
  }
}

export function workerOptionsOf(options: QueueOptions): WorkerOptions {
  if (options.group === undefined) throw usageError(`a worker needs the option 'group', as in ${EXAMPLE}`)
  return options as WorkerOptions
}

export function checkOptions(options: unknown, rules: Readonly<Record<string, Rule>>): void {
  if (!isObject(options)) throw usageError(`the options must be an object with ${Object.keys(rules).join(', ')}`)
  for (const [name, value] of Object.entries(options)) checkOption(name, value, rules)
}

function checkOption(name: string, value: unknown, rules: Readonly<Record<string, Rule>>): void {
  if (!Object.hasOwn(rules, name)) {
    const meant = rules === RULES ? KAFKAJS_OPTIONS.get(name) : undefined
    const advice = meant === undefined ? `the options are ${Object.keys(rules).join(', ')}` : `use '${meant}'`
    throw usageError(`there is no option '${name}'; ${advice}`)
  }
  const { expected, allows } = rules[name] as Rule
  if (value === undefined || allows(value)) return
  const given = SECRET_OPTIONS.includes(name) ? '' : `, but it is ${inspect(value, { depth: -1 })}`
  throw usageError(`the option '${name}' must be ${expected}${given}`)
}
