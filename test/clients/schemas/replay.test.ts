// `moldau replay --into-profile` between two brokers whose registries give the same ids to different schemas.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Test, test } from 'tap'
import type { StartBrokerOptions } from '../../../clients/index.ts'
import { ofTopic, settingsOf } from '../../../clients/operations/requests/configs.ts'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import { type OutgoingRecord, RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { RecordDecoder } from '../../../clients/operations/schemas/decoder.ts'
import { encoded, encoderFor } from '../../../clients/operations/schemas/encoder.ts'
import { readSchemaFile } from '../../../clients/operations/schemas/files.ts'
import { registerAll } from '../../../clients/operations/schemas/registration.ts'
import { targetSubjects } from '../../../clients/operations/schemas/translation.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import { ID_HEADERS, withId } from '../../../protocol/schema-formats/base/wire.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { ADMIN, allow, startSecured } from '../console/secured-console.ts'
import { avro, ORDER, ORDER_FILES, record, startRegistry } from './samples.ts'

const SALE = avro(record('Sale', { id: 'int', total: 'int' }))
const STOCK = avro(record('Stock', { shelf: 'int', count: 'int' }))
/** The numbers 7 and 120. With its prefix, it has the size of a 64-bit integer. */
const sale = (id: number): Buffer => withId(id, Buffer.of(14, 240, 1))
const NO_REGISTRY = { settings: { 'moldau.schema.registry': 'off' } }

async function twoClusters(t: Test, options: { source?: StartBrokerOptions; target?: StartBrokerOptions } = {}) {
  const source = await startRegistry(t, { orders: 3 }, options.source)
  const target = await startRegistry(t, { copy: 3 }, options.target)
  if (options.target === undefined) await target.client.register('stock-value', STOCK)
  const servers = `bootstrap.servers=${target.broker.bootstrap}\n`
  const profiles = temporaryDirectory({
    'dev.properties': servers,
    'shared.properties': `${servers}schema.registry.url=${source.broker.schemaRegistry}`,
    'empty.properties': ''
  })
  // The target must ignore the address and the registry in these variables.
  const env = {
    MOLDAU_PROFILES_DIR: profiles,
    MOLDAU_BOOTSTRAP: source.broker.bootstrap,
    MOLDAU_SCHEMA_REGISTRY: options.source ? '' : `${source.broker.schemaRegistry}`
  }
  const replayOf = (topic: string, ...flags: string[]) =>
    startMoldau(['replay', topic, '--from', 'start', '--into', 'copy', '--into-profile', 'dev', ...flags], { env })
      .ended
  const write = async (...records: Partial<OutgoingRecord>[]): Promise<void> => {
    const writer = await RecordWriter.open(source.remote)
    for (const each of records) await writer.write({ topic: 'orders', partition: 0, key: null, value: null, ...each })
    await writer.flush()
  }
  const copies = async () => (await target.broker.records('copy')).map(each => [each.partition, each.key, each.value])
  return { source, target, env, write, copies, replayOf, replay: (...flags: string[]) => replayOf('orders', ...flags) }
}

test('all types decode in the target, with references, and with ids and guids in headers', async t => {
  const { source, target, write, replay } = await twoClusters(t)
  const directory = temporaryDirectory(ORDER_FILES)
  // The reference gets another version in the target, and so its referrer another guid.
  await target.client.register('shop.Customer', avro(record('shop.Customer', { name: 'string', age: 'int' })))
  for (const [file, subject, message] of [
    ['order.avsc', 'shop.Order', undefined],
    ['proto/shop/order.proto', 'orders-shop.Order', 'Order'],
    ['order.json', 'orders-value', undefined]
  ] as const) {
    const version = (await registerAll(source.client, await readSchemaFile(join(directory, file), subject))).at(-1)!
    const encode = await encoderFor(source.client, version, message)
    const value = encoded({ topic: 'orders', key: null, value: Buffer.from(ORDER) }, 'value', encode).value as Buffer
    const end = message === undefined ? 5 : 7
    const guid = Buffer.concat([Buffer.from(`01${version.guid?.replaceAll('-', '')}`, 'hex'), value.subarray(5, end)])
    const inHeader = (id: Buffer) => ({ value: value.subarray(end), headers: [{ key: ID_HEADERS.value, value: id }] })
    await write({ value }, inHeader(value.subarray(0, end)), inHeader(guid))
  }
  shows(t, await replay('--dry-run'), { code: 0, out: /copy-value +JSON +6 +- +missing/, err: /copy on .*profile dev/ })
  t.strictSame(await target.client.subjects(), ['shop.Customer', 'stock-value'])
  shows(t, await replay(), { code: 0, err: /9 records copied/ })
  const found: unknown[] = []
  const to = (await target.broker.records('copy')).length
  for await (const { records } of readSpans(target.remote, [{ topic: 'copy', partition: 0, from: 0, to }])) {
    const decode = await new RecordDecoder(target.client).prepare('copy', records)
    const values = records.map(each => decode(each)('value'))
    found.push(...values.map(each => [each?.schema?.subject, each?.json?.replace(/"(\d+)"/, '$1')]))
  }
  t.strictSame(
    found,
    ['shop.Order', 'copy-shop.Order', 'copy-value'].flatMap(each => Array(3).fill([each, ORDER]))
  )
})

test('a translated key is partitioned anew with its tombstone, and an integer key stays', async t => {
  const { source, write, replay, copies } = await twoClusters(t)
  await source.client.register('orders-value', SALE)
  await source.client.register('orders-key', avro('"string"'))
  const key = (id: number): Buffer => withId(id, Buffer.from('\x06ann'))
  const home = partitionOfKey(key(3), 3)
  const partition = (home + 1) % 3
  const integers = [sale(1), sale(2), sale(0), sale(99)]
  await write(...integers.map(key => ({ partition, key, value: sale(1) })))
  await write({ partition, key: key(2), value: sale(1) }, { partition, key: key(2) })
  const { schemas } = JSON.parse((await replay('-o', 'json')).out)
  t.strictSame(schemas, [
    { subject: 'copy-value', type: 'AVRO', sourceId: 1, targetId: 2, status: 'registered' },
    { subject: 'copy-key', type: 'AVRO', sourceId: 2, targetId: 3, status: 'registered' }
  ])
  const all = await copies()
  t.strictSame(
    all.filter(([at]) => at !== home),
    integers.map(key => [partition, key, sale(2)])
  )
  t.strictSame(
    all.filter(([at]) => at === home),
    [
      [home, key(3), sale(2)],
      [home, key(3), null]
    ]
  )
})

test('versions are registered in their order, and nothing is copied if the target refuses one', longOnly, async t => {
  const { source, target, write, replay, copies } = await twoClusters(t)
  await source.client.register('orders-value', SALE)
  await source.client.register('orders-value', avro(record('Sale', { id: 'long', total: 'int' })))
  await write({ value: sale(2) }, { value: sale(1) })
  shows(t, await replay('--into', 'stock', '--dry-run'), { code: 1, err: /schema 1 is incompatible with stock-value/ })
  await target.client.setMode(null, 'READONLY')
  shows(t, await replay(), { code: 1, err: /the rest:\n.*--into-profile dev .*\n.*cannot register .* as copy-value/ })
  t.strictSame(await copies(), [])
  await target.client.setMode(null, 'READWRITE')
  await replay()
  t.strictSame(await copies(), [
    [0, null, sale(3)],
    [0, null, sale(2)]
  ])
  await target.client.setMode(null, 'READONLY')
  shows(t, await replay(), { code: 0, err: /present\n2 records copied/ })
})

test('the user decides about data that may be an integer, and a shared registry keeps its ids', longOnly, async t => {
  const { source, write, replay, copies } = await twoClusters(t)
  await source.client.register('sales', SALE)
  await write({ key: sale(1), value: sale(1) })
  shows(t, await replay(), { code: 1, err: /keys of 8 bytes may be integers/ })
  await replay('--translate', 'values')
  await replay('--translate', 'none')
  await replay('--into-profile', 'shared')
  t.strictSame(
    await copies(),
    [2, 1, 1].map(id => [0, sale(1), sale(id)])
  )
  shows(t, await replay('--into-profile', 'empty'), { err: /profile empty has no bootstrap.servers/ })
})

test('without a source registry, only what the target cannot misread is copied', longOnly, async t => {
  const { write, replay } = await twoClusters(t, { source: NO_REGISTRY })
  await write({ key: sale(1), value: withId(9, Buffer.of(1)) })
  shows(t, await replay(), { code: 0, err: /^moldau: 1 value will be copied unchanged/ })
  await write({ value: sale(1) })
  shows(t, await replay(), { code: 1, err: /the target would decode them with its own schema/ })
})

test('a target without a registry takes only records without schemas', longOnly, async t => {
  const { source, write, replay } = await twoClusters(t, { target: NO_REGISTRY })
  await write({ value: sale(1) })
  shows(t, await replay(), { code: 0 })
  await source.client.register('orders-value', SALE)
  shows(t, await replay(), { code: 1, err: /target registry.*schema.registry.url in profile dev.*--translate none/ })
})

test('--create omits the settings that do not suit the target, whose topics are completed', longOnly, async t => {
  const store = pathToFileURL(temporaryDirectory()).href
  const { source, target, env, replayOf } = await twoClusters(t, {
    source: { settings: { 'moldau.remote.store': store } }
  })
  const { child, ended } = startMoldau(['completion', 'bash', '--names'], { env })
  child.stdin.end('replay\norders\n--into-profile\ndev\n--into\nc\n')
  shows(t, await ended, { out: 'copy\n' })
  const given = { 'min.insync.replicas': '1', 'remote.storage.enable': 'true', 'retention.ms': '5000000' }
  await createEach(source.remote, [
    { name: 'tiered', settings: Object.entries(given).map(([name, value]) => ({ name, value })) }
  ])
  shows(t, await replayOf('tiered', '--into', 'new', '--create'), {
    code: 0,
    err: /except min.insync.replicas, remote.storage.enable\n/
  })
  const [settings = []] = await settingsOf(target.remote, [ofTopic('new')], ['retention.ms'])
  t.equal(settings[0]?.value, '5000000')
})

test("the profile's user needs Write only for the subjects that lack their schema", longOnly, async t => {
  const { source, env, write, replay } = await twoClusters(t)
  const { ask, addUser, addAcls, bootstrap, authority } = await startSecured(t)
  await ask(ADMIN, 'POST /api/topics', { name: 'copy', partitions: 1 })
  for (const [user, operation] of [
    ['ann', 'WRITE'],
    ['bob', 'DESCRIBE']
  ] as const) {
    const password = (await addUser(user)).auth.slice(user.length + 1)
    await addAcls(allow(user, 'WRITE', 'TOPIC', 'copy'), allow(user, operation, 'TOPIC', 'Sale'))
    const lines = [
      `bootstrap.servers=${bootstrap}`,
      'security.protocol=SASL_SSL',
      'ssl.truststore.type=PEM',
      `ssl.truststore.certificates=${authority.certificate.replace(/\r?\n/g, '\\n')}`,
      'sasl.mechanism=SCRAM-SHA-512',
      `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`
    ]
    writeFileSync(join(env.MOLDAU_PROFILES_DIR, `${user}.properties`), lines.join('\n'))
  }
  await source.client.register('Sale', SALE)
  await write({ key: sale(99), value: withId(1, Buffer.of(2, 2)) })
  shows(t, await replay('--into-profile', 'bob'), { code: 1, err: /nothing was copied\n.*cannot register .* as Sale/s })
  shows(t, await replay('--into-profile', 'ann'), { code: 0, err: /registered Sale/ })
  shows(t, await replay('--into-profile', 'bob'), { code: 0, err: /present\n1 record copied/ })
})

test("the topic's own subject decides the naming strategy", async t => {
  const subjectsFor = (...names: string[]) => {
    const versions = names.map(subject => ({ subject, version: 1 }))
    return targetSubjects({ versions, recordNames: ['a.B', 'a.C'] }, 'key', 'my-orders', 'copy').map(
      each => each.subject
    )
  }
  t.strictSame(subjectsFor('a.B', ':.eu:my-orders-key'), ['copy-key'])
  t.strictSame(subjectsFor('a.B', 'my-orders-a.B', 'my-orders-a.C'), ['copy-a.B', 'copy-a.C'])
  t.strictSame(subjectsFor('other-a.B', 'a.B'), ['a.B'])
  t.strictSame(subjectsFor('other-a.B'), ['copy-a.B'])
  t.strictSame(subjectsFor('my-orders-archive'), ['copy-key'])
})
