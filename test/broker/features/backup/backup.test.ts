// What a running cluster writes to its store, and what it deletes there.
import { cpSync, rmSync, truncateSync } from 'node:fs'
import { test } from 'tap'
import { applyTrim } from '../../../../clients/operations/partitions/trim.ts'
import { ALL_BROKERS, ofTopic } from '../../../../clients/operations/requests/configs.ts'
import { verify } from '../../../../clients/operations/store/verify.ts'
import { deleteEach } from '../../../../clients/operations/topics.ts'
import { remoteSegmentCount } from '../../../../protocol/cluster/remote-log.ts'
import { longOnly } from '../../../form.ts'
import { until } from '../../../harness/waiting.ts'
import { Bucket, COMPACTED, IN_PACKS, Site, TIERED } from './fixture.ts'

const HISTORY = 'moldau.remote.backup.history.ms'
const INTERVAL = 'moldau.remote.backup.interval.ms'

test('only changes are written, and what is not needed is deleted', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, { 'moldau.deleted.topics.retention.ms': 0 })
  await site.create('table', { 'cleanup.policy': 'compact,delete' })
  await site.create('doomed', COMPACTED)
  await site.write('doomed', 'a=1')
  await site.writeSegments('table', ['a=1'], ['b=2', 'c=3'], ['d=4'])
  await site.commit('billing', 'table', 1)
  await site.backedUp()
  const rangesOf = () => site.copyOf('table').segments.map(each => `${each.baseOffset}-${each.endOffset}`)
  t.strictSame(rangesOf(), ['0-1', '1-3', '3-4'])
  const lasting = () => bucket.lasting()
  const before = lasting()
  for (const _ of [1, 2]) {
    const nowMs = Date.now()
    await until(() => site.services.backup.status!.succeededMs > nowMs, 'a round')
  }
  t.strictSame(lasting(), before, 'an idle cluster writes only its sign of life')
  await until(
    () => bucket.keys('backup/cluster').length === 2 && bucket.keys('backup/alive').length === 2,
    'old versions are deleted'
  )

  const folder = `compacted/${site.idOf('table')}/0/`
  const earlier = bucket.copy()
  await site.set(ALL_BROKERS, { [HISTORY]: '0' })
  await applyTrim(site.remote, [{ topic: 'table', partition: 0, from: 0, to: 2, end: 4 }])
  await deleteEach(site.remote, ['doomed'])
  await until(() => bucket.keys('compacted/').length === 4, 'the deleted records and the deleted topic are gone')
  t.strictSame([site.copyOf('table').startOffset, rangesOf()], [2, ['1-3', '3-4']])
  await site.set(ALL_BROKERS, { [HISTORY]: '3600000' })
  await site.backedUp()
  const drill = await Site.start(t, new Bucket())
  await drill.restore(bucket)
  t.strictSame(await drill.read('table'), ['2 c=3', '3 d=4'])

  // Late writes: of deleted objects, and of an attempt whose leader has died.
  const kept = bucket.keys('compacted/')
  for (const key of earlier.keys('compacted/').filter(key => !kept.includes(key))) {
    cpSync(earlier.path(key), bucket.path(key))
  }
  cpSync(bucket.path(kept[0]!), bucket.path(`${folder}${site.copyOf('table').sequence}-0123456789abcdef.list`))
  await site.set(ALL_BROKERS, { [HISTORY]: '0', 'moldau.remote.sweep.interval.ms': '1' })
  await until(() => bucket.keys('compacted/').join() === kept.join(), 'the sweep')
  await site.set(ofTopic('table'), { 'moldau.remote.backup.enable': 'false' })
  await until(() => bucket.keys('compacted/').length === 0, 'an excluded topic has no copy')
})

test('a tombstone that compaction has removed leads to a full copy', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, { 'log.cleaner.backoff.ms': 5 })
  const eager = { 'segment.ms': '1', 'delete.retention.ms': '0', 'min.cleanable.dirty.ratio': '0' }
  await site.create('table', { ...COMPACTED, ...eager })
  await site.writeSegments('table', ['gone=1', 'kept=1'], ['more=1'])
  await site.set(ALL_BROKERS, { [INTERVAL]: '-1' })
  await until(() => site.services.config.get(INTERVAL) === -1, 'the setting applies')
  await site.write('table', 'gone')
  let count = 0
  await until(async () => {
    await site.write('table', `key-${count++}=1`)
    return !(await site.read('table')).some(each => each.includes('gone'))
  }, 'the tombstone is removed')
  await site.set(ALL_BROKERS, { [INTERVAL]: '40' })
  await site.backedUp()
  const drill = await Site.start(t, new Bucket(), { 'log.cleaner.enable': false })
  await drill.restore(bucket)
  const records = await site.read('table')
  t.strictSame(await drill.read('table'), records)
  await drill.cluster.kill(1)
  await drill.cluster.restart(1)
  t.strictSame(await drill.read('table'), records, 'the gaps survive a crash')
})

test('a cluster that moves to another store backs everything up there', longOnly, async t => {
  const first = new Bucket()
  const second = new Bucket()
  const site = await Site.start(t, first)
  await site.create('table', COMPACTED)
  await site.writeSegments('table', ['a=1'], ['b=2'])
  await site.commit('billing', 'table', 1)
  await site.backedUp()
  await site.set(ALL_BROKERS, { 'moldau.remote.store': second.url })
  await until(() => remoteSegmentCount(site.copyOf('table')) === 1, 'the full copy')
  await site.backedUp()
  const drill = await Site.start(t, new Bucket())
  await drill.restore(second)
  t.strictSame([await drill.read('table'), await drill.offsets('billing')], [['0 a=1', '1 b=2'], ['table 1']])
})

test('verify names missing, short and damaged objects, and counts leftovers', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket)
  await site.create('orders', TIERED)
  await site.create('table', COMPACTED)
  await site.writeSegments('orders', ['a=1'], ['b=2'], ['c=3'])
  await site.writeSegments('table', ['a=1'])
  await site.backedUp()
  const check = async (readsAll: boolean) => {
    const { problems, ...report } = await verify(site.remote, readsAll)
    const found = problems.filter(each => each.kind !== 'backup')
    return { ...report, problems: found.map(({ kind, partition }) => `${partition} ${kind}`).sort() }
  }
  const whole = await check(true)
  t.strictSame([whole.problems, whole.partitions, whole.segments, whole.leftovers.objects], [[], 2, 4, 0])
  const [first, second, third] = bucket.keys('topics/').filter(key => key.endsWith('.log')) as [string, string, string]
  cpSync(bucket.path(first), bucket.path(first.replace(/[0-9a-f]{16}\.0\.log/, '0123456789abcdef.0.log')))
  rmSync(bucket.path(first))
  truncateSync(bucket.path(second), 10)
  bucket.flipBit(third)
  bucket.flipBit(bucket.keys('compacted/').find(key => key.endsWith('.index'))!)
  bucket.flipBit(bucket.newest('cluster')[0]!)
  const quick = await check(false)
  t.strictSame(quick.problems, ['null damaged', 'orders-0 missing', 'orders-0 size', 'table-0 damaged'])
  t.equal(quick.leftovers.objects, 1)
  t.strictSame(
    (await check(true)).problems.filter(each => !quick.problems.includes(each)),
    ['orders-0 damaged']
  )
  await site.set(ALL_BROKERS, { 'moldau.remote.sweep.interval.ms': '1' })
  await until(async () => !(await check(false)).problems.includes('null damaged'), 'the metadata is written again')
})

test('a table that is compacted between all snapshots gets increments, and loses no tombstone', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, { ...IN_PACKS, 'log.cleaner.backoff.ms': 5 })
  const eager = { 'segment.ms': '1', 'delete.retention.ms': '0', 'min.cleanable.dirty.ratio': '0' }
  await site.create('table', { ...COMPACTED, ...eager })
  await site.write('table', 'gone=1')
  for (const key of 'abcde') await site.write('table', `${key}=${'x'.repeat(900_000)}`)
  await site.snapshot()
  const full = site.copyOf('table').segments[0]!.id
  await site.write('table', 'gone')
  let count = 0
  const compactUntil = (isDone: (records: string[]) => boolean, what: string) =>
    until(async () => {
      await site.write('table', `counter=${count++}`)
      return isDone(await site.read('table'))
    }, what)
  // Without the hold, the first of these compactions would date the tombstone, and the second would remove it.
  for (const _ of [1, 2, 3]) {
    const value = `counter=${count}`
    await compactUntil(records => !records.some(each => each.endsWith(value)), 'a compaction')
  }
  await site.snapshot()
  t.equal(site.copyOf('table').segments[0]!.id, full)
  const drill = await Site.start(t, new Bucket(), { 'log.cleaner.enable': false })
  await drill.restore(bucket)
  t.match(
    (await drill.read('table')).findLast(each => each.includes('gone')),
    /^6 gone$/
  )
  await compactUntil(records => !records.some(each => each.includes('gone')), 'the removal of the saved tombstone')
})

test('records that have expired leave the store, although a stopped group is in each snapshot', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, { ...IN_PACKS, 'moldau.remote.backup.interval.ms': -1 })
  await site.create('payments')
  await site.write('payments', 'card=secret')
  await site.commit('audit', 'payments', 0)
  await site.set(ALL_BROKERS, { [INTERVAL]: '40' })
  await until(() => bucket.keysWith('secret').length > 0, 'a snapshot')
  await applyTrim(site.remote, [{ topic: 'payments', partition: 0, from: 0, to: 1, end: 1 }])
  await site.set(ALL_BROKERS, { [HISTORY]: '0' })
  await until(() => bucket.keysWith('secret').length === 0, 'the deletion')
  const drill = await Site.start(t, new Bucket())
  await site.set(ALL_BROKERS, { [HISTORY]: '3600000' })
  await site.backedUp()
  await drill.restore(bucket)
  t.strictSame(await drill.offsets('audit'), ['payments 0'])
})
