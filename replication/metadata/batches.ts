// The binary format of metadata records. The records are stored as record batches, in the log __cluster_metadata and in
// snapshots. A snapshot is a file of record batches between a header and a footer control record (KIP-630;
// raft/.../RecordsSnapshotWriter.java). Kafka's tools can read both the log and the snapshots.

import { type ControlDraft, decodeControlRecord, encodeControlRecord } from '../../protocol/cluster/control.ts'
import { decodeMetadataRecord, encodeMetadataRecord } from '../../protocol/cluster/metadata.ts'
import { MoldauError } from '../../protocol/failure.ts'
import {
  baseOffset,
  batchesOf,
  checkBatch,
  endOfBatch,
  isControl,
  lastOffset,
  maxTimestamp,
  partitionLeaderEpoch,
  sizeInBytes
} from '../../protocol/records/batch.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { BrokerId, LeaderEpoch, Offset, TimestampMs } from '../../protocol/types.ts'
import { KRAFT_VERSIONS, type Voter } from '../quorum/voters.ts'
import type { MetadataRecord } from './records.ts'

/** ControlRecordType.java */
const SNAPSHOT_HEADER = 3
const SNAPSHOT_FOOTER = 4
const KRAFT_VERSION = 5
const VOTERS = 6

/** Number of records in a batch of a snapshot. Kafka reads a whole batch at once and limits its size
 *  (internal.metadata.max.batch.size.in.bytes). */
const SNAPSHOT_BATCH_RECORDS = 1000

export interface MetadataBatch {
  readonly baseOffset: Offset
  /** The offset after the last record of the batch. */
  readonly endOffset: Offset
  readonly leaderEpoch: LeaderEpoch
  readonly maxTimestamp: TimestampMs
  readonly sizeInBytes: number
  /** Empty for a control batch. */
  readonly records: readonly MetadataRecord[]
  /** The new voters, if the batch changes them. */
  readonly voters: readonly Voter[] | null
}

/** Encodes records as one atomic batch. The log assigns the offsets later. */
export function metadataBatch(
  records: readonly MetadataRecord[],
  leaderEpoch: LeaderEpoch,
  nowMs: TimestampMs
): Buffer {
  return dataBatch(records, 0, leaderEpoch, nowMs)
}

/** The first batch of a leader epoch. Records of earlier epochs are committed only together with this batch
 *  (KIP-595). */
export function leaderChangeBatch(
  o: {
    readonly leaderId: BrokerId
    readonly voters: readonly BrokerId[]
    readonly grantingVoters: readonly BrokerId[]
    /** The voters with which the directory was formatted, unless the log already contains a voter set. */
    readonly firstVoters?: readonly Voter[] | null
  },
  leaderEpoch: LeaderEpoch,
  nowMs: TimestampMs
): Buffer {
  const named = (ids: readonly BrokerId[]) => ids.map(voterId => ({ voterId }))
  const { leaderId } = o
  const change = { version: 0, leaderId, voters: named(o.voters), grantingVoters: named(o.grantingVoters) }
  const first = o.firstVoters ? votersRecords(o.firstVoters, true) : []
  return controlBatch([{ type: 'LEADER_CHANGE', record: change }, ...first], 0, leaderEpoch, nowMs)
}

/** A new set of voters (KIP-853). The first set of a log also raises kraft.version to 1. */
export function votersBatch(
  voters: readonly Voter[],
  isFirst: boolean,
  leaderEpoch: LeaderEpoch,
  nowMs: TimestampMs
): Buffer {
  return controlBatch(votersRecords(voters, isFirst), 0, leaderEpoch, nowMs)
}

/** Decodes all complete batches. Throws ERR_CORRUPT_BATCH for an invalid batch, and ignores an incomplete one at the
 *  end. */
export function* metadataBatches(bytes: Buffer): Generator<MetadataBatch> {
  for (const position of batchesOf(bytes)) {
    checkBatch(bytes, position)
    const isData = !isControl(bytes, position)
    yield {
      baseOffset: baseOffset(bytes, position),
      endOffset: lastOffset(bytes, position) + 1,
      leaderEpoch: partitionLeaderEpoch(bytes, position),
      maxTimestamp: maxTimestamp(bytes, position),
      sizeInBytes: sizeInBytes(bytes, position),
      records: isData ? [...decodeRecords(bytes, position)].map(one => decodeMetadataRecord(presentValue(one))) : [],
      voters: isData ? null : votersIn(bytes, position)
    }
  }
}

export interface SnapshotId {
  /** The first offset that the snapshot does not cover. */
  readonly endOffset: Offset
  /** The leader epoch of the last record that the snapshot covers. */
  readonly epoch: LeaderEpoch
}

/** `<offset>-<epoch>.checkpoint`, as in Kafka's Snapshots.java. */
export function snapshotName({ endOffset, epoch }: SnapshotId): string {
  return `${String(endOffset).padStart(20, '0')}-${String(epoch).padStart(10, '0')}.checkpoint`
}

/** Null if the name is not that of a snapshot. */
export function parseSnapshotName(name: string): SnapshotId | null {
  const match = /^(\d{20})-(\d{10})\.checkpoint$/.exec(name)
  return match ? { endOffset: Number(match[1]), epoch: Number(match[2]) } : null
}

/** Yields a snapshot one batch at a time, so that the caller can let the event loop run while writing a large
 *  snapshot. */
export function* snapshotBatches(
  records: Iterable<MetadataRecord>,
  o: {
    readonly epoch: LeaderEpoch
    readonly lastContainedLogTimestamp: TimestampMs
    readonly nowMs: TimestampMs
    /** Null at kraft.version 0. */
    readonly voters?: readonly Voter[] | null
  }
): Generator<Buffer> {
  const { epoch, lastContainedLogTimestamp, nowMs } = o
  const header: ControlDraft[] = [{ type: 'SNAPSHOT_HEADER', record: { version: 0, lastContainedLogTimestamp } }]
  if (o.voters) header.push(...votersRecords(o.voters, true))
  yield controlBatch(header, 0, epoch, nowMs)
  let offset = header.length
  let slice: MetadataRecord[] = []
  for (const record of records) {
    slice.push(record)
    if (slice.length < SNAPSHOT_BATCH_RECORDS) continue
    yield dataBatch(slice, offset, epoch, nowMs)
    offset += slice.length
    slice = []
  }
  if (slice.length > 0) yield dataBatch(slice, offset, epoch, nowMs)
  yield controlBatch([{ type: 'SNAPSHOT_FOOTER', record: { version: 0 } }], offset + slice.length, epoch, nowMs)
}

/** The records of a snapshot. If the footer is missing, the snapshot is incomplete, and ERR_LOG_CORRUPT is thrown. */
export function snapshotRecords(bytes: Buffer, name: string): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const position of dataOfSnapshot(bytes, name)) {
    for (const record of decodeRecords(bytes, position)) records.push(decodeMetadataRecord(presentValue(record)))
  }
  return records
}

/** The voters in a snapshot, or null at kraft.version 0. The caller must have validated the snapshot. */
export function snapshotVoters(bytes: Buffer): readonly Voter[] | null {
  for (const position of batchesOf(bytes)) {
    const voters = isControl(bytes, position) ? votersIn(bytes, position) : null
    if (voters !== null) return voters
  }
  return null
}

/** Validates a snapshot like `snapshotRecords`, but does not decode the records. This is cheap enough to run each time
 *  before the snapshot is sent. */
export function checkSnapshot(bytes: Buffer, name: string): void {
  for (const _ of dataOfSnapshot(bytes, name)) {
    // The generator validates each batch before it yields it.
  }
}

/** Yields the positions of all batches with metadata records. After the last batch, throws ERR_LOG_CORRUPT if a part of
 *  the snapshot is missing. */
function* dataOfSnapshot(bytes: Buffer, name: string): Generator<number> {
  const kinds: number[] = []
  let end = 0
  for (const position of batchesOf(bytes)) {
    checkBatch(bytes, position)
    end = endOfBatch(bytes, position)
    if (!isControl(bytes, position)) {
      yield position
      continue
    }
    for (const { key } of decodeRecords(bytes, position)) kinds.push(controlType(key))
  }
  if (kinds[0] !== SNAPSHOT_HEADER || kinds.at(-1) !== SNAPSHOT_FOOTER || end !== bytes.length) {
    throw new MoldauError('ERR_LOG_CORRUPT', `metadata snapshot ${name} is incomplete`)
  }
}

function dataBatch(records: readonly MetadataRecord[], offset: Offset, epoch: LeaderEpoch, nowMs: TimestampMs): Buffer {
  return buildBatch({
    baseOffset: offset,
    partitionLeaderEpoch: epoch,
    records: records.map(record => ({ timestamp: nowMs, key: null, value: encodeMetadataRecord(record) }))
  })
}

function controlBatch(drafts: readonly ControlDraft[], offset: Offset, epoch: LeaderEpoch, nowMs: TimestampMs): Buffer {
  const records = drafts.map(draft => ({ timestamp: nowMs, ...encodeControlRecord(draft) }))
  return buildBatch({ baseOffset: offset, partitionLeaderEpoch: epoch, control: true, records })
}

function votersRecords(voters: readonly Voter[], withVersion: boolean): ControlDraft[] {
  const entries = voters.map(({ nodeId, directoryId, endpoints, kraftVersions }) => ({
    voterId: nodeId,
    voterDirectoryId: directoryId,
    endpoints,
    kRaftVersionFeature: kraftVersions
  }))
  const set: ControlDraft = { type: 'KRAFT_VOTERS', record: { version: 0, voters: entries } }
  return withVersion ? [{ type: 'KRAFT_VERSION', record: { version: 0, kRaftVersion: 1 } }, set] : [set]
}

/** The last set of voters in a control batch, or null. Throws ERR_WRONG_DIRECTORY for an unknown kraft.version. */
export function votersIn(bytes: Buffer, position: number): Voter[] | null {
  let voters: Voter[] | null = null
  for (const each of decodeRecords(bytes, position)) {
    const type = controlType(each.key)
    if (type !== KRAFT_VERSION && type !== VOTERS) continue
    const control = decodeControlRecord(each.key as Buffer, presentValue(each))
    if (control?.type === 'KRAFT_VERSION') checkKraftVersion(control.record.kRaftVersion)
    if (control?.type !== 'KRAFT_VOTERS') continue
    voters = control.record.voters.map(({ voterId, voterDirectoryId, endpoints, kRaftVersionFeature }) => ({
      nodeId: voterId,
      directoryId: voterDirectoryId,
      endpoints,
      kraftVersions: kRaftVersionFeature
    }))
  }
  return voters
}

function checkKraftVersion(level: number): void {
  const highest = KRAFT_VERSIONS.maxSupportedVersion
  if (level <= highest) return
  throw new MoldauError(
    'ERR_WRONG_DIRECTORY',
    `the cluster has kraft.version at ${level}, outside of the supported range 0-${highest}: this data needs a later moldau`
  )
}

function controlType(key: Buffer | null): number {
  if (key === null || key.length < 4) throw new MoldauError('ERR_LOG_CORRUPT', 'a control record has no type')
  return key.readInt16BE(2)
}

function presentValue({ value, offset }: { readonly value: Buffer | null; readonly offset: Offset }): Buffer {
  if (value === null) throw new MoldauError('ERR_LOG_CORRUPT', `metadata record ${offset} has no value`)
  return value
}
