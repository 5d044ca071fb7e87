// The timeouts, sessions and expiries that apply to a plan, with the defaults that the manual states.
import { type Options, type Plan, producerOptionsOf, type Service } from './plan.ts'

/** Weeks and days, shortened to minutes. Each plan uses some of them. */
export const SHORT_SETTINGS = {
  'offsets.retention.minutes': 2,
  'transactional.id.expiration.ms': 70_000,
  'producer.id.expiration.ms': 80_000,
  'connections.max.idle.ms': 50_000,
  'connections.max.reauth.ms': 40_000,
  'moldau.deleted.topics.retention.ms': 30_000
} as const

/** How often the brokers look for what has expired. */
export const EXPIRY_CHECK_MS = 3000
export const SHORT_RETENTION_MS = 100_000
const BROKER_SESSION_MS = 6000
/** For consumer groups (KIP-848) and share groups. */
export const BROKER_SIDE_SESSION_MS = 45_000
/** Open requests get 5 s after `disconnect()`. */
export const ENDING_MS = 6000
export const KEEP_ALIVE_MS = 60_000
const RETRIES_MS = 30_000
const LAST_ATTEMPT_MS = 15_000
const PROVISIONAL_COMMIT_MS = 60_000
const JOB_LOCK_MS = 30_000
const REPLAY_STALL_MS = 75_000

export function numberOr(value: unknown, usual: number): number {
  return value === undefined || Number.isNaN(Number(value)) ? usual : Number(value)
}

export type Part = 'producer' | 'consumer' | 'admin' | 'replay'

function retryOf(service: Service, part: Part): Options {
  const producer = producerOptionsOf(service)
  const own = { admin: service.admin, consumer: service.consumer?.options, producer, replay: undefined }[part]
  // NaN counts as not set, so it leaves the client's value in effect.
  const entries = [service.client?.retry, own?.retry].flatMap(each => Object.entries(each ?? {}))
  return Object.fromEntries(entries.filter(([, value]) => !Number.isNaN(value)))
}

/** For how long stock kafkajs would pause in total. */
function pausesMsOf({ retries, initialRetryTime, multiplier, maxRetryTime }: Options): number {
  let sumMs = 0
  for (let index = 0; index < numberOr(retries, 5); index++)
    sumMs += Math.min(
      numberOr(initialRetryTime, 300) * numberOr(multiplier, 2) ** index,
      numberOr(maxRetryTime, 30_000)
    )
  return sumMs
}

/** For how long a client repeats a request that fails at once. */
export function retriesMsOf(service: Service, part: Part, isAdminCall = part === 'admin'): number {
  const { retries, initialRetryTime, multiplier, maxRetryTime } = retryOf(service, part)
  const sumMs = pausesMsOf(retryOf(service, part))
  const hasOwnTime = isAdminCall && (initialRetryTime ?? maxRetryTime ?? multiplier) !== undefined
  return retries === undefined && !hasOwnTime ? Math.max(sumMs, RETRIES_MS) : sumMs
}

/** The longest default pause between two attempts of a handler. No plan has the attempts for a longer one. */
const HANDLER_PAUSE_MS = 30_000

/** The pause before a consumer's restart, with its largest random part. */
function longestPauseMsOf({ retries, initialRetryTime, multiplier, factor, maxRetryTime }: Options): number {
  const usualMs = numberOr(initialRetryTime, 300) * numberOr(multiplier, 2) ** numberOr(retries, 5)
  const pauseMs = Math.min(usualMs * (1 + numberOr(factor, 0.2)), numberOr(maxRetryTime, 30_000))
  return Math.max(pauseMs, numberOr(initialRetryTime, 0))
}

export function timesOf(service: Service) {
  const { client = {}, consumer } = service
  const producer = producerOptionsOf(service)
  const own = consumer?.options ?? {}
  const requestMs = numberOr(client.requestTimeout, 30_000)
  const classicSessionMs = numberOr(own.sessionTimeout, 30_000)
  const isClassic = (own.groupProtocol ?? 'classic') === 'classic'
  const producerRetriesMs = retriesMsOf(service, 'producer')
  const hasRetries = retryOf(service, 'producer').retries !== undefined
  const usualDeliveryMs = Math.max(producerRetriesMs, requestMs) + LAST_ATTEMPT_MS
  return {
    connectionMs: numberOr(client.connectionTimeout, 10_000),
    /** As in kafkajs, `connect()` and `subscribe()` have the client's `retry`. */
    connectRetriesMs: pausesMsOf((client.retry ?? {}) as Options),
    requestMs,
    silenceMs: client.enforceRequestTimeout === false ? KEEP_ALIVE_MS : requestMs + numberOr(own.maxWaitTimeInMs, 5000),
    sessionMs: isClassic ? classicSessionMs : Math.max(classicSessionMs, BROKER_SIDE_SESSION_MS),
    shortestSessionMs: Math.min(classicSessionMs, BROKER_SIDE_SESSION_MS),
    rebalanceMs: numberOr(own.rebalanceTimeout, 60_000),
    handlerMs: numberOr(own.handlerTimeout, 300_000),
    deliveryMs: numberOr(producer.deliveryTimeout, usualDeliveryMs),
    sendRetriesMs: hasRetries ? producerRetriesMs : numberOr(producer.deliveryTimeout, producerRetriesMs),
    transactionMs: numberOr(producer.transactionTimeout, 60_000),
    consumerRetriesMs: retriesMsOf(service, 'consumer'),
    longestPauseMs: Math.max(longestPauseMsOf(retryOf(service, 'consumer')), HANDLER_PAUSE_MS)
  }
}

export function offsetsRetentionMsOf({ settings }: Pick<Plan, 'settings'>): number {
  return numberOr(settings['offsets.retention.minutes'], 10_080) * 60_000
}

/** The expiries that the plan has shortened. */
export function expiriesOf(plan: Pick<Plan, 'settings'>): number[] {
  const names = Object.keys(SHORT_SETTINGS).filter(name => plan.settings[name])
  return names.map(name => (name.endsWith('.ms') ? Number(plan.settings[name]) : offsetsRetentionMsOf(plan)))
}

export function timeoutsOf(services: readonly Service[]): number[] {
  const fixed = [BROKER_SESSION_MS, PROVISIONAL_COMMIT_MS, JOB_LOCK_MS, REPLAY_STALL_MS, SHORT_RETENTION_MS]
  return [...fixed, ...services.flatMap(each => Object.values(timesOf(each)))]
}
