// What a member needs of a group protocol. ../protocols/ has the classic one and that of KIP-848.

import type { TopicPartitions } from 'kafkajs'
import { describeGroups } from '../../../../protocol/messages/describe-groups.ts'
import { HANDLER_ERROR_CHARACTERS, HANDLER_FAILURES_MAX } from '../../../../protocol/messages/handler-failures.ts'
import type { Connection } from '../../../cluster/connection.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { errorText } from '../../../cluster/error-text.ts'
import type { Failure } from '../../errors.ts'
import { means } from '../../errors.ts'
import type { MemberIdentity } from '../../siblings.ts'
import type { AssignedPartition } from './assigned-partition.ts'
import type { Shapes } from './subscription.ts'

export interface Membership {
  /** Undefined if the member has to try again. */
  join(): Promise<Session | undefined>
  /** The first error of the latest join. Its retries often get only REBALANCE_IN_PROGRESS. */
  readonly failure: Failure | undefined
  /** If this fails, the coordinator removes the member after its session timeout. With `keepsPartitions`, those of a
   *  static member stay reserved until then. */
  leave(keepsPartitions: boolean): Promise<void>
}

export interface Timing {
  readonly heartbeatInterval: number
  readonly idleHeartbeatInterval: number
  readonly sessionTimeout: number
}

export interface Report {
  readonly partitions: readonly AssignedPartition[]
  /** True if the member wants no partitions, and stays only for its running handlers. */
  readonly isLeaving: boolean
  /** How long moldau may hold the response while it has no news. */
  readonly maxWaitMs: number
}

/** The membership from one join to the next. With KIP-848, each heartbeat can change it. */
export interface Session {
  readonly member: MemberIdentity
  readonly leaderId: string
  readonly groupProtocol: string
  /** The partitions that the member is to have. */
  readonly assignment: readonly (TopicPartitions & { readonly topicId?: string | undefined })[]
  /** The topics that the assignment is based on. */
  readonly shapes: Shapes
  /** False if the retention of an offset counts from its commit, even while the group reads its partition. */
  readonly keepsOffsets: boolean
  readonly timing: Timing
  /** One attempt. Returns moldau's version of the metadata, or -1. */
  heartbeat(connection: Connection, report: Report): Promise<number>
}

/** For the heartbeat, so that moldau's commands can name the record and its error. */
export function failuresIn(partitions: readonly AssignedPartition[]) {
  const failing = partitions.filter(each => each.failure !== undefined).slice(0, HANDLER_FAILURES_MAX)
  return failing.map(({ topic, partition, failure }) => {
    const { offset, attempts, error } = failure!
    return { topic, partition, offset, attempts, error: errorText(error).slice(0, HANDLER_ERROR_CHARACTERS) }
  })
}

/** True if the error, or its cause, says that the member's generation is over. */
export function requiresRejoin(error: unknown): boolean {
  const failure = error as Failure | undefined
  return [failure, failure?.cause as Failure | undefined].some(each => means(each, 'rejoin'))
}

/** Lists nobody unless the group is a classic one. */
export function describeMembers(coordinator: Coordinator, groupId: string) {
  return coordinator.ask(async connection => {
    const { groups } = await connection.send(describeGroups, { groups: [groupId] }, { upTo: 5 })
    coordinator.check(groups[0]!.errorCode)
    return groups[0]!.members
  })
}
