// What an application has got in a cell, and when that is worse than what it gets with another client.
import { type Fault, isPermanent } from './faults.ts'

export interface Outcome {
  /** How the step under the fault has ended. 'waited': it has ended only after the fault. */
  end: 'resolved' | 'rejected' | 'waited' | 'hangs'
  /** The class and the type of the rejection. */
  error?: string
  message?: string
  /** The simulated duration of the step. */
  seconds: number
  /** For example `lost`, `duplicated` or `unusable`. */
  readonly defects: Set<string>
  /** What the step has returned or caused. It must be the same as without a fault. */
  result?: string
  isHit: boolean
}

/** These are failures even if another client has them too. */
const NEVER_ALLOWED = ['lost', 'torn', 'committed after abort', 'duplicated despite idempotence', 'uncaught error']
/** A step may take twice as long as with another client, and this much more. */
const TOLERATED_SECONDS = 10

export function classOf(error: unknown): string {
  const { name, type, cause, errors } = error as Error & { type?: string; errors?: unknown[] }
  const inner = cause ?? errors?.[0]
  const innerType = inner ? classOf(inner).split(' ')[1] : undefined
  return `${name} ${type ?? innerType ?? ''}`.trim()
}

export function describe({ end, error, message, seconds, defects, isHit }: Outcome): string {
  const how = error === undefined ? end : `${end} with ${error} (${message?.slice(0, 100)})`
  return [`${how} after ${Math.round(seconds)} s`, ...defects, ...(isHit ? [] : ['fault not met'])].join(', ')
}

/** No other outcome can be better. */
export const isFlawless = ({ end, defects, seconds, isHit }: Outcome): boolean =>
  isHit && end === 'resolved' && defects.size === 0 && seconds <= TOLERATED_SECONDS

/** The retries have ended, and the error names the fault. kafkajs has its own names for some codes. */
function isWrapped({ error, message = '' }: Outcome, fault: Fault): boolean {
  const name = 'KafkaJSNumberOfRetriesExceeded'
  if (fault.kind === 'throws') return error === name && message.includes(`${fault.target} failed`)
  const type = fault.error?.replace('_SERVER_ERROR', '').replace('OR_FOLLOWER', 'FOR_PARTITION')
  return error === (type === undefined ? name : `${name} ${type}`)
}

/** The respects in which `own` is worse. A consumer `shouldWait` for the end of a fault, whereas a call should reject. */
export function regressionsOf(own: Outcome, others: readonly Outcome[], fault: Fault, shouldWait: boolean): string[] {
  if (!own.isHit) return ['fault not met']
  // A request that another client does not need must at least survive a transient fault.
  const isTransient = fault.duration !== 'lasting' && !isPermanent(fault)
  const met = others.filter(each => each.isHit)
  const compared = isTransient ? others : met
  const some = (end: Outcome['end']): boolean => compared.some(each => each.end === end)
  const found = [...own.defects].filter(
    defect => NEVER_ALLOWED.includes(defect) || compared.some(each => !each.defects.has(defect))
  )
  const hasSuccess = compared.some(each => each.end === 'resolved' && !each.defects.has('wrong result'))
  if (own.end === 'hangs' || (own.end !== 'resolved' && hasSuccess)) return [own.end, ...found]
  if (own.end === 'waited' && some('rejected') && (!shouldWait || (isPermanent(fault) && !some('waited'))))
    found.push('waited')
  if (own.end === 'rejected' && shouldWait && some('waited')) found.push('rejected')
  // Where the other two differ, a program can rely on neither error.
  else if (own.end === 'rejected' && some('rejected') && !met.some(each => each.error === own.error))
    found.push(isWrapped(own, fault) ? 'wrapped error' : 'other error')
  // Retries before a rejection are a matter of defaults, in which the other two differ.
  const peers = met.filter(each => each.end === own.end)
  const isFaster = (each: Outcome): boolean => own.seconds > 2 * each.seconds + TOLERATED_SECONDS
  if (own.end !== 'rejected' && peers.some(isFaster)) found.push('slower')
  if (own.end === 'rejected' && peers.length === others.length && peers.every(isFaster)) found.push('rejected later')
  return found
}
