// What a restore brings back after compaction, and after a take-over that was undone.
import { test } from 'tap'
import { offsetsAt, START } from '../../../../clients/operations/requests/topics.ts'
import { storeJob } from '../../../../clients/operations/store/jobs.ts'
import { until } from '../../../harness/waiting.ts'
import { Bucket, COMPACTED, IN_PACKS, Site } from './fixture.ts'

test('a compacted log keeps its start, so that a group below its first record stays in range', async t => {
  const bucket = new Bucket()
  const old = await Site.start(t, bucket, { ...IN_PACKS, 'log.cleaner.backoff.ms': 10 })
  await old.create('table', { ...COMPACTED, 'internal.segment.bytes': '100', 'min.cleanable.dirty.ratio': '0' })
  for (const text of ['a=1', 'a=2', 'a=3', 'b=1']) await old.write('table', text)
  await until(async () => (await old.read('table'))[0] === '2 a=3', 'the compaction')
  await old.snapshot(true)
  await old.lose()
  const site = await Site.start(t, bucket)
  await site.restore(bucket)
  const [start] = await offsetsAt(site.remote, [{ topic: 'table', partition: 0, timestamp: START }])
  t.strictSame([start?.offset, await site.read('table')], [0, ['2 a=3', '3 b=1']])
})

test('neither the aborts nor the producer ids of a mistaken restore get into a later one', async t => {
  const bucket = new Bucket()
  const living = await Site.start(t, bucket, IN_PACKS)
  await living.create('plain')
  const open = await living.transactional(t, 'open')
  await open.write('plain', 'a=1')
  await living.snapshot()
  const mistaken = await Site.start(t, bucket, IN_PACKS)
  await mistaken.restore(bucket)
  const used = await mistaken.transactional(t, 'used')
  const atMs = await mistaken.snapshot()
  await open.producer.endTxn(true)
  await storeJob(living.remote, { action: 'claim' })
  await living.snapshot()
  const drill = await Site.start(t, new Bucket())
  await drill.restore(bucket, { takesAllRecords: true })
  t.strictSame(await drill.read('plain'), ['0 a=1'])
  const earlier = await Site.start(t, new Bucket())
  await earlier.restore(bucket, { atMs })
  t.ok((await earlier.transactional(t, 'new')).producer.identity.producerId > used.producer.identity.producerId)
})
