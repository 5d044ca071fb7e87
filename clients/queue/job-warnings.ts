// Decides when a worker reports that a job is lost, or runs before its time.

import { MoldauError } from '../../protocol/failure.ts'
import { notBeforeOf } from '../../protocol/not-before.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import { plural } from '../admin/quantities.ts'
import type { Delivery } from './lock.ts'

/** Called when the lock has ended. If it was lost, the worker does not know what the leader has stored. */
export function discardWarning({ job, lock }: Delivery, isLost: boolean): MoldauError | null {
  const { hasDeadLetters, deliveryLimit, derived } = lock.rules
  if (hasDeadLetters || lock.outcome === 'accept' || (lock.keepsAttempt && lock.rules.keepsAttempts)) return null
  if (lock.outcome !== 'reject' && job.deliveryCount < deliveryLimit) return null
  const verb = isLost || derived?.isGuess ? 'may be' : 'is'
  const cause = lock.outcome === 'reject' ? 'reject()' : `${job.deliveryCount} attempts`
  const reason = lock.workerError === '' ? '' : ` (${lock.workerError})`
  const message = `the job ${verb} discarded after ${cause}${reason}; the option 'deadLetters' keeps such jobs`
  return new MoldauError('ERR_JOB_DISCARDED', `${lock.title}: ${message}`)
}

export function deletionWarning({ topic, partition }: TopicPartition, count: number): MoldauError {
  const message = `retention or a trim has deleted up to ${plural(count, 'unfinished job')} of ${topic}:${partition}`
  return new MoldauError('ERR_JOB_DISCARDED', `${message}; the option 'deadLetters' keeps jobs that outlast retention`)
}

/** If the leader obeys the header, its clock decides, and the worker's clock may differ. */
export function earlyWarning({ job, lock }: Delivery, nowMs: number): MoldauError | null {
  if (lock.rules.obeysNotBefore) return null
  const dueMs = notBeforeOf(job.headers)
  if (Number.isNaN(dueMs) || dueMs <= nowMs) return null
  const message = `the job runs although it is not due until ${new Date(dueMs).toISOString()}`
  return new MoldauError('ERR_CONFIG', `${lock.title}: ${message}; delays need moldau and the option delays: true`)
}
