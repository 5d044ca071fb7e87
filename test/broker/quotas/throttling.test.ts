// Quotas on one broker with a manual clock: throttle times in responses, and muted connections.

import { type Test, test } from 'tap'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import { type Connection, connect } from '../../../clients/connection.ts'
import { LATEST } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { encodeRequest } from '../../../protocol/frame.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { worldOf } from '../broker-fixture.ts'
import { creating, fetching, producing, setQuotas, type Values } from './fixture.ts'

const GREEDY = { 'client-id': 'greedy' }
const { THROTTLING_QUOTA_EXCEEDED } = ErrorCode
const BROKER = 4

/** Starts a broker with the topic `events`, and with these quotas for the client id `greedy`. */
async function limited(t: Test, values: Values) {
  const world = await worldOf(t, 'broker.session.timeout.ms=3600000')
  await world.create('events')
  const admin = await world.client()
  await setQuotas(admin, GREEDY, values)
  const open = (): Promise<Connection> =>
    connect('127.0.0.1', world.broker.listeners[0]?.port ?? 0, { clientId: 'greedy' })
  return { world, admin, open, greedy: await open(), quotas: world.broker.services.quotas }
}

const bytesIn = (response: ResponseOf<typeof fetch>): number =>
  response.responses[0]?.partitions[0]?.records?.length ?? 0

for (const version of [3, 9]) {
  test(`Produce version ${version} gets its response at once, and the next request waits for the throttle time`, async t => {
    const { world, admin, greedy, quotas } = await limited(t, { producer_byte_rate: 1000 })
    const request = producing(12_000)
    const throttleMs = Buffer.concat(encodeRequest(produce, version, 0, 'greedy', request)).length - 4 - 10_000
    const first = greedy.send(produce, version, request)
    const second = greedy.send(produce, version, producing(1))
    t.equal((await first).throttleTimeMs, throttleMs)
    world.clock.advance(throttleMs - 1)
    t.equal((await admin.send(produce, version, request)).throttleTimeMs, 0, 'another client is not throttled')
    t.equal(await world.offset('events', LATEST), 2)
    t.strictSame(quotas.throttled.get('producer_byte_rate'), { count: 1, totalMs: throttleMs })
    world.clock.advance(1)
    t.equal((await second).responses[0]?.partitionResponses[0]?.baseOffset, 2)
    t.equal(world.lines.filter(({ msg }) => msg === 'quota-exceeded').length, 1)
  })
}

test('the default user quota is shared by all connections of one user, but not between users', async t => {
  const loginModule = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
  const world = await worldOf(
    t,
    'listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms=PLAIN',
    `listener.name.sasl_plaintext.plain.sasl.jaas.config=${loginModule} user_ann="test" user_bob="test";`
  )
  await world.create('events')
  await setQuotas(await world.client(), { user: null }, { producer_byte_rate: 1000 })
  const isThrottled = async (user: string): Promise<boolean> => {
    const properties = new Map([
      ['security.protocol', 'SASL_PLAINTEXT'],
      ['sasl.mechanism', 'PLAIN'],
      ['sasl.jaas.config', `${loginModule} username="${user}" password="test";`]
    ])
    const client = await world.connect('SASL_PLAINTEXT', await clientNetwork(properties))
    return (await client.send(produce, 9, producing(6000))).throttleTimeMs > 0
  }
  t.strictSame([await isThrottled('ann'), await isThrottled('bob'), await isThrottled('ann')], [false, false, true])
  // The teardown waits until the broker has closed each connection, and the broker closes a muted connection only when
  // its throttle time is over.
  world.clock.advance(3000)
})

test('a producer with acks=0 is muted, and loses no records if it closes its connection meanwhile', async t => {
  const { world, greedy, quotas } = await limited(t, { producer_byte_rate: 1000 })
  for (const bytes of [30_000, 1, 1]) greedy.sendOneWay(produce, 9, producing(bytes, 0))
  const closed = greedy.close()
  await until(() => quotas.mutedConnections === 1, 'the mute')
  t.equal((await world.produce('events', [{ value: 'x' }])).baseOffset, 1)
  world.clock.advance(21_000)
  await closed
  t.equal((await world.produce('events', [{ value: 'x' }])).baseOffset, 4)
})

test('a throttled connection is unmuted when its quota is raised or removed, or when the broker stops', async t => {
  const { world, admin, greedy, quotas } = await limited(t, {})
  const exceed = async () => {
    await setQuotas(admin, GREEDY, { producer_byte_rate: 1 })
    await greedy.send(produce, 9, producing(1000))
  }
  for (const value of [1e9, null]) {
    await exceed()
    const waiting = greedy.send(produce, 9, producing(1))
    await setQuotas(admin, { user: 'other' }, { producer_byte_rate: value })
    t.equal(quotas.mutedConnections, 1, 'the quota of another user does not matter')
    await setQuotas(admin, GREEDY, { producer_byte_rate: value })
    t.equal((await waiting).throttleTimeMs, 0)
  }
  await exceed()
  await world.broker.stop()
  t.equal(quotas.mutedConnections, 0)
})

test('a fetch is capped at the remaining quota; a throttled fetch is empty but keeps its session', async t => {
  const { world, admin, greedy } = await limited(t, { consumer_byte_rate: 1000 })
  for (let count = 0; count < 5; count++) await admin.send(produce, 9, producing(4000))
  const batchBytes = bytesIn(await admin.send(fetch, 12, fetching(4)))
  const first = await greedy.send(fetch, 12, { ...fetching(0), minBytes: 1 << 20, maxWaitMs: 60_000, sessionEpoch: 0 })
  t.strictSame([bytesIn(first), first.throttleTimeMs], [2 * batchBytes, 0])
  const { sessionId } = first
  const second = await greedy.send(fetch, 12, { ...fetching(2), sessionId, sessionEpoch: 1 })
  t.strictSame([bytesIn(second), second.throttleTimeMs], [batchBytes, 3 * batchBytes - 10_000])
  world.clock.advance(3000)
  const third = await greedy.send(fetch, 12, { ...fetching(3), sessionId, sessionEpoch: 2 })
  t.strictSame([third.responses, third.sessionId, third.throttleTimeMs], [[], sessionId, second.throttleTimeMs])
  world.clock.advance(8000)
  t.equal(
    bytesIn(await greedy.send(fetch, 12, { ...fetching(3), topics: [], sessionId, sessionEpoch: 3 })),
    2 * batchBytes
  )
})

test('a batch larger than the whole quota is returned to only one of the fetches that share the quota', async t => {
  const { admin, open, greedy } = await limited(t, { consumer_byte_rate: 10 })
  const waiting = [greedy, greedy, await open()].map(each => each.send(fetch, 4, { ...fetching(0), maxWaitMs: 60_000 }))
  await admin.send(apiVersions, 0, {})
  await admin.send(produce, 9, producing(4000))
  const responses = await Promise.all(waiting)
  t.equal(responses.filter(each => bytesIn(each) > 0).length, 1)
  t.ok(responses.every(each => each.throttleTimeMs > 0))
  const claimed = await (await open()).send(fetch, 12, { ...fetching(0), replicaId: 7 })
  t.ok(claimed.throttleTimeMs > 0, 'a fetch with the id of an unknown broker is not exempt')
})

test('request_percentage counts processing time but not waiting, and throttles for at most one window', async t => {
  const { world, admin, greedy, open, quotas } = await limited(t, { request_percentage: 1 })
  const waited = await world.passing(greedy.send(fetch, 12, { ...fetching(0), maxWaitMs: 500 }), 100)
  t.equal(waited.throttleTimeMs, 0)
  // From now on, each Fetch request takes 52 ms. The quota allows 100 ms in ten seconds.
  const { fetchSessions } = world.broker.services
  const openSession = fetchSessions.open.bind(fetchSessions)
  fetchSessions.open = (request, nowMs) => {
    world.clock.ms += 52
    return openSession(request, nowMs)
  }
  const throttleOf = async (client: Connection) => (await client.send(fetch, 12, fetching(0))).throttleTimeMs
  t.strictSame(
    [await throttleOf(greedy), await throttleOf(greedy), await throttleOf(await open())],
    [0, 400 - 52, 1000]
  )
  t.equal(await throttleOf(admin), 0)
  t.equal((await (await open()).send(createTopics, 7, creating(1, 'other'))).throttleTimeMs, 1000)
  await (await open()).send(metadata, 0, { topics: [] })
  t.equal(quotas.mutedConnections, 4, 'a version without the field for the throttle time is muted too')
  t.equal(quotas.throttled.get('request_percentage')?.count, 4)
})

test('above controller_mutation_rate, new request versions are refused and old versions only throttled', async t => {
  const { world, greedy, open } = await limited(t, { controller_mutation_rate: 1 })
  await greedy.send(createTopics, 6, { ...creating(100, 'checked'), validateOnly: true })
  shows(t, await greedy.send(createTopics, 6, creating(12, 'events', 'a')), {
    throttleTimeMs: 0,
    topics: [{ errorCode: ErrorCode.TOPIC_ALREADY_EXISTS }, { errorCode: 0 }]
  })
  const refused = [{ errorCode: THROTTLING_QUOTA_EXCEEDED }]
  const done = [{ errorCode: 0 }]
  const growing = { topics: [{ name: 'events', count: 3, assignments: null }] }
  const deleting = { topicNames: ['events'] }
  const send: Connection['send'] = async (api, version, request) => (await open()).send(api, version, request)
  shows(t, await send(createTopics, 6, creating(1, 'b')), { throttleTimeMs: 1000, topics: refused })
  shows(t, await send(createPartitions, 3, growing), { throttleTimeMs: 1000, results: refused })
  shows(t, await send(deleteTopics, 5, deleting), { throttleTimeMs: 1000, responses: refused })
  shows(t, await send(createTopics, 5, creating(1, 'b')), { throttleTimeMs: 2000, topics: done })
  shows(t, await send(createPartitions, 2, growing), { throttleTimeMs: 4000, results: done })
  shows(t, await send(deleteTopics, 4, deleting), { throttleTimeMs: 7000, responses: done })
  const autoCreate = async () => (await world.metadata(['automatic'], greedy)).topics[0]?.errorCode
  t.equal(await autoCreate(), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  world.clock.advance(7000)
  t.equal(await autoCreate(), 0)
})

test("the quota window settings determine the size of a client's burst", async t => {
  const windows = ['quota.window.num=3', 'quota.window.size.seconds=2']
  const world = await worldOf(t, ...windows, 'controller.quota.window.num=2', 'controller.quota.window.size.seconds=3')
  const admin = await world.client()
  await setQuotas(admin, { user: null }, { consumer_byte_rate: 10, controller_mutation_rate: 1 })
  t.equal(world.broker.services.quotas.remaining('consumer_byte_rate', { principal: 'User:a', clientId: null }), 40)
  t.equal((await admin.send(createTopics, 5, creating(7, 'a'))).throttleTimeMs, 1000)
  world.clock.advance(1000)
})

test('a connection above connection_creation_rate is closed after a delay', async t => {
  const { world, admin, open, greedy, quotas } = await limited(t, {})
  await greedy.send(apiVersions, 0, {})
  await setQuotas(admin, { ip: '127.0.0.1' }, { connection_creation_rate: 1 })
  for (let count = 0; count < 10; count++) await (await open()).send(apiVersions, 0, {})
  const refused = (await open()).send(apiVersions, 0, {})
  await until(() => quotas.waitingConnections === 1, 'the delay')
  world.clock.advance(1000)
  await t.rejects(refused)
})

test('max.connection.creation.rate delays connections; the inter-broker listener has a separate limit', async t => {
  const world = await worldOf(
    t,
    'listeners=PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT',
    'max.connection.creation.rate=0'
  )
  const { quotas, nodeId } = world.broker.services
  const delayed = (await world.connect('CLIENTS')).send(apiVersions, 0, {})
  await until(() => quotas.waitingConnections === 1, 'the delay')
  t.equal(await world.set(BROKER, String(nodeId), 'listener.name.plaintext.max.connection.creation.rate', '0'), 0)
  world.clock.advance(1000)
  t.equal((await delayed).errorCode, 0)
  const waiting = await world.connect()
  await until(() => quotas.waitingConnections === 1, 'the delay on the inter-broker listener')
  await world.broker.stop()
  await waiting.closed
})
