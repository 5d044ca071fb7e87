// What ShareFetch and ShareAcknowledge have in common: the member, its acknowledgements, and the list of partitions in
// the response, with the new leader of each partition that has moved.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { type Outcome, refused } from '../../../replication/controller/decision.ts'
import type { TopicRefusal } from '../../fetch/read.ts'
import { MEMBER_ID_MAX } from '../../groups/share/heartbeat.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { CLOSING_EPOCH, type Member, type PartitionId, partitionKey, type Session } from '../../shares/sessions.ts'
import { shareVersion } from '../../shares/settings.ts'
import { SharePartition } from '../../shares/share-partition.ts'
import { type AcknowledgementBatch, formFault } from '../../shares/window/acknowledge.ts'
import { endpointOf } from '../base/endpoints.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that the two handlers use. */
export type Needs = Pick<
  Services,
  'nodeId' | 'config' | 'clock' | 'hostGateway' | 'metadata' | 'partitions' | 'measures' | 'shares'
>

type Request = RequestOf<typeof shareAcknowledge>
type Locate = (id: PartitionId) => SharePartition | Outcome
export type Acknowledged = PartitionId & Outcome

/** The longest string that a coordinator record can store. */
const GROUP_ID_LENGTH_MAX = 32_767

export function memberOf({ groupId, memberId }: Request, services: Needs): Member | Outcome {
  if (shareVersion(services) === 0) {
    return refused(ErrorCode.UNSUPPORTED_VERSION, 'share groups need the feature share.version at level 1 or higher')
  }
  if (!groupId || groupId.length > GROUP_ID_LENGTH_MAX) {
    return refused(ErrorCode.INVALID_REQUEST, `the group id must have 1 to ${GROUP_ID_LENGTH_MAX} characters`)
  }
  if (!memberId || memberId.length > MEMBER_ID_MAX) {
    return refused(ErrorCode.INVALID_REQUEST, `the member id must have 1 to ${MEMBER_ID_MAX} characters`)
  }
  return { groupId, memberId }
}

export function locator({ groupId }: Member, services: Needs, topicRefusal: TopicRefusal | undefined): Locate {
  return ({ topicId, partitionIndex }) => {
    const { errorCode, partition, topic } = services.partitions.locate(null, topicId, partitionIndex)
    const denial = topicRefusal?.(errorCode === ErrorCode.UNKNOWN_TOPIC_ID ? null : topic)
    if (denial || partition === null) return refused(denial || errorCode)
    return services.shares.partitions.open(groupId, partition)
  }
}

/** Applies the acknowledgements of a request, and then closes the session if the request asks for that. Returns the
 *  result for each partition that has acknowledgements. */
export function acknowledgeAll(
  request: Request,
  session: Session,
  locate: Locate,
  { shares }: Needs
): Promise<Acknowledged>[] {
  const byPartition = new Map<string, PartitionId & { batches: AcknowledgementBatch[] }>()
  for (const { topicId, partitions } of request.topics) {
    for (const { partitionIndex, acknowledgementBatches } of partitions) {
      if (acknowledgementBatches.length === 0) continue
      const key = partitionKey(topicId, partitionIndex)
      const entry = byPartition.get(key) ?? { topicId, partitionIndex, batches: [] }
      for (const batch of acknowledgementBatches) entry.batches.push(batch)
      byPartition.set(key, entry)
    }
  }
  const results = [...byPartition.values()].map(async ({ topicId, partitionIndex, batches }) => {
    const fault = formFault(batches, request.isRenewAck)
    const found = fault === null ? locate({ topicId, partitionIndex }) : refused(ErrorCode.INVALID_REQUEST, fault)
    const { errorCode, errorMessage } =
      found instanceof SharePartition ? await found.acknowledge({ memberId: session.memberId, batches }) : found
    return { topicId, partitionIndex, errorCode, errorMessage }
  })
  if (request.shareSessionEpoch === CLOSING_EPOCH) shares.sessions.close(session)
  return results
}

interface Listed extends PartitionId {
  readonly errorCode: number
  readonly acknowledgeErrorCode?: number
  currentLeader?: { readonly leaderId: number; readonly leaderEpoch: number }
}

export function responseOf<P extends Listed>(
  listed: Iterable<P>,
  { groupId }: Member,
  context: RequestContext,
  services: Needs
) {
  const topics = new Map<Uuid, { topicId: Uuid; partitions: P[] }>()
  const leaders = new Set<number>()
  for (const each of listed) {
    const { topicId, partitionIndex, errorCode, acknowledgeErrorCode } = each
    const hasMoved =
      errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || acknowledgeErrorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (hasMoved) {
      each.currentLeader = services.partitions.locate(null, topicId, partitionIndex)
      if (each.currentLeader.leaderId >= 0) leaders.add(each.currentLeader.leaderId)
    }
    const topic = topics.get(topicId) ?? { topicId, partitions: [] }
    topic.partitions.push(each)
    topics.set(topicId, topic)
  }
  return {
    acquisitionLockTimeoutMs: services.shares.partitions.settingsOf(groupId).lockMs,
    responses: [...topics.values()],
    nodeEndpoints: [...leaders].flatMap(id => endpointOf(id, context, services) ?? [])
  }
}
