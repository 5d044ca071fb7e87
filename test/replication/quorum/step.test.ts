// Tests the rules of the quorum one by one: which answers and requests each role sends, how long it waits, and what it
// has to store first.

import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import {
  createQuorum,
  type Effect,
  highWatermarkForFetch,
  type Input,
  nextDeadlineMs,
  step
} from '../../../replication/quorum/step.ts'
import { advance, kinds, NO_DIRECTORIES, Node, optionsOf, store, timeouts } from './driver.ts'

/** Creates a leader. Its log contains `logEndOffset` records of earlier epochs, and the LeaderChange record of its own
 *  epoch. */
function leading(logEndOffset: number, voters = 3): Node {
  const node = new Node(voters, {}, logEndOffset, logEndOffset > 0 ? 4 : 0)
  node.tick()
  for (let id = 2; id <= voters && node.role === 'prospective'; id++) node.answered(id, true)
  for (let id = 2; id <= voters && node.role === 'candidate'; id++) node.answered(id, true)
  node.take({ kind: 'appended', logEndOffset: logEndOffset + 1, lastEpoch: node.quorum.epoch })
  return node
}

function following(leaderId = 2, epoch = 5): Node {
  const node = new Node(3, {}, 10, 4)
  node.begun(leaderId, epoch)
  return node
}

test('after each start a single voter stores a new epoch, and then leads in that epoch', async t => {
  const stored = { leaderEpoch: 6, leaderId: 1, votedId: -1, votedDirectoryId: ZERO_UUID }
  const node = new Node(1, { stored, isFormatted: false }, 40, 6)
  t.strictSame(node.started, [store(7, 1, -1), { kind: 'lead', epoch: 7, grantingVoters: [1] }])
  t.equal(nextDeadlineMs(node.quorum), Infinity)
  t.strictSame(node.take({ kind: 'appended', logEndOffset: 41, lastEpoch: 7 }), [])
  t.strictSame(
    node.take({ kind: 'synced', syncedEndOffset: 40 }),
    [],
    'records of earlier epochs are committed only with one of this epoch'
  )
  t.strictSame(node.take({ kind: 'synced', syncedEndOffset: 41 }), [advance(41)])
  t.strictSame(new Node(1, { isFormatted: false }).started[0], store(1, 1, -1), 'the first epoch is 1')
  t.strictSame(new Node(1, {}, 9, 8).started[0], store(9, 1, -1), 'the new epoch is above those of the log')
})

test('a node requests pre-votes in the old epoch, and stores the next epoch before it requests votes', async t => {
  const node = new Node(3, { stored: { leaderEpoch: 4, leaderId: -1, votedId: 3, votedDirectoryId: ZERO_UUID } }, 10, 4)
  t.strictSame(node.started, [{ kind: 'unattached', epoch: 4 }])
  const sends = (epoch: number, isPreVote: boolean): Effect[] =>
    [2, 3].map(to => ({ kind: 'send-vote', to, epoch, lastOffset: 10, lastOffsetEpoch: 4, isPreVote }))
  t.strictSame(node.tick(), sends(4, true))
  t.equal(node.quorum.votedId, 3, 'a request for pre-votes leaves the stored vote unchanged')
  t.strictSame(node.answered(3, true), [], 'a restarted voter waits for all others')
  t.strictSame(node.answered(2, true), [store(5, -1, 1), { kind: 'unattached', epoch: 5 }, ...sends(5, false)])
  const late: Input = {
    kind: 'vote-answered',
    from: 3,
    requestEpoch: 4,
    isPreVote: true,
    epoch: 5,
    leaderId: -1,
    isGranted: true
  }
  t.strictSame(node.take(late), [], 'a granted pre-vote does not count as a vote')
  t.strictSame(node.take({ ...late, isPreVote: false }), [], 'a vote in an earlier epoch does not count')
  t.strictSame(
    node.take({ ...late, from: 9, requestEpoch: 5, isPreVote: false }),
    [],
    'the vote of a node that is not a voter does not count'
  )
  t.strictSame(node.take({ ...late, requestEpoch: 5 }), [], 'a pre-vote does not count in the epoch of the election')
  t.strictSame(node.answered(3, true), [
    store(5, 1, -1),
    { kind: 'lead', epoch: 5, grantingVoters: [1, 3] },
    { kind: 'send-begin', to: 2, epoch: 5 },
    { kind: 'send-begin', to: 3, epoch: 5 }
  ])
  t.strictSame(node.answered(2, true), [], 'a later vote changes nothing')
})

test('a voter grants only one vote in an epoch, and stores the vote before it responds', async t => {
  const node = new Node(3, {}, 10, 4)
  const response = { kind: 'response', errorCode: 0, epoch: 5, leaderId: -1 } as const
  const [first, second, third] = node.asked(2, 5, false, 10, 4)
  t.strictSame([first, second], [store(5, -1, 2), { kind: 'unattached', epoch: 5 }])
  t.strictSame(third, { ...response, token: 0, isGranted: true })
  t.strictSame(node.asked(3, 5, false, 99, 4), [{ ...response, token: 1, isGranted: false }])
  t.strictSame(
    node.asked(2, 5, false, 10, 4),
    [{ ...response, token: 2, isGranted: true }],
    'a repeated request gets the same response'
  )
  const restarted = new Node(
    3,
    { stored: { leaderEpoch: 5, leaderId: -1, votedId: 2, votedDirectoryId: ZERO_UUID } },
    10,
    4
  )
  t.notOk(restarted.grants(3, 5, false, 99, 4), 'the vote is remembered after a restart')
  t.ok(restarted.grants(3, 6, false, 99, 4))
})

test('a voter refuses candidates with a shorter log, and all candidates in an epoch that has a leader', async t => {
  const node = new Node(3, {}, 10, 4)
  t.notOk(node.grants(2, 5, false, 9, 4))
  t.notOk(node.grants(2, 5, false, 99, 3))
  t.ok(node.grants(2, 5, false, 1, 4) === false && node.grants(3, 5, false, 1, 5) === false)
  t.equal(node.quorum.epoch, 5, 'the higher epoch is adopted without a vote')
  t.notOk(following(2, 5).grants(3, 5, false, 99, 4))
  t.notOk(leading(10).grants(3, 5, false, 99, 4))
  t.notOk(
    new Node(3, { stored: { leaderEpoch: 5, leaderId: 1, votedId: -1, votedDirectoryId: ZERO_UUID } }, 10, 4).grants(
      3,
      5,
      false,
      99,
      4
    )
  )
  t.notOk(
    new Node(3, { stored: { leaderEpoch: 3, leaderId: -1, votedId: -1, votedDirectoryId: ZERO_UUID } }, 10, 5).grants(
      3,
      5,
      false,
      99,
      4
    ),
    'the stored state is older than the log'
  )
})

test("a voter refuses invalid requests with Kafka's errors", async t => {
  const node = following(2, 5)
  const error = (effects: readonly Effect[]) => effects.map(effect => effect.kind === 'response' && effect.errorCode)
  t.strictSame(error(node.asked(3, 4, false)), [ErrorCode.FENCED_LEADER_EPOCH])
  t.strictSame(error(node.asked(9, 6, false)), [ErrorCode.INCONSISTENT_VOTER_SET])
  t.strictSame(error(node.asked(1, 6, false)), [ErrorCode.INVALID_REQUEST], 'the candidate is this node itself')
  t.strictSame(
    error(node.asked(3, 6, false, 1, 6)),
    [ErrorCode.INVALID_REQUEST],
    "the candidate's last record has the epoch of the election"
  )
  t.strictSame(error(node.asked(3, 6, true, 1, 7)), [ErrorCode.INVALID_REQUEST])
  t.strictSame(error(node.asked(3, 6, false, -1, 0)), [ErrorCode.INVALID_REQUEST])
  t.strictSame(error(node.begun(2, 4)), [ErrorCode.FENCED_LEADER_EPOCH])
  t.strictSame(error(node.begun(3, 5)), [ErrorCode.INVALID_REQUEST], 'another leader in the same epoch')
  t.strictSame(error(node.begun(9, 6)), [ErrorCode.INCONSISTENT_VOTER_SET])
  t.strictSame(error(node.ended(2, 4, [])), [ErrorCode.FENCED_LEADER_EPOCH])
  t.equal(node.quorum.epoch, 5, 'invalid requests do not change the epoch')
})

test('a voter grants pre-votes only once its leader is silent or gone', async t => {
  const node = following(2, 5)
  t.ok(node.grants(3, 5, true, 10, 4), 'the leader has not responded yet')
  node.fetchAnswered(-1)
  t.notOk(node.grants(3, 5, true, 99, 4))
  node.take({ kind: 'hinted', leaderId: 3 })
  t.notOk(node.grants(3, 5, true, 99, 4), 'the hint is about another node')
  node.take({ kind: 'hinted', leaderId: 2 })
  t.ok(node.grants(3, 5, true, 99, 4))
  t.notOk(node.grants(3, 5, true, 9, 4), "the candidate's log is shorter")
  node.fetchAnswered(-1)
  t.notOk(node.grants(3, 5, true, 99, 4), 'the leader responds again')
  node.nowMs += timeouts.fetchMs
  t.ok(node.grants(3, 5, true, 99, 4))
  t.equal(node.quorum.votedId, -1)
  t.notOk(leading(10).grants(3, 5, true, 99, 4))
})

test('a follower starts an election after the fetch timeout, and at once when the leader resigns', async t => {
  const silent = following()
  silent.nowMs = 1500
  silent.fetchAnswered(-1)
  t.equal(nextDeadlineMs(silent.quorum), 1500 + timeouts.fetchMs)
  t.strictSame(kinds(silent.tick()), ['unattached', 'send-vote', 'send-vote'])
  t.equal(silent.role, 'prospective')
  const hinted = following()
  hinted.fetchAnswered(-1)
  hinted.take({ kind: 'hinted', leaderId: 2 })
  t.equal(nextDeadlineMs(hinted.quorum), 15, 'half of 30 ms')
  const first = following()
  t.strictSame(kinds(first.ended(2, 5, [1, 3])), ['unattached', 'send-vote', 'send-vote', 'response'])
  const second = following()
  t.strictSame(kinds(second.ended(2, 5, [3, 1])), ['response'])
  t.equal(nextDeadlineMs(second.quorum), 50)
  t.ok(second.grants(3, 5, true, 10, 4), 'the second successor supports the first one')
  const told = following()
  told.take({ kind: 'leader-told', from: 3, epoch: 5, leaderId: -1 })
  t.equal(nextDeadlineMs(told.quorum), timeouts.fetchMs, 'a node other than the leader may have old information')
  told.take({ kind: 'leader-told', from: 2, epoch: 5, leaderId: -1 })
  t.equal(nextDeadlineMs(told.quorum), 15, 'the leader itself reports that it has resigned')
})

test('without enough pre-votes a node follows its leader again, or retries with a growing back-off', async t => {
  const node = following()
  node.tick()
  t.strictSame(
    kinds(node.answered(3, false)),
    [],
    'one refusal is not enough to return, because the leader may be down'
  )
  t.strictSame(node.answered(2, false), [{ kind: 'follow', leaderId: 2, epoch: 5 }])
  t.equal(nextDeadlineMs(node.quorum), node.nowMs + timeouts.fetchMs)
  const gone = following()
  gone.take({ kind: 'hinted', leaderId: 2 })
  gone.tick()
  gone.answered(3, false)
  gone.answered(2, false)
  t.equal(gone.role, 'prospective', 'the node does not return to a leader that is gone')
  const waits = [1, 2, 3, 4].map(() => {
    const before = gone.nowMs
    const to = gone.tick().map(effect => effect.kind === 'send-vote' && effect.to)
    t.strictSame(to, [2, 3])
    return gone.nowMs - before
  })
  t.strictSame(waits, [30, 40, 60, 100])
  t.strictSame(
    gone.begun(2, 5).slice(0, 1),
    [{ kind: 'follow', leaderId: 2, epoch: 5 }],
    'the leader is there after all'
  )
})

test('a restarted voter goes on with a majority after two seconds, and skips the epochs that others may know', async t => {
  const node = new Node(3, {}, 10, 4)
  node.tick()
  node.answered(2, true)
  const fromMs = node.nowMs
  while (node.role === 'prospective') node.tick()
  t.strictSame([node.role, node.nowMs - fromMs, node.quorum.epoch], ['candidate', 2000, 1505])
})

test('an election without a majority ends soon, and the next election has a new epoch', async t => {
  const node = following()
  node.fetchAnswered(10)
  node.tick()
  node.answered(3, true)
  t.equal(node.role, 'candidate')
  const before = node.nowMs
  node.answered(3, false)
  t.ok(nextDeadlineMs(node.quorum) <= before + 40, "the election ends without the silent node's vote")
  node.tick()
  while (node.role === 'candidate') node.tick()
  t.strictSame([node.role, node.quorum.epoch, node.quorum.votedId], ['prospective', 6, 1])
  node.answered(3, true)
  t.equal(node.quorum.epoch, 7)
  t.strictSame(
    kinds(node.asked(3, 8, false, 10, 4)),
    ['store', 'unattached', 'response'],
    'a higher epoch ends the election'
  )
  t.equal(node.quorum.votedId, 3)
})

test('a higher epoch in any message ends the leadership of a quorum leader', async t => {
  const names: [string, (node: Node) => Effect[]][] = [
    ['Vote', node => node.asked(2, 7, false, 0, 0)],
    ['pre-vote', node => node.asked(2, 7, true, 0, 0)],
    ['an answer', node => node.take({ kind: 'begin-answered', from: 2, epoch: 7, leaderId: -1 })]
  ]
  for (const [name, take] of names) {
    const node = leading(10)
    const effects = take(node)
    t.strictSame(
      effects.slice(0, 3),
      [{ kind: 'resigned', epoch: 5 }, store(7, -1, -1), { kind: 'unattached', epoch: 7 }],
      name
    )
    t.strictSame(node.take({ kind: 'synced', syncedEndOffset: 11 }), [])
  }
  t.strictSame(leading(10).begun(3, 7).slice(0, 3), [
    { kind: 'resigned', epoch: 5 },
    store(7, 3, -1),
    { kind: 'follow', leaderId: 3, epoch: 7 }
  ])
})

test('the quorum leader commits records synced by a majority, once they include a record of its epoch', async t => {
  const node = leading(10)
  t.strictSame(node.fetched(2, 10), [])
  t.strictSame(node.fetched(3, 10), [], 'records before the start of the epoch are not committed alone')
  t.equal(highWatermarkForFetch(node.quorum), -1)
  t.strictSame(node.fetched(2, 11), [], 'one synced copy of three, because the leader has not synced yet')
  t.strictSame(node.take({ kind: 'synced', syncedEndOffset: 11 }), [advance(11)])
  t.equal(highWatermarkForFetch(node.quorum), 11)
  node.take({ kind: 'appended', logEndOffset: 20, lastEpoch: 5 })
  t.strictSame(node.fetched(9, 20), [], 'observers do not count')
  t.strictSame(node.fetched(-1, 20), [], 'consumers do not count')
  t.strictSame(node.fetched(3, 20), [], 'node 2 is at 11, so no majority has more')
  t.strictSame(node.fetched(3, 0), [], 'node 3 has lost its disk')
  t.strictSame(node.take({ kind: 'synced', syncedEndOffset: 20 }), [], 'the earlier offset of node 3 does not count')
  t.strictSame(node.fetched(2, 15), [advance(15)])
  t.equal(node.quorum.highWatermark, 15)
  const four = leading(0, 4)
  four.take({ kind: 'appended', logEndOffset: 9, lastEpoch: 1 })
  four.take({ kind: 'synced', syncedEndOffset: 9 })
  t.strictSame(four.fetched(2, 9), [], 'two of four are not a majority')
  t.strictSame(four.fetched(3, 7), [advance(7)])
})

test('without fetches from a majority, a quorum leader resigns after 1.5 fetch timeouts', async t => {
  const node = leading(10)
  const since = node.nowMs
  node.nowMs += 1000
  node.fetched(3, 11)
  node.take({ kind: 'stalled', forMs: 500 })
  let effects: Effect[] = []
  for (let ticks = 0; node.role === 'leader' && ticks < 50; ticks++) effects = node.tick()
  t.equal(node.nowMs, since + 1000 + 3000, 'at most the time since the last fetch is credited for the stall')
  const end = (to: number): Effect => ({ kind: 'send-end', to, epoch: 5, preferredSuccessors: [3, 2] })
  t.strictSame(effects, [{ kind: 'resigned', epoch: 5 }, { kind: 'unattached', epoch: 5 }, end(2), end(3)])
  t.notOk(node.grants(3, 5, false, 99, 4), 'the former leader does not vote for another node in its own epoch')
  node.tick()
  t.equal(node.role, 'prospective')
  t.notOk(node.grants(3, 5, false, 99, 4), 'the former leader still does not vote in that epoch')
  const stopping = leading(10)
  t.equal(stopping.take({ kind: 'stopping' })[0]?.kind, 'resigned')
  t.equal(nextDeadlineMs(stopping.quorum), Infinity, 'a stopping node starts no election')
  t.ok(stopping.grants(3, 6, false, 99, 5), 'a stopping node still votes')
})

test('the quorum leader sends BeginQuorumEpoch to voters that do not fetch', async t => {
  const node = leading(10)
  const told = () => node.tick().map(effect => effect.kind === 'send-begin' && effect.to)
  t.strictSame(told(), [2, 3])
  node.fetched(2, 11)
  t.strictSame(told(), [3])
  node.fetched(3, 11)
  node.tick()
  node.nowMs += 500
  node.fetched(3, 11)
  t.strictSame(told(), [2], 'the voter has not fetched for half a fetch timeout')
})

test('a quorum follower applies committed records only after syncing them', async t => {
  const node = following()
  node.take({ kind: 'appended', logEndOffset: 20, lastEpoch: 5 })
  t.strictSame(node.fetchAnswered(15), [advance(10)])
  t.strictSame(node.take({ kind: 'synced', syncedEndOffset: 20 }), [advance(15)])
  t.strictSame(node.fetchAnswered(12), [], 'the high watermark does not decrease')
  t.strictSame(node.take({ kind: 'truncated', logEndOffset: 15, lastEpoch: 5, syncedEndOffset: 15 }), [])
  t.strictSame(
    node.take({ kind: 'fetch-answered', from: 3, epoch: 5, highWatermark: 20 }),
    [],
    'the response does not come from the leader'
  )
  t.equal(highWatermarkForFetch(node.quorum), -1)
})

test('a new quorum leader does not report the high watermark that it had as a follower', async t => {
  const node = following()
  node.fetchAnswered(8)
  node.tick()
  for (const kind of ['prospective', 'candidate']) if (node.role === kind) node.answered(3, true)
  t.equal(node.role, 'leader')
  t.strictSame([node.quorum.highWatermark, highWatermarkForFetch(node.quorum)], [8, -1])
})

test('a restarted voter continues from its stored state, and soon looks for the leader', async t => {
  const follower = new Node(
    3,
    { stored: { leaderEpoch: 5, leaderId: 2, votedId: 3, votedDirectoryId: ZERO_UUID } },
    10,
    4
  )
  t.strictSame(follower.started, [{ kind: 'follow', leaderId: 2, epoch: 5 }])
  const leader = new Node(
    3,
    { stored: { leaderEpoch: 5, leaderId: 1, votedId: -1, votedDirectoryId: ZERO_UUID } },
    10,
    5
  )
  t.strictSame(leader.started, [{ kind: 'unattached', epoch: 5 }])
  t.equal(leader.role, 'resigned')
  t.equal(leader.quorum.leaderId, -1, 'the restarted leader reports no leader')
  t.ok(nextDeadlineMs(leader.quorum) <= 100)
  leader.tick()
  t.strictSame(leader.answered(2, false, 3, 6), [store(6, 3, -1), { kind: 'follow', leaderId: 3, epoch: 6 }])
})

test('a voter does not vote before its log is loaded', async t => {
  const quorum = createQuorum(optionsOf(3))
  const input = {
    kind: 'vote-requested',
    ...NO_DIRECTORIES,
    token: 1,
    candidateId: 2,
    epoch: 5,
    lastOffset: 0,
    lastOffsetEpoch: 0
  } as const
  const [response, ...more] = step(quorum, { ...input, isPreVote: false }, { nowMs: 0, chance: 0 })
  t.ok(response?.kind === 'response' && !response.isGranted && response.errorCode === ErrorCode.BROKER_NOT_AVAILABLE)
  t.strictSame([more, quorum.epoch, nextDeadlineMs(quorum)], [[], 0, Infinity])
})

test('a voter whose storage failed does not lead, vote or become a candidate', async t => {
  const node = leading(10)
  t.strictSame(kinds(node.take({ kind: 'failed' })), ['resigned', 'unattached', 'send-end', 'send-end'])
  t.equal(nextDeadlineMs(node.quorum), Infinity)
  const [response] = node.asked(2, 9, false, 99, 8)
  t.ok(response?.kind === 'response' && response.errorCode === ErrorCode.BROKER_NOT_AVAILABLE && !response.isGranted)
  t.strictSame(node.take({ kind: 'leader-told', from: 2, epoch: 9, leaderId: 2 }), [])
})

test('the default fetch timeout grows for ten seconds after repeated stalls of the follower itself', async t => {
  const waitsOf = (mayGrow: boolean, stalls = [200, 1500]): number[] => {
    const node = new Node(3, { timeouts: { ...timeouts, mayGrow } }, 10, 4)
    node.begun(2, 5)
    for (const forMs of stalls) node.take({ kind: 'stalled', forMs })
    return [0, 10_000].map(laterMs => {
      node.nowMs += laterMs
      node.take({ kind: 'fetch-answered', from: 2, epoch: 5, highWatermark: -1 })
      return nextDeadlineMs(node.quorum) - node.nowMs
    })
  }
  t.strictSame(waitsOf(true), [6000, 2000])
  t.strictSame(waitsOf(false), [2000, 2000])
  t.strictSame(waitsOf(true, [8000, 200]), [2000, 2000], 'the node was frozen once')
})

test('a leader steps down only if the other voters are a majority with all committed records', async t => {
  const node = leading(10)
  node.take({ kind: 'synced', syncedEndOffset: 11 })
  node.fetched(2, 11)
  node.fetched(3, 10)
  t.strictSame(node.take({ kind: 'stepping-down' }), [])
  node.fetched(3, 11)
  t.strictSame(kinds(node.take({ kind: 'stepping-down' })), ['resigned', 'unattached', 'send-end', 'send-end'])
})
