// Topics that move one by one, the way back, and another source.

import { test } from 'tap'
import { change } from '../../../../broker/features/mirror/steps.ts'
import { askAny } from '../../../../clients/operations/mirror/requests.ts'
import { verifyMirror } from '../../../../clients/operations/mirror/verify.ts'
import { parseAddresses } from '../../../../clients/operations/requests/addresses.ts'
import { AclOperation, AclPattern, AclPermission, AclResource } from '../../../../protocol/acls.ts'
import { createAcls } from '../../../../protocol/messages/create-acls.ts'
import { deleteAcls } from '../../../../protocol/messages/delete-acls.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { until } from '../../../harness/waiting.ts'
import { deleteTopic, leaderOf, Pair, Site, WITH_ACLS } from './fixture.ts'

test('one topic is promoted while another still grows, and its name is never copied again', async t => {
  const pair = await Pair.start(t, { brokers: 3 })
  const { source, target } = pair
  for (const name of ['moved', 'busy', 'taken']) await source.create(name)
  await target.create('taken')
  await source.write('moved', 'a=1')
  await source.commit('billing', 'moved', 1)
  await pair.create()
  await pair.copied('moved', 1)
  let count = 0
  let isPromoted = false
  const promoted = pair.promote(false, ['moved']).finally(() => (isPromoted = true))
  while (!isPromoted) {
    await source.write('busy', 'a=1')
    await source.commit('other', 'busy', ++count)
  }
  await promoted
  await t.rejects(verifyMirror(target.remote, 'm', { topics: ['moved'] }), /a promoted topic is not compared/)
  await source.write('moved', 'b=late')
  await target.write('moved', 'b=2')
  await t.rejects(target.write('busy', 'b=2'), /read-only/)
  await pair.copied('busy', count)
  t.strictSame([await target.read('moved'), await target.offsets('billing')], [['0 a=1', '1 b=2'], ['moved 1']])
  for (const name of ['moved', 'taken']) await deleteTopic(target, name)
  await pair.copied('taken', 0)
  t.strictSame(
    (await pair.promote()).status.topics.map(each => each.name),
    ['busy', 'taken']
  )
})

test('a planned promotion is reversed twice without copying, except for a topic that has got records since', async t => {
  const pair = await Pair.start(t)
  const { source: first, target: second } = pair
  const back = new Pair(second, first)
  for (const name of ['orders', 'late']) await first.create(name, { 'retention.ms': '86400000' })
  const { write, producer } = await first.transactional(t, 'one')
  await write('orders', `a=${'x'.repeat(10_000)}`)
  await producer.finish(true)
  await first.commit('rewound', 'orders', 2)
  await pair.create()
  await pair.copied('orders', 2)
  await pair.promote()
  await first.write('late', 'a=only in the first')
  await second.write('orders', 'b=2')
  await second.commit('billing', 'orders', 3)
  await second.commit('rewound', 'orders', 0)
  await second.set({ type: 'topic', name: 'orders' }, { 'retention.ms': '-1' })
  const { notes } = await back.create({ isReverse: true })
  t.match(notes.join(), /^topic late cannot be reversed: partition 0 was promoted at offset 0, and ends at 1 here/)
  await back.copied('orders', 3)
  await t.rejects(first.write('orders', 'c=3'), /read-only/)
  t.ok((await back.refreshed()).copiedBytes < 1000)
  await back.update({ excludedTopics: 'late' })
  t.strictSame([await back.differences(), await first.offsets('billing')], [[], ['orders 3']])
  t.strictSame(await first.offsets('rewound'), ['orders 0'])
  await back.promote()
  await first.write('orders', 'c=3')
  await pair.create({ isReverse: true, topics: 'orders' }, {}, 'again')
  await until(() => leaderOf(second, 'orders').highWatermark === 4, 'the second reversal')
  t.strictSame(await second.read('orders'), await first.read('orders'))
})

test('a forced promotion is not reversed', async t => {
  const pair = await Pair.start(t)
  await pair.source.create('orders')
  await pair.create()
  await pair.copied('orders', 0)
  await pair.promote(true)
  const { topics, notes } = await new Pair(pair.target, pair.source).create({ isReverse: true })
  t.strictSame(topics, [])
  t.match(notes.join(), /its promotion was forced/)
})

test('the end of a chain goes on with its beginning', async t => {
  const pair = await Pair.start(t)
  const end = new Pair(pair.target, await Site.start(t, null, { 'moldau.mirror.refresh.interval.ms': 20 }))
  await pair.source.create('orders')
  const { write, producer } = await pair.source.transactional(t, 'one')
  await write('orders', 'a=1')
  await producer.finish(true)
  await pair.create()
  await end.create()
  await end.copied('orders', 2)
  await pair.target.lose()
  await pair.source.write('orders', 'b=2')
  const settings = { from: parseAddresses(pair.source.cluster.bootstrap, 'test') }
  await t.rejects(end.update(settings), /--new-source/)
  await askAny(end.target.remote, { action: 'update', name: 'm', settings, properties: null, movedTopics: ['orders'] })
  await end.copied('orders', 3)
  t.strictSame(await end.target.read('orders'), ['0 a=1', '2 b=2'])
})

for (const isForced of [false, true]) {
  test(isForced ? 'a forced promotion skips schema ids' : 'a planned promotion skips no schema id', async t => {
    const pair = await Pair.start(t)
    await pair.source.register('int')
    await pair.create({ copiesSchemas: true })
    await pair.copied('_schemas', leaderOf(pair.source, '_schemas').logEndOffset)
    await pair.promote(isForced)
    t.equal(await pair.target.register('long'), isForced ? pair.target.skippedSchemaIds + 2 : 2)
  })
}

test('the ids that a failover may have lost are also skipped after the next move', async t => {
  const pair = await Pair.start(t)
  await pair.source.register('int')
  await pair.source.set({ type: 'broker', name: '' }, { 'moldau.schema.registry.failover.ms': '1' })
  await pair.create({ copiesSchemas: true })
  await pair.promote()
  t.equal(await pair.target.register('long'), pair.source.skippedSchemaIds + 2)
})

test("a group with members here takes the source's offsets in the topics that they do not read", async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  for (const name of ['moved', 'read', 'other']) await source.create(name)
  for (const name of ['read', 'other']) await source.write(name, 'a=1')
  await pair.create()
  await pair.copied('other', 1)
  await pair.promote(false, ['moved'])
  const consumer = stockKafka(t, target.cluster).consumer({ groupId: 'billing', maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topics: ['moved', 'read'] })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  for (const name of ['read', 'other']) await source.commit('billing', name, 1)
  await pair.refreshed()
  t.strictSame(await target.offsets('billing'), ['other 1'])
})

test('a record that arrives during a reversal stops the partition', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  for (const site of [source, target]) await site.create('orders')
  await target.write('orders', 'a=late')
  await source.write('orders', 'a=1', 'b=2')
  await pair.create()
  // The step of a round that has seen the topic empty.
  const topic = { name: 'orders', sourceTopicId: source.idOf('orders'), partitionCount: 1, settings: {} }
  const { mirror } = await pair.refreshed()
  await change(target.services.mirrors.parts, mirror, {
    kind: 'reverse-topic',
    topicId: target.idOf('orders'),
    topic,
    ends: [0]
  })
  t.equal((await pair.stopped('orders')).stop?.reason, 'diverged')
  await t.rejects(pair.promote(), /has received records from offset 0 on/)
  t.strictSame(await target.read('orders'), ['0 a=late'])
})

test('while both directions run, a deleted right or topic does not return from its copy', async t => {
  const pair = await Pair.start(t, { source: WITH_ACLS, target: WITH_ACLS })
  const { source: first, target: second } = pair
  const back = new Pair(second, first)
  const right = { operation: AclOperation.READ, permissionType: AclPermission.ALLOW }
  const resource = { resourceType: AclResource.TOPIC, resourceName: '*', resourcePatternType: AclPattern.LITERAL }
  for (const name of ['moved', 'doomed']) await first.create(name)
  await first.remote.any(createAcls, { creations: [{ ...resource, ...right, principal: 'User:app', host: '*' }] })
  await pair.create({ copiesAcls: true })
  await pair.promote(false, ['moved'])
  await back.create({ isReverse: true, copiesAcls: true })
  await back.copied('moved', 0)
  await pair.update({ isPaused: true })
  const anything = { resourceNameFilter: null, principalFilter: null, hostFilter: null }
  await first.remote.any(deleteAcls, { filters: [{ ...anything, ...right, resourceTypeFilter: AclResource.TOPIC }] })
  await deleteTopic(first, 'doomed')
  await back.refreshed()
  const { acls, topicsByName } = first.services.metadata.image
  t.strictSame([acls.size, topicsByName.has('doomed')], [0, false])
  await second.create('new')
  await back.copied('new', 0)
  await pair.update({ isPaused: false })
  t.strictSame((await pair.refreshed()).topicRound?.obstacles, [], 'and a new topic is not in the way of its own copy')
})
