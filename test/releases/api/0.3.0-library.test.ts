// Programs that use the features of startBroker() and startCluster() introduced in 0.3.0 keep working.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import type { GivenSchemas } from '../../../clients/index.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { imported, required } from '../package.ts'
import { eventuallyEquals } from '../retries.ts'
import { SCHEMA_FILES } from '../schema-files.ts'
import { Shell } from '../shell.ts'

const shell = new Shell(temporaryDirectory(SCHEMA_FILES))

test('require(), topic settings, validated faults, produce() and kafka()', async t => {
  const moldau = required('moldau')
  for (const name of ['startBroker', 'startCluster', 'queue'] as const) t.equal(typeof moldau[name], 'function')
  const broker = await moldau.startBroker({ topics: ['orders:3', 'prices:1:1:compact,delete:retention.ms=7d'] })
  t.teardown(() => broker.stop())
  t.throws(() => broker.faults.fail('produce' as 'Produce', 'NOT_ENOUGH_REPLICAS'), /Produce/)

  // The fault applies to the next client, not to produce().
  broker.faults.fail('Produce', 'INVALID_RECORD')
  const timestamp = new Date()
  await broker.produce('orders', [{ key: 'k', value: { total: 12 }, headers: { h: '1' }, partition: 2, timestamp }])
  shows(t, await broker.records('orders'), [
    { partition: 2, text: '{"total":12}', key: Buffer.from('k'), headers: [{ value: Buffer.from('1') }], timestamp }
  ])
  await broker.produce('orders', ['text', Buffer.from('bytes')])
  const producer = broker.kafka({ clientId: 'mine' }).producer()
  await producer.connect()
  await t.rejects(producer.send({ topic: 'orders', messages: [{ value: 'rejected' }] }))
  await producer.send({ topic: 'orders', messages: [{ value: 'sent' }] })
  const records = await broker.records('orders')
  t.strictSame(records.map(each => each.text).sort(), ['bytes', 'sent', 'text', '{"total":12}'])
  t.match(await shell.ok(`config get topic:prices -b ${broker.bootstrap}`), /compact,delete[\s\S]*604800000/)
})

test('startCluster({ schemas }), decoded records, topic move, topic elect and cluster can-stop', async t => {
  const schemas: GivenSchemas = {
    'orders-value': [join(shell.directory, 'order-1.avsc'), pathToFileURL(join(shell.directory, 'order-2.avsc'))],
    'orders-key': { type: 'record', name: 'Key', fields: [{ name: 'id', type: 'long' }] },
    'notes-value': 'syntax = "proto3"; message Note { string text = 1; }',
    'carts-value': {
      schema: { type: 'array', items: 'shop.Customer' },
      schemaType: 'AVRO',
      references: [{ name: 'shop.Customer', subject: 'shop.Customer', version: 1 }]
    }
  }
  const { startCluster } = await imported('moldau')
  const cluster = await startCluster({ brokers: 3, topics: ['orders:1:3', 'lonely:1:1'], schemas })
  t.teardown(() => cluster.stop())
  const target = `-b ${cluster.bootstrap}`
  const subjects = (await (await fetch(`${cluster.schemaRegistry}/subjects`)).json()) as string[]
  t.strictSame(subjects.sort(), [...Object.keys(schemas), 'shop.Customer'].sort())

  const order = { item: 'tea', quantity: 2, customer: { name: 'Ann' } }
  const key = '--key-schema -k {"id":9007199254740993}'
  await shell.ok(`produce orders --schema --schema-version 1 ${key} ${target}`, JSON.stringify(order))
  await cluster.produce('orders', [Buffer.from([0, 0, 0, 3, 231, 1])])
  const [valid, withUnknownSchema] = await cluster.records('orders')
  shows(t, valid, {
    decodedKey: { id: 9007199254740993n },
    keySchema: { subject: 'orders-key' },
    decodedValue: order,
    valueSchema: { type: 'AVRO', subject: 'orders-value', version: 1 }
  })
  t.equal(typeof withUnknownSchema?.valueProblem, 'string')

  await shell.ok(`topic move orders:0 --to 3,1,2 ${target}`)
  await shell.ok(`topic move lonely --to 2 --throttle 10MB ${target}`)
  await shell.ok(`topic elect ${target}`)
  const admin = cluster.kafka().admin()
  await admin.connect()
  const assignment = async (): Promise<unknown> => {
    const { topics } = await admin.fetchTopicMetadata({ topics: ['orders'] })
    return topics[0]?.partitions.map(({ leader, replicas }) => ({ leader, replicas }))
  }
  await eventuallyEquals(t, assignment, [{ leader: 3, replicas: [3, 1, 2] }])
  await shell.ok(`cluster can-stop 1 --wait 20s ${target}`)
  await cluster.kill(3)
  await eventuallyEquals(t, () => shell.exitCode(`cluster can-stop 1 ${target}`), 1)
})
