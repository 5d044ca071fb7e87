// Reassignments beside queues, schemas, undeletes, restores and quotas.
import { test } from 'tap'
import { undeleteTopic } from '../../../clients/operations/deleted-topics.ts'
import { until } from '../../harness/waiting.ts'
import { Bucket, IN_PACKS, Site } from '../features/backup/fixture.ts'
import { deleteTopic } from '../features/mirror/fixture.ts'
import { beginMove, move, partitionOf, setQuotas, work } from './fixture.ts'

test('a queue and the registry keep their state when all their topics move, whatever the quotas', async t => {
  const site = await Site.start(t, null, {}, 3)
  await site.create('jobs')
  await site.write('jobs', 'a=1', 'b=2')
  t.strictSame([await work(site, 'jobs'), await site.register('int')], ['0 1', 1])
  for (const topic of ['jobs', '_schemas', '__share_group_state'])
    for (const replicas of [[1], [2, 3]]) await move(site, topic, replicas)
  t.strictSame([await work(site, 'jobs'), await site.register('long')], ['1 2', 2])
  await site.write('jobs', `c=${'x'.repeat(100_000)}`)
  await setQuotas(site, { consumer_byte_rate: 1 })
  await move(site, 'jobs', [1])
})

test('a topic that is saved and deleted during a move comes back, and the move goes on', async t => {
  const site = await Site.start(t, new Bucket(), IN_PACKS, 3)
  await site.create('orders')
  await move(site, 'orders', [1])
  await site.write('orders', 'a=1')
  await site.cluster.nodes[2]!.stop()
  await beginMove(site, 'orders', [3])
  await site.snapshot()
  await deleteTopic(site, 'orders')
  await undeleteTopic(site.remote, { name: 'orders' })
  await site.restoreTopic('orders', 'restored')
  await site.cluster.nodes[2]!.start()
  await until(() => partitionOf(site, 'orders').replicas.join() === '3', 'the end of the move')
  for (const name of ['orders', 'restored'])
    t.strictSame([await site.read(name), partitionOf(site, name).replicas.length], [['0 a=1'], 1], name)
})
