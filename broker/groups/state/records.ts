// Encodes and decodes the records of __consumer_offsets. A key consists of its type (int16) and a body of version 0. A
// value consists of its version (int16) and a body. Values are written in the versions that Kafka 4.3 uses:
// GroupMetadataValue 3, and OffsetCommitValue 4, or 1 if the commit has its own expiry time. Records of consumer, share
// and streams groups stay encoded until this broker coordinates the group.

import {
  decodeOffsetsKey,
  decodeOffsetsRecord,
  encodeOffsetsRecord,
  type OffsetsDraft,
  type OffsetsRecord
} from '../../../protocol/cluster/offsets.ts'
import {
  groupMetadataKey,
  groupMetadataValue,
  legacyOffsetCommitValue,
  offsetCommitKey,
  offsetCommitValue
} from '../../../protocol/cluster/offsets-classic.ts'
import { codecOf } from '../../../protocol/compile.ts'
import { Cursor } from '../../../protocol/cursor.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { encodeBody } from '../../../protocol/frame.ts'
import type { Message, RecordOf } from '../../../protocol/schema.ts'
import { type Offset, type TimestampMs, type Uuid, ZERO_UUID } from '../../../protocol/types.ts'

/** A stored generation of a classic group. */
export type GroupMetadata = RecordOf<typeof groupMetadataValue>

/** Whether a seek (seek.ts) stored this generation. Only a generation stored by a seek has a protocol but no
 *  members. */
export function isSeekGeneration({ members, protocol }: GroupMetadata): boolean {
  return members.length === 0 && protocol !== null
}

export interface CommittedOffset {
  readonly offset: Offset
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitTimestamp: TimestampMs
  /** -1 means that the broker's retention time applies. */
  readonly expireTimestamp: TimestampMs
  /** The zero uuid if the commit did not contain the topic's id. */
  readonly topicId: Uuid
  /** Only markers and aborted records lie between `offset` and this offset, so their deletion is no loss. */
  readonly emptyUntil?: Offset
}

/** The types of groups whose assignment the coordinator computes. */
export type GroupType = 'consumer' | 'share' | 'streams'

export type GroupRecord =
  | {
      readonly kind: 'offset'
      readonly group: string
      readonly topic: string
      readonly partition: number
      readonly value: CommittedOffset | null
    }
  | { readonly kind: 'group'; readonly group: string; readonly value: GroupMetadata | null }
  /** A record of a consumer, share or streams group. Its bytes are in latin1 strings, which need less memory than buffers
   *  and can be keys of a Map. */
  | { readonly kind: 'assigned'; readonly group: string; readonly key: string; readonly value: string | null }

export type OffsetRecord = Extract<GroupRecord, { kind: 'offset' }>

export interface KeyValue {
  readonly key: Buffer
  readonly value: Buffer | null
}

const OFFSET_LEGACY = 0
const OFFSET = 1
const GROUP = 2
/** The key type of the main record for each type of group (CoordinatorRecordType.java). */
const HEADS = new Map<number, GroupType>([
  [3, 'consumer'],
  [11, 'share'],
  [17, 'streams']
])
const GROUP_VERSION = 3
const OFFSET_VERSION = 4
const OFFSET_VERSION_WITH_EXPIRY = 1

export function encodeRecord(record: GroupRecord): KeyValue {
  switch (record.kind) {
    case 'offset':
      return {
        key: withNumber(offsetCommitKey, 0, OFFSET, record),
        value: record.value && encodeOffset(record.value)
      }
    case 'group':
      return {
        key: withNumber(groupMetadataKey, 0, GROUP, record),
        value: record.value && withNumber(groupMetadataValue, GROUP_VERSION, GROUP_VERSION, record.value)
      }
    case 'assigned':
      return {
        key: Buffer.from(record.key, 'latin1'),
        value: record.value === null ? null : Buffer.from(record.value, 'latin1')
      }
    default:
      return record satisfies never
  }
}

/** Returns null for an unknown record. Unknown records come from later Kafka versions. */
export function decodeRecord(key: Buffer, value: Buffer | null): GroupRecord | null {
  if (key.length < 2) return null
  const type = key.readInt16BE(0)
  if (type === OFFSET || type === OFFSET_LEGACY) return decodeOffset(key, value, type)
  if (type === GROUP) {
    const { group } = codecOf(groupMetadataKey, 0).read(new Cursor(key, 2))
    if (value === null) return { kind: 'group', group, value: null }
    const decoded = decodeValue(groupMetadataValue, value) as GroupMetadata | null
    return decoded && { kind: 'group', group, value: decoded }
  }
  const known = orNull(() => decodeOffsetsKey(key))
  return known && 'groupId' in known.key ? assignedRecord(known.key.groupId, { key, value }) : null
}

/** `id` is the member id or the regular expression, if the key has one. */
export function encodeAssigned(groupId: string, type: OffsetsRecord['type'], id: string, value: unknown): GroupRecord {
  const key = { groupId, memberId: id, regularExpression: id }
  return assignedRecord(groupId, encodeOffsetsRecord({ type, key, value } as OffsetsDraft))
}

export function decodeAssigned(key: string, value: string): OffsetsRecord | null {
  return orNull(() => decodeOffsetsRecord(Buffer.from(key, 'latin1'), Buffer.from(value, 'latin1')))
}

/**
 * Finds the type of a group from the keys of its records. Returns undefined if the group's main record (see HEADS) is
 * not among them.
 */
export function groupTypeOf(keys: Iterable<string>): GroupType | undefined {
  for (const key of keys) {
    const type = HEADS.get(key.charCodeAt(1))
    if (type) return type
  }
  return undefined
}

function assignedRecord(group: string, { key, value }: KeyValue): GroupRecord {
  return { kind: 'assigned', group, key: key.toString('latin1'), value: value?.toString('latin1') ?? null }
}

function decodeOffset(key: Buffer, value: Buffer | null, type: number): GroupRecord | null {
  const { group, topic, partition } = codecOf(offsetCommitKey, 0).read(new Cursor(key, 2))
  if (value === null) return { kind: 'offset', group, topic, partition, value: null }
  const message = type === OFFSET_LEGACY ? legacyOffsetCommitValue : offsetCommitValue
  const decoded = decodeValue(message, value) as (Partial<CommittedOffset> & LegacyOffset) | null
  if (decoded === null) return null
  const { offset, metadata, commitTimestamp, leaderEpoch = -1, expireTimestamp = -1, topicId = ZERO_UUID } = decoded
  const committed = { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId }
  const { emptyUntil } = decoded
  return { kind: 'offset', group, topic, partition, value: emptyUntil ? { ...committed, emptyUntil } : committed }
}

type LegacyOffset = RecordOf<typeof legacyOffsetCommitValue>

/** Returns null if the version is unknown or the bytes do not match the schema of that version. */
function decodeValue(message: Message, value: Buffer): unknown {
  if (value.length < 2) return null
  const version = value.readInt16BE(0)
  if (version < message.versions[0] || version > message.versions[1]) return null
  return orNull(() => codecOf(message, version).read(new Cursor(value, 2)))
}

/** Returns null if the bytes do not match their schema. */
export function orNull<T>(decode: () => T): T | null {
  try {
    return decode()
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

function encodeOffset(value: CommittedOffset): Buffer {
  const version = value.expireTimestamp === -1 ? OFFSET_VERSION : OFFSET_VERSION_WITH_EXPIRY
  return withNumber(offsetCommitValue, version, version, value)
}

function withNumber(message: Message, version: number, number: number, fields: object): Buffer {
  return encodeBody(codecOf(message, version), fields, sink => sink.i16(number))
}
