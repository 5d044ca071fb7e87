// Decides which offsets of one shard are deleted for their age. Unless offsets.retention.minutes is set, an offset that
// Apache Kafka would delete is only idle: it stays until its memory is needed (eviction.ts), but is not monitored.
import { type TimestampMs, ZERO_UUID } from '../../protocol/types.ts'
import type { Topics } from './assigned/context.ts'
import type { CommittingGroup } from './assigned/group.ts'
import type { ClassicGroup } from './classic/group.ts'
import { type AgedOffset, agedOffsets, isRead, lastReads } from './offsets.ts'
import type { GroupSettings } from './state/settings.ts'
import type { GroupsState } from './state/state.ts'

type Group = ClassicGroup | CommittingGroup | undefined

export interface RetentionParts {
  readonly state: GroupsState
  readonly topics: Topics
  readonly settings: GroupSettings
  /** The time by which something may expire, and the time for a stamp from which an expiry is counted. */
  expiryMs(): TimestampMs
  latestMs(): TimestampMs
}

/** What the last check has found. */
interface Checked {
  /** When the group was last seen to read each topic. Its only reader may be restarting. */
  readonly readMs: ReadonlyMap<string, TimestampMs>
  readonly idleTopics: ReadonlySet<string>
}

const NO_READS: ReadonlyMap<string, TimestampMs> = new Map()
const NO_TOPICS: ReadonlySet<string> = new Set()

export class OffsetRetention {
  readonly #parts: RetentionParts
  readonly #checked = new WeakMap<object, Checked>()

  constructor(parts: RetentionParts) {
    this.#parts = parts
  }

  /** The periodic check. Returns the offsets that must be deleted. */
  check(groupId: string, group: Group): AgedOffset[] {
    const { latestMs, settings, state } = this.#parts
    if (group) {
      const readMs = lastReads(state, group, latestMs(), this.#checked.get(group)?.readMs)
      this.#checked.set(group, { readMs, idleTopics: this.idleTopics(groupId, group) })
    }
    return this.aged(groupId, group).filter(each => !settings.keepsIdleOffsets || !this.#isWorthKeeping(each))
  }

  /** The offsets whose retention time has passed. */
  aged(groupId: string, group: Group): AgedOffset[] {
    const { expiryMs, settings, state } = this.#parts
    const readMs = (group && this.#checked.get(group)?.readMs) ?? NO_READS
    return agedOffsets(state, group, groupId, expiryMs(), settings.offsetsRetentionMs, readMs)
  }

  /** The topics of which the group has only idle offsets. A stop of the group restarts the retention time of all its
   *  offsets, but a topic that it had left long before stays idle. */
  idleTopics(groupId: string, group: Group): ReadonlySet<string> {
    const { expiryMs, settings, state } = this.#parts
    if (!settings.keepsIdleOffsets) return NO_TOPICS
    const counts = new Map<string, number>()
    for (const { topic } of this.aged(groupId, group)) counts.set(topic, (counts.get(topic) ?? 0) + 1)
    const before = (group && this.#checked.get(group)?.idleTopics) ?? NO_TOPICS
    const oldMs = expiryMs() - settings.offsetsRetentionMs
    const idle = new Set<string>()
    for (const [topic, offsets] of state.offsets.get(groupId) ?? []) {
      const isStillLeft =
        before.has(topic) && !isRead(group, topic) && [...offsets.values()].every(each => each.commitTimestamp <= oldMs)
      if (isStillLeft || counts.get(topic) === offsets.size) idle.add(topic)
    }
    return idle.size === 0 ? NO_TOPICS : idle
  }

  /** False if the client has chosen a retention time in its commit, or if the topic is gone. */
  #isWorthKeeping({ topic, value }: AgedOffset): boolean {
    const found = this.#parts.topics.byName.get(topic)
    return value.expireTimestamp === -1 && found !== undefined && [ZERO_UUID, found.topicId].includes(value.topicId)
  }
}
