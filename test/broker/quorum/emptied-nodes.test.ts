// Voters that lose their whole disk and start again with the same settings.
import assert from 'node:assert/strict'
import { type Test, test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { Founding, type FoundingOptions } from '../../../broker/quorum/founding.ts'
import type { MetadataLog } from '../../../broker/quorum/metadata-log.ts'
import { awaitsCalls } from '../../../broker/quorum/setup.ts'
import { formatNode } from '../../../broker/startup/format.ts'
import { isSelfVoter } from '../../../replication/quorum/state.ts'
import { dynamicVoters, voterOf } from '../../../replication/quorum/voters.ts'
import { shows } from '../../harness/shows.ts'
import { formed, leaderOf, PORT, type QuorumNode, QuorumWorld, SMALL } from './quorum-world.ts'

const IDS = [1, 2, 3]
const BOOTSTRAP = `controller.quorum.bootstrap.servers=${IDS.map(id => `node-${id}:${PORT}`)}`
const logOf = (node: QuorumNode) => node.log as MetadataLog

/** Node 1 has started the cluster, and its settings name no other node. */
async function grown(t: Test, { ofFirst = [] as string[], added = [2, 3], set = [] as string[] } = {}) {
  const setOf = (id: number) => (id > 1 ? [BOOTSTRAP] : ofFirst)
  const world = await formed({ set: ['controller.quorum.voters=', ...set], setOf })
  t.teardown(() => world.end())
  const requests = logOf(world.node(1)).voterRequests
  await world.until(requests.change({ kind: 'upgrade', registered: new Map() }))
  for (const id of added) {
    const outcome = await world.until(requests.change({ kind: 'add', voter: logOf(world.node(id)).addresses.own }))
    assert.equal(outcome.errorMessage, null)
  }
  await write(world, 'first')
  return world
}

async function write(world: QuorumWorld, topic: string): Promise<void> {
  assert(await world.waitFor(() => world.leader !== null))
  leaderOf(world).append(topic, 20)
  assert(await world.waitFor(() => world.isInStep()))
}

const isReady = (node: QuorumNode) => node.log?.isCaughtUp === true

for (const [name, set] of Object.entries({ 'the log': [], snapshots: SMALL })) {
  test(`each node of a grown cluster is wiped in turn, and is a voter again when it is ready (from ${name})`, async t => {
    const world = await grown(t, { set })
    const { clusterId } = logOf(world.node(1))
    const topics = ['first']
    for (const [round, id] of [1, 2, 3, 1].entries()) {
      const node = world.node(id)
      node.wipe()
      await world.until(node.start())
      t.ok(await world.waitFor(() => isReady(node)))
      t.ok(isSelfVoter(logOf(node).quorum))
      t.strictSame([logOf(node).clusterId, node.topics], [clusterId, topics])
      topics.push(`round-${round}`)
      await write(world, `round-${round}`)
    }
  })
}

test('a wiped voter that is killed between its removal and its return becomes a voter, and is listed once', async t => {
  const world = await grown(t)
  const node = world.node(3)
  node.wipe()
  await world.until(node.start())
  const leader = logOf(leaderOf(world))
  t.ok(await world.waitFor(() => leader.voters.length === 2))
  node.kill()
  await world.run(5000)
  t.equal(leader.voters.length, 2)
  await world.until(node.start())
  t.ok(await world.waitFor(() => isReady(node) && isSelfVoter(logOf(node).quorum)))
  t.strictSame(leader.describe()?.observers, [])

  await t.test('but it stays out after an operator has removed it', async t => {
    await world.run(1000)
    await world.until(leader.voterRequests.change({ kind: 'remove', voter: logOf(node).quorum }))
    node.kill()
    await world.until(node.start())
    t.notOk(await world.waitFor(() => leader.voters.length === 3, 10_000))
  })
})

test('an emptied first node that restarts while it catches up does not lead alone', async t => {
  for (const records of [0, 1, 4]) {
    const world = await grown(t, { set: ['controller.quorum.fetch.max.bytes=1'] })
    const node = world.node(1)
    node.wipe()
    await world.until(node.start())
    await world.waitFor(() => logOf(node).quorum.syncedEndOffset >= records)
    for (const each of world.nodes) each.kill()
    await world.until(node.start())
    t.notOk(await world.waitFor(() => world.leader !== null, 10_000))
    for (const id of [2, 3]) await world.until(world.node(id).start())
    t.ok(await world.waitFor(() => isReady(node) && isSelfVoter(logOf(node).quorum)))
  }
})

for (const added of [[], [2]]) {
  test(`an emptied first node waits if ${added.length} other voters and an observer call it without a leader`, async t => {
    const world = await grown(t, { added })
    world.node(1).wipe()
    await world.until(world.node(1).start())
    t.notOk(await world.waitFor(() => world.leader !== null || isReady(world.node(1)), 10_000))
    t.equal(world.node(1).failure, null)
  })
}

test('an emptied first node that has started a second cluster stops when it is called, and stays stopped', async t => {
  const isolated = await grown(t)
  const named = await grown(t, { ofFirst: [`controller.quorum.voters=1@node-1:${PORT}`] })
  const restarted = await grown(t)
  for (const world of [isolated, named, restarted]) {
    const node = world.node(1)
    for (const each of world.nodes) each.kill()
    node.wipe()
    await world.until(node.start())
    t.ok(await world.waitFor(() => isReady(node)), 'nobody calls')
    if (world === restarted) {
      node.kill()
      await world.until(node.start())
      t.ok(await world.waitFor(() => isReady(node)))
    }
    for (const id of [2, 3]) await world.until(world.node(id).start())
    await world.waitFor(() => node.failure !== null)
    shows(t, node.failure, { code: 'ERR_WRONG_DIRECTORY', message: /another cluster has it as a voter/ })
    for (const each of world.nodes) each.kill()
    await world.until(node.start())
    shows(t, node.failure, { code: 'ERR_WRONG_DIRECTORY', message: /another cluster has it as a voter/ })
  }
})

test('a node that has restarted as the only voter is not stopped by its former voters', async t => {
  const calls = { 'a lost directory': 'lost', 'its own directory': 'own' }
  const stops = (facts: { hasGrown?: boolean; recoveryOffset?: () => number }) =>
    Object.entries(calls).flatMap(([name, directoryId]) => {
      const voterSet = dynamicVoters([voterOf(1, 'own', [])], 5)
      const stopped: string[] = []
      const founding = new Founding({
        quorum: { nodeId: 1, directoryId: 'own', voterSet },
        isEmpty: false,
        hasGrown: false,
        awaitsCalls: true,
        recoveryOffset: () => 0,
        onSecondCluster: () => stopped.push(name),
        ...facts
      } as unknown as FoundingOptions)
      founding.hear({ epoch: 3, voter: { nodeId: 1, directoryId } })
      return stopped
    })
  t.strictSame(stops({}), ['a lost directory'], 'it never had other voters')
  t.strictSame(stops({ hasGrown: true }), [], 'the other voters were removed')
  t.strictSame(stops({ recoveryOffset: () => 5 }), [], 'it was recovered')
})

test('a single node is not stopped by static voters that list it by mistake', async t => {
  const world = new QuorumWorld({ setOf: id => (id === 1 ? [`controller.quorum.voters=1@node-1:${PORT}`] : []) })
  t.teardown(() => world.end())
  for (const id of [2, 3]) await world.node(id).format('another-cluster')
  await world.startAll()
  await world.run(10_000)
  t.ok(logOf(world.node(2)).highWatermark > 0)
  shows(t, world.node(1).log, { isLeader: true })
})

test('only a node with a controller listener and without any named controller listens before it starts', async t => {
  const listener = (port: number) => [
    `listeners=PLAINTEXT://:9092,CONTROLLER://:${port}`,
    'controller.listener.names=CONTROLLER'
  ]
  const sets = [
    listener(PORT),
    [],
    listener(0),
    [...listener(PORT), `controller.quorum.voters=1@localhost:${PORT}`],
    [...listener(PORT), `controller.quorum.bootstrap.servers=localhost:${PORT}`]
  ]
  t.strictSame(
    sets.map(set => awaitsCalls(loadConfig({ set }).config)),
    [true, false, false, false, false]
  )
})

const INITIAL = IDS.map(id => `${id}@node-${id}:${PORT}:${String(id).repeat(21)}A`).join()

/** Formats the directory as `moldau start` does for moldau.initial.controllers, and starts the node. */
async function startListed(world: QuorumWorld, node: QuorumNode): Promise<void> {
  const { config } = loadConfig({ set: node.set })
  const flags = { clusterId: 'listed', ignoreFormatted: true, standalone: false, initialControllers: INITIAL }
  const system = { random: { uuid: () => world.dice.uuid() }, clock: { nowMs: () => 0 } }
  await node.withDisk(files => formatNode(config, flags, { ...system, files } as Parameters<typeof formatNode>[2]))
  await world.until(node.start())
}

test('an initial controller with a new volume does not elect a voter that lacks committed records', async t => {
  const world = new QuorumWorld({
    set: ['controller.quorum.voters=', BOOTSTRAP, `moldau.initial.controllers=${INITIAL}`]
  })
  t.teardown(() => world.end())
  for (const node of world.nodes) await startListed(world, node)
  t.ok(await world.waitFor(() => world.nodes.every(isReady) && world.isInStep()))
  const complete = leaderOf(world)
  const [wiped, behind] = world.followers as [QuorumNode, QuorumNode]
  behind.kill()
  await write(world, 'committed')
  complete.kill()
  wiped.wipe()
  await startListed(world, wiped)
  await world.until(behind.start())
  t.notOk(await world.waitFor(() => world.leader !== null, 15_000))
  await world.until(complete.start())
  t.ok(await world.waitFor(() => world.isInStep() && !logOf(wiped).quorum.isFresh))
  for (const node of world.nodes) t.strictSame(node.topics, ['committed'])
})
