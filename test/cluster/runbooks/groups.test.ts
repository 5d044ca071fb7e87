// The runbooks for a transaction or a record that holds back consumers: docs/troubleshooting/stuck-group.md.

import { test } from 'tap'
import { GROUP, idOf, TOPIC } from '../../../scripts/soak/load.ts'
import { until } from '../../harness/waiting.ts'
import { Application, Site } from './site.ts'

const UNREADABLE = idOf(1, 0)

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

test('a record on which the handler fails is inspected and skipped', async t => {
  const site = await Site.start(t, 1)
  const application = await Application.start(t, site)
  let failures = 0
  application.notes.onRecord = id => {
    if (id === UNREADABLE) throw new Error(`failure ${++failures}`)
  }
  const producer = site.kafka.producer()
  await producer.connect()
  const [sent] = await producer
    .send({ topic: TOPIC, messages: [{ partition: 0, value: String(UNREADABLE) }] })
    .finally(() => producer.disconnect())
  const offset = Number(sent?.baseOffset)
  await until(() => failures > 1, 'the handler fails repeatedly')
  t.match(await site.run(`consume ${TOPIC} -p 0 --from ${offset} -n 1 --exit -o json`), String(UNREADABLE))
  await site.run(`group seek ${GROUP} --topic ${TOPIC}:0 --to ${offset + 1}`)
  t.strictSame(await application.finish(), [`${TOPIC}-0@${offset}: no consumer of the group has read it`])
  t.equal(application.notes.consumedRecords, application.notes.ackedRecords)
})
