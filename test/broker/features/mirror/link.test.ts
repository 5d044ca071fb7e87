// A mirror whose source is limited, far away, or not quite Kafka. A relay counts and changes what it sends.
import { test } from 'tap'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { apiVersions } from '../../../../protocol/messages/api-versions.ts'
import { describeConfigs } from '../../../../protocol/messages/describe-configs.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import { until } from '../../../harness/waiting.ts'
import { Pair, type Site, writeAt } from './fixture.ts'
import type { Relay } from './relay.ts'

const BATCH_BYTES = 50_000
const OF_EVENT_HUBS: Readonly<Record<number, number>> = {
  [fetch.key]: 6,
  [metadata.key]: 5,
  [offsetFetch.key]: 8,
  [describeConfigs.key]: 2
}

async function writeBatches(site: Site, count: number): Promise<void> {
  for (let at = 0; at < count; at++) await site.write('orders', `a=${'x'.repeat(BATCH_BYTES)}`)
}

function actAsEventHubs(relay: Relay): void {
  relay.change(apiVersions, body => ({
    ...body,
    apiKeys: body.apiKeys.map(each => ({ ...each, maxVersion: OF_EVENT_HUBS[each.apiKey] ?? each.maxVersion }))
  }))
}

function refuseSettings(relay: Relay, topic: string, errorCode: number): void {
  relay.change(describeConfigs, ({ results }) => ({
    results: results.map(each => (each.resourceName === topic ? { ...each, errorCode } : each))
  }))
}

test('a source with the versions of Event Hubs is copied, compared and promoted', async t => {
  const { pair, relay } = await Pair.relayed(t)
  actAsEventHubs(relay)
  await pair.source.write('orders', 'a=1')
  await pair.source.commit('billing', 'orders', 1)
  await pair.create()
  await pair.copied('orders', 1)
  t.strictSame(await pair.differences(), [])
  await pair.promote()
  t.strictSame(await pair.target.offsets('billing'), ['orders 1'])
})

test('a copy advances if its rate allows one batch in more than ten seconds', async t => {
  const { pair, relay } = await Pair.relayed(t)
  await writeBatches(pair.source, 2)
  const offsets: number[] = []
  relay.change(fetch, body => {
    const records = body.responses[0]?.partitions[0]?.records
    if (records?.length) offsets.push(Number(records.readBigInt64BE(0)))
    return body
  })
  await pair.create({ rate: BATCH_BYTES / 12.5 })
  await pair.copied('orders', 2)
  t.strictSame(offsets, [0, 1])
})

test('a backlog crosses the link once after an interruption', async t => {
  const { pair, relay } = await Pair.relayed(t, { 'moldau.mirror.refresh.interval.ms': 2000 })
  await writeBatches(pair.source, 1)
  await pair.create()
  await pair.copied('orders', 1)
  await pair.update({ isPaused: true })
  await writeBatches(pair.source, 60)
  relay.bytes = 0
  await pair.update({ isPaused: false })
  await pair.copied('orders', 61)
  t.ok(relay.bytes < 1.1 * 60 * BATCH_BYTES, `${relay.bytes} bytes`)
})

test("copy and comparison go on with what other readers leave of Kafka's quota", async t => {
  const { pair, relay } = await Pair.relayed(t)
  await writeBatches(pair.source, 20)
  relay.change(fetch, body => {
    const bytes = body.responses[0]?.partitions[0]?.records?.length ?? 0
    return bytes > 4 * BATCH_BYTES ? { throttleTimeMs: 1 } : body
  })
  await pair.create()
  await pair.copied('orders', 20)
  t.strictSame(await pair.differences(), [])
})

test('a copy goes on after its session is evicted', async t => {
  const { pair, relay } = await Pair.relayed(t)
  let count = 0
  relay.change(fetch, body => (++count % 2 === 0 ? { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND } : body))
  await pair.create()
  for (const end of [1, 2, 3]) {
    await pair.source.write('orders', `a=${end}`)
    await pair.copied('orders', end)
  }
  t.strictSame(await pair.target.read('orders'), ['0 a=1', '1 a=2', '2 a=3'])
})

test('an error for the settings of one topic keeps only that one out', async t => {
  const { pair, relay } = await Pair.relayed(t)
  await pair.source.create('broken')
  refuseSettings(relay, 'broken', ErrorCode.UNKNOWN_SERVER_ERROR)
  await pair.create()
  const { topics, topicRound } = await pair.refreshed()
  t.strictSame(
    [topics.map(each => each.name), topicRound?.obstacles],
    [['orders'], ['the settings of topic broken: the source responds with UNKNOWN_SERVER_ERROR']]
  )
  relay.change(describeConfigs, body => body)
  await pair.copied('broken', 0)
})

test('an old gap also stops the copy of a topic whose settings are hidden', async t => {
  const { pair, relay } = await Pair.relayed(t, { 'log.cleaner.delete.retention.ms': 0 })
  refuseSettings(relay, 'orders', ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  await pair.source.write('orders', 'a=1')
  await pair.create()
  await pair.copied('orders', 1)
  writeAt(pair.source, 'orders', 5, 'b')
  t.equal((await pair.stopped('orders')).stop?.reason, 'compacted')
})

test('the ends of many excluded copies are not asked for in each round', async t => {
  const { pair, relay } = await Pair.relayed(t)
  await pair.source.create('wide', {}, 30)
  await pair.create()
  await pair.copied('wide', 0, 29)
  await pair.target.set({ type: 'broker', name: '' }, { 'moldau.mirror.refresh.interval.ms': '60000' })
  await pair.update({ excludedTopics: '*' })
  await pair.refreshed()
  await pair.target.set({ type: 'broker', name: '' }, { 'moldau.mirror.refresh.interval.ms': '20' })
  await pair.refreshed()
  let questions = 0
  relay.change(listOffsets, body => {
    questions++
    return body
  })
  await until(() => questions > 0 || pair.partition('wide')!.heardAgoMs > 2000, 'an old answer')
  t.equal(questions, 0)
})

test('a few idle topics are asked for, and all as soon as one of them has another leader', async t => {
  const { pair, relay } = await Pair.relayed(t)
  const names = Array.from({ length: 20 }, (_, at) => `idle-${at}`)
  await Promise.all(names.map(name => pair.source.create(name)))
  await pair.create({ topics: 'idle-*' })
  const counted = (state: string) => names.filter(name => pair.partition(name)?.state === state).length
  await until(() => counted('copying') === names.length, 'the copies')
  const sizes: number[] = []
  let news = {}
  relay.change(metadata, body => {
    if (body.topics.length > 0 && body.topics.length <= names.length) sizes.push(body.topics.length)
    return {
      ...body,
      brokers: body.brokers.map(each => ({ ...each, ...relay.address })),
      topics: body.topics.map(topic => ({ ...topic, partitions: topic.partitions.map(each => ({ ...each, ...news })) }))
    }
  })
  await until(() => sizes.at(-1) === 2, 'a small question')
  sizes.length = 0
  news = { leaderEpoch: 7 }
  await until(() => sizes.length >= 2, 'two more')
  t.equal(sizes[1], names.length)
})
