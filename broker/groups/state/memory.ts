// Counts the memory of the groups in one partition of __consumer_offsets, and decides whether a group may grow. All
// partitions on a broker share one limit. Sizes are estimates for V8, where a character takes at most two bytes.
import { type MemoryLimit, NEEDS_MORE_MEMORY } from '../../../protocol/memory-limit.ts'
import type { CommittedOffset, GroupMetadata, OffsetRecord } from './records.ts'

/** New and large groups may use this fraction of the limit. The rest is kept for the small groups that exist. */
const SHARE_OF_NEW_GROUPS = 0.8
const SMALL_GROUP_SHARE = 1 / 32
/** One group may use this fraction of the limit, so that it cannot stop all others. */
const SHARE_OF_ONE_GROUP = 0.5
/** Work that has begun, such as a rebalance or a transaction, may exceed the limits by this factor. */
export const EXCESS = 1.25
const GROUP_BYTES = 500
const OFFSET_BYTES = 260
const TOPIC_BYTES = 280
const PENDING_OFFSET_BYTES = 1000
const STORED_MEMBER_BYTES = 500
const RECORD_BYTES = 600
/** A coordinator keeps the records of consumer, share and streams groups both encoded and decoded, with indexes. */
const DECODED_BYTES_PER_BYTE = 16
/** The tables and the history of a consumer, share or streams group. */
export const ASSIGNED_GROUP_BYTES = 12_000

export class GroupMemory {
  readonly #limit: MemoryLimit
  readonly #beforeGrowth: (bytes: number) => void
  readonly #bytesOf = new Map<string, number>()
  #bytes = 0
  #isReleased = false

  constructor(limit: MemoryLimit, beforeGrowth: (bytes: number) => void = () => {}) {
    this.#limit = limit
    this.#beforeGrowth = beforeGrowth
  }

  get bytes(): number {
    return this.#bytes
  }

  add(groupId: string, bytes: number): void {
    if (bytes === 0 || this.#isReleased) return
    const before = this.#bytesOf.get(groupId) ?? 0
    const after = before + bytes
    if (after > 0) this.#bytesOf.set(groupId, after)
    else this.#bytesOf.delete(groupId)
    const change = withGroup(groupId, after) - withGroup(groupId, before)
    this.#bytes += change
    this.#limit.usedBytes += change
  }

  /** Returns why the group may not grow by `bytes`, or null. `excess` is a factor on all limits. */
  refusalOf(groupId: string, bytes: number, excess = 1): string | null {
    if (bytes <= 0) return null
    const limit = this.#limit
    const own = this.#bytesOf.get(groupId)
    if ((own ?? 0) + bytes > limit.maxBytes * SHARE_OF_ONE_GROUP * excess) {
      return limit.reached(`group ${shown(groupId)} is too large: use fewer members or offsets, ${NEEDS_MORE_MEMORY}`)
    }
    this.#beforeGrowth(bytes)
    const share = own && own <= limit.maxBytes * SMALL_GROUP_SHARE ? 1 : SHARE_OF_NEW_GROUPS
    if (limit.fits(own ? bytes : withGroup(groupId, bytes), share * excess)) return null
    return limit.reached(`there is no memory for group ${shown(groupId)}: delete unused groups, ${NEEDS_MORE_MEMORY}`)
  }

  clear(): void {
    this.#limit.usedBytes -= this.#bytes
    this.#bytes = 0
    this.#bytesOf.clear()
  }

  /** Called when the broker has no replica of the partition any more. Nothing is counted afterwards. */
  release(): void {
    this.clear()
    this.#isReleased = true
  }
}

const shown = (groupId: string): string => groupId.slice(0, 200)

function withGroup(groupId: string, bytes: number): number {
  return bytes > 0 ? bytes + GROUP_BYTES + textBytes(groupId) : 0
}

export function textBytes(...texts: readonly (string | null)[]): number {
  let length = 0
  for (const text of texts) length += text?.length ?? 0
  return 2 * length
}

export function offsetBytes(value: CommittedOffset | null | undefined): number {
  return value ? OFFSET_BYTES + 2 * value.metadata.length : 0
}

/** A topic for which a group has offsets. */
export function topicBytes(topic: string): number {
  return TOPIC_BYTES + topic.length
}

export function pendingBytes({ group, topic, value }: OffsetRecord): number {
  return PENDING_OFFSET_BYTES + 2 * textBytes(group, topic) + offsetBytes(value)
}

export function generationBytes(value: GroupMetadata | null | undefined): number {
  if (!value) return 0
  let bytes = STORED_MEMBER_BYTES + textBytes(value.protocolType, value.protocol, value.leader)
  for (const { memberId, groupInstanceId, clientId, subscription, assignment } of value.members) {
    bytes +=
      STORED_MEMBER_BYTES + textBytes(memberId, groupInstanceId, clientId) + subscription.length + assignment.length
  }
  return bytes
}

export function assignedBytes(key: string, value: string | null | undefined): number {
  return typeof value === 'string' ? RECORD_BYTES + 2 * key.length + DECODED_BYTES_PER_BYTE * value.length : 0
}
