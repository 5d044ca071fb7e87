// Replication throttles, and writes during a reassignment. All times are those of the fixture's manual clock.

import { type Test, test } from 'tap'
import { ResourceType } from '../../../protocol/constants.ts'
import { decideIncrementalAlterConfigs } from '../../../replication/controller/configs/configs.ts'
import { decideAlterPartitionReassignments } from '../../../replication/controller/partitions/reassignments.ts'
import { shows } from '../../harness/shows.ts'
import { ReplicatingBrokers } from './replication-fixture.ts'
import { isOne } from './replication-story.ts'

const RECORD = 'x'.repeat(1000)

function configure(cluster: ReplicatingBrokers, resourceName: string, name: string, value: string | null): void {
  const resourceType = resourceName === 'a' ? ResourceType.TOPIC : ResourceType.BROKER
  const resources = [
    { resourceType, resourceName, configs: [{ name, value, configOperation: value === null ? 1 : 0 }] }
  ]
  cluster.decide(decideIncrementalAlterConfigs(cluster.on.image, resources, false, cluster.on.rules))
}

async function reassign(cluster: ReplicatingBrokers, replicas: number[], indexes = [0]): Promise<void> {
  const topics = [{ name: 'a', partitions: indexes.map(partitionIndex => ({ partitionIndex, replicas })) }]
  const { image, rules } = cluster.on
  cluster.decide(decideAlterPartitionReassignments(image, { topics, allowReplicationFactorChange: true }, rules))
  await cluster.settled()
}

async function pass(cluster: ReplicatingBrokers, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 10) await cluster.pass(10)
}

/** Creates a cluster with three partitions. Partition 0 has 100 KB on broker 1. Partition 1 is empty on broker 1, and
 *  partition 2 is in sync on brokers 1 and 2. */
async function filled(t: Test, settings: readonly string[] = []): Promise<ReplicatingBrokers> {
  const cluster = await ReplicatingBrokers.start([1, 2, 3], settings)
  t.teardown(() => cluster.stop())
  await cluster.create('a', [[1], [1], [1]], { 'min.insync.replicas': '2' })
  await Promise.all(Array.from({ length: 100 }, () => cluster.node(1).produce(RECORD)))
  await reassign(cluster, [1, 2], [2])
  await cluster.until(() => cluster.registered('a', 2).isr.length === 2)
  return cluster
}

const THROTTLES: Record<string, (cluster: ReplicatingBrokers, rate: string | null) => void> = {
  leader(cluster, rate) {
    configure(cluster, 'a', 'leader.replication.throttled.replicas', '0:1, 1:1, 2:1')
    configure(cluster, '1', 'leader.replication.throttled.rate', rate)
  },
  follower(cluster, rate) {
    configure(cluster, 'a', 'follower.replication.throttled.replicas', '*')
    configure(cluster, '', 'follower.replication.throttled.rate', rate)
  },
  balance(cluster, rate) {
    configure(cluster, '', 'moldau.balance.partitions', 'a:0,a:1,a:2')
    configure(cluster, '', 'moldau.balance.rate', rate)
  }
}

for (const [name, throttle] of Object.entries(THROTTLES)) {
  test(`the ${name} throttle limits replication to its rate until the throttle is removed`, async t => {
    const cluster = await filled(t)
    throttle(cluster, '10000')
    await reassign(cluster, [1, 2])
    await pass(cluster, 3000)
    const { sizeInBytes } = cluster.node(2).partition().log
    t.ok(sizeInBytes > 30_000 && sizeInBytes < 43_000, `${sizeInBytes} bytes: 3 seconds, and a burst of 1 second`)
    throttle(cluster, null)
    await pass(cluster, 500)
    t.strictSame(cluster.registered().isr, [1, 2])
    await isOne(t, [cluster.node(1), cluster.node(2)], 'the logs are equal')
  })

  test(`a ${name} throttle of 0 does not delay produce requests, and causes no busy loop of fetches`, async t => {
    const cluster = await filled(t)
    throttle(cluster, '0')
    await reassign(cluster, [1, 2])
    const before = cluster.requests.length
    await pass(cluster, 1000)
    t.ok(cluster.requests.length - before < 10)
    // The clock stands still from here on.
    for (const index of [2, 0, 2, 2]) shows(t, await cluster.node(1).produce(RECORD, { index }), { errorCode: 0 })
    t.equal(cluster.node(2).partition().logEndOffset, 0)
  })

  test(`a batch larger than the ${name} throttle rate is replicated even if other partitions are busy`, async t => {
    const cluster = await filled(t)
    await cluster.node(1).produce(RECORD.repeat(500), { index: 1 })
    throttle(cluster, '10000')
    await reassign(cluster, [1, 2], [0, 1])
    for (let round = 0; round < 50; round++) {
      await cluster.node(1).produce(RECORD, { index: 2 })
      await cluster.pass(10)
    }
    t.strictSame([cluster.registered('a', 0).isr, cluster.registered('a', 1).isr], [[1], [1, 2]])
  })

  test(`the ${name} throttle does not apply to a caught-up replica that is waiting to join the ISR`, async t => {
    const cluster = await filled(t)
    throttle(cluster, '1000000')
    await reassign(cluster, [1, 2])
    for (const node of cluster.nodes) node.isDeaf = true
    await cluster.until(() => cluster.registered().isr.length === 2)
    for (let round = 0; round < 4; round++)
      shows(t, await cluster.node(1).produce(RECORD.repeat(600)), { errorCode: 0 })
  })
}

test('without a fetch session, a follower lists recently served partitions last, to avoid starvation', async t => {
  const cluster = await filled(t, ['max.incremental.fetch.session.cache.slots=0'])
  await cluster.node(1).produce(RECORD.repeat(500), { index: 1 })
  THROTTLES.follower?.(cluster, '10000')
  await reassign(cluster, [1, 2], [1])
  await cluster.until(() => cluster.registered('a', 1).isr.length === 2)
  for (const index of [2, 1, 2]) {
    await cluster.node(1).produce(RECORD, { index })
    await cluster.pass(10)
    shows(t, cluster.requests.at(-1), {
      request: { topics: [{ partitions: [{ partition: 3 - index }, { partition: index }] }] }
    })
  }
})

test('a throttle rate does not apply to replicas that are not listed as throttled', async t => {
  const cluster = await filled(t)
  for (const throttle of Object.values(THROTTLES)) throttle(cluster, '0')
  configure(cluster, 'a', 'leader.replication.throttled.replicas', '0:2,1:1')
  configure(cluster, 'a', 'follower.replication.throttled.replicas', '0:1,1:2')
  configure(cluster, '', 'moldau.balance.partitions', 'a:1')
  await reassign(cluster, [1, 2])
  await cluster.until(() => cluster.registered().isr.length === 2)
})

test('during a reassignment, no record is committed that an eligible leader replica would be missing', async t => {
  const cluster = await filled(t)
  THROTTLES.follower?.(cluster, '0')
  configure(cluster, '3', 'follower.replication.throttled.rate', '1000000')
  await reassign(cluster, [1, 2, 3])
  await cluster.until(() => cluster.registered().isr.includes(3))
  cluster.fence(3)
  await cluster.settled()
  t.strictSame(cluster.registered().elr, [3])
  shows(t, await cluster.node(1).produce(RECORD), { errorCode: 19 })
})
