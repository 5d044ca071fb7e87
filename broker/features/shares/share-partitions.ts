// The share partitions that this broker has in memory. A share partition is loaded at its first use, or by
// preloader.ts. It is removed when its leader epoch ends, when its stored state is reset or deleted, or when
// it is idle.
import { ErrorCode } from '../../../protocol/errors.ts'
import { NEEDS_MORE_MEMORY } from '../../../protocol/memory-limit.ts'
import type { Offset } from '../../../protocol/types.ts'
import { DONE, type Outcome, refused } from '../../../replication/controller/decision.ts'
import { hasKafkaBroker } from '../../../replication/metadata/programs.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Timer } from '../../runtime/clock.ts'
import { QuietPeriods } from '../../runtime/quiet-periods.ts'
import { DeadLetterTopics } from './dead-letter-topics.ts'
import type { ShareLogger, ShareParts } from './parts.ts'
import { type ShareSettings, shareSettings } from './settings.ts'
import { type Archived, SharePartition } from './share-partition.ts'
import { NOT_LEADER, OUTDATED } from './stored-window.ts'
import { retryNow } from './window/retry-now.ts'
import { NEVER } from './window/status.ts'
import { describeWindow } from './window/view.ts'
import type { Window } from './window/window.ts'

const CHECK_INTERVAL_MS = 60_000
const IDLE_CHECKS_MAX = 10
const SHARE_PARTITION_BYTES = 4000
/** New share partitions may use this fraction of the memory limit. The rest is kept for the states of records. */
const SHARE_OF_NEW = 0.75
/** If the limit is exceeded, a share partition above this size takes no further records. */
const LARGE_BYTES = 8 * SHARE_PARTITION_BYTES

export interface Description extends Partial<ReturnType<typeof describeWindow>> {
  readonly errorCode?: number
  readonly countedSinceMs?: number
  readonly canRewind?: boolean
  readonly stall?: string
  readonly stalledMs?: number
  readonly stallOffset?: number
  readonly lastErrors?: readonly { readonly offset: Offset; readonly error: string }[]
}

export class SharePartitions {
  readonly settingsOf: (groupId: string) => ShareSettings
  readonly archived: Archived = { exhausted: 0, deleted: 0 }
  readonly #parts: ShareParts
  readonly #groups = new Map<string, Map<Partition, SharePartition>>()
  /** The memory of each share partition when it was last used. */
  readonly #bytesOf = new Map<SharePartition, number>()
  readonly #deadLetterTopics: DeadLetterTopics
  readonly #quiet: QuietPeriods
  readonly #versions = { latest: 0 }
  #timer: Timer | null = null
  #isClosed = false

  constructor(parts: ShareParts) {
    this.#parts = parts
    this.settingsOf = shareSettings(parts)
    this.#deadLetterTopics = new DeadLetterTopics(parts)
    this.#quiet = new QuietPeriods(parts.clock)
    parts.metadata.onChange((_image, { configs, partitions }) => {
      if (this.#groups.size > 0 && (partitions.size > 0 || [...configs].length > 0)) this.#reconfigure()
    })
  }

  *all(): Generator<SharePartition> {
    for (const group of this.#groups.values()) yield* group.values()
  }

  /**
   * Returns the share partition, and creates it if necessary. This broker must lead the partition. The state of a new
   * share partition is loaded by the first call of `stored.verify`.
   */
  open(groupId: string, partition: Partition): SharePartition | Outcome {
    const limit = this.#parts.limits['share-partitions']
    const known = this.#groups.get(groupId)?.get(partition)
    if (known?.isCurrent) {
      known.idleChecks = 0
      // Other share partitions may have released memory.
      if (known.stored.window?.lacksMemory) this.#measure(known)
      return known
    }
    known?.stored.close(NOT_LEADER)
    if (known || limit.fits(SHARE_PARTITION_BYTES, SHARE_OF_NEW)) return this.#create(groupId, partition)
    const reason = `share groups read too many partitions on this broker: use fewer groups, ${NEEDS_MORE_MEMORY}`
    return refused(ErrorCode.POLICY_VIOLATION, limit.reached(reason))
  }

  #measure(share: SharePartition): void {
    const limit = this.#parts.limits['share-partitions']
    const { window } = share.stored
    // Error texts must not take the memory that deliveries need.
    if (!limit.fits(SHARE_PARTITION_BYTES, SHARE_OF_NEW)) window?.lastErrors.remove(0, NEVER)
    const bytes = SHARE_PARTITION_BYTES + 2 * share.groupId.length + (window?.bytes ?? 0)
    limit.usedBytes += bytes - (this.#bytesOf.get(share) ?? 0)
    this.#bytesOf.set(share, bytes)
    if (window === null) return
    const lacksMemory = bytes > LARGE_BYTES && !limit.fits(1)
    if (lacksMemory && !window.lacksMemory)
      limit.reached(`share groups have too many unfinished records: process them, ${NEEDS_MORE_MEMORY}`)
    if (!lacksMemory && window.lacksMemory) share.wake()
    window.lacksMemory = lacksMemory
  }

  /** Releases a member's locks in all partitions, including partitions that were removed from the member's session. */
  release(groupId: string, memberId: string): void {
    for (const each of this.#groups.get(groupId)?.values() ?? []) each.release(memberId)
  }

  async describe(groupId: string, partition: Partition, withErrors = false): Promise<Description> {
    return await this.#withWindow(groupId, partition, (window, { stall, readableEnd, time, createdMs }) => ({
      ...describeWindow(window, readableEnd, time),
      countedSinceMs: createdMs,
      canRewind: !hasKafkaBroker(this.#parts.metadata.image),
      ...(stall && { stall: stall.reason, stalledMs: stall.forMs, stallOffset: stall.offset }),
      ...(withErrors && { lastErrors: window.lastErrors.list() })
    }))
  }

  retryNow(
    groupId: string,
    partition: Partition,
    offset: Offset
  ): Promise<{ errorCode?: number; isChanged?: boolean }> {
    return this.#withWindow(groupId, partition, (window, share) => {
      share.wake()
      return { isChanged: retryNow(window, offset) }
    })
  }

  /** Loads a window for a tool. Returns the error code NONE if the group has not begun to read the partition. */
  async #withWindow<T>(
    groupId: string,
    partition: Partition,
    use: (window: Window, share: SharePartition) => T
  ): Promise<T | { errorCode: number }> {
    // Read the summary first. Loading a share partition that has no start offset would choose a start offset, and only
    // a fetch may choose it.
    const key = { groupId, topicId: partition.topicId, partition: partition.topicPartition.partition }
    const { errorCode, startOffset } = await this.#parts.persister.summary(key)
    if (errorCode !== ErrorCode.NONE || startOffset < 0) return { errorCode }
    if (!partition.isLeader) return NOT_LEADER
    const share = this.open(groupId, partition)
    if ('errorCode' in share) return share
    const outcome = await share.stored.verify()
    if (outcome === OUTDATED) return await this.#withWindow(groupId, partition, use)
    const { window } = share.stored
    if (window === null) return outcome === DONE ? NOT_LEADER : outcome
    return use(window, share)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    for (const each of this.all()) each.stored.close(NOT_LEADER)
    this.#deadLetterTopics.close()
  }

  #create(groupId: string, partition: Partition): SharePartition {
    const group = this.#groups.get(groupId) ?? new Map<Partition, SharePartition>()
    const warn: ShareLogger['warn'] = (details, event) => {
      if (!this.#quiet.mayLog(`${event} ${groupId}`)) return
      this.#parts.logger.warn({ groupId, ...partition.topicPartition, ...details }, event)
    }
    const share: SharePartition = new SharePartition({
      parts: this.#parts,
      groupId,
      partition,
      deadLetterTopics: this.#deadLetterTopics,
      settings: () => this.settingsOf(groupId),
      logger: { warn },
      archived: this.archived,
      versions: this.#versions,
      measure: () => this.#measure(share),
      onClose: () => {
        this.#parts.limits['share-partitions'].usedBytes -= this.#bytesOf.get(share) ?? 0
        this.#bytesOf.delete(share)
        group.delete(partition)
        if (group.size === 0) this.#groups.delete(groupId)
      }
    })
    this.#groups.set(groupId, group.set(partition, share))
    this.#measure(share)
    if (this.#isClosed) share.stored.close(NOT_LEADER)
    else this.#scheduleCheck()
    return share
  }

  /**
   * Re-examines all share partitions, because new settings, topics or leaders may end a delay, or allow a dead letter
   * to be written after an earlier failure.
   */
  #reconfigure(): void {
    for (const each of this.all()) {
      each.deadLetters.endPause()
      each.wake()
    }
  }

  #scheduleCheck(): void {
    this.#timer ??= this.#parts.dataClock.after(CHECK_INTERVAL_MS, () => {
      this.#timer = null
      const hasRoom = this.#parts.limits['share-partitions'].fits(SHARE_PARTITION_BYTES, SHARE_OF_NEW)
      for (const each of this.all()) check(each, hasRoom)
      if (this.#groups.size > 0) this.#scheduleCheck()
    })
  }
}

/**
 * The periodic check: closes the share partition if it is idle, and otherwise compares the share partition with its
 * stored state. The comparison is needed because the group coordinator does not tell partition leaders when offsets are
 * reset or deleted.
 */
function check(share: SharePartition, hasRoom: boolean): void {
  const idleChecksMax = hasRoom ? IDLE_CHECKS_MAX : 1
  // The metric of a pause exists only while the share partition is loaded.
  if (hasRoom && share.stall?.reason === 'paused') share.idleChecks = 0
  const { acquired = 0, changing = 0, archiving = 0 } = share.stored.window?.summary ?? {}
  const isInUse = share.fetches.size + acquired + changing + archiving > 0
  if (++share.idleChecks > idleChecksMax && !isInUse) share.stored.close(NOT_LEADER)
  else void share.stored.verify()
}
