// What the settings of the mirror and of the source's topic say about a copy.
import { DEFAULT_SKIPPING_TOPICS } from '../../../../protocol/calls/mirror-description.ts'
import type { MirrorContext, OwnTopic } from '../context.ts'
import { matcherOfList } from '../patterns.ts'
import { mayBeHidden } from '../rounds/topic-settings.ts'

/** -1 is no limit. */
export interface Retention {
  readonly retentionMs: number
  readonly retentionBytes: number
}

export interface CopyRules {
  /** The source's delete.retention.ms if it may compact the topic; else infinite. */
  readonly tombstoneMs: number
  readonly skipsDeleted: boolean
  readonly sourceRetention: Retention
  readonly isExcluded: boolean
}

export function copyRules({ parts: { config }, mirror }: MirrorContext): (own: OwnTopic) => CopyRules {
  const isExcluded = matcherOfList(mirror.settings.excludedTopics)
  const isSkipping = matcherOfList(mirror.settings.skippingTopics ?? DEFAULT_SKIPPING_TOPICS)
  return ({ topic: { name }, settings }) => {
    const there = config.logConfig(new Map(Object.entries(settings)))
    return {
      tombstoneMs: there.compacts || mayBeHidden(settings) ? there.deleteRetentionMs : Number.POSITIVE_INFINITY,
      skipsDeleted: isSkipping(name),
      sourceRetention: there,
      isExcluded: name !== config.get('moldau.schema.registry.topic') && isExcluded(name)
    }
  }
}

export function keepsLonger(one: Retention, other: Retention): boolean {
  return isLonger(one.retentionMs, other.retentionMs) || isLonger(one.retentionBytes, other.retentionBytes)
}

function isLonger(retention: number, other: number): boolean {
  return other >= 0 && (retention < 0 || retention > other)
}
