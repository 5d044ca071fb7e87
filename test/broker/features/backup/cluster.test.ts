// Three nodes lose all their disks under transactional load.
import { test } from 'tap'
import { ofTopic } from '../../../../clients/operations/requests/configs.ts'
import { topicsOf } from '../../../../clients/operations/requests/topics.ts'
import { verify } from '../../../../clients/operations/store/verify.ts'
import { longOnly } from '../../../form.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { until } from '../../../harness/waiting.ts'
import { Bucket, Site } from './fixture.ts'
import { TransactionalLoad, UNDER_LOAD } from './transactional-load.ts'

test('three nodes come back as three, of which one dies meanwhile, and as one', longOnly, async t => {
  const bucket = new Bucket()
  const [old, single] = await Promise.all([
    Site.start(t, bucket, UNDER_LOAD, 3),
    Site.start(t, new Bucket(), UNDER_LOAD)
  ])
  // The nodes share this thread, and a put into the bucket takes some 30 turns of the event loop. A load that fills every
  // turn would leave them one or two puts a second.
  const load = new TransactionalLoad(6)
  await load.start(stockKafka(t, old.cluster, { retry: { retries: 3, initialRetryTime: 5 } }))
  await load.covered(() => single.preview(bucket))
  await old.lose()
  await load.stop()

  const copied = await single.restore(bucket)
  await load.check(single.remote, copied)
  t.strictSame(copied.notes, [
    'events, table: the replication factor is 1 instead of 3',
    'events, table: min.insync.replicas is lowered to 1'
  ])
  await single.write('table', 'new=1')

  const site = await Site.start(t, bucket, {}, 3)
  const restored = site.restore(bucket)
  await until(() => site.services.metadata.image.topicsByName.has('table'), 'a topic exists')
  await site.cluster.kill(1)
  const report = await restored
  await load.check(site.remote, report)
  t.strictSame(
    (await topicsOf(site.remote, ['events', 'table'])).map(each => each.partitions[0]!.replicas.length),
    [3, 3]
  )
  t.equal(await site.setting(ofTopic('table'), 'min.insync.replicas'), '2')
  await site.write('table', 'new=1')
  await site.backedUp()
  t.strictSame(
    (await verify(site.remote, true)).problems.filter(each => each.kind !== 'backup'),
    []
  )
})
