// Three real brokers on simulated machines. They elect leaders, replicate, and survive any fault of one node at a time.
// Every acknowledged record can be read afterwards. If the failure of a node can be detected at once, writes are
// interrupted for less than a second.
import { test } from 'tap'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { byForm, longOnly } from '../../form.ts'
import { runWithFaults } from './cluster-story.ts'
import { measureStopGaps } from './gap-story.ts'

/** These faults end or refuse connections, so they are noticed at once. The other faults are only noticed after the
 *  session timeout of 6 seconds or another timeout of 2 seconds. */
const NOTICED = ['kill', 'crash', 'stop', 'reset'] as const
const SILENT = ['power-off', 'pause', 'isolate', 'one-way'] as const

const SEEDS = byForm({ short: 1, long: 3 })

test('three simulated nodes form a cluster', async t => {
  const world = new SimulatedCluster({ seed: 5, brokers: 3 })
  await world.start()
  t.ok(world.nowMs < 1000, `ready after ${world.nowMs} ms`)
  await world.run(1000)
  const images = world.nodes.map(({ broker }) => broker!.services.metadata.image)
  for (const { brokers } of images)
    t.strictSame([...brokers.values()].map(each => each.fenced).sort(), [false, false, false])
  t.equal(new Set(world.nodes.map(({ broker }) => broker!.clusterId)).size, 1)
  world.end()
})

test('failures that close connections lose no acknowledged record, and delay clients by under a second', async t => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const story = await runWithFaults({ seed, rounds: 3, faults: NOTICED, longestMs: 3000 })
    t.strictSame(story.lost, [], `seed ${seed}: no acknowledged record is lost; ${story.faults.join(', ')}`)
    t.ok(story.longestGapMs < 1000, `seed ${seed}: longest gap ${story.longestGapMs} ms; ${story.faults.join(', ')}`)
    t.ok(story.acked > 100)
  }
})

test(
  'a controlled shutdown makes partitions and the controller unavailable for only a few round trips',
  longOnly,
  async t => {
    for (const isController of [false, true]) {
      const { gapsMs, stoppedMs } = await measureStopGaps({ seed: 7, isController })
      t.ok(Math.max(...gapsMs) < 30, `controller: ${isController}: gaps of ${gapsMs} ms`)
      t.ok(stoppedMs < 100, `stopped after ${stoppedMs} ms`)
    }
    // The slow node is the last one that learns about the new leader. Some producers wait for a response of this node.
    // They must get an error, and not a timeout.
    for (const seed of [1, 6]) {
      const { gapsMs, stoppedMs } = await measureStopGaps({ seed, isController: false, slowness: 20 })
      t.ok(Math.max(...gapsMs) < 30, `with a slow disk: gaps of ${gapsMs} ms`)
      t.ok(stoppedMs < 1500, `seed ${seed}: stopped after ${stoppedMs} ms`)
    }
  }
)

test('a node with a failing disk hands over its leaderships before it exits, even if it is the controller', async t => {
  for (const isController of [true, false]) {
    const world = new SimulatedCluster({ seed: 3, brokers: 3 })
    await world.start()
    const victim = world.nodes.find(({ broker }) => broker!.services.controller.isActive === isController)!
    const [other] = world.nodes.filter(node => node !== victim)
    const { channel, metadata } = other!.broker!.services
    await world.until(channel.autoCreate(['__consumer_offsets']), 5000)
    const count = () => {
      const all = [...metadata.image.topicsByName.values()].flatMap(topic => topic.partitions)
      return all.filter(partition => partition.leader === victim.id).length
    }
    t.ok(count() > 0)
    for (const operation of ['write', 'sync'] as const) victim.disk.inject({ operation, path: '/', code: 'EIO' })
    const beganMs = world.nowMs
    channel.autoCreate(['wake']).catch(() => {})
    t.ok(await world.waitFor(() => count() === 0, 1000), `controller: ${isController}: the node leads no partition`)
    t.not(victim.process, null, 'the process is still running')
    t.ok(await world.waitFor(() => victim.process === null, 5000))
    t.ok(world.nowMs - beganMs < 1500, `ended after ${world.nowMs - beganMs} ms`)
    world.end()
  }
})

test('a topic that is requested while the controller changes is created, or reported as missing', async t => {
  const world = new SimulatedCluster({ seed: 8, brokers: 3 })
  await world.start()
  const controller = world.nodes.find(({ broker }) => broker!.services.controller.isActive)!
  const [other] = world.nodes.filter(node => node !== controller)
  const { channel } = other!.broker!.services
  const stopped = controller.stop()
  const asked: Promise<ReadonlyMap<string, number>>[] = []
  for (let i = 0; i < 100; i++) {
    asked.push(channel.autoCreate([`topic-${i}`]))
    await world.run(1)
  }
  const codes = (await world.until(Promise.all(asked), 5000)).flatMap(made => [...made.values()])
  t.strictSame([...new Set(codes)], [0])
  await world.until(stopped, 5000)
  world.end()
})

test(
  'silent node failures lose no acknowledged record, and writes resume once the broker sessions expire',
  longOnly,
  async t => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const story = await runWithFaults({ seed, rounds: 3, faults: SILENT })
      t.strictSame(story.lost, [], `seed ${seed}: no acknowledged record is lost; ${story.faults.join(', ')}`)
      t.ok(
        story.longestGapMs < 15_000,
        `seed ${seed}: longest gap ${story.longestGapMs} ms; ${story.faults.join(', ')}`
      )
    }
  }
)
