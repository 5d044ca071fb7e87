// The metadata logs of three nodes are equal. This must hold whichever node dies, is disconnected, or returns. No
// committed record is lost or differs, and no uncommitted record is visible. When the process of a leader has ended, a
// new leader is elected soon.
import { test } from 'tap'
import { deltaBetween } from '../../../replication/metadata/difference.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { shows } from '../../harness/shows.ts'
import { formed, leaderOf, METADATA, type QuorumNode, QuorumWorld, SMALL } from './quorum-world.ts'

test('three empty nodes form a cluster with one id, even after a power failure', async t => {
  const world = new QuorumWorld({ seed: 1 })
  for (const node of world.nodes.slice(0, 2)) await world.until(node.start())
  await world.run(10_000)
  t.equal(world.leader, null, 'two empty nodes of three elect no leader, because the third may have committed records')
  t.equal(world.node(1).log?.clusterId, null)
  const facts = (id: number) => world.node(id).log?.quorumFacts
  const troubles = [[3, 'connection refused']]
  shows(t, facts(1), { isFresh: true, leader: null, voters: [{ nodeId: 1 }, { nodeId: 2 }, { nodeId: 3 }] })
  t.strictSame([...(facts(1)?.troubles ?? [])], troubles, 'the status contains the unreachable voter and the reason')
  await world.until(world.node(3).start())
  t.ok(
    await world.waitFor(() => world.isInStep() && world.nodes.every(node => node.log?.isCaughtUp), 1500),
    'all nodes have the same log'
  )
  const clusterId = world.node(1).catalog?.clusterId ?? ''
  t.match(clusterId, /^[\w-]{22}$/)
  shows(t, facts(1), { isFresh: false, leader: { nodeId: leaderOf(world).id } })
  t.equal(facts(leaderOf(world).id)?.troubles.size, 0, 'no voter is unreachable')
  leaderOf(world).append('orders')
  t.ok(await world.waitFor(() => world.nodes.every(node => node.topics.includes('orders')), 1000))
  const epoch = leaderOf(world).epoch
  for (const node of world.nodes) node.crash()
  await world.until(world.node(1).start())
  world.network.cut('node-1', 'node-2')
  await world.run(6000)
  shows(t, facts(1), { isFresh: false, leader: null })
  t.strictSame(
    [...(facts(1)?.troubles ?? [])],
    [[2, 'no response to Vote within 2000 ms'], ...troubles],
    'a voter behind a firewall is in the status too'
  )
  world.node(1).crash()
  world.network.healAll()
  await world.startAll()
  t.ok(await world.waitFor(() => world.isInStep(), 2500), 'all nodes have the same log again')
  for (const node of world.nodes) {
    t.strictSame([node.catalog?.clusterId, node.topics], [clusterId, ['orders']])
    t.ok(node.epoch > epoch, 'the epoch is higher than before the crash')
  }
  world.end()
})

test('a killed quorum leader is replaced within 200 ms, and no committed record is missing', async t => {
  for (let seed = 1; seed <= 8; seed++) {
    const world = await formed({ seed })
    const old = leaderOf(world)
    old.append('committed')
    await world.waitFor(() => old.topics.includes('committed'))
    const began = world.agenda.nowUs
    old.kill()
    t.ok(await world.waitFor(() => world.leader !== null, 3000))
    const ms = (world.agenda.nowUs - began) / 1000
    t.ok(ms < 200, `seed ${seed}: ${ms} ms`)
    t.strictSame(leaderOf(world).topics, ['committed'], 'the new leader has the records before its controller starts')
    leaderOf(world).append('after')
    await world.until(old.start())
    t.ok(await world.waitFor(() => world.isInStep(), 3000))
    t.strictSame(old.topics, ['after', 'committed'])
    world.end()
  }
})

test('an isolated quorum leader commits nothing, resigns, and drops its uncommitted records', async t => {
  const world = await formed({ seed: 3 })
  const old = leaderOf(world)
  const { epoch } = old
  old.append('committed')
  await world.waitFor(() => world.isInStep())
  world.network.isolate(`node-${old.id}`)
  old.append('lost-1')
  old.append('lost-2', 40)
  const end = old.log?.logEndOffset ?? 0
  t.ok(await world.waitFor(() => world.running.some(node => node !== old && node.log?.isLeader), 10_000))
  const next = world.running.find(node => node !== old && node.log?.isLeader) as QuorumNode
  next.append('kept')
  await world.waitFor(() => next.topics.includes('kept'))
  await world.run(5000)
  t.strictSame(
    old.told,
    [...old.told.slice(0, -1), 'resign'],
    'the controller is told once that its leadership has ended'
  )
  t.throws(() => old.append('more'), { code: 'ERR_NOT_LEADER' })
  t.equal(old.log?.logEndOffset, end)
  t.strictSame(old.topics, ['committed'], 'uncommitted records are not visible')
  world.network.healAll()
  t.ok(await world.waitFor(() => world.isInStep(), 5000), 'all nodes have the same log')
  t.strictSame(old.topics, ['committed', 'kept'])
  t.ok(old.epoch > epoch)
  t.match(old.lines.join(''), /metadata-log-truncated/)
  old.crash()
  await world.until(old.start())
  t.ok(await world.waitFor(() => world.isInStep(), 5000))
  t.strictSame(old.topics, ['committed', 'kept'], 'the truncated records do not return after a crash')
  world.end()
})

test('a quorum leader continues to lead if it is slow, or paused for a second', async t => {
  for (const seed of [31, 32, 33]) {
    const world = await formed({ seed })
    const leader = leaderOf(world)
    const { epoch } = leader
    world.network.isolate(`node-${leader.id}`)
    await world.run(1200)
    world.network.healAll()
    await world.run(1000)
    for (const { id } of world.followers) world.network.reset(`node-${leader.id}`, `node-${id}`)
    await world.run(300)
    t.ok(world.isInStep(), 'reset connections alone start no election')
    leader.process?.pause()
    await world.run(1200)
    leader.process?.resume()
    await world.run(1000)
    const [one] = world.followers as [QuorumNode]
    one.process?.pause()
    await world.run(4000)
    one.process?.resume()
    t.ok(await world.waitFor(() => world.isInStep(), 2000))
    t.strictSame([world.leader, leader.epoch], [leader, epoch], `seed ${seed}: no election`)
    world.end()
  }
})

test('a quorum leader that resigns but keeps running is replaced at once', async t => {
  const world = await formed({ seed: 6 })
  const old = leaderOf(world)
  const began = world.agenda.nowUs
  const over = old.log?.handOver()
  t.ok(await world.waitFor(() => world.leader !== null && world.leader !== old, 5000))
  t.ok(world.agenda.nowUs - began < 100_000, `${(world.agenda.nowUs - began) / 1000} ms`)
  await world.until(over ?? Promise.reject())
  world.end()
})

test('a quorum leader that shuts down is replaced at once, and the whole cluster can shut down cleanly', async t => {
  const world = await formed({ seed: 5 })
  const old = leaderOf(world)
  const began = world.agenda.nowUs
  const stopped = old.stop()
  t.ok(await world.waitFor(() => world.leader !== null && world.leader !== old, 1000))
  t.ok(world.agenda.nowUs - began < 100_000, `${(world.agenda.nowUs - began) / 1000} ms`)
  await world.until(stopped)
  t.equal(old.told.at(-1), 'resign')
  for (const node of world.running) await world.until(node.stop(), 3000)
  await world.startAll()
  t.ok(await world.waitFor(() => world.isInStep(), 3000))
  world.end()
})

/** Creates topics one after another. Waits until each topic is committed, and sometimes longer, so that snapshots are
 *  written. */
async function fill(world: QuorumWorld, prefix: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const leader = leaderOf(world)
    leader.append(`${prefix}-${i}`, 2)
    await world.waitFor(() => leader.topics.includes(`${prefix}-${i}`))
    if (i % 10 === 9) await world.run(600)
  }
}

test('a node that was down for a long time fetches a snapshot, and its metadata listeners get the changes', async t => {
  const world = await formed({ seed: 7, set: SMALL })
  await fill(world, 'before', 10)
  await world.waitFor(() => world.isInStep())
  const away = world.followers[0]!
  world.network.isolate(`node-${away.id}`)
  const seen = away.log?.cache.image.copy() as MetadataImage
  await fill(world, 'during', 60)
  t.ok(
    (leaderOf(world).log?.logStartOffset ?? 0) > (away.log?.logEndOffset ?? 0),
    "the leader's log begins after the end of the absent node's log"
  )
  const changed: string[] = []
  away.log?.cache.onChange((image, delta) => {
    for (const id of delta.createdTopics) changed.push(image.topicsById.get(id)?.name ?? '?')
    t.ok([...delta.partitions.keys()].every(id => image.topicsById.has(id)))
  })
  world.network.healAll()
  t.ok(await world.waitFor(() => world.isInStep(), 10_000), 'all nodes have the same log')
  t.match(away.lines.join(''), /metadata-snapshot-fetched/)
  t.strictSame(
    changed.sort(),
    away.topics.filter(name => name.startsWith('during')),
    'the listeners get each new topic once'
  )
  const { created, deleted } = told(seen, away.log?.cache.image as MetadataImage)
  t.strictSame([created.length, deleted.length], [60, 0])
  for (const node of world.nodes) node.crash()
  await world.startAll()
  t.ok(await world.waitFor(() => world.isInStep(), 5000))
  for (const node of world.nodes) t.equal(node.topics.length, 70)
  t.ok(
    world.nodes.every(node => (node.log?.logStartOffset ?? 0) > 0),
    'every node writes snapshots and truncates its own log'
  )
  world.end()
})

function told(before: MetadataImage, after: MetadataImage) {
  const delta = deltaBetween(before, after)
  return { created: [...delta.createdTopics], deleted: [...delta.deletedTopics.values()].map(({ name }) => name) }
}

test('a node that loses power while installing a snapshot can install the snapshot again', async t => {
  let during = 0
  for (let seed = 1; seed <= 8; seed++) {
    const world = await formed({ seed, set: SMALL })
    const away = world.followers[0]!
    away.kill()
    await fill(world, 'topic', 40)
    await world.until(away.start())
    await world.run(2 + seed * 1.5)
    if (away.topics.length < 40) during++
    away.crash(seed % 2 === 0 ? 'drop' : 'mixed')
    await world.until(away.start())
    t.ok(
      await world.waitFor(() => world.isInStep(), 10_000),
      `seed ${seed}: ${away.failure?.message ?? 'all nodes have the same log'}`
    )
    t.equal(away.topics.length, 40)
    world.end()
  }
  t.ok(during > 3, `${during} power failures during the installation`)
})

test('a snapshot always covers the records deleted from the metadata log, even after a power failure', async t => {
  for (let afterUs = 0; afterUs < 16_000; afterUs += 1250) {
    const world = await formed({ seed: 41, set: SMALL })
    const away = world.followers[0]!
    away.kill()
    await fill(world, 'topic', 40)
    await world.until(away.start())
    t.ok(await world.waitFor(() => (away.log?.logStartOffset ?? 0) > 0, 5000))
    await world.run(afterUs / 1000)
    away.crash()
    await world.until(away.start())
    t.ok(
      await world.waitFor(() => world.isInStep(), 10_000),
      `power failure after ${afterUs} us: all nodes have the same log`
    )
    t.equal(away.failure ?? away.topics.length, 40)
    world.end()
  }
})

test('a node with an empty disk is a follower, and neither votes nor leads until it has all records', async t => {
  const world = await formed({ seed: 11, set: ['controller.quorum.fetch.max.bytes=300'] })
  const leader = leaderOf(world)
  await fill(world, 'topic', 10)
  const [lacking, wiped] = world.followers as [QuorumNode, QuorumNode]
  world.network.isolate(`node-${lacking.id}`)
  leader.append('precious')
  await world.waitFor(() => leader.topics.includes('precious'))
  wiped.wipe()
  leader.kill()
  world.network.healAll()
  await world.until(wiped.start())
  world.check = () => {
    const { catalog, files } = wiped
    if (catalog?.clusterId && files?.sizeOf(`${METADATA}/quorum-state`) === null)
      t.fail('the cluster id is on the disk before the quorum state')
  }
  await world.run(30_000)
  t.equal(world.leader, null, 'no leader: neither of the two nodes may have the committed records')
  await world.until(leader.start())
  t.ok(await world.waitFor(() => world.isInStep(), 10_000), 'all nodes have the same log')
  for (const node of world.nodes) t.ok(node.topics.includes('precious'))
  const { clusterId } = leader.catalog ?? {}
  t.ok(
    await world.waitFor(() => wiped.catalog?.clusterId === clusterId, 1000),
    'the node with the new disk has the cluster id'
  )
  // The record may have reached the isolated node when the network was healed, so either node can be the leader.
  world.followers.find(node => node !== wiped)?.kill()
  leaderOf(world).append('after')
  t.ok(
    await world.waitFor(() => world.running.every(node => node.topics.includes('after')), 5000),
    'the node with the new disk votes and commits again'
  )
  world.end()
})

test("a node stops and keeps its records if the leader's committed records differ from its own", async t => {
  const world = await formed({ seed: 19 })
  await fill(world, 'topic', 5)
  await world.waitFor(() => world.isInStep())
  const [keeper, ...others] = [...world.followers, leaderOf(world)] as [QuorumNode, QuorumNode, QuorumNode]
  const clusterId = keeper.catalog?.clusterId ?? ''
  world.network.isolate(`node-${keeper.id}`)
  for (const node of others) {
    node.wipe()
    await node.format(clusterId)
  }
  // Restarts the other two nodes, until their epoch is higher than that of the isolated node. Their log then takes
  // precedence.
  while (others.every(node => node.epoch <= keeper.epoch)) {
    for (const node of others) node.kill()
    await world.until(Promise.all(others.map(node => node.start())))
    await world.waitFor(() => others.some(node => node.log?.isLeader))
  }
  world.network.healAll()
  t.ok(await world.waitFor(() => keeper.failure !== null, 20_000))
  shows(t, keeper.failure, { code: 'ERR_LOG_CORRUPT', message: /committed: one of the two logs has lost records/ })
  const bytes = await keeper.read(`${METADATA}/00000000000000000000.log`)
  t.ok(bytes?.includes('topic-4'), 'the committed records are still in the file')
  world.end()
})
