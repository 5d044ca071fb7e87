// A mirror beside queues, tiering, undeletes and restores.
import { test } from 'tap'
import { undeleteTopic } from '../../../clients/operations/deleted-topics.ts'
import { askAny } from '../../../clients/operations/mirror/requests.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { emptyBatch } from '../../../protocol/records/empty-batch.ts'
import { until } from '../../harness/waiting.ts'
import { Bucket, COMPACTED, IN_PACKS, Site, TIERED } from '../features/backup/fixture.ts'
import { deleteTopic, leaderOf, Pair } from '../features/mirror/fixture.ts'
import { SENDS_LETTERS, TAKES_LETTERS, WORKERS, work } from './fixture.ts'

const ORDERS = { type: 'topic', name: 'orders' } as const
const storeIn = ({ url }: Bucket) => ({ 'moldau.remote.store': url, ...IN_PACKS })

test('a queue reads a copy with high offsets, and its dead letter waits for the promotion', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('jobs')
  await source.create('dlq.jobs', TAKES_LETTERS)
  const leader = leaderOf(source, 'jobs')
  for (let from = 0; from < 2 ** 32; from += 2 ** 30)
    leader.appendWithOffsets(emptyBatch(from, from + 2 ** 30, leader.leaderEpoch))
  await source.write('jobs', 'a=1', 'b=2')
  await target.set(WORKERS, SENDS_LETTERS)
  await pair.create()
  await pair.copied('jobs', 2 ** 32 + 2)
  t.strictSame([await work(target, 'jobs', 'reject'), await work(target, 'jobs')], ['4294967296 1', '4294967297 2'])
  t.strictSame(await target.read('dlq.jobs'), [])
  await pair.promote()
  await until(() => leaderOf(target, 'dlq.jobs').highWatermark > 0, 'the dead letter')
  t.strictSame(await target.read('dlq.jobs'), ['0 a=1'])
})

test('a tiered copy cannot follow its source into compaction, and the promotion says so', async t => {
  const pair = await Pair.start(t, { target: storeIn(new Bucket()) })
  await pair.source.create('orders')
  await pair.create()
  await pair.copied('orders', 0)
  await pair.target.set(ORDERS, TIERED)
  await pair.source.set(ORDERS, COMPACTED)
  await t.rejects(pair.promote(), /a compacted topic cannot be tiered/)
})

test('a copy goes on after an undelete at the source, and is undeleted here without its open transaction', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=1')
  await pair.create()
  await pair.copied('orders', 1)
  await deleteTopic(source, 'orders')
  await pair.refreshed()
  await undeleteTopic(source.remote, { name: 'orders' })
  await (await source.transactional(t, 'one')).write('orders', 'b=open')
  await pair.copied('orders', 2)
  await deleteTopic(target, 'orders')
  await undeleteTopic(target.remote, { name: 'orders', newName: 'saved' })
  t.strictSame(await target.read('saved'), ['0 a=1'])
  await pair.copied('orders', 2)
})

test('a topic that the source undeletes under another name is copied anew, and the old copy gets none of its records', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=1')
  await pair.create()
  await pair.copied('orders', 1)
  await deleteTopic(source, 'orders')
  await undeleteTopic(source.remote, { name: 'orders', newName: 'renamed' })
  await source.write('renamed', 'b=2')
  await pair.copied('renamed', 2)
  t.strictSame(await target.read('orders'), ['0 a=1'])
})

test('a restored standby has ordinary topics, without the open transactions of its source', async t => {
  const bucket = new Bucket()
  const pair = await Pair.start(t, { target: storeIn(bucket) })
  await pair.source.create('orders')
  await pair.source.write('orders', 'a=1')
  await (await pair.source.transactional(t, 'one')).write('orders', 'b=open')
  await pair.create()
  await pair.copied('orders', 2)
  await pair.target.snapshot()
  await pair.target.lose()
  const restored = await Site.start(t, bucket)
  await restored.restore(bucket)
  await restored.write('orders', 'c=3')
  t.strictSame([await restored.read('orders'), restored.services.mirrors.reports()], [['0 a=1', '3 c=3'], []])
})

test('a mirror goes on with a restored source, and stops where that has lost copied records', async t => {
  const bucket = new Bucket()
  const pair = await Pair.start(t, { source: storeIn(bucket) })
  const topics = ['whole', 'short']
  for (const name of topics) await pair.source.create(name)
  for (const name of topics) await pair.source.write(name, 'a=1')
  const atMs = await pair.source.snapshot()
  await pair.source.write('short', 'b=lost')
  await pair.create()
  await pair.copied('short', 2)
  await pair.source.lose()
  const restored = await Site.start(t, bucket)
  await restored.restore(bucket, { atMs })
  for (const name of topics) await restored.write(name, 'b=2')
  const settings = { from: parseAddresses(restored.cluster.bootstrap, 'test') }
  await askAny(pair.target.remote, { action: 'update', name: 'm', settings, properties: null, movedTopics: topics })
  await pair.copied('whole', 2)
  t.equal((await pair.stopped('short')).stop?.reason, 'truncated')
})
