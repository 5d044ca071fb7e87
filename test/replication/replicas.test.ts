// Simulates a partition with three replicas and random faults. No committed record is ever lost. After the last fault,
// all logs become equal.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { perform, SimulatedReplicas } from './replicas.ts'

/** Lets all nodes receive the metadata, sync and fetch, without further faults. */
function heal(cluster: SimulatedReplicas): void {
  for (const node of cluster.nodes) node.inbox = []
  for (let round = 0; round < 60; round++) {
    cluster.nowMs += 30
    for (const what of [8, 2, 4, 6, 9]) for (const who of [0, 1, 2]) perform(cluster, { what, who, by: 9 })
    cluster.check()
  }
  for (const node of cluster.nodes)
    assert.deepEqual(node.items, cluster.committed, `the log of broker ${node.id} differs`)
  assert.equal(cluster.isr.length, 3, 'every replica is in sync again')
}

test('replicas lose no committed record in any order of crashes, elections and late requests', async t => {
  const move = fc.record({ what: fc.nat(13), who: fc.nat(2), by: fc.nat(4) })
  let commits = 0
  await fc.assert(
    fc.property(fc.array(move, { maxLength: 200, size: 'max' }), moves => {
      const cluster = new SimulatedReplicas()
      for (const each of moves) {
        perform(cluster, each)
        cluster.check()
      }
      commits += cluster.committed.length
      heal(cluster)
    }),
    { numRuns: 1500 }
  )
  t.ok(commits > 300, `${commits} records were committed`)
})

test('a follower ignores the response to a fetch sent before a truncation, even if the log has regrown', async t => {
  const cluster = new SimulatedReplicas()
  const moves = [
    [8, 0],
    [0, 0],
    [0, 0],
    [2, 0, 1],
    [10, 2, 1],
    [8, 2],
    [8, 0],
    [0, 2],
    [0, 2],

    [4, 0],
    [12, 0],
    [6, 0],
    [4, 0],
    [6, 0],
    [2, 0, 1],
    [13, 0],
    [4, 0],
    [6, 0]
  ]
  for (const [what = 0, who = 0, by = 0] of moves) perform(cluster, { what, who, by })
  const [follower, , leader] = cluster.nodes
  t.equal(leader?.leader?.followers.get(1)?.logEndOffset, 2, 'the leader counts on it')
  t.strictSame(
    follower?.items.map(item => item.epoch),
    [2, 2]
  )
  heal(cluster)
})

test('a replica outside the ISR may truncate for a former leader, and gets the record again', async t => {
  const cluster = new SimulatedReplicas()
  const first = cluster.node(1)
  const second = cluster.node(2)
  const third = cluster.node(3)
  const fetch = ({ id }: { id: number }): void => perform(cluster, { what: 4, who: id - 1, by: 0 })
  for (const node of [first, third]) cluster.hear(node)
  cluster.append(first)
  cluster.sync(first, 1)
  fetch(third)
  cluster.take(third)
  cluster.crash(first)
  for (const node of [first, second]) cluster.hear(node)
  fetch(first)
  cluster.crash(second)
  cluster.hear(third)
  cluster.sync(third, 1)
  t.equal(cluster.committed.length, 1)
  cluster.take(first)
  cluster.check()
  t.strictSame(first.items, [])
  heal(cluster)
})
