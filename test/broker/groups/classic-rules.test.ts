// Rules of classic groups that need no coordinator: the choice of the protocol, subscriptions, and transactional commits.
import { test } from 'tap'
import { addMember, type ClassicGroup, createGroup, selectProtocol } from '../../../broker/groups/classic/group.ts'
import { subscribedTopicsOf } from '../../../broker/groups/classic/subscription.ts'
import { checkTransactionalCommit } from '../../../broker/groups/offsets.ts'
import { encodeSubscription } from '../../../protocol/cluster/consumer-protocol.ts'
import { ErrorCode } from '../../../protocol/errors.ts'

const EMPTY = Buffer.alloc(0)

/** A group in generation 3. The first member is the leader. */
function groupOf(protocolsByMember: Record<string, string[]>): ClassicGroup {
  const group = createGroup('g', 0)
  for (const [memberId, names] of Object.entries(protocolsByMember)) {
    addMember(group, {
      memberId,
      groupInstanceId: null,
      clientId: 'client',
      clientHost: '/127.0.0.1',
      rebalanceTimeoutMs: 1000,
      sessionTimeoutMs: 1000,
      protocolType: 'consumer',
      protocols: names.map(name => ({ name, metadata: EMPTY })),
      assignment: EMPTY,
      isNew: false,
      join: null,
      sync: null,
      deadlineMs: 1000
    })
  }
  group.generationId = 3
  return group
}

test("the protocol with the most votes wins, and a tie goes to the leader's first choice", async t => {
  const tied = { a: ['range', 'sticky'], b: ['sticky', 'range'] }
  t.equal(selectProtocol(groupOf(tied)), 'range')
  t.equal(selectProtocol(groupOf({ ...tied, c: ['sticky', 'range'] })), 'sticky')
})

test('all topics of a subscription are found', async t => {
  const topics = ['orders', 'payments', 'a']
  t.strictSame(subscribedTopicsOf(encodeSubscription(1, { topics, ownedPartitions: [] })), topics)
})

test('a commit in a transaction needs a current member and generation, but may be sent during a rebalance', async t => {
  const group = groupOf({ a: ['range'] })
  group.state = 'CompletingRebalance'
  const errorOf = (memberId: string, generationIdOrMemberEpoch: number): number => {
    const request = { groupId: 'g', memberId, generationIdOrMemberEpoch, groupInstanceId: null }
    return checkTransactionalCommit(group, { ...request, retentionTimeMs: -1, topics: [] }, 3, false)
  }
  t.equal(errorOf('a', 3), ErrorCode.NONE)
  t.equal(errorOf('a', 2), ErrorCode.ILLEGAL_GENERATION)
  t.equal(errorOf('b', 3), ErrorCode.UNKNOWN_MEMBER_ID)
})
