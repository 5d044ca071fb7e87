// Whether a transaction may still send offsets for partitions that a member has given up. It may not, unless the
// application has stopped the consumer and nobody has taken over: a job can read, disconnect, and then write its results.
// These claims outlast their consumer, so they must not refer to its settings or its cluster, which hold its handlers.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import type { Requests } from '../../../cluster/requests.ts'
import { describeGroups } from '../../admin/groups.ts'
import { errorOf } from '../../errors.ts'
import type { Claim, MemberIdentity, Offsets, Siblings } from '../../siblings.ts'

const UNUSED = { isHandling: false, epochBefore: () => -1 }

export function releasedClaim(member: MemberIdentity): Claim {
  return { ...UNUSED, member, isReleased: true, withCurrentEpoch: request => request() }
}

/** The offsets are sent without a member, and checked afterwards: a later member waits for the transaction. */
export function stoppedClaim(siblings: Siblings, stopped: MemberIdentity): Claim {
  const { groupId } = stopped
  // Copied at the first use, because the client's table also gets the offsets of transactions that are aborted later.
  let copy: Offsets | undefined
  const known = (): Offsets => {
    // Older versions of Jest have no structuredClone.
    copy ??= Object.fromEntries(
      Object.entries(siblings.offsetsOf(groupId)).map(([topic, offsets]) => [topic, { ...offsets }])
    )
    return copy
  }
  return {
    ...UNUSED,
    noteCommitted({ topic, partition }, offset) {
      copy = { ...known(), [topic]: { ...known()[topic], [partition]: offset } }
    },
    member: { groupId, memberId: '', groupGenerationId: -1 },
    get isReleased() {
      return siblings.consumersOf(groupId).length > 0
    },
    async withCurrentEpoch(request, sender) {
      await request()
      if (await sender.withOwnConnections(requests => hasSuccessor(requests, stopped, known())))
        throw errorOf(ErrorCode.ILLEGAL_GENERATION)
    }
  }
}

/** True if the group has another member, or one has committed beyond the offsets that this client knows. */
async function hasSuccessor(
  requests: Requests,
  { groupId, memberId }: MemberIdentity,
  known: Offsets
): Promise<boolean> {
  const { groups } = await describeGroups(requests, [groupId])
  if (groups[0]!.members.some(each => each.memberId !== memberId)) return true
  const topics = Object.entries(known).map(([name, offsets]) => ({
    name,
    partitionIndexes: Object.keys(offsets).map(Number)
  }))
  const request = { groupId, topics }
  const stored = await requests.toCoordinator(groupId, offsetFetch, request, each => each.errorCode, { upTo: 7 })
  if (stored.errorCode !== ErrorCode.NONE) throw errorOf(stored.errorCode)
  return stored.topics.some(({ name, partitions }) =>
    partitions.some(each => each.committedOffset > Number(known[name]?.[each.partitionIndex]))
  )
}
