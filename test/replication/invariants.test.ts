// The assertions of replication/. Each one fails for a state that only a bug can produce, and none fails for any
// sequence of inputs, however wrong the other nodes or the disk are.
import * as fc from 'fast-check'
import { test } from 'tap'
import { ErrorCode } from '../../protocol/errors.ts'
import { ZERO_UUID } from '../../protocol/types.ts'
import * as election from '../../replication/controller/partitions/election.ts'
import * as followers from '../../replication/follower.ts'
import * as leaders from '../../replication/leader.ts'
import { type Partition, RECOVERED, RECOVERING } from '../../replication/metadata/partition.ts'
import { type Before, checkInvariants } from '../../replication/quorum/invariants.ts'
import type { Quorum, Role } from '../../replication/quorum/state.ts'
import type { Input } from '../../replication/quorum/step.ts'
import { dynamicVoters, voterOf } from '../../replication/quorum/voters.ts'
import { fetched, leaderOf } from './leader-fixture.ts'
import { Node } from './quorum/driver.ts'

/** The message of the assertion that fails, or null. */
function failureOf(check: () => unknown): string | null {
  try {
    check()
    return null
  } catch (error) {
    return (error as Error).message
  }
}

/** Makes the high watermark decrease in the next step, as a bug would. */
function sinkHighWatermark(state: { highWatermark: number }): void {
  let value = state.highWatermark
  Object.defineProperty(state, 'highWatermark', { get: () => value--, set: () => {} })
}

test('each assertion of the leader fails for the state that it describes', async t => {
  /** The leader has committed offset 5, after 4. Follower 2 is in sync, and follower 3 has fetched up to offset 3. */
  const failure = (changes: Partial<leaders.Leader>, proposalBefore: leaders.Leader['proposal'] = null) => {
    const leader = leaderOf([1, 2, 3], { isr: [1, 2], end: 9, highWatermark: 4 })
    leaders.step(leader, fetched(3, 3))
    leaders.step(leader, fetched(2, 5))
    return failureOf(() => leaders.checkInvariants({ ...leader, ...changes }, 4, 7, proposalBefore))
  }
  const joining = { isr: [1, 2, 3] }
  t.equal(failure({}), null)
  t.equal(failure({ highWatermark: 3 }), 'the high watermark never decreases')
  t.equal(failure({ partitionEpoch: 6 }), 'the partition epoch never decreases')
  t.equal(failure({ syncedEndOffset: 4 }), 'the leader has synced what it commits')
  t.equal(failure({ minInsyncReplicas: 3 }), 'nothing is committed below min.insync.replicas')
  t.equal(failure({ highWatermark: 6 }), 'in-sync followers have synced what is committed')
  t.equal(failure({ proposal: joining }, joining), 'in-sync followers have synced what is committed')
  t.equal(failure({ proposal: { isr: [1] } }, joining), 'at most one proposal is in flight')
  t.equal(failure({ proposal: { isr: [2] } }), 'a leader never proposes to remove itself')
  t.equal(
    failure({ proposal: joining, highWatermark: 4 }),
    'a follower joins the in-sync set with all committed records'
  )
})

const LOG = { logStartOffset: 2, logEndOffset: 9, syncedEndOffset: 9, lastEpoch: 3 }
const followerOf = (log = LOG, highWatermark = 4) =>
  followers.follow({ leaderId: 1, leaderEpoch: 5, log, highWatermark })

test('each assertion of the follower fails for the state that it describes', async t => {
  const synced: followers.Input = { kind: 'synced', syncedEndOffset: 9 }
  const located: followers.Input = { kind: 'located', startOffset: 0, endOffset: 3 }
  const failure = (
    changes: Partial<followers.Follower>,
    effects: followers.Effect[] = [],
    input = synced as followers.Input
  ) =>
    failureOf(() =>
      followers.checkInvariants({ ...followerOf(), leaderHighWatermark: 6, ...changes }, 4, input, effects)
    )
  t.equal(failure({ highWatermark: 6 }), null)
  t.equal(failure({ highWatermark: 3 }), 'only a truncation lowers the high watermark')
  t.equal(failure({ highWatermark: 10 }), 'the high watermark stays within the log')
  t.equal(failure({ highWatermark: 7 }), 'a follower commits only what its leader has committed')
  t.equal(failure({}, [{ kind: 'append' }]), 'no fetch is sent during an append')
  t.equal(failure({}, [{ kind: 'advance-log-start', to: 5 }]), 'the log start offset passes only committed records')
  t.equal(failure({}, [{ kind: 'truncate', to: 4 }]), "a log is truncated only where it differs from the leader's")
  t.equal(failure({}, [{ kind: 'truncate', to: 3 }], located), null, 'an unclean election removes committed records')
  for (const to of [-1, 10])
    t.equal(failure({}, [{ kind: 'truncate', to }], located), 'a truncation ends within the log')
  t.equal(failure({}, [{ kind: 'restart', at: 9 }]), 'a log is emptied only if the leader has deleted all its records')
})

/** Node 1 of three voters, as the leader of an epoch that begins at offset 4. Offset 6 is committed. */
function quorumLeader(): Node {
  const node = new Node(3, {}, 4, 1)
  node.tick()
  node.answered(3, true)
  node.answered(2, true)
  node.answered(2, true)
  node.take({ kind: 'appended', logEndOffset: 9, lastEpoch: node.quorum.epoch })
  node.take({ kind: 'synced', syncedEndOffset: 9 })
  node.take({ kind: 'fetched', by: 2, directoryId: ZERO_UUID, from: 6, highWatermark: -1 })
  return node
}

const quorumFailure = ({ quorum }: Node, changes: Partial<Quorum>, before: Partial<Before> = {}) =>
  failureOf(() => checkInvariants({ ...quorum, ...changes }, { ...quorum, ...before }))

test('each assertion of a voter fails for the state that it describes', async t => {
  const node = new Node(3, {}, 4, 1)
  node.grants(2, 2, false, 4, 1)
  node.begun(2, 2)
  node.take({ kind: 'fetch-answered', from: 2, epoch: 2, highWatermark: 6 })
  t.equal(quorumFailure(node, {}, { votedId: -1, highWatermark: -1 }), null)
  t.equal(quorumFailure(node, { epoch: 1 }), 'the epoch never decreases')
  t.equal(quorumFailure(node, { highWatermark: 3 }), 'the high watermark never decreases')
  t.equal(quorumFailure(node, { epoch: 3 }), 'an epoch is stored before its use')
  t.equal(quorumFailure(node, { highWatermark: 7 }), 'a follower commits only what its leader has committed')
  t.equal(quorumFailure(node, { highWatermark: 5 }), 'a follower has synced what it commits')
  t.equal(quorumFailure(node, { votedId: 3 }), 'a node votes once in an epoch')
  t.equal(
    quorumFailure(node, { isFresh: true }, { epoch: 1 }),
    'a node that started with an empty directory does not vote'
  )
  t.equal(quorumFailure(node, { votedId: 3 }, { votedId: -1 }), 'a vote is stored before it is sent')
})

test("each assertion of the quorum's leader fails for the state that it describes", async t => {
  const node = quorumLeader()
  const role = node.quorum.role as Role & { kind: 'leader' }
  const unknown = { highWatermark: -1 }
  t.equal(quorumFailure(node, {}, unknown), null)
  t.equal(quorumFailure(node, { leaderId: 2 }), 'a leader knows no other leader of its epoch')
  t.equal(quorumFailure(node, {}, { role: { kind: 'absent' } }), 'a process leads only an epoch that it has begun')
  t.equal(
    quorumFailure(node, { role: { ...role, grantingVoters: [1] } }, { epoch: 0 }),
    'a leader has the votes of a majority'
  )
  t.equal(
    quorumFailure(node, { highWatermark: 4 }, unknown),
    "the first commit of a leader includes a record of the leader's epoch"
  )
  t.equal(quorumFailure(node, { highWatermark: 7 }), 'a majority has synced what is committed')
  t.equal(quorumFailure(node, { syncedEndOffset: 5 }, unknown), 'a majority has synced what is committed')
})

const PARTITION = election.newPartition([1, 2, 3, 4], [1, 2], [])
const CLUSTER: election.ClusterFacts = { mayLead: id => id !== 4, minIsr: 2, elrEnabled: true, directoryOf: null }

test('each assertion of a partition change fails for the change that it describes', async t => {
  const failure = (change: election.PartitionChange, desired: election.DesiredChange = {}) =>
    failureOf(() => election.checkInvariants(PARTITION, desired, change, CLUSTER))
  const unclean = { leader: 3, isr: [3], leaderRecoveryState: RECOVERING }
  t.equal(failure({ leader: 2 }), null)
  t.equal(failure(unclean, { election: 'unclean' }), null)
  t.equal(failure({ eligibleLeaderReplicas: [2] }), 'no replica is both in sync and an eligible leader replica')
  t.equal(
    failure({ isr: [1], eligibleLeaderReplicas: [2] }, { uncleanReplicas: [2] }),
    'a replica that may have lost records is not eligible'
  )
  t.equal(failure({ replicas: [1, 2, 3] }), 'the removal of a replica raises the leader epoch')
  t.equal(failure({ leader: 4 }), 'a new leader is live')
  t.equal(failure({ leader: 3 }), 'a new leader is in the in-sync set')
  t.equal(failure(unclean), 'a replica that is not in sync leads only after a comparison of the logs')
  t.equal(failure({ ...unclean, replicas: [3] }), 'an unclean election is allowed, or elects the last known leader')
  for (const wrong of [{ isr: [1, 3] }, { leaderRecoveryState: RECOVERED }]) {
    t.equal(
      failure({ ...unclean, ...wrong }, { election: 'unclean' }),
      'after an unclean election the leader is recovering, and alone in sync'
    )
  }
})

test('a desired in-sync set does not make the election of a chosen replica clean', async t => {
  const change = election.changePartition({ ...PARTITION, isr: [], elr: [] }, { isr: [1], chosen: 3 }, CLUSTER)
  t.strictSame([change?.leader, change?.isr, change?.leaderRecoveryState], [3, [3], RECOVERING])
})

test('every step and every partition change is checked', async t => {
  const leader = leaderOf([1, 2])
  const follower = followerOf()
  const node = quorumLeader()
  for (const state of [leader, follower, node.quorum]) sinkHighWatermark(state)
  t.throws(() => leaders.step(leader, { kind: 'ticked', nowMs: 1 }), /never decreases/)
  t.throws(() => followers.step(follower, { kind: 'not-located' }), /only a truncation/)
  t.throws(() => node.take({ kind: 'ticked' }), /never decreases/)
  let calls = 0
  const cluster = { ...CLUSTER, mayLead: () => calls++ === 0 }
  t.throws(() => election.changePartition(PARTITION, { isr: [2] }, cluster), /a new leader is live/)
})

// All numbers come from one small range, so that unrelated epochs, offsets and ids are often equal.
const number = fc.integer({ min: -1, max: 5 })
const id = fc.integer({ min: -1, max: 3 })
const ids = fc.array(id, { maxLength: 4 })
const flag = fc.boolean()
const RUNS = { numRuns: Number(process.env.INVARIANT_RUNS ?? 200) }
const sequenceOf = <T>(item: fc.Arbitrary<T>) => fc.array(item, { maxLength: 60, size: 'max' })

/** An object with the fields of all kinds of input. A step reads only the fields of the input's kind. */
function inputOf<T extends { kind: string }>(kinds: T['kind'][], fields: Record<string, fc.Arbitrary<unknown>>) {
  return fc.record({ ...fields, kind: fc.constantFrom(...kinds) }) as fc.Arbitrary<unknown> as fc.Arbitrary<T>
}

const numbers = (names: string) => Object.fromEntries(names.split(' ').map(name => [name, number]))

test('no input makes an assertion of the leader fail', async t => {
  const input = inputOf<leaders.Input>(
    ['appended', 'synced', 'fetched', 'fetched', 'ticked', 'isr-decided', 'isr-answered', 'isr-refused', 'configured'],
    {
      ...numbers('logEndOffset syncedEndOffset from logStartOffset minInsyncReplicas replicaLagTimeMaxMs'),
      by: id,
      isr: ids,
      replicas: fc.option(ids, { nil: undefined }),
      takesRecords: flag,
      isRecovering: flag,
      partitionEpoch: number.map(n => n + 5),
      proposedAt: number.map(n => n + 5),
      nowMs: fc.nat(1000),
      brokerEpoch: fc.constantFrom(-1, -1, 12, 13)
    }
  )
  const start = fc.record({ isr: ids, highWatermark: number, end: number })
  const property = fc.property(start, sequenceOf(input), (options, inputs) => {
    const leader = leaderOf([1, 2, 3], options)
    for (const each of inputs) leaders.step(leader, each)
  })
  await t.resolves(fc.assert(property, RUNS))
})

test('no input makes an assertion of the follower fail', async t => {
  const log = fc.record({ logStartOffset: number, logEndOffset: number, syncedEndOffset: number, lastEpoch: number })
  const input = inputOf<followers.Input>(
    ['answered', 'answered', 'appended', 'refused', 'synced', 'cut', 'located', 'not-located'],
    {
      ...numbers('highWatermark logStartOffset baseOffset syncedEndOffset startOffset endOffset'),
      log,
      hasRecords: flag,
      errorCode: fc.constantFrom(0, 0, ErrorCode.OFFSET_OUT_OF_RANGE, 6),
      divergingEpoch: fc.option(fc.record({ epoch: number, endOffset: number }), { freq: 2 }),
      ownEnd: fc.option(fc.record({ leaderEpoch: number, endOffset: number }))
    }
  )
  const property = fc.property(log, number, sequenceOf(input), (first, highWatermark, inputs) => {
    const follower = followerOf(first, highWatermark)
    for (const each of inputs) {
      const position = followers.fetchPositionOf(follower)
      if (each.kind !== 'answered') followers.step(follower, each)
      else if (position !== null) followers.step(follower, { ...each, position: position })
    }
  })
  await t.resolves(fc.assert(property, RUNS))
})

test('no input and no stored vote makes an assertion of the quorum fail', async t => {
  const directory = fc.constantFrom(ZERO_UUID, ZERO_UUID, 'other')
  const voterIds = fc.uniqueArray(fc.integer({ min: 1, max: 4 }), { minLength: 1 })
  const voters = voterIds.map(list => list.map(each => voterOf(each, ZERO_UUID, [])))
  const input = inputOf<Input>(
    [
      ...(['ticked', 'ticked', 'vote-answered', 'vote-answered', 'vote-answered', 'fetched', 'fetched'] as const),
      ...(['vote-requested', 'begin-requested', 'begin-answered', 'end-requested', 'leader-told', 'hinted'] as const),
      ...(['fetch-answered', 'appended', 'synced', 'truncated', 'voters-read', 'stalled'] as const)
    ],
    {
      ...numbers('token lastOffset lastOffsetEpoch highWatermark logEndOffset lastEpoch syncedEndOffset forMs from'),
      epoch: fc.constantFrom(-1, 0, 0, 0, 0, 1),
      candidateId: id,
      leaderId: id,
      by: id,
      preferredSuccessors: ids,
      isPreVote: flag,
      isGranted: flag,
      directoryId: directory,
      candidateDirectoryId: directory,
      voterDirectoryId: directory,
      voterSet: fc
        .tuple(voters, voters, number)
        .map(([set, previous, end]) => ({ ...dynamicVoters(set, end), previous }))
    }
  )
  const stored = fc.record({ leaderEpoch: number, leaderId: id, votedId: id, votedDirectoryId: directory })
  const start = fc.record({ stored: fc.option(stored, { freq: 2 }), isFormatted: flag })
  const voterCount = fc.integer({ min: 1, max: 3 })
  const property = fc.property(
    voterCount,
    start,
    number,
    number,
    sequenceOf(input),
    (count, options, end, last, inputs) => {
      const node = new Node(count, options, end, last)
      for (const each of inputs) {
        // An input's epoch is drawn relative to the node's epoch, so that few inputs are ignored as stale.
        const epoch = node.quorum.epoch + (each as { epoch: number }).epoch
        if (each.kind === 'ticked') node.tick()
        else if (each.kind === 'vote-answered') node.answered(each.from, each.isGranted, each.leaderId, epoch)
        else node.take({ ...each, epoch } as Input)
      }
      node.take({ kind: 'stopping' })
      node.take({ kind: 'failed' })
    }
  )
  await t.resolves(fc.assert(property, RUNS))
})

test('no partition and no desired change makes an assertion of a partition change fail', async t => {
  const lists = { isr: ids, replicas: ids, addingReplicas: ids, removingReplicas: ids }
  const leaderRecoveryState = fc.constantFrom(RECOVERED, RECOVERING)
  const partition = fc.record({ ...lists, leaderRecoveryState, leader: id, elr: ids, lastKnownElr: ids })
  const elections = fc.constantFrom<election.Election>('preferred', 'online', 'unclean')
  const desired = fc.record(
    { ...lists, leaderRecoveryState, uncleanReplicas: ids, emptyReplicas: ids, election: elections, chosen: id },
    { requiredKeys: [] }
  )
  const property = fc.property(partition, desired, ids, number, flag, (fields, change, live, minIsr, elrEnabled) => {
    const before: Partition = { ...PARTITION, ...fields }
    election.changePartition(before, change, {
      mayLead: each => live.includes(each),
      minIsr,
      elrEnabled,
      directoryOf: null
    })
  })
  await t.resolves(fc.assert(property, { numRuns: 10 * RUNS.numRuns }))
})
