// The options of queue(). They are validated at run time, because callers in plain JavaScript get no type checking.
import { inspect } from 'node:util'
import { MoldauError } from '../../protocol/failure.ts'

export interface QueueOptions {
  /** The share group. Each record goes to one of the workers that have the same group. */
  readonly group: string
  /** Brokers as HOST:PORT. The default is bootstrap.servers in `properties`, then $MOLDAU_BOOTSTRAP, then
   *  localhost:9092. */
  readonly bootstrap?: string | readonly string[] | undefined
  /** The maximum number of unsettled jobs at a time. Without this option the worker has one job at a time, and a loop
   *  must settle each job before it takes the next job. */
  readonly concurrency?: number | undefined
  /** Where the group starts reading a topic that it has never read before. The default is the group's
   *  share.auto.offset.reset if that is set, and otherwise 'start'. */
  readonly from?: 'start' | 'end' | undefined
  /** Stops the queue: the worker requests no further records, finishes its jobs and leaves the group. */
  readonly signal?: AbortSignal | undefined
  /** How long shutdown waits for unsettled jobs before it releases them. The default is 10 seconds. */
  readonly stopTimeoutMs?: number | undefined
  /** Kafka client properties: security.protocol, ssl.*, sasl.*, client.id, request.timeout.ms. */
  readonly properties?: Readonly<Record<string, string | number | boolean>> | undefined
  /** Called with each error that does not stop the worker. By default these errors are written to standard error. */
  readonly onWarning?: ((warning: Error) => void) | undefined
}

interface Rule {
  readonly expected: string
  readonly allows: (value: unknown) => boolean
}

const CONCURRENCY_MAX = 10_000
const EXAMPLE = "queue('orders', { group: 'billing' })"

const isName = (value: unknown): boolean => typeof value === 'string' && value.trim() !== ''
const areNames = (value: unknown): boolean =>
  Array.isArray(value) ? value.length > 0 && value.every(isName) : isName(value)
const isObject = (value: unknown): value is object => Object.prototype.toString.call(value) === '[object Object]'

const RULES: Readonly<Record<keyof QueueOptions, Rule>> = {
  group: { expected: 'the name of a group', allows: isName },
  bootstrap: { expected: "'HOST:PORT' or a list of such addresses", allows: areNames },
  concurrency: {
    expected: `a whole number from 1 to ${CONCURRENCY_MAX}`,
    allows: value => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= CONCURRENCY_MAX
  },
  from: { expected: "'start' or 'end'", allows: value => value === 'start' || value === 'end' },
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
  ['brokers', 'bootstrap'],
  ['fromBeginning', 'from'],
  ['clientId', 'properties'],
  ['ssl', 'properties'],
  ['sasl', 'properties']
])

export function usageError(message: string): MoldauError {
  return new MoldauError('ERR_USAGE', `queue: ${message}`)
}

/** Throws ERR_USAGE for the first argument that cannot be used. */
export function checkArguments(topics: unknown, options: unknown): void {
  if (!areNames(topics)) throw usageError(`the first argument must be a topic or a list of topics, as in ${EXAMPLE}`)
  if (!isObject(options)) throw usageError(`the second argument must be an object with a group, as in ${EXAMPLE}`)
  for (const [name, value] of Object.entries(options)) checkOption(name, value)
  if ((options as Partial<QueueOptions>).group === undefined) {
    throw usageError(`the option 'group' is required, as in ${EXAMPLE}`)
  }
}

function checkOption(name: string, value: unknown): void {
  if (!Object.hasOwn(RULES, name)) {
    const meant = KAFKAJS_OPTIONS.get(name)
    const advice = meant === undefined ? `the options are ${Object.keys(RULES).join(', ')}` : `use '${meant}'`
    throw usageError(`there is no option '${name}'; ${advice}`)
  }
  const { expected, allows } = RULES[name as keyof QueueOptions]
  if (value === undefined || allows(value)) return
  // The value of `properties` is not shown in the error, because it may contain a password.
  const given = name === 'properties' ? '' : `, but it is ${inspect(value, { depth: -1 })}`
  throw usageError(`the option '${name}' must be ${expected}${given}`)
}
