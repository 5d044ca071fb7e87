// The state of one partition of __consumer_offsets: committed offsets and the latest records of each group. Only
// `apply` and `replay` change the state. Changes made by uncommitted records can be reverted.
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { GroupChange } from './changes.ts'
import { ASSIGNED_GROUP_BYTES, assignedBytes, GroupMemory, generationBytes, offsetBytes, topicBytes } from './memory.ts'
import { type OnChange, PendingOffsets } from './pending-offsets.ts'
import type { CommittedOffset, GroupMetadata, GroupRecord, OffsetRecord } from './records.ts'

export type OffsetsByTopic = Map<string, Map<number, CommittedOffset>>

interface Undo {
  readonly endOffset: Offset
  readonly run: () => void
  /** If the record is an offset commit: the value that this commit has replaced. */
  readonly overwrote: Overwritten | null
}

interface Overwritten {
  readonly at: OffsetRecord
  readonly before: CommittedOffset | null
  readonly isByMarker: boolean
}

export class GroupsState {
  readonly metadata: Map<string, GroupMetadata> = new Map()
  readonly offsets: Map<string, OffsetsByTopic> = new Map()
  /** For each consumer, share and streams group: the encoded key -> the encoded value. */
  readonly assigned: Map<string, Map<string, string>> = new Map()
  readonly pending: PendingOffsets
  readonly memory: GroupMemory
  /** Called for each applied generation, which may not be committed yet. */
  onGeneration: (groupId: string, value: GroupMetadata) => void = () => {}
  #undo: Undo[] = []
  #offsetCount = 0
  #assignedCount = 0

  constructor(memory: GroupMemory = new GroupMemory(new MemoryLimit())) {
    this.memory = memory
    this.pending = new PendingOffsets(memory)
  }

  /** By how much these records of one group would make the state grow. */
  growthOf(group: string, records: readonly GroupRecord[]): number {
    const offsets = this.offsets.get(group)
    const assigned = this.assigned.get(group)
    let bytes = !assigned && records.some(({ kind }) => kind === 'assigned') ? ASSIGNED_GROUP_BYTES : 0
    let newTopic: string | null = null
    for (const record of records) {
      if (record.kind === 'group') bytes += generationBytes(record.value) - generationBytes(this.metadata.get(group))
      else if (record.kind === 'assigned') {
        bytes += assignedBytes(record.key, record.value) - assignedBytes(record.key, assigned?.get(record.key))
      } else {
        const partitions = offsets?.get(record.topic)
        bytes += offsetBytes(record.value) - offsetBytes(partitions?.get(record.partition))
        if (partitions || record.topic === newTopic) continue
        newTopic = record.topic
        bytes += topicBytes(newTopic)
      }
    }
    return bytes
  }

  /** Applies a change that may have to be reverted. `endOffset` is the log end offset after its batch. */
  apply(change: GroupChange, endOffset: Offset): void {
    const isByMarker = change.kind === 'marker'
    for (const at of this.#put(change, run => this.#undo.push({ endOffset, run, overwrote: null }))) {
      const before = this.#setOffset(at, at.value)
      this.#undo.push({ endOffset, run: () => this.#setOffset(at, before), overwrote: { at, before, isByMarker } })
    }
  }

  /** Applies a committed change, which never has to be reverted. */
  replay(change: GroupChange): void {
    for (const record of this.#put(change, () => {})) this.#setOffset(record, record.value)
  }

  rollback(upto: Offset): void {
    for (let undo = this.#undo.at(-1); undo && undo.endOffset > upto; undo = this.#undo.at(-1)) {
      undo.run()
      this.#undo.pop()
    }
  }

  committed(upto: Offset): void {
    let count = 0
    while (count < this.#undo.length && this.#undo[count]!.endOffset <= upto) count++
    if (count > 0) this.#undo.splice(0, count)
  }

  /** Returns the offsets that a group would have after a rollback to `upto`, but does not change the state. */
  committedOffsets(group: string, upto: Offset): OffsetsByTopic | undefined {
    const offsets = this.offsets.get(group)
    let shown: OffsetsByTopic | null = null
    const copied = new Set<string>()
    for (let i = this.#undo.length - 1; i >= 0; i--) {
      const { endOffset, overwrote } = this.#undo[i]!
      if (endOffset <= upto) break
      if (overwrote?.at.group !== group) continue
      const { at, before } = overwrote
      shown ??= new Map(offsets)
      const partitions = copied.has(at.topic) ? shown.get(at.topic) : new Map(shown.get(at.topic))
      copied.add(at.topic)
      if (before === null) partitions?.delete(at.partition)
      else partitions?.set(at.partition, before)
      if (partitions) shown.set(at.topic, partitions)
    }
    if (shown === null) return offsets
    for (const topic of copied) if (shown.get(topic)?.size === 0) shown.delete(topic)
    return shown
  }

  /** The number of committed offsets in all groups. */
  get offsetCount(): number {
    return this.#offsetCount
  }

  /** The number of records of consumer, share and streams groups. */
  get assignedCount(): number {
    return this.#assignedCount
  }

  clear(): void {
    this.#offsetCount = 0
    this.metadata.clear()
    this.offsets.clear()
    this.assigned.clear()
    this.#assignedCount = 0
    this.pending.clear()
    this.memory.clear()
    this.#undo = []
  }

  offset(group: string, topic: string, partition: number): CommittedOffset | undefined {
    return this.offsets.get(group)?.get(topic)?.get(partition)
  }

  /** Whether an open transaction may change the offset of this partition (KIP-447). */
  isUnstable(group: string, topic: string, partition: number): boolean {
    return this.pending.has({ group, topic, partition })
  }

  /** Whether a marker that is not committed yet has changed an offset of the group. */
  hasUncommittedMarker(group: string): boolean {
    return this.#undo.some(({ overwrote }) => overwrote?.isByMarker && overwrote.at.group === group)
  }

  *offsetsOf(group: string): Iterable<{ topic: string; partition: number; value: CommittedOffset }> {
    for (const [topic, partitions] of this.offsets.get(group) ?? []) {
      for (const [partition, value] of partitions) yield { topic, partition, value }
    }
  }

  /** Whether the group has offsets, including pending offsets of open transactions. */
  hasOffsets(group: string): boolean {
    return this.offsets.has(group) || this.pending.hasGroup(group)
  }

  *groupIds(): Iterable<string> {
    yield* this.metadata.keys()
    for (const group of this.offsets.keys()) if (!this.metadata.has(group)) yield group
  }

  /** Applies a change to everything except the committed offsets, and returns the offsets that take effect. */
  #put(change: GroupChange, onChange: OnChange): readonly OffsetRecord[] {
    switch (change.kind) {
      case 'offset':
        this.pending.replaceBy(change, onChange)
        return [change]
      case 'pending-offset':
        this.pending.add(change.producerId, change.record, onChange)
        return []
      case 'marker':
        return this.pending.end(change.producerId, change.commits, onChange)
      case 'group': {
        const before = this.#setGeneration(change.group, change.value)
        onChange(() => this.#setGeneration(change.group, before))
        if (change.value !== null) this.onGeneration(change.group, change.value)
        return []
      }
      case 'assigned': {
        const before = this.#setAssigned(change, change.value)
        onChange(() => this.#setAssigned(change, before))
        return []
      }
      default:
        return change satisfies never
    }
  }

  #setGeneration(group: string, value: GroupMetadata | null): GroupMetadata | null {
    const before = this.metadata.get(group) ?? null
    replace(this.metadata, group, value)
    this.memory.add(group, generationBytes(value) - generationBytes(before))
    return before
  }

  #setAssigned({ group, key }: { group: string; key: string }, value: string | null): string | null {
    const records = this.assigned.get(group) ?? new Map<string, string>()
    const before = records.get(key) ?? null
    const sizeBefore = records.size
    replace(records, key, value)
    this.#assignedCount += records.size - sizeBefore
    const groups = Math.sign(records.size) - Math.sign(sizeBefore)
    this.memory.add(group, groups * ASSIGNED_GROUP_BYTES + assignedBytes(key, value) - assignedBytes(key, before))
    replace(this.assigned, group, records.size === 0 ? null : records)
    return before
  }

  #setOffset(at: OffsetRecord, value: CommittedOffset | null): CommittedOffset | null {
    let topics = this.offsets.get(at.group)
    let partitions = topics?.get(at.topic)
    const before = partitions?.get(at.partition) ?? null
    let bytes = offsetBytes(value) - offsetBytes(before)
    if (value !== null) {
      if (!topics) {
        topics = new Map()
        this.offsets.set(at.group, topics)
      }
      if (!partitions) {
        partitions = new Map()
        topics.set(at.topic, partitions)
        bytes += topicBytes(at.topic)
      }
      partitions.set(at.partition, value)
      if (before === null) this.#offsetCount++
    } else if (topics && partitions && before !== null) {
      partitions.delete(at.partition)
      if (partitions.size === 0 && topics.delete(at.topic)) bytes -= topicBytes(at.topic)
      if (topics.size === 0) this.offsets.delete(at.group)
      this.#offsetCount--
    }
    this.memory.add(at.group, bytes)
    return before
  }
}

function replace<T>(map: Map<string, T>, key: string, value: T | null): void {
  if (value === null) map.delete(key)
  else map.set(key, value)
}
