// Restores the state of one partition of __consumer_offsets from batches of its log, and converts the state to and from
// the chunks of a snapshot.

import { readMarker } from '../../../protocol/cluster/marker.ts'
import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import { isControl, isTransactional, producerEpoch, producerId } from '../../../protocol/records/batch.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { StoredState } from '../../coordination/ports.ts'
import { type CommittedOffset, decodeRecord, type GroupMetadata } from './records.ts'
import type { GroupsState } from './state.ts'

const ENTRIES_PER_CHUNK = 2_000

/** Offsets are stored as arrays, because a start may read a hundred thousand of them, and arrays are smaller than
 *  objects. */
type PackedOffset = [
  partition: number,
  offset: Offset,
  leaderEpoch: number,
  metadata: string,
  commitMs: number,
  expireMs: number,
  topicId: string,
  emptyUntil?: Offset
]
type PackedGroup = [
  group: string,
  metadata: GroupMetadata | null,
  /** Snapshots in data format 1 have a string here: only the name of the group's type, without its records. */
  assigned: [key: string, value: string][] | string | null,
  topics: [topic: string, partitions: PackedOffset[]][]
]

export function storedGroups(state: GroupsState): StoredState {
  return {
    topic: CONSUMER_OFFSETS,
    snapshotName: 'groups',
    clear: () => state.clear(),
    size: () => state.offsetCount + state.assignedCount,
    replay: (records, buffer, at) => replay(state, records, buffer, at),
    // A snapshot cannot store pending offsets, so a snapshot may start only while no offsets are pending. Transactions
    // that begin later are replayed from the log.
    allowsSnapshot: () => state.pending.isEmpty,
    pack: () => packInChunks(state),
    unpack(chunk) {
      for (const group of chunk) unpack(state, group as PackedGroup)
    }
  }
}

function replay(state: GroupsState, records: readonly LogRecord[], buffer: Buffer, at: number): number {
  const producer = { producerId: producerId(buffer, at), producerEpoch: producerEpoch(buffer, at) }
  if (isControl(buffer, at)) {
    const marker = readMarker(buffer, at)
    if (marker !== null) state.replay({ kind: 'marker', ...producer, ...marker })
    return 0
  }
  let unknown = 0
  for (const { key, value } of records) {
    const record = key && decodeRecord(key, value)
    if (!record) unknown++
    else if (record.kind === 'offset' && record.value !== null && isTransactional(buffer, at)) {
      state.replay({ kind: 'pending-offset', ...producer, record })
    } else state.replay(record)
  }
  return unknown
}

function* packInChunks(state: GroupsState): Generator<PackedGroup[]> {
  let groups: PackedGroup[] = []
  let size = 0
  for (const [id, records] of [...state.assigned]) {
    groups.push([id, null, [...records], []])
    size += records.size
    if (size < ENTRIES_PER_CHUNK) continue
    yield groups
    groups = []
    size = 0
  }
  for (const id of [...state.groupIds()]) {
    let topics: PackedGroup[3] = []
    for (const [topic, partitions] of [...(state.offsets.get(id) ?? [])]) {
      topics.push([topic, [...partitions].map(pack)])
      size += partitions.size
      if (size < ENTRIES_PER_CHUNK) continue
      groups.push([id, state.metadata.get(id) ?? null, null, topics])
      yield groups
      groups = []
      topics = []
      size = 0
    }
    groups.push([id, state.metadata.get(id) ?? null, null, topics])
    size++
  }
  if (groups.length > 0) yield groups
}

function pack([partition, value]: [number, CommittedOffset]): PackedOffset {
  const { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId } = value
  const packed: PackedOffset = [partition, offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId]
  if (value.emptyUntil) packed.push(value.emptyUntil)
  return packed
}

function unpack(state: GroupsState, [group, metadata, assigned, topics]: PackedGroup): void {
  if (metadata)
    state.replay({
      kind: 'group',
      group,
      value: { ...metadata, members: metadata.members.map(member => ({ ...member })) }
    })
  if (typeof assigned === 'string') throw new Error(`the snapshot lacks the records of group ${group}`)
  for (const [key, value] of assigned ?? []) state.replay({ kind: 'assigned', group, key, value })
  for (const [topic, partitions] of topics) {
    for (const packed of partitions) {
      const [partition, offset, leaderEpoch, note, commitTimestamp, expireTimestamp, topicId, emptyUntil] = packed
      const value = { offset, leaderEpoch, metadata: note, commitTimestamp, expireTimestamp, topicId }
      state.replay({ kind: 'offset', group, topic, partition, value: emptyUntil ? { ...value, emptyUntil } : value })
    }
  }
}
