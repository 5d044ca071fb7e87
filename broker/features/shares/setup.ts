// Creates the part of a broker that delivers records to the members of share groups.
import type { ShareParts } from './parts.ts'
import { Preloader } from './preloader.ts'
import type { QueueTopics } from './queue-topics.ts'
import { RetentionHolds } from './retention-holds.ts'
import { ShareSessions } from './sessions.ts'
import { shareVersion } from './settings.ts'
import { SharePartitions } from './share-partitions.ts'

export interface Shares {
  readonly parts: ShareParts
  readonly partitions: SharePartitions
  readonly sessions: ShareSessions
  readonly holds: RetentionHolds
  /** Answers the waiting requests. */
  close(): void
}

export function setUpShares(parts: ShareParts, queueTopics: QueueTopics): Shares {
  const partitions = new SharePartitions(parts)
  const preloader = new Preloader(parts, partitions, queueTopics)
  const holds = new RetentionHolds(parts, partitions, queueTopics)
  const sessions = new ShareSessions(
    () => parts.config.get('group.share.max.share.sessions'),
    parts.limits['share-sessions'],
    ({ groupId, memberId }) => partitions.release(groupId, memberId)
  )
  parts.metadata.onChange(() => {
    if (shareVersion(parts) === 0) sessions.closeAll()
  })
  return {
    parts,
    partitions,
    sessions,
    holds,
    close() {
      queueTopics.close()
      preloader.close()
      holds.close()
      partitions.close()
      sessions.closeAll()
    }
  }
}
