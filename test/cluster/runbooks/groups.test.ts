// The runbook for a transaction that holds back consumers: docs/troubleshooting/stuck-group.md.
import { test } from 'tap'
import { TOPIC } from '../../../scripts/soak/load.ts'
import { Application, Site } from './site.ts'

test('an open transaction is aborted, and the group reads on', async t => {
  const site = await Site.start(t, 1)
  const application = await Application.start(t, site)
  const producer = site.kafka.producer({ transactionalId: 'stuck', transactionTimeout: 600_000 })
  t.teardown(() => producer.disconnect())
  await producer.connect()
  const transaction = await producer.transaction()
  const [sent] = await transaction.send({ topic: TOPIC, messages: [{ partition: 0, value: '-1' }] })
  t.match(await site.run('transaction list'), /stuck +\d+ +Ongoing/)
  await site.run('transaction abort stuck')
  await application.continues()
  // The ledger reports the first unread offset, which is that of the aborted record.
  t.strictSame(await application.finish(), [`${TOPIC}-0@${sent?.baseOffset}: no consumer of the group has read it`])
  t.equal(application.notes.consumedRecords, application.notes.ackedRecords)
})
