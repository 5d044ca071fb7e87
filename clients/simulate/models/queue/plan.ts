// The kind of queue that a seed tests, and the settings for it.
import type { QueueRules } from '../../checkers/groups/deliveries.ts'
import type { Dice } from '../../world/random.ts'

export const DEAD_LETTER_TOPIC = 'dlq.jobs'
export const OBEYS_HEADERS = 'moldau.share.not.before.enable'
export const LEAST_TRACKED = 100

export const TOPIC_SETTINGS = {
  none: { 'segment.ms': '20000' },
  compaction: { 'segment.ms': '4000', 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01' },
  retention: { 'segment.ms': '4000', 'retention.bytes': '3000', 'local.retention.bytes': '1000' }
}

export interface QueuePlan extends QueueRules {
  /** Below the default, a few jobs are enough for pages and parked keys. */
  readonly maxTracked: number
  readonly cleanup: keyof typeof TOPIC_SETTINGS
  readonly hasDelays: boolean
  readonly hasTransactions: boolean
}

export type GroupSettings = Readonly<Record<string, string | number | boolean>>

export function drawPlan(dice: Dice): QueuePlan {
  return {
    lockMs: 3000,
    deliveryLimit: dice.between(2, 5),
    pauseMs: dice.pick([null, 0, 400, 2500]),
    maxPauseMs: 4000,
    isOrdered: dice.isOneIn(2),
    maxTracked: dice.pick([LEAST_TRACKED, LEAST_TRACKED, 500, 1500, 250_000, 250_000]),
    cleanup: dice.pick(['none', 'none', 'compaction', 'retention'] as const),
    hasDelays: !dice.isOneIn(3),
    hasTransactions: dice.isOneIn(2)
  }
}

export function groupSettingsOf(plan: QueuePlan): GroupSettings {
  return {
    'share.auto.offset.reset': 'earliest',
    'share.record.lock.duration.ms': plan.lockMs,
    'share.delivery.count.limit': plan.deliveryLimit,
    'share.partition.max.record.locks': 100,
    'share.isolation.level': plan.hasTransactions ? 'read_committed' : 'read_uncommitted',
    'errors.deadletterqueue.topic.name': DEAD_LETTER_TOPIC,
    'errors.deadletterqueue.copy.record.enable': true,
    ...(plan.pauseMs === null ? {} : { 'moldau.share.retry.backoff.ms': plan.pauseMs }),
    'moldau.share.retry.backoff.max.ms': plan.maxPauseMs,
    'moldau.share.order': plan.isOrdered ? 'key' : 'none',
    'moldau.share.partition.max.tracked.records': plan.maxTracked,
    [OBEYS_HEADERS]: plan.hasDelays
  }
}
