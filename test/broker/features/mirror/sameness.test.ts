// What keeps a copy the same as its source beside the records, and what `verify` says where it is not.
import { test } from 'tap'
import { AclOperation, AclPattern, AclPermission, AclResource } from '../../../../protocol/acls.ts'
import { createAcls } from '../../../../protocol/messages/create-acls.ts'
import { deleteGroups } from '../../../../protocol/messages/delete-groups.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { until } from '../../../harness/waiting.ts'
import { Bucket, TIERED } from '../backup/fixture.ts'
import { deleteBefore, deleteTopic, leaderOf, Pair, Site, WITH_ACLS } from './fixture.ts'

const ORDERS = { type: 'topic', name: 'orders' } as const
const WORKERS = { type: 'group', name: 'workers' } as const

test('the offsets of a deleted group go, and those of a group that has moved here or in a deleted topic stay', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  for (const name of ['orders', 'doomed', 'quiet']) await source.create(name)
  for (const group of ['deleted', 'moved']) await source.commit(group, 'orders', 0)
  await source.commit('moved', 'quiet', 0)
  await source.commit('kept', 'doomed', 0)
  await pair.create()
  const offsets = () => Promise.all(['deleted', 'moved', 'kept'].map(each => target.offsets(each)))
  await until(async () => (await offsets()).flat().length === 4, 'the offsets')
  await target.commit('moved', 'orders', 0)
  await source.remote.any(deleteGroups, { groupsNames: ['deleted', 'moved'] })
  await deleteTopic(source, 'doomed')
  await pair.refreshed()
  t.strictSame(await offsets(), [[], ['orders 0', 'quiet 0'], ['doomed 0']])
})

test('verify names the offsets, settings and permissions that differ', async t => {
  const pair = await Pair.start(t, { source: WITH_ACLS, target: WITH_ACLS })
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=1', 'b=2')
  await source.commit('billing', 'orders', 1)
  await source.set(WORKERS, { 'share.isolation.level': 'read_committed' })
  await pair.create({ copiesAcls: true })
  await pair.copied('orders', 2)
  await until(async () => (await target.offsets('billing')).length > 0, 'the offset')
  t.strictSame(
    [await pair.differences(), await target.setting(WORKERS, 'share.isolation.level')],
    [[], 'read_committed']
  )
  for (const group of ['billing', 'own']) await target.commit(group, 'orders', 2)
  await target.set(WORKERS, { 'share.isolation.level': 'read_uncommitted' })
  const resource = { resourceType: AclResource.TOPIC, resourceName: 'ord', resourcePatternType: AclPattern.PREFIXED }
  const right = { principal: 'User:app', host: '*', operation: AclOperation.READ, permissionType: AclPermission.ALLOW }
  await target.remote.any(createAcls, { creations: [{ ...resource, ...right }] })
  leaderOf(target, 'orders').deleteRecordsBefore(1)
  t.strictSame(await pair.differences(true), [
    'groups: group billing has orders-0 at 2 instead of 1',
    'groups: group own has offsets only here, in orders',
    'records: orders-0: the offsets 0 to 0 are deleted only here',
    'rights: only here: ALLOW READ on topic ord* for User:app',
    'settings: group workers: share.isolation.level is read_uncommitted here, and read_committed at the source'
  ])
})

test('a copy with a longer retention keeps what the source deletes, and an excluded one gets nothing', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=1')
  await pair.create()
  await pair.copied('orders', 1)
  await target.set(ORDERS, { 'retention.ms': '-1' })
  await source.set(ORDERS, { 'retention.ms': '60000' })
  await pair.refreshed()
  await deleteBefore(source, 'orders', 1)
  await source.write('orders', 'b=2')
  await pair.copied('orders', 2)
  await pair.update({ excludedTopics: 'orders' })
  await pair.refreshed()
  await source.write('orders', 'c=3')
  await t.rejects(pair.promote(), /topic orders is excluded/)
  t.strictSame(await target.read('orders'), ['0 a=1', '1 b=2'])
  await pair.update({ excludedTopics: '' })
  await pair.copied('orders', 3)
})

test("a client creates no topic in the place of the source's, also while that is down", async t => {
  const pair = await Pair.start(t, { target: { 'moldau.mirror.refresh.interval.ms': 3_600_000 } })
  const { source, target } = pair
  const ask = (...names: string[]) =>
    target.remote.any(metadata, { topics: names.map(name => ({ name })), allowAutoTopicCreation: true })
  const names = () => [...target.services.metadata.image.topicsByName.keys()].sort()
  await pair.create()
  await pair.refreshed()
  await source.create('orders')
  await source.write('orders', 'a=1')
  await ask('orders', 'own')
  await pair.copied('orders', 1)
  await source.lose()
  await deleteTopic(target, 'orders')
  await ask('orders', 'other')
  t.strictSame(names(), ['other', 'own'])
})

test('a copy is an archive at once, also while the rounds wait for the source', async t => {
  const { pair } = await Pair.relayed(t)
  const { source, target } = pair
  await source.write('orders', 'a=1')
  await pair.create()
  await pair.copied('orders', 1)
  const running = target.services.mirrors.running((await pair.refreshed()).mirror)!
  const waiting = t.capture(await running.source(), 'metadata', () => new Promise(() => {}))
  await until(() => waiting.calls.length === 3, 'all three rounds wait')
  await target.set(ORDERS, { 'retention.ms': '-1' })
  await deleteBefore(source, 'orders', 1)
  await source.write('orders', 'b=2')
  await pair.copied('orders', 2)
  t.strictSame(await target.read('orders'), ['0 a=1', '1 b=2'])
})

test('a tiered copy without a local batch notices a truncated source', async t => {
  const quickly = { 'log.retention.check.interval.ms': 20, 'log.initial.task.delay.ms': 0 }
  const pair = new Pair(await Site.start(t, null), await Site.start(t, new Bucket(), quickly))
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=old')
  await pair.create()
  await pair.copied('orders', 1)
  await target.set(ORDERS, { ...TIERED, 'local.retention.ms': '1' })
  await until(() => leaderOf(target, 'orders').log.localStartOffset === 1, 'only the store has the batch')
  await target.cluster.node(1).stop()
  const partition = leaderOf(source, 'orders')
  partition.resign(partition.leaderEpoch, -1)
  await partition.changeLog(log => log.truncateTo(0))
  await source.cluster.restart(1)
  for (const text of ['a=new', 'b=new']) await source.write('orders', text)
  await target.cluster.node(1).start()
  t.equal((await pair.stopped('orders')).stop?.reason, 'truncated')
  t.strictSame(await target.read('orders'), ['0 a=old'])
})
