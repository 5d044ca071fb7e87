// Quotas on three brokers with a manual clock: forwarded requests, and the exemption of brokers.

import { type Test, test } from 'tap'
import { startBroker } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import { systemRandom } from '../../../broker/runtime/clock.ts'
import { connect } from '../../../clients/connection.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { testLogger } from '../../harness/brokers.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePorts } from '../../harness/ports.ts'
import { creating, fetching, producing, setQuotas } from './fixture.ts'

const NODE_IDS = [1, 2, 3]

/** Advances the clock until `work` is done. Elections and registrations need timers. */
function passing<T>(clock: RealTurnsClock, work: Promise<T>): Promise<T> {
  const ticks = setInterval(() => clock.advance(2), 1)
  return work.finally(() => clearInterval(ticks))
}

async function three(t: Test) {
  const directory = temporaryDirectory()
  const clock = new RealTurnsClock()
  const ports = await freePorts(6)
  const starting = NODE_IDS.map(id => {
    const set = [
      `node.id=${id}`,
      `controller.quorum.voters=${NODE_IDS.map(each => `${each}@127.0.0.1:${ports[each + 2]}`).join(',')}`,
      `listeners=PLAINTEXT://127.0.0.1:${ports[id - 1]},CONTROLLER://127.0.0.1:${ports[id + 2]}`,
      'controller.listener.names=CONTROLLER',
      'offsets.topic.num.partitions=1',
      `log.dirs=${directory}/${id}`
    ]
    const logger = testLogger([])
    const outside = { clock, logger, random: systemRandom, files: new NodeFiles() }
    return startBroker({ ...outside, config: loadConfig({ set }).config, onFatal: reason => t.fail(reason.message) })
  })
  const brokers = await passing(clock, Promise.all(starting))
  t.teardown(async () => {
    await passing(clock, Promise.all(brokers.map(each => each.stop())))
  })
  const open = (id: number) => connect('127.0.0.1', ports[id - 1]!)
  return { clock, open, services: brokers.map(each => each.services) }
}

test('quotas apply to the clients of all brokers, and not to the brokers themselves', async t => {
  const { clock, open, services } = await three(t)
  const admin = await open(1)
  const assignments = [{ partitionIndex: 0, brokerIds: NODE_IDS }]
  const topics = [{ name: 'events', numPartitions: -1, replicationFactor: -1, assignments }]
  await passing(clock, admin.send(createTopics, 7, { topics, timeoutMs: 60_000 }))
  await passing(clock, setQuotas(admin, { user: null }, { consumer_byte_rate: 1, controller_mutation_rate: 0.001 }))

  await t.test('controller_mutation_rate is cluster-wide, and each broker mutes its own client connection', async t => {
    await passing(clock, admin.send(createTopics, 7, creating(1, 'first')))
    for (const id of NODE_IDS) {
      const response = await passing(clock, (await open(id)).send(createTopics, 7, creating(1, 'second')))
      t.equal(response.topics[0]?.errorCode, ErrorCode.THROTTLING_QUOTA_EXCEEDED)
      t.ok(response.throttleTimeMs > 0)
    }
    t.strictSame(
      services.map(each => each.quotas.mutedConnections),
      [1, 1, 1]
    )
  })

  await t.test("a broker creates an internal topic even if the broker's principal is over its quota", async t => {
    const follower = services.find(each => !each.controller.isActive)
    await passing(clock, (await open(follower?.nodeId ?? 0)).send(findCoordinator, 2, { key: 'group' }))
    t.ok(services.some(each => each.metadata.image.topicsByName.has('__consumer_offsets')))
  })

  await t.test('followers are not throttled by a default quota that throttles consumers', async t => {
    for (let count = 0; count < 2; count++) await passing(clock, admin.send(produce, 9, producing(50_000)))
    t.equal(services[0]?.quotas.throttled.get('consumer_byte_rate')?.count, 0)
    t.ok((await admin.send(fetch, 12, fetching(0))).throttleTimeMs > 0)
  })
})
