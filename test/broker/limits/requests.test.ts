// Requests with too many elements, too many waiting requests, and responses that outgrow their requests.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeConfigs } from '../../../protocol/messages/describe-configs.ts'
import { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { until } from '../../harness/waiting.ts'
import { smallWorld, upTo } from './fixture.ts'

const { NONE, POLICY_VIOLATION } = ErrorCode
const fetchOf = (count: number, first = 0) => ({
  topics: [{ topic: 'orders', partitions: upTo(count).map(index => ({ partition: first + index, fetchOffset: 0 })) }]
})
const codesOf = (parts: readonly { readonly errorCode: number }[]): number[] => [
  ...new Set(parts.map(each => each.errorCode))
]

test('a request with too many elements or too much text gets an error code, or loses its connection', async t => {
  const { world, client, limits } = await smallWorld(t)
  t.equal((await client.send(fetch, 12, fetchOf(511))).responses[0]?.partitions.length, 511)
  t.equal((await client.send(fetch, 12, fetchOf(512))).errorCode, POLICY_VIOLATION)
  const topics = upTo(5).map(() => ({ name: 'x'.repeat(30_000) }))
  await t.rejects((await world.connect()).send(metadata, 8, { topics }), { code: 'ERR_DISCONNECTED' })
  t.equal(limits.request.reachedCount, 2)
  t.equal(world.lines.filter(({ msg }) => msg === 'limit-reached').length, 1)
})

test('if waiting requests take too much memory, the connection with the most is closed', async t => {
  const { world, limits } = await smallWorld(t)
  const waiting = { ...fetchOf(20), maxWaitMs: 60_000, minBytes: 1 }
  const modest = await world.connect()
  const greedy = await world.connect()
  const answered = modest.send(fetch, 12, waiting)
  await until(() => limits['waiting-requests'].usedBytes > 0, 'the limit')
  await t.rejects(Promise.all(upTo(50).map(() => greedy.send(fetch, 12, waiting))), { code: 'ERR_DISCONNECTED' })
  await world.produce('orders', [{ value: 'a' }])
  t.equal((await world.passing(answered)).errorCode, NONE)
  t.equal(limits['waiting-requests'].usedBytes, 0)
})

test('repeated names do not multiply a response without limit', async t => {
  const { world, client, commit, limits } = await smallWorld(t)
  await commit('billing', 20, 'm'.repeat(2500))
  for (const producerId of upTo(10))
    await world.produce('orders', [{ value: 'a' }], { producerId, producerEpoch: 0, baseSequence: 0 })
  await commit('plain', 20)
  const groups = upTo(200).map(() => ({ groupId: 'plain', topics: null }))
  t.strictSame(codesOf((await client.send(offsetFetch, 8, { groups })).groups), [NONE, POLICY_VIOLATION])
  const resources = upTo(200).map(() => ({ resourceType: 2, resourceName: 'orders', configurationKeys: null }))
  t.strictSame(codesOf((await client.send(describeConfigs, 4, { resources })).results), [NONE, POLICY_VIOLATION])
  const topics = [{ name: 'orders', partitionIndexes: upTo(500).map(() => 0) }]
  t.strictSame(codesOf((await client.send(describeProducers, 0, { topics })).topics[0]!.partitions), [
    NONE,
    POLICY_VIOLATION
  ])
  t.equal(limits['response-entries'].usedBytes, 0)
  await t.rejects((await world.connect()).send(offsetFetch, 7, { groupId: 'billing', topics }), {
    code: 'ERR_DISCONNECTED'
  })
  t.equal(limits.response.reachedCount, 1)
})

test('consumers fetch without a session if sessions have too many partitions', async t => {
  const { client, limits } = await smallWorld(t)
  const open = () => client.send(fetch, 12, { ...fetchOf(400), sessionEpoch: 0 })
  const { sessionId } = await open()
  const second = await open()
  t.strictSame([sessionId > 0, second.sessionId, second.responses[0]?.partitions.length], [true, 0, 400])
  const grown = await client.send(fetch, 12, { ...fetchOf(400, 400), sessionId, sessionEpoch: 1 })
  t.strictSame([grown.errorCode, limits['fetch-sessions'].usedBytes], [ErrorCode.FETCH_SESSION_ID_NOT_FOUND, 0])
})

test('a batch that is too large after decompression is refused', async t => {
  const { world } = await smallWorld(t, 'moldau.decompressed.batch.max.bytes=1048576')
  const errorCodeOf = async (bytes: number): Promise<number> => {
    const records = [{ timestamp: world.clock.nowMs(), key: null, value: Buffer.alloc(bytes) }]
    return (await world.passing(world.produceBatch('orders', buildBatch({ compression: 'gzip', records })), 0))
      .errorCode
  }
  t.strictSame([await errorCodeOf(1_000_000), await errorCodeOf(1_100_000)], [NONE, ErrorCode.MESSAGE_TOO_LARGE])
})
