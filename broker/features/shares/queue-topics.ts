// Knows which topics are read by the share groups that have dead letters or are paused, so that their retention holds and
// preloading concern no other topic. A group's coordinator lists a topic in the metadata before its first state is stored.
import { CONSUMER_OFFSETS, INTERNAL_TOPICS, ResourceType, SHARE_GROUP_STATE } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import { QUEUE_STATE } from '../../../replication/metadata/feature-state.ts'
import {
  areQueueTopicsListed,
  QUEUE_TOPICS_MAX,
  type QueueStep,
  queueTopicsTable
} from '../../../replication/metadata/queue-topics.ts'
import { whenShown } from '../../controller/shown.ts'
import { stepRequest } from '../../controller/steps.ts'
import type { Persister } from '../../coordination/share-persister.ts'
import type { GroupCoordinator } from '../../groups/coordinator.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { ShareParts } from './parts.ts'
import { configuredGroups, type ShareSettings, shareSettings } from './settings.ts'

/** The pause in which more changes can arrive, and that between attempts. */
const PAUSE_MS = 250
const ENTRIES_PER_STEP = 500
const RESOURCE_TYPES: readonly number[] = [ResourceType.GROUP, QUEUE_STATE.resourceType]
const NOT_LISTED = {
  errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
  errorMessage: "the controller has not recorded the group's topics"
}

export interface QueueTopicsParts
  extends Pick<ShareParts, 'config' | 'clock' | 'metadata' | 'channel' | 'brokerEpoch'> {
  voters(): readonly BrokerId[]
  groups(): Pick<GroupCoordinator, 'partitionOf' | 'topicsOfQueue'>
}

interface Index {
  readonly groupIds: ReadonlySet<string>
  readonly byTopic: ReadonlyMap<Uuid, readonly string[]>
  readonly unlisted: readonly string[]
}

export class QueueTopics {
  readonly #parts: QueueTopicsParts
  readonly #settingsOf: (groupId: string) => ShareSettings
  #index: Index | null = null
  /** Updates run one at a time, so that an older list cannot replace a newer one. */
  #last: Promise<unknown> = Promise.resolve()
  #next: Promise<boolean> | null = null
  #timer: Timer | null = null
  #isClosed = false

  constructor(parts: QueueTopicsParts) {
    this.#parts = parts
    this.#settingsOf = shareSettings(parts)
    parts.metadata.onChange(({ topicsByName }, { configs, brokers, controllers, featuresChanged, partitions }) => {
      const concernsGroups = configs.some(each => RESOURCE_TYPES.includes(each.resourceType))
      if (concernsGroups || brokers.size + controllers.size > 0 || featuresChanged) this.#index = null
      if (this.#index === null || partitions.has(topicsByName.get(CONSUMER_OFFSETS)?.topicId ?? '')) this.#schedule()
    })
    this.#schedule()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  /** The groups with dead letters or a pause that may read the topic. */
  readersOf(topicId: Uuid): readonly string[] {
    const { topicsById, topicsByName } = this.#parts.metadata.image
    if (!topicsByName.has(SHARE_GROUP_STATE)) return []
    if (INTERNAL_TOPICS.has(topicsById.get(topicId)?.name ?? '')) return []
    const { byTopic, unlisted } = this.#indexed()
    return [...(byTopic.get(topicId) ?? []), ...unlisted]
  }

  /** The persister for the group coordinator. */
  listingBefore(persister: Persister): Persister {
    return {
      initialize: async (key, start) =>
        (await this.#list(key.groupId, key.topicId)) ? await persister.initialize(key, start) : NOT_LISTED,
      delete: key => persister.delete(key).finally(() => this.#schedule()),
      read: (key, leaderEpoch) => persister.read(key, leaderEpoch),
      write: (key, write) => persister.write(key, write),
      summary: key => persister.summary(key)
    }
  }

  /** Returns whether the group counts as a reader of the topic, if it has to. */
  async #list(groupId: string, topicId: Uuid): Promise<boolean> {
    const isMissing = (): boolean => {
      const { groupIds, byTopic, unlisted } = this.#indexed()
      return groupIds.has(groupId) && !unlisted.includes(groupId) && !byTopic.get(topicId)?.includes(groupId)
    }
    if (isMissing()) await this.#update()
    // An update that is under way may give the group its first entry, without this topic.
    else this.#schedule()
    return !isMissing()
  }

  #indexed(): Index {
    if (this.#index !== null) return this.#index
    const { image } = this.#parts.metadata
    const needsAttention = ({ hasDeadLetters, isPaused }: ShareSettings): boolean => hasDeadLetters || isPaused
    const groupIds = configuredGroups(this.#parts).filter(each => needsAttention(this.#settingsOf(each)))
    const isTrusted = areQueueTopicsListed(image, this.#parts.voters())
    const byTopic = new Map<Uuid, string[]>()
    const unlisted: string[] = []
    for (const groupId of groupIds) {
      const topicIds = isTrusted ? queueTopicsTable.entry(groupId).read(image) : null
      if (topicIds === null) unlisted.push(groupId)
      for (const topicId of topicIds ?? []) byTopic.set(topicId, [...(byTopic.get(topicId) ?? []), groupId])
    }
    this.#index = { groupIds: new Set(groupIds), byTopic, unlisted }
    return this.#index
  }

  #schedule(): void {
    if (this.#isClosed || !this.#parts.metadata.image.topicsByName.has(CONSUMER_OFFSETS)) return
    this.#timer ??= this.#parts.clock.after(PAUSE_MS, async () => {
      this.#timer = null
      if (!(await this.#update())) this.#schedule()
    })
  }

  /** Makes the entries of the groups that this broker coordinates match their topics. Returns false if it has to be
   *  repeated. Callers share an update that has not begun. */
  #update(): Promise<boolean> {
    this.#next ??= this.#last.then(async () => {
      this.#next = null
      return (await this.#write().catch(ignoreFailure)) ?? false
    })
    this.#last = this.#next
    return this.#next
  }

  async #write(): Promise<boolean> {
    const { metadata, channel, config, brokerEpoch, voters, groups } = this.#parts
    const { image } = metadata
    const shards = image.topicsByName.get(CONSUMER_OFFSETS)?.partitions
    if (this.#isClosed || shards === undefined || !areQueueTopicsListed(image, voters())) return true
    const { groupIds } = this.#indexed()
    const stored = queueTopicsTable.read(image)
    const entries: QueueStep['entries'][number][] = []
    let isComplete = true
    for (const groupId of new Set([...groupIds, ...stored.keys()])) {
      if (shards[groups().partitionOf(groupId)]?.leader !== config.nodeId) continue
      const topicIds = groups().topicsOfQueue(groupId)
      isComplete &&= topicIds !== null
      if (topicIds === null) continue
      const wanted = groupIds.has(groupId) && topicIds.size <= QUEUE_TOPICS_MAX ? [...topicIds].sort() : null
      if (wanted?.join() !== stored.get(groupId)?.join()) entries.push([groupId, wanted])
    }
    for (let from = 0; from < entries.length; from += ENTRIES_PER_STEP) {
      const step = { entries: entries.slice(from, from + ENTRIES_PER_STEP) }
      const request = stepRequest({ nodeId: config.nodeId, brokerEpoch }, 'queueStep', step)
      const [outcome] = (await channel.alterPartition(request)).queueOutcome
      if (outcome === undefined) return false
      await whenShown(this.#parts, outcome.metadataEnd)
    }
    return isComplete
  }
}
