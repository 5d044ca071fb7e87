// Loads the share partitions of groups with dead letters when this broker becomes their leader. Otherwise a dead letter
// that the previous leader has not written would wait for the next fetch, and the workers may be gone. Those of
// paused groups are loaded too, so that the pause has its metric.
import { INTERNAL_TOPICS, SHARE_GROUP_STATE } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { LeaderEpoch } from '../../../protocol/types.ts'
import { DONE } from '../../../replication/controller/decision.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { ShareParts } from './parts.ts'
import { configuredGroups } from './settings.ts'
import type { SharePartitions } from './share-partitions.ts'

/** The pause before a search, in which more leaderships can arrive, and between attempts. */
const PAUSE_MS = 1000
/** The number of share partitions about which the coordinators are asked at the same time. */
const ASKED_MAX = 200

interface Checked {
  readonly leaderEpoch: LeaderEpoch
  readonly groupIds: Set<string>
}

export class Preloader {
  readonly #parts: ShareParts
  readonly #shares: SharePartitions
  readonly #checked = new WeakMap<Partition, Checked>()
  /** The groups that were paused at the latest search. */
  #paused = new Set<string>()
  #timer: Timer | null = null
  #isSearching = false
  #isWanted = false
  #isClosed = false

  constructor(parts: ShareParts, shares: SharePartitions) {
    this.#parts = parts
    this.#shares = shares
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
    const groupIds = configuredGroups(this.#parts).filter(
      groupId => this.#shares.settingsOf(groupId).hasDeadLetters || this.#shares.settingsOf(groupId).isPaused
    )
    const pausedBefore = this.#paused
    this.#paused = new Set(groupIds.filter(groupId => this.#shares.settingsOf(groupId).isPaused))
    const led = groupIds.length === 0 ? [] : this.#led()
    for (const groupId of groupIds) {
      const isNewlyPaused = this.#paused.has(groupId) && !pausedBefore.has(groupId)
      if (isNewlyPaused) for (const each of led) this.#checkedOf(each).groupIds.delete(groupId)
      const unchecked = led.filter(each => !this.#checkedOf(each).groupIds.has(groupId))
      for (let from = 0; from < unchecked.length && !this.#isClosed; from += ASKED_MAX) {
        await Promise.all(unchecked.slice(from, from + ASKED_MAX).map(each => this.#check(groupId, each)))
      }
    }
    this.#isSearching = false
    if (this.#isWanted) this.#schedule()
  }

  /** The partitions that this broker leads. If one is not open yet, the search is repeated. */
  #led(): Partition[] {
    const { metadata, partitions, config } = this.#parts
    const led: Partition[] = []
    for (const topic of metadata.image.topicsById.values()) {
      if (INTERNAL_TOPICS.has(topic.name)) continue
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
    const checked = { leaderEpoch: partition.leaderEpoch, groupIds: new Set<string>() }
    this.#checked.set(partition, checked)
    return checked
  }

  async #check(groupId: string, partition: Partition): Promise<void> {
    const checked = this.#checkedOf(partition)
    if (await this.#load(groupId, partition)) checked.groupIds.add(groupId)
    else this.#isWanted = true
  }

  /** Returns false if it is not known yet whether dead letters are pending. */
  async #load(groupId: string, partition: Partition): Promise<boolean> {
    if (partition.logEndOffset === 0) return true
    // Without a start offset nothing was delivered, and only a fetch may choose one.
    const key = { groupId, topicId: partition.topicId, partition: partition.topicPartition.partition }
    const { errorCode, startOffset } = await this.#parts.persister.summary(key)
    if (errorCode !== ErrorCode.NONE || !partition.isLeader) return false
    if (startOffset < 0 || (startOffset >= partition.logEndOffset && !this.#paused.has(groupId))) return true
    const share = this.#shares.open(groupId, partition)
    return !('errorCode' in share) && (await share.stored.verify()) === DONE
  }
}
