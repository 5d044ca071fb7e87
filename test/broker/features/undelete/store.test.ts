// Undeletes and purges of topics that have records in the object store.
import { readFileSync, truncateSync } from 'node:fs'
import { test } from 'tap'
import { deletedTopics, purgeTopic, undeleteTopic } from '../../../../clients/operations/deleted-topics.ts'
import { verify } from '../../../../clients/operations/store/verify.ts'
import { deleteEach } from '../../../../clients/operations/topics.ts'
import { shows } from '../../../harness/shows.ts'
import { until } from '../../../harness/waiting.ts'
import { changesOf } from '../../audit/lines.ts'
import { Bucket, COMPACTED, Site, TIERED } from '../backup/fixture.ts'

const KINDS = {
  plain: {},
  table: COMPACTED,
  tiered: { ...TIERED, 'local.retention.bytes': '0', 'internal.segment.bytes': '100' }
}
const NAMES = Object.keys(KINDS)
const RECORDS = ['0 a=secret', '1 b=secret']
const SETTINGS = {
  'moldau.remote.upload.max.age.ms': 3_600_000,
  'moldau.remote.backup.interval.ms': 200,
  'log.retention.check.interval.ms': 50,
  'log.initial.task.delay.ms': 0
}

async function fill(site: Site): Promise<void> {
  for (const [name, settings] of Object.entries(KINDS)) {
    await site.create(name, settings)
    for (const text of ['a=secret', 'b=secret']) await site.write(name, text)
    await site.commit('billing', name, 1)
  }
  const isRemote = () =>
    site.all.every(each => each.catalog.get({ topic: 'tiered', partition: 0 })?.localStartOffset !== 0)
  await until(isRemote, 'a record is only in the store')
}

for (const [brokers, uploadMs] of [
  [1, 1],
  [3, 3_600_000]
] as const) {
  test(`on ${brokers} brokers, a topic that no cut has any more is undeleted, saved and restored`, async t => {
    const bucket = new Bucket()
    const short = { 'moldau.remote.backup.history.ms': 0, 'moldau.remote.upload.max.age.ms': uploadMs }
    const site = await Site.start(t, bucket, { ...SETTINGS, ...short }, brokers)
    await fill(site)
    await site.snapshot()
    await deleteEach(site.remote, NAMES)
    for (let round = 0; round < 3; round++) {
      const old = bucket.keys().filter(each => each.endsWith('.cut'))
      await until(() => !bucket.keys().some(each => old.includes(each)), 'the history has passed')
    }
    for (const name of NAMES) {
      await undeleteTopic(site.remote, { name, newName: `old-${name}` })
      t.strictSame(await site.read(`old-${name}`), RECORDS, name)
      await site.write(`old-${name}`, 'c=3')
    }
    await site.snapshot()
    await site.lose()
    const next = await Site.start(t, bucket, {}, brokers)
    await next.restore(bucket)
    for (const name of NAMES) t.strictSame(await next.read(`old-${name}`), [...RECORDS, '2 c=3'], name)
    t.strictSame(
      await next.offsets('billing'),
      NAMES.map(name => `old-${name} 1`)
    )
  })

  test(`on ${brokers} brokers, a purge leaves no record in any object, and old cuts restore the rest`, async t => {
    const bucket = new Bucket()
    const site = await Site.start(t, bucket, SETTINGS, brokers)
    await site.create('other')
    await fill(site)
    await site.write('other', 'a=1')
    const atMs = await site.snapshot(true)
    t.ok(bucket.keysWith('secret').some(each => each.endsWith('.pack')))
    await deleteEach(site.remote, NAMES)
    for (const name of NAMES) t.equal(await purgeTopic(site.remote, { name }), 1)
    await until(() => bucket.keysWith('secret').length === 0, 'the records are erased')
    await t.rejects(site.restoreTopic('plain', 'again', atMs), /has no topic plain/)
    await site.snapshot()
    t.strictSame((await verify(site.remote, true)).problems, [])
    await site.lose()
    t.strictSame(
      bucket.lasting().filter(key => readFileSync(bucket.path(key)).includes('secret')),
      []
    )
    const next = await Site.start(t, new Bucket(), {}, brokers)
    const { topics, losses } = await next.restore(bucket, { atMs })
    t.strictSame([topics.map(each => each.name), losses, await next.read('other')], [['other'], [], ['0 a=1']])
  })
}

test('a soft-deleted topic is also restored from the store, and the copy outlives the purge', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, SETTINGS)
  await fill(site)
  const atMs = await site.snapshot()
  const topicId = site.idOf('tiered')
  await deleteEach(site.remote, NAMES)
  t.strictSame((await verify(site.remote, true)).problems, [])
  const changes = changesOf(site.all)
  for (const name of NAMES) await site.restoreTopic(name, name, atMs)
  shows(
    t,
    changes().findLast(each => each.resource === 'topic'),
    {
      resource: 'topic',
      name: 'tiered',
      action: 'restore-topic',
      details: { from: 'tiered', atMs }
    }
  )
  t.equal((await deletedTopics(site.remote)).length, NAMES.length)
  await undeleteTopic(site.remote, { name: 'plain', newName: 'old' })
  await purgeTopic(site.remote, { name: 'tiered' })
  await until(() => bucket.keys(`topics/${topicId}`).length === 0, 'the purge')
  for (const name of [...NAMES, 'old']) t.strictSame(await site.read(name), RECORDS, name)
})

test('a damaged pack does not make a purge fetch the others again and again', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, SETTINGS)
  await site.snapshot()
  const damaged = bucket.keys().find(each => each.endsWith('.pack'))!
  await fill(site)
  await site.snapshot(true)
  truncateSync(bucket.path(damaged), 2)
  const whole = bucket.keysWith('secret').find(each => each.endsWith('.pack'))!
  const store = await site.services.tiering.access.openForWriting()
  const get = store.get.bind(store)
  const fetched: string[] = []
  store.get = (key, range) => {
    fetched.push(key)
    return get(key, range)
  }
  await deleteEach(site.remote, ['plain'])
  await purgeTopic(site.remote, { name: 'plain' })
  await until(() => fetched.filter(each => each === damaged).length > 3, 'several rounds')
  t.ok(fetched.filter(each => each === whole).length <= 2)
})

test('a restored cluster purges a topic that the lost one had deleted', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, SETTINGS)
  await site.create('plain')
  await site.write('plain', 'a=secret')
  await site.snapshot()
  await deleteEach(site.remote, ['plain'])
  await site.snapshot()
  await site.lose()
  const next = await Site.start(t, bucket)
  await next.restore(bucket)
  t.not(bucket.keysWith('secret').length, 0)
  await purgeTopic(next.remote, { name: 'plain' })
  await until(() => bucket.keysWith('secret').length === 0, 'the records are erased')
})
