// Loads the share partitions of groups with dead letters when this broker becomes their leader. Otherwise a dead letter
// that the previous leader has not written would wait for the next fetch, and the workers may be gone. Those of
// paused groups are loaded too, so that the pause has its metric.
import { SHARE_GROUP_STATE } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { LeaderEpoch } from '../../../protocol/types.ts'
import { DONE } from '../../../replication/controller/decision.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { ShareParts } from './parts.ts'
import type { QueueTopics } from './queue-topics.ts'
import type { SharePartitions } from './share-partitions.ts'

/** The pause before a search, in which more leaderships can arrive, and between attempts. */
const PAUSE_MS = 1000
/** The number of share partitions about which the coordinators are asked at the same time. */
const ASKED_MAX = 200

interface Checked {
  readonly leaderEpoch: LeaderEpoch
  /** For each checked group, whether it was paused then. */
  readonly isPaused: Map<string, boolean>
}

export class Preloader {
  readonly #parts: ShareParts
  readonly #shares: SharePartitions
  readonly #queueTopics: QueueTopics
  readonly #checked = new WeakMap<Partition, Checked>()
  #timer: Timer | null = null
  #isSearching = false
  #isWanted = false
  #isClosed = false

  constructor(parts: ShareParts, shares: SharePartitions, queueTopics: QueueTopics) {
    this.#parts = parts
    this.#shares = shares
    this.#queueTopics = queueTopics
    parts.metadata.onChange((_image, { configs, partitions }) => {
      if (partitions.size > 0 || [...configs].length > 0) this.#schedule()
    })
    this.#schedule()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #schedule(): void {
    if (this.#isClosed || !this.#parts.metadata.image.topicsByName.has(SHARE_GROUP_STATE)) return
    this.#isWanted = true
    if (!this.#isSearching) this.#timer ??= this.#parts.clock.after(PAUSE_MS, () => void this.#search())
  }

  async #search(): Promise<void> {
    this.#timer = null
    this.#isWanted = false
    this.#isSearching = true
    const unchecked = this.#led().flatMap(partition => {
      const { isPaused } = this.#checkedOf(partition)
      const groupIds = this.#queueTopics.readersOf(partition.topicId)
      const isDue = (groupId: string): boolean => isPaused.get(groupId) !== this.#shares.settingsOf(groupId).isPaused
      return groupIds.filter(isDue).map(groupId => ({ groupId, partition }))
    })
    for (let from = 0; from < unchecked.length && !this.#isClosed; from += ASKED_MAX)
      await Promise.all(unchecked.slice(from, from + ASKED_MAX).map(each => this.#check(each.groupId, each.partition)))
    this.#isSearching = false
    if (this.#isWanted) this.#schedule()
  }

  /** The partitions of those groups' topics that this broker leads. If one is not open yet, the search is repeated. */
  #led(): Partition[] {
    const { metadata, partitions, config } = this.#parts
    const led: Partition[] = []
    for (const topic of metadata.image.topicsById.values()) {
      if (this.#queueTopics.readersOf(topic.topicId).length === 0) continue
      for (const [index, state] of topic.partitions.entries()) {
        if (state?.leader !== config.nodeId) continue
        const partition = partitions.get(topic.topicId, index)
        if (partition?.isLeader && partition.leaderEpoch === state.leaderEpoch) led.push(partition)
        else this.#isWanted = true
      }
    }
    return led
  }

  #checkedOf(partition: Partition): Checked {
    const known = this.#checked.get(partition)
    if (known?.leaderEpoch === partition.leaderEpoch) return known
    const checked = { leaderEpoch: partition.leaderEpoch, isPaused: new Map<string, boolean>() }
    this.#checked.set(partition, checked)
    return checked
  }

  async #check(groupId: string, partition: Partition): Promise<void> {
    const checked = this.#checkedOf(partition)
    const { isPaused } = this.#shares.settingsOf(groupId)
    if (await this.#load(groupId, partition, isPaused)) checked.isPaused.set(groupId, isPaused)
    else this.#isWanted = true
  }

  /** Returns false if it is not known yet whether dead letters are pending. */
  async #load(groupId: string, partition: Partition, isPaused: boolean): Promise<boolean> {
    if (partition.logEndOffset === 0) return true
    // Without a start offset nothing was delivered, and only a fetch may choose one.
    const key = { groupId, topicId: partition.topicId, partition: partition.topicPartition.partition }
    const { errorCode, startOffset } = await this.#parts.persister.summary(key)
    if (errorCode !== ErrorCode.NONE || !partition.isLeader) return false
    if (startOffset < 0 || (startOffset >= partition.logEndOffset && !isPaused)) return true
    const share = this.#shares.open(groupId, partition)
    return !('errorCode' in share) && (await share.stored.verify()) === DONE
  }
}
