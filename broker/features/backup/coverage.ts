// Decides whether and how the records of a topic are backed up.

import type { UncoveredTopic } from '../../../protocol/calls/store.ts'
import { INTERNAL_TOPICS, ResourceType } from '../../../protocol/constants.ts'
import { isTiered } from '../../../replication/controller/object-store/tiering-checks.ts'
import { inheritedText } from '../../config/log-settings.ts'
import { ownerOf } from '../tiering/access/claims.ts'
import type { BackupParts } from './parts.ts'

export const BACKUP_INTERVAL = 'moldau.remote.backup.interval.ms'
export const BACKUP_ENABLE = 'moldau.remote.backup.enable'
/** From this size on, the records that no segment has yet get one, instead of a place in the packs of the snapshots. */
export const TAIL_BYTES = 4 * 1024 * 1024

type Parts = Pick<BackupParts, 'metadata' | 'config'>

export interface Coverage {
  /** Where its segments are; null if it has none. */
  readonly kind: 'tiered' | 'compacted' | null
  /** Why a snapshot does not have all its records; null if it has. */
  readonly gap: UncoveredTopic['reason'] | null
}

export function coverageOf({ metadata: { image }, config }: Parts, topic: string): Coverage {
  if (INTERNAL_TOPICS.has(topic)) return { kind: null, gap: 'excluded' }
  const own = image.configs(ResourceType.TOPIC, topic)
  const setting = (key: typeof BACKUP_ENABLE | 'cleanup.policy'): string =>
    (own.get(key) ?? inheritedText(key, name => config.textOf(name)) ?? '').trim().toLowerCase()
  const wish = setting(BACKUP_ENABLE)
  if (isTiered(own)) {
    if (wish === 'false') return { kind: 'tiered', gap: 'excluded' }
    const { copies, copyLagMs, copyLagBytes } = config.logConfig(own).tiering!
    return { kind: 'tiered', gap: !copies || (copyLagMs > 0 && copyLagBytes > 0) ? 'late-uploads' : null }
  }
  if (wish === 'false') return { kind: null, gap: 'excluded' }
  const { claim, coversAllTopics } = ownerOf(image)
  const isCovered =
    wish === 'true' || claim === null || coversAllTopics || setting('cleanup.policy').includes('compact')
  return isCovered ? { kind: 'compacted', gap: null } : { kind: null, gap: 'earlier-scope' }
}

export function uncoveredTopics(parts: Parts): UncoveredTopic[] {
  const names = [...parts.metadata.image.topicsByName.keys()].filter(name => !INTERNAL_TOPICS.has(name))
  return names.sort().flatMap(name => {
    const reason = coverageOf(parts, name).gap
    return reason === null ? [] : { name, reason }
  })
}
