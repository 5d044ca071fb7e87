// The requests that commit and fetch the offsets of a group, as all types of groups see them.
import type { Offset, Uuid } from '../../../protocol/types.ts'

/** An OffsetCommit request from which unknown topics have been removed. Each topic has both its name and its id. */
export interface CommitRequest {
  readonly groupId: string
  readonly generationIdOrMemberEpoch: number
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** Only versions 2 to 4 contain this value. In other versions of the request, the value is -1. */
  readonly retentionTimeMs: number
  /** This field exists only in moldau: see protocol/messages/offset-commit.ts. */
  readonly removeMembers?: boolean
  readonly topics: readonly {
    readonly name: string
    readonly topicId: Uuid
    readonly partitions: readonly {
      readonly partitionIndex: number
      readonly committedOffset: Offset
      readonly committedLeaderEpoch: number
      readonly committedMetadata: string | null
    }[]
  }[]
}

export interface FetchRequest {
  readonly groupId: string
  /** Null means all topics for which the group has offsets. */
  readonly topics:
    | readonly { readonly name: string; readonly topicId: Uuid; readonly partitionIndexes: readonly number[] }[]
    | null
  readonly requireStable: boolean
  /** Only members of consumer and streams groups send a member id and a member epoch. */
  readonly memberId?: string | null
  readonly memberEpoch?: number
}

/** Whether the request comes from outside the group, which means that the request names no member. */
export function isFromOutside({ generationIdOrMemberEpoch, memberId, groupInstanceId }: CommitRequest): boolean {
  return generationIdOrMemberEpoch < 0 && memberId === '' && groupInstanceId === null
}
