// The copy of a compacted partition ends at the last stable offset, which can lie before the marker of a transaction whose
// records it has.
import { test } from 'tap'
import { until } from '../../../harness/waiting.ts'
import { Bucket, COMPACTED, Site } from './fixture.ts'

test('a transaction whose marker is beyond the copy comes back as it has ended', async t => {
  const bucket = new Bucket()
  const old = await Site.start(t, bucket)
  await old.create('table', COMPACTED)
  const committed = await old.transactional(t, 'committed')
  const aborted = await old.transactional(t, 'aborted')
  const open = await old.transactional(t, 'open')
  await committed.write('table', 'a=committed')
  await aborted.write('table', 'b=aborted')
  await open.write('table', 'c=open')
  await aborted.producer.finish(false)
  await committed.producer.finish(true)
  await until(() => old.copyOf('table').endOffset === 2, 'the copy of both ended transactions')
  await old.backedUp()
  await old.lose()
  for (const source of [bucket.copy(['owners/', 'backup/', 'compacted/']), bucket]) {
    const site = await Site.start(t, source)
    const { cutMs } = await site.restore(source)
    t.strictSame([cutMs !== null, await site.read('table')], [source === bucket, ['0 a=committed']])
  }
})
