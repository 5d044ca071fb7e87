// Requests between coordinators and partition leaders, when the asked broker loses its role.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { test } from 'tap'
import { BrokerCalls, type Link } from '../../../broker/coordination/broker-calls.ts'
import { type Role, roleOf, whileLeader } from '../../../broker/coordination/while-leader.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { PeerDenials } from '../../../broker/security/acls/peer-denials.ts'
import { MetadataDelta } from '../../../replication/metadata/delta.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { NO_LEADER } from '../../../replication/metadata/partition.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { SimulatedClock } from '../../harness/clock.ts'

const LEVEL = 30
const TOPIC = 'orders'
const TOPIC_ID = 'A'.repeat(21).padStart(22, '1')
const roleFor = (...indexes: number[]): Role => ({
  leader: 2,
  partitions: indexes.map(partition => ({ topic: TOPIC, partition }))
})

/** Broker 2 leads two partitions, and responds when `respond` is called. */
function setUp() {
  const clock = new SimulatedClock()
  const metadata = new MetadataCache(new MetadataImage(), 0, new MetadataDelta())
  const partition = { topicId: TOPIC_ID, replicas: [2, 3], isr: [2, 3], leader: 2 }
  const partitions = [0, 1].map(partitionId => recordAt(LEVEL, 'PartitionRecord', { ...partition, partitionId }))
  metadata.commit([recordAt(LEVEL, 'TopicRecord', { name: TOPIC, topicId: TOPIC_ID }), ...partitions], 3)
  const change = (partitionId: number, fields: { leader?: number; isr?: number[] }): void =>
    metadata.commit([recordAt(LEVEL, 'PartitionChangeRecord', { topicId: TOPIC_ID, partitionId, ...fields })], 4)
  const { promise: response, resolve } = Promise.withResolvers<string>()
  const stateAfter = async (ms: number, result: Promise<unknown>): Promise<unknown> => {
    await clock.advance(ms)
    return await Promise.race([result, nextTurn('open')])
  }
  return { clock, metadata, change, response, respond: () => resolve('response'), stateAfter }
}

for (const [name, fields, expected] of [
  ['another broker leads', { leader: 3 }, null],
  ['no broker leads', { leader: NO_LEADER }, null],
  ['only the in-sync replicas have changed', { isr: [2] }, 'open']
] as const) {
  test(`a request for two partitions is ${expected ?? 'given up'} if in one of them ${name}`, async t => {
    const scene = setUp()
    const result = whileLeader(scene, roleFor(0, 1), scene.response)
    scene.change(1, fields as Parameters<typeof scene.change>[1])
    t.equal(await scene.stateAfter(1, result), expected)
  })
}

test('a request is given up if the role was lost before it was sent', async t => {
  const scene = setUp()
  const role = roleOf(scene, TOPIC, 0)
  scene.change(0, { leader: 3 })
  t.equal(await scene.stateAfter(1, whileLeader(scene, role, scene.response)), null)
})

test('the grace period begins with the loss of the role, and a response within it counts', async t => {
  const scene = setUp()
  const answered = whileLeader(scene, roleFor(0), scene.response, 500)
  const unanswered = whileLeader(scene, roleFor(0), new Promise(() => {}), 500)
  await scene.clock.advance(2000)
  scene.change(0, { leader: 3 })
  t.equal(await scene.stateAfter(499, unanswered), 'open')
  scene.respond()
  t.equal(await answered, 'response')
  t.equal(await scene.stateAfter(2, unanswered), null)
})

test('of two calls in one request, only the one whose partition has moved is given up', async t => {
  const scene = setUp()
  const denials = new PeerDenials({ clock: scene.clock, logger: createLogger({ level: 'silent' }) })
  const link: Link = { send: () => t.fail('unused') as never, close: () => t.fail('the link was closed') }
  const calls = new BrokerCalls<number, string>(
    { ...scene, denials, openLink: () => link },
    { send: () => scene.response.then(response => () => response) }
  )
  const results = [0, 1].map(partition => calls.call(roleFor(partition), partition))
  scene.change(0, { leader: 3 })
  await scene.clock.advance(1)
  scene.respond()
  t.strictSame(await Promise.all(results), [null, 'response'])
})
