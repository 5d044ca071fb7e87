// A voter whose directory is empty may have lost its vote and its records. So it takes part in elections only if no
// committed record can be lost.
import { test } from 'tap'
import { advance, kinds, Node, store, timeouts } from './driver.ts'

const fresh = { isFormatted: false }

test('a node with an empty directory queries all other voters, and does not vote if any has records', async t => {
  const node = new Node(3, fresh)
  t.strictSame(kinds(node.started), ['unattached', 'send-vote', 'send-vote'], 'no vote is stored')
  t.notOk(node.grants(2, 1, false), 'the node grants no vote')
  t.ok(node.grants(2, 1, true), 'the node grants a pre-vote to a candidate with an empty log')
  t.notOk(node.grants(2, 1, true, 5, 1), 'no pre-vote for a candidate with records, because the vote would be refused')
  node.answered(2, true)
  node.answered(3, false)
  while (node.nowMs < 5000) t.notOk(kinds(node.tick()).includes('store'))
  t.equal(node.role, 'fresh')
})

test('if all voters have empty directories, a node votes only in epochs above all that it has seen', async t => {
  const node = new Node(3, fresh)
  t.strictSame(node.answered(2, true), [])
  node.asked(3, 6, true)
  t.strictSame(node.answered(3, true), [], 'the vote was granted in an earlier epoch')
  t.strictSame(node.answered(2, true), [store(6, -1, 1)])
  t.notOk(node.grants(2, 6, false), 'the node may have voted in that epoch before its disk was lost')
  t.ok(node.grants(2, 7, false))
})

test('a node with an empty directory waits for all voters, follows the leader, and votes once caught up', async t => {
  const node = new Node(3, fresh)
  t.strictSame(kinds(node.begun(2, 6)), ['unattached', 'send-vote', 'send-vote', 'response'])
  t.strictSame(node.answered(2, false, 2), [], 'the reported leader may be outdated')
  t.strictSame(node.answered(3, false, 2), [{ kind: 'follow', leaderId: 2, epoch: 6 }])
  t.strictSame(node.fetchAnswered(-1), [])
  t.strictSame(node.fetchAnswered(20), [advance(0)])
  node.take({ kind: 'appended', logEndOffset: 30, lastEpoch: 6 })
  t.strictSame(node.take({ kind: 'synced', syncedEndOffset: 19 }), [advance(19)])
  node.fetchAnswered(25)
  t.ok(node.quorum.isFresh)
  t.notOk(node.grants(3, 7, false, 99, 6))
  t.strictSame(
    kinds(node.begun(3, 7)),
    ['follow', 'response'],
    'with a new leader the node must reach the high watermark again'
  )
  node.fetchAnswered(25)
  t.strictSame(node.take({ kind: 'synced', syncedEndOffset: 25 }), [store(7, 3, -1), advance(25)])
  t.notOk(node.quorum.isFresh)
})

test('after two election timeouts, a node with an empty directory needs responses from only a majority', async t => {
  const node = new Node(5, fresh)
  for (const id of [2, 3, 4]) node.answered(id, false, 2)
  t.equal(node.role, 'fresh', 'an earlier election may count a vote that this node gave before its disk was lost')
  node.nowMs = 2 * timeouts.electionMs
  node.answered(2, false, 2)
  node.answered(3, false, 2)
  t.equal(node.role, 'fresh')
  node.answered(4, false, 2)
  t.equal(node.role, 'follower')
})
