// Changes of the voters on simulated disks and a simulated network, with the real files and requests.
import assert from 'node:assert/strict'
import { type Test, test } from 'tap'
import type { MetadataLog } from '../../../broker/quorum/metadata-log.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { isSelfVoter } from '../../../replication/quorum/state.ts'
import { PLACEHOLDER_DIRECTORY } from '../../../replication/quorum/voters.ts'
import { shows } from '../../harness/shows.ts'
import {
  DIRECTORY,
  formed,
  leaderOf,
  METADATA,
  PORT,
  type QuorumNode,
  type QuorumWorld,
  SMALL
} from './quorum-world.ts'

const BOOTSTRAP = `controller.quorum.bootstrap.servers=${[1, 2, 3, 4].map(id => `node-${id}:${PORT}`)}`
const logOf = (node: QuorumNode) => node.log as MetadataLog
const requestsOf = (world: QuorumWorld) => logOf(leaderOf(world)).voterRequests
const listenersAt = (id: number, port = PORT) => [{ name: 'CONTROLLER', host: `node-${id}`, port }]
const keyOf = (node: QuorumNode) => ({
  clusterId: null,
  voterId: node.id,
  voterDirectoryId: logOf(node).quorum.directoryId
})

function add(world: QuorumWorld, id: number, more: object = {}) {
  const request = { ...keyOf(world.node(id)), listeners: listenersAt(id), timeoutMs: 2000, ackWhenCommitted: true }
  return world.until(requestsOf(world).onAdd({ ...request, ...more }))
}

const remove = (world: QuorumWorld, id: number) => world.until(requestsOf(world).onRemove(keyOf(world.node(id))))

/** Ends the node and deletes its metadata log. The rest of its directory stays. */
async function loseMetadataLog(node: QuorumNode): Promise<void> {
  node.kill()
  await node.withDisk(async files => {
    await files.writeFileAtomically(`${DIRECTORY}/moldau-broker-epoch`, Buffer.from('-1'))
    for (const name of await files.readdir(METADATA))
      if (name !== 'moldau-state') await files.unlink(`${METADATA}/${name}`)
  })
}

/** Waits until all running nodes follow one leader and know these voters. */
function agreeOn(world: QuorumWorld, ids: number[]): Promise<boolean> {
  const knows = (node: QuorumNode) => String([...logOf(node).voters].sort()) === String(ids)
  return world.waitFor(() => world.isInStep() && world.running.every(knows))
}

/** Starts four nodes. Node 1 starts the cluster, and the nodes in `added` become voters. */
async function grown(t: Test, added: number[], set: string[] = []): Promise<QuorumWorld> {
  const world = await formed({
    nodes: 4,
    set: ['controller.quorum.voters=', ...set],
    setOf: id => (id > 1 ? [BOOTSTRAP] : [])
  })
  t.teardown(() => world.end())
  assert.equal((await add(world, 2)).errorCode, ErrorCode.UNSUPPORTED_VERSION)
  await world.until(requestsOf(world).change({ kind: 'upgrade', registered: new Map() }))
  for (const id of added) assert.equal((await add(world, id)).errorMessage, null)
  return world
}

test('the voter set survives snapshots and power loss, and a node with an outdated set finds the leader', async t => {
  const world = await grown(t, [], SMALL)
  world.node(4).kill()
  for (const id of [2, 3]) await add(world, id)
  shows(t, await remove(world, 1), { errorCode: ErrorCode.NONE }, 'the leader removes itself')
  await world.waitFor(() => (world.leader?.id ?? 1) !== 1)
  const { endOffset } = logOf(leaderOf(world)).voterSet
  for (let index = 0; world.running.some(node => logOf(node).logStartOffset <= endOffset); index++) {
    leaderOf(world).append(`topic-${index}`, 20)
    await world.run(600)
  }
  for (const node of world.running) node.crash()
  t.match(String(await world.node(2).read(`${METADATA}/quorum-state`)), /"votedDirectoryId".*"data_version":1/)
  await world.startAll()
  t.ok(await agreeOn(world, [2, 3]))
})

test('truncating the metadata log reverts a change of the voter set', async t => {
  const world = await grown(t, [2, 3])
  const first = world.node(1)
  const others = world.followers
  const change = { kind: 'remove', voter: logOf(world.node(3)).quorum } as const
  for (const node of others) node.kill()
  const outcome = requestsOf(world).change(change, { sinceMs: 0, untilMs: 2 ** 30 })
  await t.rejects(world.until(outcome), { code: 'ERR_NOT_CONTROLLER' })
  t.strictSame(logOf(first).voters, [1, 2])
  first.kill()
  await world.until(Promise.all(others.map(node => node.start())))
  await agreeOn(world, [1, 2, 3])
  await world.until(first.start())
  t.ok(await agreeOn(world, [1, 2, 3]))
})

test('with auto-join, new nodes and nodes with a new disk become voters, but removed voters do not', async t => {
  const world = await grown(t, [], ['controller.quorum.auto.join.enable=true'])
  t.ok(await agreeOn(world, [1, 2, 3, 4]))
  await remove(world, 4)
  await world.run(5000)
  t.strictSame([...logOf(leaderOf(world)).voters].sort(), [1, 2, 3], 'the removed node stays an observer')
  const node = world.node(3)
  node.wipe()
  await world.until(node.start())
  t.ok(await world.waitFor(() => world.isInStep() && isSelfVoter(logOf(node).quorum)))
})

test('a voter that has a new directory id cannot vote under its old directory id', async t => {
  const world = await grown(t, [2, 3], ['controller.quorum.auto.join.enable=false'])
  world.node(3).wipe()
  await world.until(world.node(3).start())
  t.ok(await agreeOn(world, [1, 2, 3]))
  world.node(1).kill()
  t.notOk(await world.waitFor(() => world.leader !== null, 5000))
})

test('a voter that lost its metadata log but kept its directory id votes again after catching up', async t => {
  const world = await grown(t, [2, 3])
  const node = world.node(3)
  await loseMetadataLog(node)
  await world.until(node.start())
  t.ok(logOf(node).quorum.isFresh)
  t.ok(await agreeOn(world, [1, 2, 3]))
  world.node(1).kill()
  t.ok(await agreeOn(world, [1, 2, 3]), 'the two remaining voters elect a leader')
})

test('a leader or follower that restarts with new addresses updates its endpoints in the voter set', async t => {
  const world = await grown(t, [])
  for (const id of [1, 3]) {
    const node = world.node(id)
    node.kill()
    node.set.push(`listeners=PLAINTEXT://node-${id}:9092,CONTROLLER://node-${id}:${PORT},SECOND://node-${id}:7000`)
    node.set.push('controller.listener.names=CONTROLLER,SECOND', BOOTSTRAP)
    node.set.push('listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECOND:PLAINTEXT')
    await world.until(node.start())
    const entry = () => logOf(world.node(4)).voterSet.voters.find(each => each.nodeId === id)
    t.ok(await world.waitFor(() => entry()?.endpoints[1]?.port === 7000))
    for (const other of [2, 3]) await add(world, other)
  }
})

test('a request to add an unusable voter is refused with a reason, and the voter set stays the same', async t => {
  const world = await grown(t, [])
  const refusals: [object, number, RegExp][] = [
    [{ clusterId: 'other' }, ErrorCode.INCONSISTENT_CLUSTER_ID, /this is cluster/],
    [{ voterDirectoryId: ZERO_UUID }, ErrorCode.INVALID_REQUEST, /directory id/],
    [{ listeners: [] }, ErrorCode.INVALID_REQUEST, /listener named CONTROLLER/],
    [{ listeners: listenersAt(2, 0) }, ErrorCode.INVALID_REQUEST, /a host and a port/],
    [{ listeners: listenersAt(3) }, ErrorCode.INVALID_REQUEST, /another node responds/],
    [{ listeners: listenersAt(2, 1) }, ErrorCode.REQUEST_TIMED_OUT, /connection refused/],
    [{ voterId: 9 }, ErrorCode.REQUEST_TIMED_OUT, /does not fetch/],
    [{ voterId: 1 }, ErrorCode.DUPLICATE_VOTER, /voter already/]
  ]
  for (const [more, errorCode, errorMessage] of refusals)
    shows(t, await add(world, 2, more), { errorCode, errorMessage })
  shows(t, await remove(world, 1), { errorMessage: /only voter/ })
  t.ok(await agreeOn(world, [1]))
})

test('an observer stops if its directory belongs to another cluster', async t => {
  const world = await grown(t, [])
  const node = world.node(4)
  node.wipe()
  await node.format('another-cluster')
  await world.until(node.start())
  await world.waitFor(() => node.failure !== null)
  shows(t, node.failure, { code: 'ERR_WRONG_DIRECTORY', message: /reports another one/ })
})

test('a broker-only node with the id of a static voter fetches no metadata, and reports the reason', async t => {
  const world = await formed()
  t.teardown(() => world.end())
  const node = world.followers[0]!
  node.wipe()
  node.set.push('process.roles=broker', 'listeners=PLAINTEXT://:9092', 'controller.quorum.voters=')
  node.set.push(`controller.quorum.bootstrap.servers=node-${leaderOf(world).id}:${PORT}`)
  await world.until(node.start())
  await world.run(1000)
  t.equal(logOf(node).logEndOffset, 0)
  shows(t, [...(logOf(node).quorumFacts.searched?.values() ?? [])], [/a voter with this node's id/])
})

test("a cluster's first voter does not lead alone after losing its metadata log, even while catching up", async t => {
  const world = await grown(t, [2, 3], ['controller.quorum.fetch.max.bytes=1'])
  const node = world.node(1)
  await loseMetadataLog(node)
  await world.until(node.start())
  t.ok(
    await world.waitFor(
      () => logOf(node).isOnlyVoter && logOf(node).quorum.syncedEndOffset === logOf(node).logEndOffset
    )
  )
  node.kill()
  await world.until(node.start())
  shows(t, logOf(node), { isOnlyVoter: true, isLeader: false })
  t.ok(await agreeOn(world, [1, 2, 3]))
})

test('a voter that restarts without the controller role does not count as live for a voter change', async t => {
  const world = await grown(t, [2, 3])
  await agreeOn(world, [1, 2, 3])
  const node = world.node(3)
  node.kill()
  node.set.push('process.roles=broker', 'listeners=PLAINTEXT://:9092')
  await world.until(node.start())
  await world.run(100)
  shows(t, await remove(world, 2), { errorMessage: /do not respond: 3/ })
})

test('a voter keeps its stored address if its new address is unreachable or just the default host name', async t => {
  const world = await grown(t, [2, 3])
  const node = world.node(3)
  for (const address of [`:${PORT}`, 'node-3:1']) {
    node.kill()
    node.set.push(`advertised.listeners=PLAINTEXT://node-3:9092,CONTROLLER://${address}`)
    await world.until(node.start())
    await world.run(2000)
    t.strictSame(logOf(node).voterSet.voters[2]?.endpoints, listenersAt(3))
    t.equal(node.lines.join().includes('voter-change-refused'), address === 'node-3:1')
  }
})

/** Three static voters are upgraded while one of them is dead and has never fetched from the leader. */
async function withPlaceholder(t: Test): Promise<{ world: QuorumWorld; dead: QuorumNode }> {
  const world = await formed({ nodes: 3 })
  t.teardown(() => world.end())
  const dead = leaderOf(world)
  dead.kill()
  assert(await agreeOn(world, [1, 2, 3]))
  await world.until(requestsOf(world).change({ kind: 'upgrade', registered: new Map(), allowsPlaceholders: true }))
  assert(logOf(leaderOf(world)).voterSet.voters.some(each => each.directoryId === PLACEHOLDER_DIRECTORY))
  return { world, dead }
}

for (const disk of ['its old disk', 'an empty disk']) {
  test(`a voter with a placeholder returns with ${disk} and votes again`, async t => {
    const { world, dead } = await withPlaceholder(t)
    if (disk === 'an empty disk') dead.wipe()
    await world.until(dead.start())
    t.ok(await world.waitFor(() => world.isInStep() && isSelfVoter(logOf(dead).quorum)))
    leaderOf(world).kill()
    t.ok(await agreeOn(world, [1, 2, 3]), 'the two remaining voters elect a leader')
  })

  test(`a voter whose placeholder was removed returns with ${disk} and stays an observer`, async t => {
    const { world, dead } = await withPlaceholder(t)
    const others = world.running.map(node => node.id)
    const key = { clusterId: null, voterId: dead.id, voterDirectoryId: PLACEHOLDER_DIRECTORY }
    await world.until(requestsOf(world).onRemove(key))
    if (disk === 'an empty disk') dead.wipe()
    await world.until(dead.start())
    await world.run(10_000)
    t.ok(await agreeOn(world, others))
    leaderOf(world).kill()
    t.notOk(await world.waitFor(() => world.leader !== null, 5000), 'its vote elects no leader')
  })
}
