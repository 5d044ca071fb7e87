// The quotas of clients beside the other features.
import { test } from 'tap'
import { undeleteTopic } from '../../../clients/operations/deleted-topics.ts'
import { until } from '../../harness/waiting.ts'
import { Bucket, IN_PACKS, Site } from '../features/backup/fixture.ts'
import { deleteTopic, leaderOf } from '../features/mirror/fixture.ts'
import { move, SENDS_LETTERS, setQuotas, TAKES_LETTERS, WORKERS, work } from './fixture.ts'

function throttlesIn(site: Site): number {
  return site.all.flatMap(each => [...each.quotas.counts.byKind.values()]).reduce((sum, each) => sum + each.count, 0)
}

test('a throttled transaction commits', async t => {
  const site = await Site.start(t, null)
  await site.create('orders')
  await setQuotas(site, { producer_byte_rate: 1000 })
  const { producer, write } = await site.transactional(t, 'one')
  await write('orders', `a=${'x'.repeat(10_200)}`)
  await producer.finish(true)
  t.strictSame([(await site.read('orders')).length, throttlesIn(site)], [1, 1])
})

test('undeletes and restores count towards no quota', async t => {
  const site = await Site.start(t, new Bucket(), IN_PACKS)
  await site.create('orders', {}, 3)
  await site.write('orders', 'a=1')
  await site.snapshot()
  await setQuotas(site, { controller_mutation_rate: 0.001, producer_byte_rate: 1 })
  await deleteTopic(site, 'orders')
  await undeleteTopic(site.remote, { name: 'orders' })
  await site.restoreTopic('orders', 'restored')
  t.strictSame([await site.read('orders'), await site.read('restored')], [['0 a=1'], ['0 a=1']])
})

test('a default quota does not hold up the registry', async t => {
  const site = await Site.start(t, null)
  await setQuotas(site, { consumer_byte_rate: 1, producer_byte_rate: 1 })
  t.strictSame([await site.register('int'), await site.register('long'), throttlesIn(site)], [1, 2, 0])
})

test('a default quota does not hold up dead letters for another broker', async t => {
  const site = await Site.start(t, null, {}, 2)
  await site.create('jobs')
  await site.create('dlq.jobs', TAKES_LETTERS)
  await move(site, 'jobs', [1])
  await move(site, 'dlq.jobs', [2])
  await site.set(WORKERS, SENDS_LETTERS)
  await site.write('jobs', 'a=1', 'b=2')
  await setQuotas(site, { producer_byte_rate: 1 })
  for (const count of [1, 2]) {
    await work(site, 'jobs', 'reject')
    await until(() => leaderOf(site, 'dlq.jobs').highWatermark >= count, 'the dead letter')
  }
  t.strictSame([await site.read('dlq.jobs'), throttlesIn(site)], [['0 a=1', '1 b=2'], 0])
})
