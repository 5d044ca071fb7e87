// Converts a running classic group to a consumer group when the first member of the consumer protocol joins. Converts
// the group back when the last member of that protocol is gone. The tombstones of the old group and the records of the
// new group are written in one batch, and the members keep their partitions.
import { decodeAssignment } from '../../../protocol/cluster/consumer-protocol.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { type Context, Refusal } from '../assigned/context.ts'
import { MemberState, type TopicPartitions } from '../assigned/group.ts'
import { entriesOf, ownedOf, stepTowards } from '../assigned/ownership.ts'
import { renewSession } from '../assigned/sessions.ts'
import { type ClassicGroup, NO_ASSIGNMENT } from '../classic/group.ts'
import { orNull } from '../state/records.ts'
import { assignmentBytes, readMember, withIds } from './classic-bytes.ts'
import type { ConsumerState } from './state.ts'

const POLICY = 'group.consumer.migration.policy'
/** The size of a record without its strings. */
const RECORD_BYTES = 20

export function allows({ broker }: Context, direction: 'upgrade' | 'downgrade'): boolean {
  return ['bidirectional', direction].includes(broker.get(POLICY).toLowerCase())
}

export function upgrade(group: ConsumerState, context: Context, classic: ClassicGroup): void {
  const { broker, topics } = context
  const refused = (why: string): Refusal =>
    new Refusal(
      ErrorCode.GROUP_ID_NOT_FOUND,
      `the classic group ${group.groupId} cannot become a consumer group: ${why}`
    )
  if (!allows(context, 'upgrade')) throw refused(`${POLICY}=${broker.get(POLICY)}`)
  if (classic.protocolType !== 'consumer') throw refused(`its protocol type is ${classic.protocolType}`)
  if (classic.members.size > broker.get('group.consumer.max.size')) throw refused('it exceeds group.consumer.max.size')
  const epoch = Math.max(1, classic.generationId)
  group.head.set('', { epoch, metadataHash: 0n })
  const claims = new Map<string, TopicPartitions[]>()
  for (const [memberId, old] of classic.members) {
    const read = readMember(old, topics)
    const assignment =
      old.assignment.length === 0
        ? { assignedPartitions: [], userData: null }
        : orNull(() => decodeAssignment(old.assignment).assignment)
    if (!read || !assignment) throw refused(`the subscription or assignment of member ${memberId} cannot be read`)
    if (assignment.userData?.length) throw refused('its assignor adds user data to the assignments')
    group.members.set(memberId, read.member)
    give(group, memberId, withIds(assignment.assignedPartitions, topics))
    claims.set(memberId, read.owned)
    renewSession(group, context, memberId)
  }
  // During a cooperative rebalance, a member may still use partitions that are missing from every stored assignment
  // (KIP-429). So each member also gets the partitions that it claims to own.
  for (const [memberId, owned] of claims) give(group, memberId, [...group.heldBy(memberId), ...owned])
  group.targetHead.set('', { assignmentEpoch: epoch, assignmentTimestamp: 0 })
  group.bump('the classic group became a consumer group')
}

/** Assigns the `wanted` partitions to the member, except those that another member already has. */
function give(group: ConsumerState, memberId: string, wanted: readonly TopicPartitions[]): void {
  const { epoch, owners } = group
  const { reached } = stepTowards(new Map(), ownedOf(wanted, epoch), (id, each) => owners.isFreeFor(memberId, id, each))
  const assignedPartitions = entriesOf(reached, 'topicId')
  group.targets.set(memberId, { topicPartitions: assignedPartitions })
  group.currents.set(memberId, {
    memberEpoch: epoch,
    previousMemberEpoch: epoch,
    state: MemberState.STABLE,
    assignedPartitions,
    partitionsPendingRevocation: []
  })
}

/** Returns true if the group has become a classic group. */
export function downgradeIfDue(group: ConsumerState, context: Context): boolean {
  const { size } = group
  if (size === 0 || group.classicCount < size || group.tooLargeInEpoch === group.epoch) return false
  if (!allows(context, 'downgrade') || size > context.broker.get('group.max.size')) return false
  const [protocol = ''] = [...group.protocolCounts].find(([, count]) => count === size) ?? []
  const members = Array.from(group.members.all, ([memberId, member]) => ({
    memberId,
    groupInstanceId: member.instanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeout: member.rebalanceTimeoutMs,
    sessionTimeout: group.classicSessionMs(memberId) as number,
    subscription:
      member.classicMemberMetadata?.supportedProtocols.find(({ name }) => name === protocol)?.metadata ?? NO_ASSIGNMENT,
    assignment: assignmentBytes(member, group.heldBy(memberId), context.topics)
  }))
  // Do not downgrade if the batch might be too large: a failed append would also undo the removal of the member that
  // has left. Each member adds four items to the batch: three tombstones and its entry in the classic group record.
  const sizeOf = ({ memberId, clientId, subscription, assignment }: (typeof members)[number]): number =>
    4 * (RECORD_BYTES + Buffer.byteLength(group.groupId + memberId + clientId)) +
    subscription.length +
    assignment.length
  if (members.reduce((sum, each) => sum + sizeOf(each), 0) > context.broker.get('message.max.bytes') / 2) {
    group.tooLargeInEpoch = group.epoch
    return false
  }
  // The highest member epoch becomes the generation, so that members can commit offsets before they join again. The
  // generation is stored without a leader, so any coordinator that loads the generation begins a rebalance.
  const generation = [...group.currents.all.values()].reduce((most, each) => Math.max(most, each.memberEpoch), 1)
  const value = {
    protocolType: 'consumer',
    generation,
    protocol,
    leader: null,
    currentStateTimestamp: context.now.wallMs,
    members
  }
  context.records.push({ kind: 'group', group: group.groupId, value })
  group.erase()
  return true
}
