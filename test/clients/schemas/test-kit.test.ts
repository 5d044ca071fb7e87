// The option `schemas` of startBroker() and startCluster(), and the decoded values of records().
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import { encoderFor } from '../../../clients/operations/schemas/encoder.ts'
import { longOnly } from '../../form.ts'
import { startBroker, startCluster } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { LARGE, ORDER, ORDER_FILES, record, startRegistry } from './samples.ts'

test('schemas are files, texts or objects, and records have decoded values beside their bytes', longOnly, async t => {
  const directory = temporaryDirectory(ORDER_FILES)
  const schemas = {
    'orders-value': join(directory, 'order.avsc'),
    url: pathToFileURL(join(directory, 'order.json')),
    versions: ['"int"', { type: 'long' }],
    item: JSON.parse(record('Item', {})),
    cart: record('Cart', { item: 'Item' }),
    text: 'syntax = "proto3"; message A {}',
    described: { schema: { type: 'string' }, schemaType: 'JSON' }
  }
  const { broker, client } = await startRegistry(t, { orders: 1 }, { schemas })
  const latest = await Promise.all(Object.keys(schemas).map(each => client.version(each, 'latest')))
  t.strictSame(
    latest.map(each => [each.schemaType, each.version, ...each.references.map(one => one.subject)].join()),
    ['AVRO,1,shop.Customer', 'JSON,1,parts/customer.json', 'AVRO,2', 'AVRO,1', 'AVRO,1,item', 'PROTOBUF,1', 'JSON,1']
  )
  const value = (await encoderFor(client, latest[0]!))(ORDER)
  await broker.produce('orders', [{ key: Buffer.from([0, 0, 0, 1, 0]), value }, 'plain'])
  const [order, plain] = await broker.records('orders')
  shows(t, order, {
    value,
    decodedValue: { id: BigInt(LARGE), customer: { name: 'Ann' } },
    valueSchema: { type: 'AVRO', id: 2, subject: 'orders-value', version: 1 },
    keyProblem: 'the registry has no schema id 256'
  })
  t.strictSame(Object.keys(plain ?? {}), ['partition', 'offset', 'timestamp', 'key', 'value', 'headers', 'text'])
})

test('a wrong schema fails the start', longOnly, async t => {
  await t.rejects(startBroker({ schemas: { a: 'missing.avsc' } }), /schemas\['a'\]: there is no file 'missing.avsc'/)
  await t.rejects(startBroker({ schemas: { a: { type: 'record' } } }), /schemas\['a'\]: .*name/)
})

test('all nodes of a cluster have the schemas', longOnly, async t => {
  const cluster = await startCluster({ topics: ['counts:1'], schemas: { 'counts-value': '"int"' } })
  t.teardown(() => cluster.stop())
  await cluster.produce('counts', [Buffer.from([0, 0, 0, 0, 1, 14])])
  await cluster.kill(1)
  shows(t, await cluster.records('counts'), [{ decodedValue: 7 }])
})
