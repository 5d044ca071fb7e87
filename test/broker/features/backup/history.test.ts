// Mistakes that the history in the store undoes.
import { cpSync, rmSync } from 'node:fs'
import { test } from 'tap'
import { OWNER, ownerOf } from '../../../../broker/features/tiering/access/claims.ts'
import { applyTrim } from '../../../../clients/operations/partitions/trim.ts'
import { ALL_BROKERS } from '../../../../clients/operations/requests/configs.ts'
import { storeJob } from '../../../../clients/operations/store/jobs.ts'
import { restoreTopic } from '../../../../clients/operations/store/restore.ts'
import { verify } from '../../../../clients/operations/store/verify.ts'
import { deleteEach } from '../../../../clients/operations/topics.ts'
import { OF_CLUSTER } from '../../../../replication/metadata/store-state.ts'
import { longOnly } from '../../../form.ts'
import { shows } from '../../../harness/shows.ts'
import { until } from '../../../harness/waiting.ts'
import { Bucket, COMPACTED, coverageOf, IN_PACKS, Site, TIERED } from './fixture.ts'

const KINDS = { plain: {}, table: { 'cleanup.policy': 'compact,delete' }, tiered: TIERED }
const NAMES = Object.keys(KINDS)

async function createAll(site: Site, ...texts: string[]): Promise<void> {
  for (const [name, settings] of Object.entries(KINDS)) {
    await site.create(name, settings)
    await site.write(name, ...texts)
  }
}

for (const [where, settings] of [
  ['packs', IN_PACKS],
  ['segments', {}]
] as const) {
  test(`a topic comes back from ${where} as it was before bad writes, a trim and its deletion`, longOnly, async t => {
    const site = await Site.start(t, new Bucket(), settings)
    await createAll(site, 'a=1', 'b=2')
    if (where === 'segments') await site.uploaded()
    const goodMs = await site.snapshot()
    for (const topic of NAMES) {
      await site.write(topic, 'a=bad', 'b=bad')
      await applyTrim(site.remote, [{ topic, partition: 0, from: 0, to: 3, end: 4 }])
    }
    await site.snapshot()
    await t.rejects(site.restoreTopic('plain', 'table'), /topic table exists/)
    await deleteEach(site.remote, NAMES)
    await site.snapshot()
    for (const topic of NAMES) {
      await site.restoreTopic(topic, `good-${topic}`, goodMs)
      await site.write(`good-${topic}`, 'c=3')
      await site.restoreTopic(topic, topic)
      t.strictSame(
        [await site.read(`good-${topic}`), await site.read(topic)],
        [['0 a=1', '1 b=2', '2 c=3'], ['3 b=bad']],
        topic
      )
    }
    await t.rejects(
      site.restoreTopic('plain', 'other', 1),
      /no snapshot from that time or earlier; its history begins at/
    )
    await t.rejects(site.restoreTopic('never', 'other'), /has no topic never$/)
    await t.rejects(site.restoreTopic('plain', 'a/b'), /a\/b/)
    await site.snapshot()
    t.strictSame((await verify(site.remote, true)).problems, [])
  })
}

test('a clean stop saves the newest records in one pack, and an earlier snapshot can be chosen', longOnly, async t => {
  const bucket = new Bucket()
  const old = await Site.start(t, bucket, IN_PACKS)
  await createAll(old, 'a=1')
  const atMs = await old.snapshot()
  for (const topic of NAMES) await old.write(topic, 'b=2')
  await old.commit('billing', 'plain', 2)
  await old.cluster.stop()
  t.strictSame([...bucket.keys('topics/'), ...bucket.keys('compacted/')], [])
  const drill = await Site.start(t, new Bucket())
  t.strictSame(coverageOf(await drill.restore(bucket, { atMs })), [
    'plain copied 0-1',
    'table compacted 0-1',
    'tiered tiered 0-1'
  ])
  t.strictSame([await drill.read('plain'), await drill.offsets('billing')], [['0 a=1'], []])
  const site = await Site.start(t, bucket)
  await site.restore(bucket)
  for (const topic of NAMES) t.strictSame(await site.read(topic), ['0 a=1', '1 b=2'])
  t.strictSame(await site.offsets('billing'), ['plain 2'])
})

test('a large tail becomes a segment, except behind an open transaction', longOnly, async t => {
  const bucket = new Bucket()
  const old = await Site.start(t, bucket, IN_PACKS)
  await createAll(old, 'a=1')
  const open = await old.transactional(t, 'open')
  for (const topic of NAMES) {
    for (let count = 0; count < 18; count++) {
      if (count === 6) await open.write(topic, 'open=1')
      await old.write(topic, `${count}=${'x'.repeat(900_000)}`)
    }
  }
  await old.snapshot()
  t.equal(old.copyOf('plain').endOffset, 7)
  t.match(bucket.keys('topics/').at(-1), /-0+7-/)
  await old.lose()
  const site = await Site.start(t, bucket)
  await site.restore(bucket)
  for (const topic of NAMES) {
    const keys = (await site.read(topic)).map(each => /^\d+ (\w+)/.exec(each)?.[1])
    t.strictSame(keys, ['a', ...Array.from({ length: 18 }, (_, count) => `${count}`)])
  }
})

test('a mistaken take-over is undone', longOnly, async t => {
  const bucket = new Bucket()
  const living = await Site.start(t, bucket)
  await createAll(living, 'a=1')
  await living.backedUp()
  t.strictSame(await storeJob(living.remote, { action: 'claim' }), { isChanged: false })
  const mistaken = await Site.start(t, bucket)
  await mistaken.restore(bucket)
  await mistaken.write('tiered', 'wrong=1')
  await mistaken.backedUp()
  for (const topic of NAMES) await living.write(topic, 'b=2')
  await t.rejects(living.snapshot(), /taken over .* moldau store claim/)
  t.strictSame(await storeJob(living.remote, { action: 'claim' }), { isChanged: true })
  await t.rejects(mistaken.snapshot(), /taken over/)
  await living.backedUp()
  for (const takesAllRecords of [false, true]) {
    const drill = await Site.start(t, new Bucket())
    await drill.restore(bucket, { takesAllRecords })
    for (const topic of NAMES) t.strictSame(await drill.read(topic), ['0 a=1', '1 b=2'])
  }
})

test('a back-up that is copied into the store of a running cluster stays, and can be restored', longOnly, async t => {
  const saved = new Bucket()
  const bucket = new Bucket()
  const [old, site] = await Promise.all([
    Site.start(t, saved),
    Site.start(t, bucket, { 'moldau.remote.backup.history.ms': 0 })
  ])
  await createAll(old, 'a=1')
  await Promise.all([old.backedUp(), site.backedUp()])
  await old.lose()
  const copy = (...prefixes: string[]) => cpSync(saved.copy(prefixes).directory, bucket.directory, { recursive: true })
  copy('backup/', 'cuts/', 'topics/', 'compacted/')
  await t.rejects(site.snapshot(), /has backup\/cluster\S+ of cluster/)
  copy('owners/')
  await t.rejects(site.snapshot(), /also has the claim of another cluster/)
  t.strictSame(
    saved.lasting().filter(key => !bucket.keys().includes(key)),
    []
  )
  for (const each of [await Site.start(t, new Bucket()), site]) {
    await each.restore(bucket)
    for (const topic of NAMES) t.strictSame(await each.read(topic), ['0 a=1'])
  }
})

test('a missing pack or snapshot is a loss, and the next back-up that is asked for replaces it', longOnly, async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, IN_PACKS)
  const drill = await Site.start(t, new Bucket())
  await site.create('plain')
  await site.write('plain', 'a=first')
  await site.snapshot()
  await site.write('plain', 'b=2')
  await site.snapshot()
  t.strictSame(coverageOf(await site.preview(bucket)), ['plain copied 0-2'], 'the owner sees its own cut')
  for (const key of bucket.keysWith('first')) rmSync(bucket.path(key))
  t.strictSame((await drill.preview(bucket)).losses, [
    'plain-0: objects are missing or corrupt, so offsets 0 to 1 are lost'
  ])
  shows(t, (await verify(site.remote, false)).problems, [
    { kind: 'missing', partition: 'plain-0', message: /backup --full/ }
  ])
  await site.snapshot()
  t.strictSame((await drill.preview(bucket)).losses, [])
  shows(t, (await verify(site.remote, true)).problems, [{ partition: 'plain-0', message: /cannot be restored/ }])
  await site.lose()
  rmSync(bucket.path('cuts'), { recursive: true })
  await t.rejects(drill.restore(bucket), /add --accept-losses/)
})

test('a cluster of 0.3.0 keeps its scope until it is told, and says what it leaves out', longOnly, async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, IN_PACKS)
  await site.snapshot()
  const { coversAllTopics: _, sequence, ...owner } = ownerOf(site.services.metadata.image)
  const entry = { resource: OF_CLUSTER, name: OWNER, value: JSON.stringify({ ...owner, sequence: sequence + 1 }) }
  await site.services.tiering.state.commit({ ...entry, expectedSequence: sequence, leaderEpoch: -1 })
  await site.create('plain')
  await site.create('table', COMPACTED)
  await site.create('scratch', { 'moldau.remote.backup.enable': 'false' })
  await site.create('late', { ...TIERED, 'remote.log.copy.disable': 'true' })
  const names = ['plain', 'table', 'scratch', 'late']
  for (const topic of names) await site.write(topic, `a=of-${topic}`)
  const state = async () => {
    await site.snapshot()
    const { uncovered = [] } = await verify(site.remote, false)
    return [
      names.filter(each => bucket.keysWith(`of-${each}`).length > 0),
      uncovered.map(each => `${each.name} ${each.reason}`)
    ]
  }
  t.strictSame(await state(), [['table'], ['late late-uploads', 'plain earlier-scope', 'scratch excluded']])
  await site.set(ALL_BROKERS, { 'moldau.remote.backup.enable': 'true' })
  await until(() => site.services.config.get('moldau.remote.backup.enable') === 'true', 'the setting applies')
  t.strictSame(await state(), [
    ['plain', 'table'],
    ['late late-uploads', 'scratch excluded']
  ])
})

test('verify reports missing segments that only earlier snapshots need', longOnly, async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket)
  await site.create('orders', COMPACTED)
  await site.writeSegments('orders', ['a=erased'])
  await site.snapshot()
  await deleteEach(site.remote, ['orders'])
  await site.snapshot()
  t.strictSame((await verify(site.remote, false)).problems, [])
  rmSync(bucket.path('compacted'), { recursive: true })
  shows(t, (await verify(site.remote, false)).problems, [{ kind: 'missing', partition: 'orders-0' }])
})

test('a full back-up replaces a damaged copy, and no other', longOnly, async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket)
  for (const name of ['damaged', 'sound']) {
    await site.create(name, COMPACTED)
    await site.writeSegments(name, [`a=${name}`])
  }
  const sound = site.copyOf('sound')
  bucket.flipBit(bucket.keysWith('damaged').find(key => key.startsWith('compacted/'))!)
  t.match((await verify(site.remote, true)).problems[0]?.message, /backup --full/)
  await site.snapshot(true)
  t.strictSame([(await verify(site.remote, true)).problems, site.copyOf('sound')], [[], sound])
})

test('a topic comes from the snapshot before a damaged one only if the loss is accepted', longOnly, async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, IN_PACKS)
  await site.create('plain')
  await site.write('plain', 'a=1')
  await site.snapshot()
  const before = bucket.keys('cuts/')
  await site.write('plain', 'b=2')
  const atMs = await site.snapshot()
  for (const key of bucket.keys('cuts/')) if (key.endsWith('.cut') && !before.includes(key)) bucket.flipBit(key)
  await t.rejects(site.restoreTopic('plain', 'back', atMs), /--accept-losses/)
  await restoreTopic(site.remote, { topic: 'plain', as: 'back', atMs, acceptsLosses: true, keepsExpired: false })
  t.strictSame(await site.read('back'), ['0 a=1'])
})
