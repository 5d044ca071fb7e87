// Decoded records in /api and on the console's page, with a registry outside of the broker.
import { test } from 'tap'
import { Value } from 'typebox/value'
import { SchemaAccess } from '../../../clients/console/api/cluster/schema-access.ts'
import { RecordPage } from '../../../clients/console/contract/contract.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { encoderFor } from '../../../clients/operations/schemas/encoder.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { startConsole } from '../console/console-process.ts'
import { avro, LARGE, record, startRegistry } from './samples.ts'

test('records have their decoded values beside their bytes, and are found by their fields', longOnly, async t => {
  const { broker, client } = await startRegistry(t)
  await client.register('orders-value', avro(record('Order', { id: 'long' })))
  const encode = await encoderFor(client, await client.version('orders-value', 1))
  const { address, remote } = await startConsole(t, [`moldau.console.schema.registry.url=${broker.schemaRegistry}`])
  await createEach(remote, [{ name: 'orders', partitions: 1 }])
  const writer = await RecordWriter.open(remote)
  const values = [encode(`{"id":${LARGE}}`), encode('{"id":9007199254740992}'), Buffer.from([0, 0, 0, 0, 9, 255])]
  for (const value of values) await writer.write({ topic: 'orders', key: null, value })
  await writer.flush()
  const get = async (path: string): Promise<unknown> => (await fetch(`${address}/api/topics/orders/${path}`)).json()
  const stored = { size: values[0]?.length, base64: values[0]?.toString('base64') }
  const schema = { type: 'AVRO', id: 1, subject: 'orders-value', version: 1 }
  for (const route of ['records', 'records/live']) {
    const page = await get(`${route}?filter=value.id=${LARGE}`)
    shows(t, page, { records: [{ offset: 0, value: { ...stored, schema, decoded: { text: `{"id":${LARGE}}` } } }] })
    t.strictSame([...Value.Errors(RecordPage, page)], [])
  }
  shows(t, await get('partitions/0/records/0?valueAs=text'), { value: { ...stored, decoded: undefined } })
  shows(t, await get('partitions/0/records/2'), { value: { schemaProblem: 'the registry has no schema id 9' } })
  // Playwright takes a second to load, which the short form can save.
  const { openPage, WITHOUT_CHROMIUM } = await import('../console/chromium.ts')
  await t.test('on the page', { skip: WITHOUT_CHROMIUM }, async t => {
    const page = await openPage(t, `${address}/#/topics/orders`)
    await page.getByRole('button', { name: LARGE }).click()
    t.equal(await page.locator('.details p.muted').textContent(), 'Avro, orders-value version 1, id 1')
    t.equal(await page.locator('.details .number').textContent(), LARGE)
  })
})

test('the login of an outside registry serves only callers with permissions on the cluster', longOnly, async t => {
  const { broker, remote } = await startRegistry(t)
  const caller = { remote: async () => remote, mayDescribeCluster: false, mayAlterCluster: false }
  const { client } = new SchemaAccess(new Map([['schema.registry.url', broker.schemaRegistry]]), caller)
  await t.rejects(client.subjects(), /needs Describe on the cluster/)
  caller.mayDescribeCluster = true
  t.equal(await client.find('a', avro('"int"')), null)
  await t.rejects(client.register('a', avro('"int"')), /needs Alter on the cluster/)
  caller.mayAlterCluster = true
  t.equal(await client.register('a', avro('"int"')), 1)
})
