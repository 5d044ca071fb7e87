// Tests which nodes belong to a cluster. The cluster id may be in their directories or their settings, and the
// configuration of a voter may differ from that of the others.
import { test } from 'tap'
import { shows } from '../../harness/shows.ts'
import { formed, leaderOf, PORT, type QuorumNode, QuorumWorld } from './quorum-world.ts'

test("a node with another cluster's directory exits with a one-line error, and the other nodes continue", async t => {
  const world = await formed({ seed: 13 })
  const foreign = world.followers[1]!
  foreign.wipe()
  await foreign.format('AAAAAAAAAAAAAAAAAAfoRQ')
  await world.until(foreign.start())
  t.ok(await world.waitFor(() => foreign.failure !== null, 10_000))
  shows(t, foreign.failure, { code: 'ERR_WRONG_DIRECTORY', message: /belongs to cluster AAAAAAAAAAAAAAAAAAfoRQ/ })
  t.notMatch(foreign.failure?.message, /\n/)
  leaderOf(world).append('still')
  t.ok(await world.waitFor(() => world.running.every(node => node.topics.includes('still')), 3000))
  world.end()
})

test("a voter that had another cluster's directory rejoins the quorum once the directory is replaced", async t => {
  const world = await formed({ seed: 14 })
  const one = leaderOf(world)
  const others = world.followers as [QuorumNode, QuorumNode]
  for (const [times, stranger] of others.entries()) {
    // The third node is down. So there is no majority that shows which of the other two has the wrong directory.
    const away = others[1 - times]!
    away.kill()
    stranger.wipe()
    await stranger.format('AAAAAAAAAAAAAAAAAAfoRQ')
    await world.until(stranger.start())
    const notes = () => one.lines.filter(line => line.includes('voter-of-another-cluster')).length
    t.ok(await world.waitFor(() => notes() === times + 1, 20_000))
    t.equal(one.failure, null, `the node continues with one foreign voter, even after ${times} earlier ones`)
    stranger.wipe()
    await world.until(Promise.all([stranger.start(), away.start()]))
    t.ok(
      await world.waitFor(() => world.isInStep() && world.running.length === 3),
      'the corrected node takes part again'
    )
  }
  world.end()
})

test('a node with a different voter list does not affect the quorum, and the mismatch is logged once', async t => {
  const two = `controller.quorum.voters=1@node-1:${PORT},2@node-2:${PORT}`
  const world = new QuorumWorld({ seed: 31, setOf: id => (id === 3 ? [] : [two]) })
  const [one, other, stranger] = world.nodes as [QuorumNode, QuorumNode, QuorumNode]
  await world.until(Promise.all([one, other, stranger].map(node => node.start())))
  t.ok(await world.waitFor(() => leads(one) || leads(other), 5000))
  const { epoch } = leaderOf(world)
  await world.run(20_000)
  t.equal(leaderOf(world).epoch, epoch)
  t.notOk(leads(stranger))
  const refusals = stranger.lines.filter(line => line.includes('quorum-request-refused'))
  t.ok(refusals.length > 0 && refusals.length <= 4, `${refusals.length} lines in twenty seconds`)
  world.end()
})

const leads = (node: QuorumNode): boolean => node.log?.isLeader === true

test('log directories formatted with the same cluster id form a cluster with that id', async t => {
  const world = new QuorumWorld({ seed: 17 })
  for (const node of world.nodes) await node.format('AAAAAAAAAAAAAAAAAAfoRQ')
  await world.until(Promise.all([world.node(1).start(), world.node(2).start()]))
  t.ok(await world.waitFor(() => world.isInStep(), 5000), 'two of three formatted nodes are enough to form the cluster')
  t.equal(world.node(1).log?.cache.image.configs(4, '').get('moldau.cluster.id'), 'AAAAAAAAAAAAAAAAAAfoRQ')
  world.end()
})

const NAMED = 'AAAAAAAAAAAAAAAAAAfoRQ'
const OTHER = 'BBBBBBBBBBBBBBBBBBfoRQ'

test('a cluster id that is configured on one node applies to the cluster, whichever node leads first', async t => {
  const leaders = new Set<number>()
  for (let seed = 1; seed <= 12; seed++) {
    const isFormatted = seed % 2 === 0
    const setOf = (id: number) => (id === 1 && !isFormatted ? [`moldau.cluster.id=${NAMED}`] : [])
    const world = new QuorumWorld({ seed, setOf })
    if (isFormatted) await world.node(1).format(NAMED)
    await world.startAll()
    const isFormed = () => world.isInStep() && world.nodes.every(node => node.log?.isCaughtUp)
    t.ok(await world.waitFor(isFormed, 5000), `seed ${seed}: ${world.nodes.map(node => node.failure)}`)
    t.strictSame(
      world.nodes.map(node => node.catalog?.clusterId),
      [NAMED, NAMED, NAMED]
    )
    leaders.add(world.leader?.id ?? 0)
    world.end()
  }
  t.ok(leaders.size > 1, `first leaders: ${[...leaders]}`)
})

test('voters with different cluster ids do not form a cluster, and log the mismatch once', async t => {
  for (const isFormatted of [true, false]) {
    const ids = new Map([
      [1, NAMED],
      [3, OTHER]
    ])
    const setOf = (id: number) => (ids.has(id) && !isFormatted ? [`moldau.cluster.id=${ids.get(id)}`] : [])
    const world = new QuorumWorld({ seed: 43, setOf })
    if (isFormatted) for (const [id, clusterId] of ids) await world.node(id).format(clusterId)
    await world.startAll()
    await world.run(20_000)
    t.equal(world.leader, null)
    const lines = world.node(2).lines.filter(line => line.includes('voters-of-different-clusters'))
    t.equal(lines.length, 1)
    t.match(lines[0], new RegExp(`voter 1: ${NAMED}`))
    t.match(lines[0], new RegExp(`voter 3: ${OTHER}`))
    t.equal(world.node(2).failure, null, 'the third node waits and does not fail')
    // Node 3 gets a new disk.
    if (isFormatted) {
      world.node(3).wipe()
      await world.node(3).format(NAMED)
      await world.until(world.node(3).start())
      t.ok(await world.waitFor(() => world.isInStep() && world.node(2).catalog?.clusterId === NAMED, 20_000))
    }
    world.end()
  }
})
