// The copies that are deleted with their mirror.
import { test } from 'tap'
import { undeleteTopic } from '../../../../clients/operations/deleted-topics.ts'
import { askAny } from '../../../../clients/operations/mirror/requests.ts'
import { Pair } from '../mirror/fixture.ts'

test('they are kept, and come back as ordinary topics', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=1')
  await pair.create()
  await pair.copied('orders', 1)
  await askAny(target.remote, { action: 'delete', name: 'm', deletesTopics: true })
  await undeleteTopic(target.remote, { name: 'orders' })
  await target.write('orders', 'b=2')
  t.strictSame(await target.read('orders'), ['0 a=1', '1 b=2'])
})
