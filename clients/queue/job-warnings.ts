// Decides when a worker reports that a job is lost, or runs before its time.

import { MoldauError } from '../../protocol/failure.ts'
import { notBeforeOf } from '../../protocol/not-before.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import { plural } from '../operations/quantities.ts'
import type { Delivery } from './lock.ts'

/** Only for a group that has turned dead letters off. Called when the leader has confirmed the outcome. */
export function discardWarning({ job, lock }: Delivery): MoldauError | null {
  const { hasDeadLetters, deliveryLimit, keepsAttempts } = lock.rules
  if (hasDeadLetters || lock.outcome === 'accept' || (lock.keepsAttempt && keepsAttempts)) return null
  if (lock.outcome !== 'reject' && job.deliveryCount < deliveryLimit) return null
  return new MoldauError(
    'ERR_JOB_DISCARDED',
    `${lock.title}: the job is discarded, because dead letters are turned off`
  )
}

export function deletionWarning({ topic, partition }: TopicPartition, count: number): MoldauError {
  const message = `retention or a trim has deleted up to ${plural(count, 'unfinished job')} of ${topic}:${partition}`
  return new MoldauError('ERR_JOB_DISCARDED', message)
}

/** If the leader obeys the header, its clock decides, and the worker's clock may differ. */
export function earlyWarning({ job, lock }: Delivery, nowMs: number): MoldauError | null {
  if (lock.rules.obeysNotBefore) return null
  const dueMs = notBeforeOf(job.headers)
  if (Number.isNaN(dueMs) || dueMs <= nowMs) return null
  const message = `the job runs although it is not due until ${new Date(dueMs).toISOString()}`
  return new MoldauError('ERR_CONFIG', `${lock.title}: ${message}; delays need moldau and the option delays: true`)
}
