// What a mirror copies beside records, and what it stores about itself.

import { test } from 'tap'
import { askAny } from '../../../../clients/operations/mirror/requests.ts'
import { parseAddresses } from '../../../../clients/operations/requests/addresses.ts'
import { setShareOffsets, shareOffsets } from '../../../../clients/operations/requests/share-offsets.ts'
import { AclOperation, AclPattern, AclPermission, AclResource, CLUSTER_NAME } from '../../../../protocol/acls.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { createAcls } from '../../../../protocol/messages/create-acls.ts'
import { createPartitions } from '../../../../protocol/messages/create-partitions.ts'
import { deleteAcls } from '../../../../protocol/messages/delete-acls.ts'
import { MIRROR_STATE } from '../../../../replication/metadata/feature-state.ts'
import { secretsOf } from '../../../../replication/metadata/mirror-state.ts'
import { until } from '../../../harness/waiting.ts'
import { Pair, type Site, WITH_ACLS } from './fixture.ts'

const topicNamed = (name: string) => ({ type: 'topic', name }) as const
const settingsOf = (site: Site, name: string) => Object.fromEntries(site.services.metadata.topicConfigs(name))
const namesIn = (site: Site) =>
  [...site.services.metadata.image.topicsByName.keys()].filter(name => !name.startsWith('__')).sort()
const entriesIn = (site: Site) =>
  [...site.services.metadata.image.configResources()].filter(each => each.resourceType === MIRROR_STATE.resourceType)

test('topics, partitions and changes of settings follow, and a topic of the target is left alone', async t => {
  const pair = await Pair.start(t, { source: { 'log.retention.ms': -1 } })
  const { source, target } = pair
  await source.create('app.orders', { 'segment.ms': '60000', 'max.message.bytes': '5000', 'min.insync.replicas': '2' })
  for (const name of ['app.taken', 'app.secret', 'appXother', '_schemas']) await source.create(name)
  await target.create('app.taken')
  const { topics, notes } = await pair.create({
    topics: 'app.o*, app\\.[a-z]{1,9}, _*',
    excludedTopics: 'app.secret',
    omitsSchemas: true
  })
  t.strictSame(topics, [{ name: 'app.orders', partitionCount: 1 }])
  t.strictSame(notes, [
    'topic app.taken exists here already; delete it here, or exclude it from the mirror',
    'app.orders: min.insync.replicas is 1 instead of 2, which would need 3 replicas'
  ])
  await source.create('app.later')
  await pair.refreshed()
  t.strictSame(namesIn(target), ['app.later', 'app.orders', 'app.taken'])
  t.strictSame(settingsOf(target, 'app.orders'), {
    'max.message.bytes': '5000',
    'retention.ms': '-1',
    'segment.ms': '60000'
  })
  await target.write('app.taken', 'a=1')

  await target.set(topicNamed('app.orders'), { 'segment.ms': '70000' })
  await source.set(topicNamed('app.orders'), { 'max.message.bytes': '6000' })
  await source.remote.any(createPartitions, {
    topics: [{ name: 'app.orders', count: 3, assignments: null }],
    timeoutMs: 30_000
  })
  await source.cluster.produce('app.orders', [{ value: 'x', partition: 2 }])
  await pair.update({ copiesSchemas: true })
  await pair.copied('app.orders', 1, 2)
  await pair.refreshed()
  t.strictSame(settingsOf(target, 'app.orders'), {
    'max.message.bytes': '6000',
    'retention.ms': '-1',
    'segment.ms': '70000'
  })
  t.ok(namesIn(target).includes('_schemas'))
})

test("a group's offset follows in both directions, stays within the copy, and yields to a later one of a client", async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=1', 'b=1', 'c=1', 'd=1')
  await source.commit('billing', 'orders', 3)
  await source.commit('ahead', 'orders', 100)
  await source.commit('other', 'orders', 1)
  await pair.create({ groups: 'billing,ahead' })
  await pair.copied('orders', 4)
  const offsets = async () => {
    await until(async () => (await pair.refreshed()).groupRound?.failure === null, 'a round of the groups')
    return (await Promise.all(['billing', 'ahead', 'other'].map(group => target.offsets(group)))).flat()
  }
  t.strictSame(await offsets(), ['orders 3', 'orders 4'])
  await source.commit('billing', 'orders', 1)
  t.strictSame(await offsets(), ['orders 1', 'orders 4'])
  await target.commit('billing', 'orders', 2)
  await target.cluster.nodes[0]!.kill()
  await target.cluster.nodes[0]!.start()
  t.strictSame(await offsets(), ['orders 2', 'orders 4'], 'consumers have moved to the target')
  await source.commit('billing', 'orders', 4)
  await pair.promote()
  t.strictSame(await target.offsets('billing'), ['orders 4'])
  t.strictSame(target.services.groups.offsetOf('billing', 'orders', 0)?.leaderEpoch, -1)
})

test('the start offset of a share group follows, but only forward', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('jobs')
  await source.write('jobs', 'a=1', 'b=1', 'c=1', 'd=1')
  await pair.create()
  await pair.copied('jobs', 4)
  const startAfter = async (offset: number) => {
    await setShareOffsets(source.remote, 'workers', [{ topic: 'jobs', partition: 0, offset }])
    await until(async () => (await pair.refreshed()).groupRound?.failure === null, 'a round of the groups')
    return (await shareOffsets(target.remote, 'workers')).map(each => each.offset)
  }
  t.strictSame([await startAfter(1), await startAfter(3), await startAfter(2)], [[1], [3], [3]])
})

test('ACLs follow on request, except those of the cluster and of other topics, and own ones stay', async t => {
  const pair = await Pair.start(t, { source: WITH_ACLS, target: WITH_ACLS })
  const { source, target } = pair
  const acl = (resourceType: number, resourceName: string, resourcePatternType: number = AclPattern.LITERAL) => ({
    resourceType,
    resourceName,
    resourcePatternType,
    principal: 'User:app',
    host: '*',
    operation: AclOperation.DESCRIBE,
    permissionType: AclPermission.ALLOW
  })
  const { TOPIC, GROUP, CLUSTER } = AclResource
  await source.create('orders')
  const creations = [
    acl(TOPIC, 'orders'),
    acl(TOPIC, 'ord', AclPattern.PREFIXED),
    acl(TOPIC, 'other'),
    acl(GROUP, 'billing'),
    acl(GROUP, 'both'),
    acl(CLUSTER, CLUSTER_NAME)
  ]
  await source.remote.any(createAcls, { creations })
  await target.remote.any(createAcls, { creations: [acl(GROUP, 'own'), acl(GROUP, 'both')] })
  const names = async () => {
    await pair.refreshed()
    return Array.from(target.services.metadata.image.acls.values(), each => each.resourceName).sort()
  }
  await pair.create()
  t.strictSame(await names(), ['both', 'own'])
  await pair.update({ copiesAcls: true })
  t.strictSame(await names(), ['billing', 'both', 'ord', 'orders', 'own'])
  const filter = {
    resourceTypeFilter: GROUP,
    resourceNameFilter: null,
    patternTypeFilter: 1,
    principalFilter: null,
    hostFilter: null,
    operation: 1,
    permissionType: 1
  }
  await source.remote.any(deleteAcls, { filters: [filter] })
  t.strictSame(await names(), ['both', 'ord', 'orders', 'own'])
})

test('the login is stored encrypted, however long, and nothing is left of a deleted mirror', async t => {
  const pair = await Pair.start(t, { target: { 'moldau.mirror.secret': 'only the brokers know this' } })
  const { source, target } = pair
  const properties = { 'ssl.key.password': 'open sesame', 'ssl.truststore.certificates': 'x'.repeat(100_000) }
  const remove = (deletesTopics: boolean) => askAny(target.remote, { action: 'delete', name: 'm', deletesTopics })
  await source.create('orders')
  await source.write('orders', 'a=1')
  await pair.create({}, properties)
  await pair.create({}, properties)
  await t.rejects(pair.create({ rate: 5 }, properties), /exists already/)
  await pair.copied('orders', 1)
  const sealed = secretsOf(target.services.metadata.image, 'm') ?? ''
  t.ok(sealed.length > 100_000 && !Buffer.from(sealed, 'base64').includes('sesame'))
  await t.rejects(remove(false), /has topics; promote it first/)
  await remove(true)
  t.strictSame([namesIn(target), entriesIn(target)], [[], []])

  await pair.create({}, properties)
  await pair.promote()
  t.equal(secretsOf(target.services.metadata.image, 'm'), null)
  await t.rejects(remove(true), /its topics are ordinary ones/)
  await remove(false)
  await target.write('orders', 'b=1')
  t.strictSame([await target.read('orders'), entriesIn(target)], [['0 a=1', '1 b=1'], []])
  t.equal(target.services.metadata.image.configs(ResourceType.TOPIC, 'orders').size, 0)
})

test('what cannot be a mirror is refused, and stores nothing', async t => {
  const pair = await Pair.start(t)
  const own = parseAddresses(pair.target.cluster.bootstrap, 'test')
  await t.rejects(pair.create({ from: own }), /the source is this cluster itself/)
  await t.rejects(pair.create({}, {}, 'a/b'), /a mirror's name has/)
  await t.rejects(pair.create({ topics: 'a(' }), /the pattern a\( is rejected/)
  await t.rejects(pair.create({ rate: 0 }), /rate: expected/)
  await t.rejects(pair.create({ from: [] }), /from: expected/)
  await t.rejects(pair.create({ copiesAcls: true }), /the source has no authorizer/)
  await t.rejects(pair.create({}, { 'ssl.keystore.location': 'node.p12' }), /the brokers read no files/)
  await t.rejects(
    pair.create({}, { 'sasl.oauthbearer.token.endpoint.url': 'file:///token' }),
    /the brokers read no files/
  )
  t.strictSame(entriesIn(pair.target), [])
})
