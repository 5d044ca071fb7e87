// A cluster is lost, and another one is restored from its store.
import { cpSync, readFileSync, rmSync } from 'node:fs'
import { type Test, test } from 'tap'
import { addAcls, listAcls } from '../../../../clients/operations/requests/acls.ts'
import { ALL_BROKERS, ofGroup, ofTopic } from '../../../../clients/operations/requests/configs.ts'
import { alterQuota, listQuotas } from '../../../../clients/operations/requests/quotas.ts'
import { setShareOffsets, shareOffsets } from '../../../../clients/operations/requests/share-offsets.ts'
import { setPassword } from '../../../../clients/operations/requests/users.ts'
import { storeJob } from '../../../../clients/operations/store/jobs.ts'
import { restore } from '../../../../clients/operations/store/restore.ts'
import { verify } from '../../../../clients/operations/store/verify.ts'
import { deleteEach } from '../../../../clients/operations/topics.ts'
import { clusterIdOf } from '../../../../replication/controller/activation.ts'
import { longOnly } from '../../../form.ts'
import { until } from '../../../harness/waiting.ts'
import { Bucket, COMPACTED, coverageOf, optionsOf, Site, TIERED } from './fixture.ts'

const WITH_ACLS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}
const READER = {
  principal: 'User:alice',
  permission: 'ALLOW',
  operation: 'READ',
  resourceType: 'TOPIC',
  patternType: 'LITERAL',
  resourceName: 'orders',
  host: '*'
} as const

/** A lost cluster with three segments of `orders` and three of `table`, and the offset of a group. */
async function lostCluster(t: Test): Promise<Bucket> {
  const bucket = new Bucket()
  const old = await Site.start(t, bucket)
  await old.create('orders', TIERED)
  await old.create('table', COMPACTED)
  for (const text of ['a=1', 'b=2', 'c=3']) {
    await Promise.all([old.write('orders', text), old.write('table', text)])
    await old.uploaded()
  }
  await old.commit('billing', 'orders', 2)
  await old.backedUp()
  await old.lose()
  return bucket
}
let lost: Promise<Bucket> | undefined
async function copyOfLost(t: Test): Promise<Bucket> {
  lost ??= lostCluster(t)
  return (await lost).copy()
}
const ABC = ['0 a=1', '1 b=2', '2 c=3']

test('topics, records, offsets, settings, users, ACLs and quotas come back, and no unfinished transaction', async t => {
  const bucket = new Bucket()
  const old = await Site.start(t, bucket, { ...WITH_ACLS, 'log.retention.ms': -1 })
  await old.create(
    'orders',
    { ...TIERED, 'max.message.bytes': '5000', 'leader.replication.throttled.replicas': '0:1' },
    2
  )
  await old.create('table', COMPACTED)
  await old.create('plain', { 'moldau.remote.backup.enable': 'false' })
  const producers = await Promise.all(['commits', 'aborts', 'open'].map(id => old.transactional(t, id)))
  const [commits, aborts, open] = producers as [(typeof producers)[0], (typeof producers)[0], (typeof producers)[0]]
  for (const topic of ['orders', 'table']) {
    await old.write(topic, 'a=1', 'b=2', 'a')
    await commits.write(topic, 'c=committed')
    await aborts.write(topic, 'd=aborted')
    await open.write(topic, 'e=open')
  }
  // Their markers lie after the open transaction, and so are only in the tail.
  await commits.producer.finish(true)
  await aborts.producer.finish(false)
  await old.write('plain', 'p=1')
  await Promise.all([
    old.commit('billing', 'orders', 2),
    old.commit('billing', 'plain', 1),
    old.commit('ahead', 'table', 20)
  ])
  await open.producer.commitOffset('billing', 'orders', 4)
  await setShareOffsets(old.remote, 'workers', [{ topic: 'orders', partition: 0, offset: 1 }])
  await old.set(ofGroup('workers'), { 'share.auto.offset.reset': 'earliest' })
  await old.set(ALL_BROKERS, {
    'log.segment.bytes': '2000000',
    'moldau.remote.store.secret.access.key': 'top-secret',
    'moldau.remote.store.access.key.id': 'key-id'
  })
  await setPassword(old.remote, 'alice', 'her password', {})
  await addAcls(old.remote, [READER])
  await alterQuota(old.remote, { user: 'alice' }, { producer_byte_rate: 1000 })
  await old.backedUp()
  const before = { image: old.services.metadata.image, id: old.idOf('orders'), quotas: await listQuotas(old.remote) }
  await old.lose()
  const stored = bucket.lasting().map(key => readFileSync(bucket.path(key), 'utf8'))
  t.notMatch(stored.join(), /top-secret|key-id|her password/)

  const site = await Site.start(t, bucket, WITH_ACLS)
  const early = await site.services.producerIds.next()
  const keys = bucket.lasting()
  const preview = await site.preview(bucket)
  t.strictSame(coverageOf(preview), ['orders tiered 0-8', 'orders tiered 0-0', 'plain none 0-0', 'table compacted 0-8'])
  t.strictSame(preview.notes, [
    'orders, plain, table: retention.ms=-1 is set, because the old brokers had that default',
    'plain: not covered by the backup, so the records are not in the object store',
    'producers have used this cluster; restart them before they write to the restored topics'
  ])
  t.strictSame([preview.refusals, preview.losses], [[], []])
  t.strictSame(bucket.lasting(), keys, 'the preview writes nothing')
  await site.restore(bucket)

  const { image } = site.services.metadata
  for (const topic of ['orders', 'table'])
    t.strictSame(await site.read(topic), ['0 a=1', '1 b=2', '2 a', '3 c=committed'])
  t.strictSame([await site.read('plain'), await site.read('orders', 1)], [[], []])
  t.strictSame([await site.offsets('billing'), await site.offsets('ahead')], [['orders 2', 'plain 0'], ['table 8']])
  t.strictSame(
    (await shareOffsets(site.remote, 'workers')).map(each => each.offset),
    [1]
  )
  t.equal(site.idOf('orders'), before.id)
  t.ok(image.partition(before.id, 0)!.leaderEpoch > before.image.partition(before.id, 0)!.leaderEpoch)
  t.strictSame(Object.fromEntries(site.services.metadata.topicConfigs('orders')), {
    ...TIERED,
    'max.message.bytes': '5000',
    'retention.ms': '-1'
  })
  t.equal(await site.setting(ofTopic('plain'), 'segment.bytes'), '2000000')
  t.equal(await site.setting(ofGroup('workers'), 'share.auto.offset.reset'), 'earliest')
  t.strictSame(image.scramCredentials, before.image.scramCredentials)
  t.strictSame([await listAcls(site.remote), await listQuotas(site.remote)], [[READER], before.quotas])
  t.ok(
    (await site.services.producerIds.next()).producerId >
      Math.max(before.image.nextProducerId, early.producerId) + 1_000_000_000 + (early.producerId % 1_000_000_000),
    "the block from before is dropped, and this cluster's random start moves the new ones"
  )

  await site.write('table', 'f=6')
  await site.write('orders', 'f=6')
  await site.commit('billing', 'orders', 8)
  await site.backedUp()
  t.equal((await restore(site.remote, optionsOf(bucket))).state, 'finished')
  t.strictSame(await site.offsets('billing'), ['orders 8', 'plain 0'], 'a finished restore is not made again')
  t.strictSame((await verify(site.remote, true)).problems, [])
  await site.lose()

  const third = await Site.start(t, bucket, WITH_ACLS)
  await third.restore(bucket)
  for (const topic of ['orders', 'table']) t.strictSame((await third.read(topic)).slice(3), ['3 c=committed', '9 f=6'])
  t.strictSame(await third.offsets('billing'), ['orders 8', 'plain 0'])
})

test('a living cluster is only read by a drill, and loses its store only to --take-over', longOnly, async t => {
  const bucket = new Bucket()
  const other = new Bucket()
  const old = await Site.start(t, bucket)
  await old.create('orders', TIERED)
  await old.create('table', COMPACTED)
  await Promise.all([old.write('orders', 'a=1'), old.write('table', 'a=1')])
  await old.backedUp()
  const keys = bucket.lasting()
  const drill = await Site.start(t, other)
  t.equal((await drill.restore(bucket, { takesOver: false })).mode, 'copy')
  await drill.write('orders', 'drill=1')
  await drill.backedUp()
  t.strictSame(bucket.lasting(), keys)
  t.strictSame((await verify(drill.remote, true)).problems, [])
  t.strictSame([await drill.read('orders'), await drill.read('table')], [['0 a=1', '1 drill=1'], ['0 a=1']])

  // The longer interval keeps the sign of life fresh on a slow machine.
  await old.set(ALL_BROKERS, { 'moldau.remote.backup.interval.ms': '600000' })
  await until(() => old.services.backup.status!.intervalMs === 600_000, 'the setting applies')
  await old.snapshot()
  // A new cluster may be given the id of the old one, and still does not take the back-up for its own.
  const site = await Site.start(t, bucket, { 'moldau.cluster.id': clusterIdOf(old.services.metadata.image)! })
  await t.rejects(
    site.restore(bucket, { takesOver: false }),
    /may still be running; if it is permanently gone, wait \d+ s or add --take-over/
  )
  t.strictSame(
    bucket.lasting().filter(key => key.startsWith('owners/')),
    keys.filter(key => key.startsWith('owners/'))
  )
  await site.restore(bucket)
  await old.set(ALL_BROKERS, { 'moldau.remote.backup.interval.ms': '40' })
  await old.write('table', 'late=1')
  await until(() => /taken over/.test(old.services.backup.status!.failure ?? ''), 'the old cluster gives up')
  t.equal(bucket.keys('compacted/').length, 2)
  t.equal((await verify(old.remote, false)).problems[0]?.kind, 'owner')
})

test('a restore is refused without a store, without a back-up, and in a cluster with topics', longOnly, async t => {
  const bucket = await copyOfLost(t)
  const own = new Bucket()
  const site = await Site.start(t, null)
  await t.rejects(site.preview(bucket), /this cluster has no object store; start the brokers with moldau.remote.store=/)
  await t.rejects(verify(site.remote, false), /this cluster has no object store/)
  t.equal(site.services.backup.status, null)
  await site.set(ALL_BROKERS, { 'moldau.remote.store': own.url })
  await until(() => own.keys('backup/cluster').length > 0, 'a backup')
  await t.rejects(site.preview(new Bucket()), /has no backup of a cluster/)
  await t.rejects(site.restore(own), /has only the backup of this cluster itself/)
  await t.rejects(
    storeJob(site.remote, { action: 'finish', ...optionsOf(bucket) }),
    /no restore from .* is in progress/
  )
  await site.create('mine')
  t.match((await site.preview(bucket)).refusals.join(), /needs a cluster without topics, and this one has mine;/)
  await t.rejects(site.restore(bucket), /this one has mine;/)
  await deleteEach(site.remote, ['mine'])
  await storeJob(site.remote, { action: 'topics', ...optionsOf(bucket) })
  await t.rejects(site.restore(bucket.copy()), /a restore from .* is unfinished/)
  t.match((await verify(site.remote, false)).problems[0]?.message, /a restore is unfinished/)
  await site.restore(bucket)
  t.strictSame([await site.read('orders'), await site.offsets('billing')], [ABC, ['orders 2']])
})

test('a copy of a bucket without its claims is not taken for an empty one', longOnly, async t => {
  const bucket = (await copyOfLost(t)).copy(['backup/', 'topics/', 'compacted/', 'cuts/'])
  const keys = bucket.lasting()
  const site = await Site.start(t, bucket)
  await until(() => site.services.backup.status!.failure ?? bucket.keys('owners/').length > 0, 'the first backup')
  t.match(site.services.backup.status!.failure, /has no owner, but the objects of another cluster/)
  t.strictSame(bucket.lasting(), keys)
  await site.restore(bucket)
  t.strictSame(await site.read('orders'), ABC)
})

test('lost and damaged objects stop a restore until their loss is accepted', async t => {
  const bucket = await copyOfLost(t)
  rmSync(bucket.path(bucket.keys('topics/').filter(key => key.endsWith('.log'))[1]!))
  bucket.flipBit(bucket.keys('compacted/').filter(key => key.endsWith('.log'))[1]!)
  const site = await Site.start(t, bucket)
  const preview = await site.preview(bucket)
  t.strictSame(preview.losses, ['orders-0: objects are missing or corrupt, so offsets 0 to 1 are lost'])
  t.match(preview.refusals.join(), /add --accept-losses/)
  await t.rejects(site.restore(bucket), /add --accept-losses/)
  t.equal(bucket.keys('topics/').length, 5, 'nothing is swept')
  await site.restore(bucket, { acceptsLosses: true })
  t.strictSame([await site.read('orders'), await site.read('table')], [['2 c=3'], ['0 a=1', '2 c=3']])
})

test('a compacted partition is filled no faster than its disk syncs', async t => {
  const bucket = await copyOfLost(t)
  const site = await Site.start(t, bucket)
  const { tiering, partitions } = site.services
  const store = await tiering.access.open()
  const get = store.get.bind(store)
  const unsyncedCounts = new Set<number>()
  store.get = (key, ...rest) => {
    const log = [...partitions.all()].find(each => each.topicPartition.topic === 'table')?.log
    if (log && key.startsWith('compacted/')) unsyncedCounts.add(log.logEndOffset - log.syncedEndOffset)
    return get(key, ...rest)
  }
  await site.restore(bucket)
  t.strictSame(await site.read('table'), ABC)
  t.strictSame([...unsyncedCounts], [0])
})

test('a damaged copy is named, and the restore goes on when the object is put back', longOnly, async t => {
  const bucket = await copyOfLost(t)
  const key = bucket.keys('compacted/').filter(key => key.endsWith('.log'))[1]!
  bucket.flipBit(key)
  const drill = await Site.start(t, new Bucket())
  await t.rejects(drill.restore(bucket), /is corrupt in the \d+ bytes from byte 0 on; .* add --accept-losses/)
  const site = await Site.start(t, bucket)
  await t.rejects(site.restore(bucket), /table-0: compacted\/.* is corrupt .* put the object back/)
  bucket.flipBit(key)
  await until(() => site.services.backup.report.damagedCopies.length === 0, 'the partition is filled')
  await site.restore(bucket)
  t.strictSame(await site.read('table'), ABC)
})

test('what happened after the last back-up of the metadata is found from the objects', longOnly, async t => {
  const original = new Bucket()
  const old = await Site.start(t, original)
  await old.create('orders', { ...TIERED, 'retention.ms': '3600000' })
  await old.create('later')
  await old.create('again')
  await old.writeSegments('orders', ['a=1'])
  await old.backedUp()
  const documents = original.copy(['backup/'])
  await deleteEach(old.remote, ['again'])
  await old.create('again', TIERED, 2)
  await old.set(ofTopic('later'), TIERED)
  for (const topic of ['orders', 'later', 'again']) await old.writeSegments(topic, ['b=2'])
  await old.lose()
  const bucket = original.copy(['owners/', 'topics/'])
  cpSync(documents.directory, bucket.directory, { recursive: true })

  const site = await Site.start(t, bucket)
  await site.cluster.advance('2h')
  const preview = await site.preview(bucket)
  t.strictSame(coverageOf(preview), ['again tiered 0-1', 'later tiered 0-1', 'orders tiered 0-2'])
  t.strictSame(
    preview.topics.map(each => each.partitions[0]!.expiredOffset),
    [0, 0, 2]
  )
  t.match(
    preview.notes.join('\n'),
    /^again: created after the last backup.*\nlater: became tiered.*\norders: records are past their retention/
  )
  await site.restore(bucket, { keepsExpired: true })
  await site.backedUp()
  t.strictSame([await site.read('orders'), await site.read('again')], [['0 a=1', '1 b=2'], ['0 b=2']])
  t.equal(await site.setting(ofTopic('orders'), 'retention.ms'), '-1')
})

test('schemas come back with their ids', longOnly, async t => {
  const bucket = new Bucket()
  const old = await Site.start(t, bucket)
  t.strictSame([await old.register('int'), await old.register('string')], [1, 2])
  await old.backedUp()
  await old.lose()
  const site = await Site.start(t, bucket)
  t.strictSame(await (await fetch(`${site.cluster.schemaRegistry}/subjects`)).json(), [])
  await site.restore(bucket)
  t.strictSame(
    [await site.register('string'), await site.register('long'), await site.register('float')],
    [2, site.skippedSchemaIds + 3, site.skippedSchemaIds + 4]
  )
})

test('a restore goes on after its broker was killed, at each of its steps', longOnly, async t => {
  const bucket = await copyOfLost(t)
  const site = await Site.start(t, bucket)
  const kinds: string[] = []
  for (let isDone = false; !isDone;) {
    const { channel } = site.services
    const send = channel.alterPartition.bind(channel)
    const killed = new Promise<false>(resolve => {
      channel.alterPartition = async request => {
        const response = await send(request)
        const kind = request.restoreStep && `${JSON.parse(request.restoreStep.toString()).kind}`
        if (!kind || kinds.includes(kind)) return response
        kinds.push(kind)
        resolve(site.cluster.kill(1).then(() => false))
        return await new Promise(() => {})
      }
    })
    const remote = await site.remote.another({ apiTimeoutMs: 20_000 })
    isDone = await Promise.race([
      restore(remote, optionsOf(bucket)).then(
        () => true,
        () => killed
      ),
      killed
    ])
    remote.close()
    if (!isDone) await site.cluster.restart(1)
  }
  t.strictSame(kinds, ['begin', 'entries', 'topic', 'finish'])
  t.strictSame(
    [await site.read('orders'), await site.read('table'), await site.offsets('billing')],
    [ABC, ABC, ['orders 2']]
  )
})
