// The lines for kafkajs's admin client, and for the commands about deleted topics.

import { test } from 'tap'
import { consoleClientFor } from '../../../broker/audit/console-client.ts'
import { Limits } from '../../../broker/quotas/limits.ts'
import { purgeTopic, undeleteTopic } from '../../../clients/operations/deleted-topics.ts'
import { deleteEach } from '../../../clients/operations/topics.ts'
import { shows } from '../../harness/shows.ts'
import { stockKafka } from '../../harness/stock-kafkajs.ts'
import { until } from '../../harness/waiting.ts'
import { Site } from '../features/backup/fixture.ts'
import { changesOf } from './lines.ts'

test('setOffsets and resetOffsets of kafkajs are logged, and its consumers are not', { timeout: 60_000 }, async t => {
  const site = await Site.start(t, null, {}, 3)
  await site.create('orders', {}, 2)
  await site.write('orders', 'a=1', 'b=2')
  const changes = changesOf(site.all)
  const admin = stockKafka(t, site.cluster).admin()
  await admin.connect()
  const move = { groupId: 'billing', topic: 'orders' }
  const lineOf = (offsets: object) => ({
    action: 'set-offsets',
    name: 'billing',
    details: { topic: 'orders', offsets }
  })
  await admin.setOffsets({ ...move, partitions: [{ partition: 0, offset: '1' }] })
  shows(t, changes(), [lineOf({ 0: 1 })])
  await admin.resetOffsets({ ...move, earliest: true })
  shows(
    t,
    changes().sort((a, b) => JSON.stringify(a.details).localeCompare(JSON.stringify(b.details))),
    [lineOf({ 0: -2 }), lineOf({ 1: -2 })]
  )
  const consumer = stockKafka(t, site.cluster).consumer({ groupId: 'billing', maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachMessage: async () => void (await consumer.describeGroup()) })
  await until(async () => (await site.offsets('billing')).includes('orders 2'), 'the commit')
  await consumer.disconnect()
  t.strictSame(changes(), [])
})

test('an undelete and a purge have a line each, unless nothing has changed', async t => {
  const site = await Site.start(t, null)
  await site.create('orders')
  const topicId = site.idOf('orders')
  await deleteEach(site.remote, ['orders'])
  const changes = changesOf(site.all)
  await undeleteTopic(site.remote, { name: 'orders', newName: 'old' })
  await t.rejects(undeleteTopic(site.remote, { name: 'orders' }))
  await deleteEach(site.remote, ['old'])
  for (const name of ['old', 'old']) await purgeTopic(site.remote, { name })
  shows(t, changes(), [
    { action: 'undelete', name: 'orders', outcome: 'done', details: { topicId, newName: 'old' } },
    { action: 'delete' },
    { action: 'purge', name: 'old', details: { count: 1 } }
  ])
})

test('the users of the console share the quota of moldau-console', async t => {
  const entity = [{ entityType: 'client-id', entityName: 'moldau-console' }]
  const limits = new Limits([{ entity, values: new Map([['producer_byte_rate', 5]]) }])
  for (const address of [null, '10.0.0.7'])
    t.strictSame(
      limits.ofClient('producer_byte_rate', { principal: 'User:ANONYMOUS', clientId: consoleClientFor(address) }),
      { value: 5, sharingKey: '/moldau-console' }
    )
})
