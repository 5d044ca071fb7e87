// What tools, brokers and the controller tell each other about deleted topics that can still be undeleted.

import type { BrokerId, LeaderEpoch, Offset, TimestampMs, Uuid } from '../types.ts'
import type { PartitionRange, ReplacementAnswers } from './replacement.ts'

export interface Deleter {
  readonly principal: string
  readonly host: string
  readonly clientId: string
}

export interface ListedSoftDeletedTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: number
  /** Of all replicas on the brokers that have answered. */
  readonly bytes: number
  readonly deletedMs: TimestampMs
  readonly expiresMs: TimestampMs
  readonly deletedBy: Deleter
  /** Present if a recovered topic has taken its place. */
  readonly isReplaced?: boolean
}

export interface OpenTransaction {
  readonly producerId: number
  readonly firstOffset: Offset
}

/** The closed log of one replica. */
export interface SoftDeletedCopy {
  readonly partition: number
  readonly directoryId: Uuid
  /** The leader epoch of the last record, or -1. */
  readonly lastEpoch: LeaderEpoch
  readonly endOffset: Offset
  readonly transactions: readonly OpenTransaction[]
  /** What retention deletes as soon as the topic is back. */
  readonly expired?: Omit<PartitionRange, 'partition'>
}

/** It holds only for the process that has given it. */
export interface CopiesReport {
  readonly brokerId: BrokerId
  readonly brokerEpoch: number
  readonly copies: readonly SoftDeletedCopy[]
  /** The partitions whose kept files cannot be used. */
  readonly damaged?: readonly number[]
}

export interface SoftDeletedPositions {
  readonly groupId: string
  readonly isShare: boolean
  /** A negative offset stands for none. */
  readonly offsets: readonly { readonly partition: number; readonly offset: Offset }[]
}

export interface UndeletePreview {
  readonly ends: readonly Offset[]
  readonly expired: readonly PartitionRange[]
  readonly settings: Readonly<Record<string, string>>
  readonly groups: readonly SoftDeletedPositions[]
  readonly notes: readonly string[]
}

/** The report for each action. Only brokers ask for `sizes`, `copies` and `positions`. */
export interface UndeleteAnswers extends ReplacementAnswers {
  /** The last deletion comes first. */
  readonly list: readonly ListedSoftDeletedTopic[]
  readonly undelete: { readonly name: string; readonly topicId: Uuid; readonly notes: readonly string[] }
  /** Is refused whenever the undelete would be. */
  readonly preview: UndeletePreview
  readonly positions: readonly SoftDeletedPositions[]
  readonly purge: { readonly count: number }
  readonly sizes: Readonly<Record<Uuid, number>>
  readonly copies: CopiesReport
}

export function lastOfNameNote(count: number): string {
  return `this is the last of ${count} deleted topics of that name; 'moldau topic list --deleted' shows the others`
}
