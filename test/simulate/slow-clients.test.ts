// Three simulated brokers with little memory, and crowds of slow or frozen clients at the leader. A well-behaved client
// is answered within a second, also with acks=all, and no broker loses its session or its place in an in-sync set.
import { type Test, test } from 'tap'
import { connect } from '../../clients/connection.ts'
import { BROKER_PORT } from '../../clients/simulate/world/layout.ts'
import { SimulatedCluster } from '../../clients/simulate/world/world.ts'
import { encodeRequest } from '../../protocol/frame.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { ANSWER_MS, checkAnswered, checkMemory } from '../broker/net/memory/checks.ts'
import { CROWDS, createAll, ERRANDS, LITTLE_MEMORY, produceOf, SCAN_BYTES, write } from '../broker/net/memory/crowds.ts'
import { type Manner, SlowClient } from '../broker/net/memory/slow-client.ts'
import { variant } from '../form.ts'

async function clusterOf(t: Test, brokerIds = [1, 2, 3]) {
  const world = new SimulatedCluster({ seed: t.name, brokers: 3, settings: LITTLE_MEMORY })
  t.teardown(() => world.end())
  await world.start()
  const leader = world.node(1)
  const { memory } = leader.broker as NonNullable<typeof leader.broker>
  const good = world.client('good')
  const bad = world.client('bad')
  const open = () => connect(leader.host, BROKER_PORT, { network: good.network })
  const admin = await world.until(open(), 1000)
  await world.until(createAll(admin, brokerIds), 10_000)
  await world.run(1000)
  await world.until(write(admin, 'scans', SCAN_BYTES), 10_000)
  world.afterEach = () => checkMemory(memory)
  const crowdOf = (count: number, manner: Manner): SlowClient[] =>
    Array.from(
      { length: count },
      () => new SlowClient(bad.network.connect(leader.host, BROKER_PORT), bad.clock, manner)
    )
  const runErrands = async (): Promise<void> => {
    for (const [name, errand] of Object.entries(ERRANDS)) {
      const beganMs = world.nowMs
      let isDone = false
      const done = open().then(async client => {
        await errand(client).finally(() => {
          isDone = true
        })
        client.destroy()
      })
      done.catch(() => {})
      await world.waitFor(() => isDone, 2 * ANSWER_MS)
      checkAnswered(name, isDone ? world.nowMs - beganMs : 2 * ANSWER_MS)
      await done
    }
  }
  return { world, memory, admin, crowdOf, runErrands }
}

for (const [index, { name, count, manner, doneSeconds }] of CROWDS.entries()) {
  test(`a client is served beside ${name}`, variant(index, 4), async t => {
    const { world, memory, crowdOf, runErrands } = await clusterOf(t)
    const epochs = () =>
      [...(world.node(1).services?.metadata.image.topicsByName.values() ?? [])].map(each => ({ ...each.partitions[0] }))
    const before = epochs()
    const crowd = crowdOf(count, manner())
    for (const ms of [100, 2500]) {
      await world.run(ms)
      await runErrands()
    }
    await world.run(1000 * (doneSeconds ?? 7))
    if (doneSeconds !== undefined) {
      t.strictSame([crowd.filter(each => each.responses === 1).length, memory.abandoned], [count, 0])
    }
    checkMemory(memory, true)
    t.strictSame(epochs(), before, 'leaders and in-sync sets are unchanged')
    t.ok((world.heard.get('slow-client-closed') ?? 0) <= 3, 'closed connections are logged together')
    t.equal(world.heard.has('slow-client-closed'), memory.abandoned > 0)
    for (const each of crowd) each.stop()
    await world.run(1000)
    const { spanBytes, pinnedBytes } = memory.answers.consumer
    const used = memory.accounts.filter(each => each.usedBytes > 0 && each.name !== 'small-requests')
    t.strictSame([used, memory.waiting, spanBytes, pinnedBytes], [[], 0, 0, 0], 'all memory is returned')
  })
}

test('a client is served beside producers that wait for a frozen follower', async t => {
  const { world, memory, admin, crowdOf, runErrands } = await clusterOf(t, [1])
  const leaderId = world.node(1).services?.controller.metadataLog.leaderId
  const frozenId = leaderId === 2 ? 3 : 2
  const assignments = [{ partitionIndex: 0, brokerIds: [1, frozenId] }]
  const topics = [{ name: 'copied', numPartitions: -1, replicationFactor: -1, assignments }]
  await world.until(admin.send(createTopics, 7, { topics, timeoutMs: 1000 }), 1000)
  await world.run(1000)
  world.node(frozenId).pause()
  const bytes = Buffer.concat(encodeRequest(produce, 9, 1, 'waits', produceOf('copied', 900_000)))
  const crowd = crowdOf(30, { bytes, readsPerSecond: 1000 })
  await world.run(100)
  await runErrands()
  t.equal(crowd.filter(each => each.responses > 0).length, 0)
  world.node(frozenId).resume()
  await world.run(3000)
  t.strictSame([crowd.filter(each => each.responses === 1).length, memory.abandoned], [30, 0])
})
