// The share group settings that a partition leader applies, and the offset at which a new group starts.
import { ResourceType } from '../../../protocol/constants.ts'
import { DEAD_LETTERS_SINCE } from '../../../protocol/dead-letters.ts'
import type { Offset } from '../../../protocol/types.ts'
import { hasKafkaBroker } from '../../../replication/metadata/programs.ts'
import { type GroupConfig, groupConfigs } from '../../config/group-config.ts'
import { whenAcknowledgedIsCommitted } from '../../partitions/acknowledged.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { offsetForTimestamp } from '../tiering/reads/times.ts'
import type { ShareParts } from './parts.ts'
import type { Rules } from './window/status.ts'

/** With this many tracked records, a state without pages stays below the coordinator's limit on batches. */
const TRACKED_WITHOUT_PAGES = 10_000
const UNIT_MS: Readonly<Record<string, number>> = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 }

export interface ShareSettings extends Rules {
  /** For workers, which also run with leaders of Apache Kafka. */
  readonly keepsAttempts: true
  readonly pipelines: true
  readonly offsetReset: string
  readonly isReadCommitted: boolean
  readonly deadLetterTopic: string
  readonly copiesRecord: boolean
}

export function shareVersion({ metadata }: Pick<ShareParts, 'metadata'>): number {
  return metadata.image.features.get('share.version') ?? 0
}

/** The groups that have settings of their own. */
export function configuredGroups({ metadata }: Pick<ShareParts, 'metadata'>): string[] {
  return [...metadata.image.configResources()]
    .filter(({ resourceType }) => resourceType === ResourceType.GROUP)
    .map(({ resourceName }) => resourceName)
}

/** Returns a lookup function. The lookup gives the same object until the metadata or the broker's settings change. */
export function shareSettings(parts: Pick<ShareParts, 'config' | 'metadata'>): (groupId: string) => ShareSettings {
  const configOf = groupConfigs(parts.config, parts.metadata)
  const cache = new WeakMap<GroupConfig, ShareSettings>()
  // Cache the last result, because one request looks up the same group many times.
  let latest: { readonly groupId: string; readonly settings: ShareSettings } | null = null
  const forget = (): void => {
    latest = null
  }
  parts.metadata.onChange(forget)
  parts.config.onChange(forget)
  return groupId => {
    if (latest?.groupId === groupId) return latest.settings
    const config = configOf(groupId)
    let settings = cache.get(config)
    if (settings === undefined) {
      settings = settingsOf(config, shareVersion(parts), !hasKafkaBroker(parts.metadata.image))
      cache.set(config, settings)
    }
    latest = { groupId, settings }
    return settings
  }
}

function settingsOf(config: GroupConfig, version: number, storesPages: boolean): ShareSettings {
  const deadLetterTopic = config.get('errors.deadletterqueue.topic.name') ?? ''
  const maxTracked = config.get('moldau.share.partition.max.tracked.records')
  return {
    lockMs: config.get('share.record.lock.duration.ms'),
    maxLocks: config.get('share.partition.max.record.locks'),
    maxTracked: storesPages ? maxTracked : Math.min(maxTracked, TRACKED_WITHOUT_PAGES),
    deliveryLimit: config.get('share.delivery.count.limit'),
    allowsRenewal: config.get('share.renew.acknowledge.enable'),
    hasDeadLetters: deadLetterTopic !== '' && version >= DEAD_LETTERS_SINCE,
    backoffMs: config.get('moldau.share.retry.backoff.ms'),
    backoffMaxMs: config.get('moldau.share.retry.backoff.max.ms'),
    obeysNotBefore: config.get('moldau.share.not.before.enable'),
    hasOwnBackoff: config.has('moldau.share.retry.backoff.ms'),
    keepsAttempts: true,
    pipelines: true,
    isOrdered: config.get('moldau.share.order') === 'key',
    isPaused: config.get('moldau.share.paused'),
    storesPages,
    offsetReset: config.get('share.auto.offset.reset').toLowerCase(),
    isReadCommitted: config.get('share.isolation.level') === 'read_committed',
    deadLetterTopic,
    copiesRecord: config.get('errors.deadletterqueue.copy.record.enable')
  }
}

/** Applies share.auto.offset.reset. Rejects with a MoldauError if the log cannot be read. */
export async function initialOffset(partition: Partition, offsetReset: string, parts: ShareParts): Promise<Offset> {
  if (offsetReset === 'earliest') return partition.logStartOffset
  // A failure of this wait is ignored: the group then just starts a few records earlier.
  await whenAcknowledgedIsCommitted(partition, parts.config.get('request.timeout.ms'), parts)
  const { highWatermark } = partition
  if (offsetReset === 'latest') return highWatermark
  let sinceMs = parts.dataClock.nowMs()
  for (const [, amount, unit = ''] of offsetReset.matchAll(/([\d.]+)([dhms])/g)) {
    sinceMs -= Number(amount) * UNIT_MS[unit]!
  }
  const deadlineMs = parts.clock.monotonicMs() + parts.config.get('remote.list.offsets.request.timeout.ms')
  const lookup = { reads: parts.tiering.reads, partition, upto: highWatermark, deadlineMs }
  const found = await offsetForTimestamp(lookup, Math.max(0, sinceMs))
  return found?.offset ?? highWatermark
}
