// A mirror follows the leaders of its source.
import { test } from 'tap'
import { until } from '../../../harness/waiting.ts'
import { Pair } from './fixture.ts'

test('a copy goes on when the same broker of the source leads in a new epoch', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=1')
  await pair.create()
  await pair.copied('orders', 1)
  const epoch = () => source.services.metadata.image.partition(source.idOf('orders'), 0)!.leaderEpoch
  const before = epoch()
  await source.cluster.nodes[0]!.kill()
  await source.cluster.nodes[0]!.start()
  await until(() => epoch() > before, 'a new epoch')
  await source.write('orders', 'b=1')
  await pair.copied('orders', 2)
  t.strictSame(await target.read('orders'), ['0 a=1', '1 b=1'])
})
