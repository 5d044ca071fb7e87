// When nodes can be stopped, and the commands that go before a stop: `cluster can-stop` and `cluster shrink`.
import { test } from 'tap'
import { describeQuorum } from '../../../clients/operations/requests/quorum.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { runningVoters, type StopFacts, stopFactsOf, stopObstacle } from '../../../clients/operations/stop-check.ts'
import { longOnly } from '../../form.ts'
import { startCluster } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { run } from '../commands/command-process.ts'

function facts(replicas: number[], isr: number[], minInSync: number): StopFacts {
  return { partitions: [{ topic: 'a', partition: 0, replicas, isr, minInSync }], voters: [], reports: [] }
}

function voters(count: number, ...stopped: number[]): StopFacts {
  const all = Array.from({ length: count }, (_, nodeId) => ({ nodeId, isRunning: !stopped.includes(nodeId) }))
  return { partitions: [], voters: all, reports: [] }
}

test('a node cannot stop while a partition needs it for its minimum', async t => {
  const oneBehind = facts([0, 1, 2], [1, 2], 2)
  t.equal(
    stopObstacle(oneBehind, [2]),
    'without node 2, a:0 would be below min.insync.replicas, because broker 0 is not in sync'
  )
  t.equal(stopObstacle(oneBehind, [0]), null, 'the node that is behind')
  t.equal(stopObstacle(oneBehind, [3]), null, 'a node without a replica')
  t.equal(stopObstacle(facts([0, 1, 2], [0, 1, 2], 2), [2, 1, 0]), null)
  t.equal(stopObstacle(facts([0, 1, 2], [1, 2], 1), [2]), null)
  t.match(stopObstacle(facts([0, 1, 2], [2], 2), [2]), /broker 0, 1 is not in sync/, 'the last replica')
})

test('what can never do without a node does not keep it', async t => {
  t.equal(stopObstacle(facts([0], [0], 1), [0]), null)
  t.equal(stopObstacle(facts([0, 1], [0], 2), [0]), null)
  t.equal(stopObstacle(voters(1), [0]), null)
  t.equal(stopObstacle(voters(2), [0]), null)
})

test('a voter cannot stop while the majority needs it', async t => {
  t.equal(
    stopObstacle(voters(3, 0), [2]),
    'without node 2, the voters would have no majority, because voter 0 is not running, or does not keep up'
  )
  t.equal(stopObstacle(voters(3, 0), [0]), null)
  t.equal(stopObstacle(voters(3, 0), [7]), null)
  t.equal(stopObstacle(voters(5, 0), [2]), null)
  t.match(stopObstacle(voters(5, 0, 1), [2]), /no majority/)
})

test('a node that is restarted earlier counts as in sync', async t => {
  t.equal(stopObstacle(facts([0, 1, 2], [0, 1], 2), [2, 1, 0]), null)
  t.match(stopObstacle(facts([0, 1, 2], [0, 2], 2), [2, 1, 0]), /^without node 2/)
  t.equal(stopObstacle(voters(3, 2), [2, 1, 0]), null)
  t.match(stopObstacle(voters(3, 1), [2, 1, 0]), /^without node 2/)
})

test('a node that others cannot reach is neither a replica nor a voter to rely on', async t => {
  const reporting = (base: StopFacts, ...lists: number[][]): StopFacts => ({
    ...base,
    reports: lists.map((unreached, nodeId) => ({ nodeId, unreached }))
  })
  for (const base of [facts([0, 1, 2], [0, 1, 2], 2), voters(3)]) {
    const moved = reporting(base, [2], [2], [])
    t.match(stopObstacle(moved, [1]), /because node 2 cannot be reached at its advertised address$/)
    t.equal(stopObstacle(moved, [2, 1, 0]), null, 'the unreachable node goes first')
    t.equal(stopObstacle(reporting(base, [], [], [0, 1]), [2, 1, 0]), null, 'a node that reaches nobody')
  }
  t.match(stopObstacle(reporting(facts([0, 1], [0, 1], 1), [1], []), [0]), /node 1 cannot/, 'two brokers')
  t.equal(stopObstacle(reporting(voters(5), [4], [4]), [0]), null)
})

test('the commands ask a running cluster', async t => {
  const cluster = await startCluster({ topics: ['orders:1'] })
  t.teardown(() => cluster.stop())
  await cluster.node(3).stop()
  const [refused, voter, nothing] = await Promise.all(
    ['can-stop 2', 'shrink 3', 'shrink 4'].map(words => run(cluster.node(1), ['cluster', ...words.split(' ')]))
  )
  shows(t, refused, { code: 1, err: /^moldau: without node 2, .*orders:0.* broker 3 is not in sync\n$/ })
  shows(t, voter, { code: 1, err: 'moldau: broker 3 is a voter, so the cluster cannot shrink to 3\n' })
  t.equal(`${nothing?.out}`, 'no broker has the id 4 or a higher one\n')
  const waiting = run(cluster.node(1), ['cluster', 'can-stop', '2', '--wait', '1m'])
  await cluster.restart(3)
  t.equal(`${(await waiting).out}`, 'node 2 can stop\n')
})

test('a voter that fetches, but has stored nothing new for seconds, does not count as running', async t => {
  const voter = (nodeId: number, logEndOffset: number, lastCaughtUpTimestamp: number) => ({
    nodeId,
    logEndOffset,
    lastFetchTimestamp: 9000,
    lastCaughtUpTimestamp
  })
  const voters = [voter(1, 20, 9000), voter(2, 19, 8900), voter(3, 19, 7000)]
  const quorum = { leaderId: 1, highWatermark: 20, voters } as unknown as Parameters<typeof runningVoters>[0]
  t.strictSame(
    runningVoters(quorum).map(each => each.isRunning),
    [true, true, false]
  )
})

test('a voter that has stopped a moment ago does not count as running', longOnly, async t => {
  const cluster = await startCluster()
  const remote = await Remote.connect({ addresses: cluster.nodes.map(({ port }) => ({ host: '127.0.0.1', port })) })
  t.teardown(() => {
    remote.close()
    return cluster.stop()
  })
  const follower = ((await describeQuorum(remote)).leaderId % 3) + 1
  await cluster.node(follower).stop()
  const { voters, reports } = await stopFactsOf(remote)
  t.strictSame(
    reports.map(each => each.unreached.includes(follower)),
    [true, true]
  )
  const silent = voters.filter(each => !each.isRunning)
  t.strictSame(silent, [{ nodeId: follower, isRunning: false }])
})
