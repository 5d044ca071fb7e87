// Tests that retries and the scrub become less frequent when a broker has many partitions.
import { test } from 'tap'
import { Scrub } from '../../../broker/features/repair/scrub.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import type { ReplicatingBrokers } from './replication-fixture.ts'
import { clusterOf } from './replication-story.ts'

const PARTITIONS = 1200

async function passInSteps(cluster: ReplicatingBrokers, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed++) await cluster.pass(1)
}

/** How often broker 2 names the last partition in its fetches of the next 100 ms. */
async function attempts(cluster: ReplicatingBrokers): Promise<number> {
  cluster.requests.length = 0
  await passInSteps(cluster, 100)
  return cluster.requests
    .filter(({ from, api }) => from === 2 && api === fetch.name)
    .flatMap(({ request }) => (request as RequestOf<typeof fetch>).topics.flatMap(each => each.partitions))
    .filter(each => each.partition === PARTITIONS - 1).length
}

test('a follower does not flood a new leader that refuses many partitions', async t => {
  const cluster = await clusterOf(t, { partitions: PARTITIONS, set: ['replica.fetch.wait.max.ms=1'] })
  await passInSteps(cluster, 50)
  cluster.onWire = (api, response) => {
    const topics = api.name === fetch.name ? (response as ResponseOf<typeof fetch>).responses : []
    for (const each of topics.flatMap(topic => topic.partitions)) {
      Object.assign(each, { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
    }
    return response
  }
  cluster.requests.findLast(each => each.from === 2)?.link.drop()
  t.equal(await attempts(cluster), 1)
})

test('with many logs, the scrub reads four of them in a second', async t => {
  const cluster = await clusterOf(t)
  const node = cluster.node(1)
  await node.produce('record')
  const partition = node.partition()
  function* all() {
    for (let count = 0; count < PARTITIONS; count++) yield partition
  }
  const { config, clock, catalog, services } = node
  const scrub = new Scrub({
    config,
    clock,
    catalog,
    logger: services.logger,
    partitions: { all },
    knownDamage: () => []
  })
  scrub.start()
  await cluster.pass(10_000)
  await passInSteps(cluster, 900)
  await scrub.stop()
  t.equal(scrub.checkedBytes / partition.log.sizeInBytes, 4)
})
