// Delays the retention of a partition until the share groups with dead letters have finished the records that are due
// for deletion. Nothing is stored: after a restart or an election, retention asks again.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'
import type { SharePartitionKey } from '../../coordination/share-persister.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { ShareParts } from './parts.ts'
import type { QueueTopics } from './queue-topics.ts'
import type { SharePartitions } from './share-partitions.ts'

/** After this time the records are deleted, and the unfinished ones count as discarded. */
export const HOLD_MS_MAX = 3_600_000
const POLL_MS = 1000
const BUDGET_MS = 86_400_000
export const BUDGET_BYTES_MIN = 64 * 1024 * 1024

/** The bytes of a group's dead letters in a period. Without a limit, a forgotten queue would defeat retention.bytes. */
interface Budget {
  usedBytes: number
  readonly untilMs: number
}

interface Hold {
  readonly end: Offset
  readonly leaderEpoch: LeaderEpoch
  readonly retention: string
  readonly untilMs: number
  retry: () => void
  timer: Timer | null
  isReleased: boolean
}

export class RetentionHolds {
  readonly #parts: ShareParts
  readonly #shares: SharePartitions
  readonly #queueTopics: QueueTopics
  readonly #holds = new Map<Partition, Hold>()
  readonly #budgets = new WeakMap<Partition, Map<string, Budget>>()
  #isClosed = false

  constructor(parts: ShareParts, shares: SharePartitions, queueTopics: QueueTopics) {
    this.#parts = parts
    this.#shares = shares
    this.#queueTopics = queueTopics
    parts.partitions.guardRetention((partition, end, retry) => this.#deletableEnd(partition, end, retry))
  }

  get isHolding(): boolean {
    return this.#holds.size > 0
  }

  close(): void {
    this.#isClosed = true
    for (const { timer } of this.#holds.values()) timer?.cancel()
  }

  #deletableEnd(partition: Partition, end: Offset, retry: () => void): Offset {
    if (this.#groupsOf(partition).length === 0) return end
    // A follower adopts the log start offset of its leader. A higher one would lose jobs after an election.
    if (!partition.isLeader || this.#isClosed) return partition.logStartOffset
    const known = this.#holds.get(partition)
    if (known?.isReleased) return Math.min(end, known.end)
    if (known !== undefined && this.#isDue(partition, known) && known.end <= end) known.retry = retry
    else {
      known?.timer?.cancel()
      const untilMs = this.#parts.dataClock.monotonicMs() + HOLD_MS_MAX
      const { leaderEpoch } = partition
      const hold = {
        end,
        leaderEpoch,
        retention: retentionOf(partition),
        untilMs,
        retry,
        timer: null,
        isReleased: false
      }
      this.#holds.set(partition, hold)
      void this.#poll(partition, hold)
    }
    return partition.logStartOffset
  }

  /** The groups that may need the records. Dead letters do not expire into their own topic, which would never end. */
  #groupsOf({ topicPartition: { topic }, topicId, isReadOnly }: Partition): readonly string[] {
    if (isReadOnly) return []
    return this.#queueTopics.readersOf(topicId).filter(groupId => {
      const { hasDeadLetters, deadLetterTopic } = this.#shares.settingsOf(groupId)
      return hasDeadLetters && deadLetterTopic !== topic
    })
  }

  async #poll(partition: Partition, hold: Hold): Promise<void> {
    const { dataClock, logger } = this.#parts
    const groupIds = this.#groupsOf(partition)
    const areFinished = await Promise.all(groupIds.map(groupId => this.#finish(groupId, partition, hold)))
    if (this.#isDue(partition, hold)) {
      const waiting = groupIds.filter((_, index) => !areFinished[index])
      if (waiting.length > 0 && dataClock.monotonicMs() < hold.untilMs) {
        hold.timer = dataClock.after(POLL_MS, () => void this.#poll(partition, hold))
        return
      }
      if (waiting.length > 0) logger.warn({ ...partition.topicPartition, groupIds: waiting }, 'retention-hold-expired')
      hold.isReleased = true
      hold.retry()
    }
    if (this.#holds.get(partition) === hold) this.#holds.delete(partition)
  }

  /** False if the hold has ended, or if the topic's retention has changed, which may save the jobs. */
  #isDue(partition: Partition, hold: Hold): boolean {
    const { isLeader, leaderEpoch, logStartOffset } = partition
    if (this.#isClosed || this.#holds.get(partition) !== hold || logStartOffset >= hold.end) return false
    return isLeader && leaderEpoch === hold.leaderEpoch && retentionOf(partition) === hold.retention
  }

  /** Returns whether the group's stored state has passed the held records. If not, their dead letters are requested. */
  async #finish(groupId: string, partition: Partition, hold: Hold): Promise<boolean> {
    const key = { groupId, topicId: partition.topicId, partition: partition.topicPartition.partition }
    const { errorCode, startOffset, stateEpoch } = await this.#parts.persister.summary(key)
    if (errorCode !== ErrorCode.NONE || !this.#isDue(partition, hold)) return false
    if (startOffset < 0 && stateEpoch === 0) return await this.#isUnread(key)
    if (startOffset < 0 || startOffset >= hold.end) return true
    const share = this.#shares.open(groupId, partition)
    if ('errorCode' in share) return false
    if (share.stored.window?.startOffset !== startOffset) await share.stored.verify()
    const budget = this.#budgetOf(groupId, partition)
    const { retentionBytes } = partition.log.config
    const isSpent = (): boolean => retentionBytes >= 0 && budget.usedBytes >= Math.max(retentionBytes, BUDGET_BYTES_MIN)
    share.deadLetters.expiredEnd = () => (this.#isDue(partition, hold) && !isSpent() ? hold.end : 0)
    share.deadLetters.onExpired = bytes => {
      budget.usedBytes += bytes
    }
    share.wake()
    return isSpent()
  }

  /**
   * For a partition without a state: returns whether the group does not read its topic. Otherwise the partition was
   * added while the group had no member, and gets the state that the next member would cause.
   */
  async #isUnread(key: SharePartitionKey): Promise<boolean> {
    if (key.partition === 0) return true
    const { persister } = this.#parts
    const { errorCode, startOffset } = await persister.summary({ ...key, partition: 0 })
    if (errorCode !== ErrorCode.NONE) return false
    if (startOffset < 0) return true
    // With the lowest epoch, any initialization by the group's coordinator takes precedence.
    await persister.initialize(key, { stateEpoch: 1, startOffset: 0 })
    return false
  }

  #budgetOf(groupId: string, partition: Partition): Budget {
    const nowMs = this.#parts.dataClock.monotonicMs()
    const budgets = this.#budgets.get(partition) ?? new Map<string, Budget>()
    for (const [id, { untilMs }] of budgets) if (untilMs <= nowMs) budgets.delete(id)
    const budget = budgets.get(groupId) ?? { usedBytes: 0, untilMs: nowMs + BUDGET_MS }
    this.#budgets.set(partition, budgets.set(groupId, budget))
    return budget
  }
}

function retentionOf({ log: { config } }: Partition): string {
  return `${config.deletes} ${config.retentionMs} ${config.retentionBytes}`
}
