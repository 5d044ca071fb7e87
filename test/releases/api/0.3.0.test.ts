// Programs that use the commands and routes introduced in 0.3.0 keep working. The tests share one broker and build on each
// other. At the end, the JSON fields and metrics that they have observed are compared with the released ones.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePort } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { Broker, brokerIn } from '../broker.ts'
import { imported } from '../package.ts'
import { eventuallyEquals, eventuallyMatches, retry } from '../retries.ts'
import { SCHEMA_FILES, VALIDATED } from '../schema-files.ts'
import { SMALL, withStore } from '../settings.ts'
import { configurationIn, jsonLines, linesOf, Shell } from '../shell.ts'
import { checkNames } from './name-lists.ts'
import { Observer } from './observer.ts'

const TEA = { item: 'tea', quantity: 2, customer: { name: 'Ann' } }

const { queue, startBroker } = await imported('moldau')
const directory = temporaryDirectory(SCHEMA_FILES)
const bucket = join(directory, 'bucket')
const registry = `127.0.0.1:${await freePort()}`
const broker = await Broker.start(directory, {
  logDirs: ['a', 'b'],
  settings: {
    ...withStore(SMALL, bucket),
    'moldau.schema.registry.listener': registry,
    'moldau.ready.when.in.sync': true
  },
  saslPort: await freePort()
})
/** For commands that do not get the broker's address from the environment. */
const shell = new Shell(directory, configurationIn(directory))
const observer = new Observer()

test("queue(): a dead letter contains the worker's error", async t => {
  await broker.ok('topic create jobs -p 1')
  await broker.ok('produce jobs', 'unicorn\ncake\n')
  await broker.ok('group configure kitchen --dead-letters --deliveries 2')
  for await (const job of queue('jobs', { group: 'kitchen', bootstrap: broker.bootstrap })) {
    if (job.text === 'unicorn') await job.reject(new Error('none left'))
    else await job.release('oven is cold')
    if (job.deliveryCount === 2) break
  }
  const letters = /^unicorn:.*moldau\.worker\.error=.*none left.*\ncake:.*moldau\.worker\.error=.*oven is cold/
  await eventuallyMatches(t, () => broker.ok('consume dlq.kitchen --exit --format %v:%h'), letters)
  await observer.scrape(broker)
})

test('schema commands, produce --schema, consume --decode and validation', async t => {
  await broker.ok(`topic create orders parcels -p 1 ${VALIDATED}`)
  const { id } = await observer.json<{ id: number }>(broker, 'schema register orders-value order-1.avsc')
  await observer.json(broker, 'schema check orders-value order-2.avsc')
  const incompatible = await broker.run('schema check orders-value order-bad.avsc -o json')
  shows(t, incompatible, { code: 1, out: /price/ })
  observer.record('schema check, refused', JSON.parse(incompatible.out))
  t.equal(await broker.exitCode('schema check orders-value missing.avsc'), 2)
  t.equal(await broker.exitCode('schema check order-1.avsc order-bad.avsc --compatibility FORWARD'), 0)

  await broker.ok('produce orders --schema', JSON.stringify(TEA))
  await broker.ok('produce orders --schema order-2.avsc', JSON.stringify({ ...TEA, quantity: 1, note: 'hot' }))
  await broker.ok('produce parcels --schema parcel.proto --message shop.Parcel', '{"grams":5,"to":{"town":"Brno"}}')
  t.equal(await broker.exitCode('produce orders', 'no schema'), 1)
  shows(t, await observer.json(broker, 'consume orders --exit --decode --filter value.quantity>1'), {
    decodedValue: TEA,
    valueSchema: { id, type: 'AVRO', subject: 'orders-value', version: 1 }
  })
  t.equal(await broker.ok('consume parcels --exit --decode'), '{"grams":5,"to":{"town":"Brno"}}\n')

  shows(t, JSON.parse(await broker.ok(`schema get --id ${id} --registry http://${registry}`)), { name: 'Order' })
  t.match(await broker.ok('schema diff orders-value'), /^\+.*note/m)
  await broker.ok('schema config orders-value --compatibility FULL')
  await observer.json(broker, 'schema list')
  await observer.json(broker, 'schema list orders-value')
  await observer.json(broker, 'schema get orders-value 2')
  await observer.json(broker, 'schema config orders-value')
  await broker.ok('schema register reviews-value review.json')
  await broker.ok('schema delete reviews-value --yes')
  t.notMatch(await broker.ok('schema list'), /reviews-value/)

  const other = await startBroker()
  t.teardown(() => other.stop())
  await shell.ok(`schema import --from ${broker.url} -b ${other.bootstrap}`)
  shows(t, await (await fetch(`${other.schemaRegistry}/subjects/orders-value/versions/1`)).json(), { id })
})

test('the routes of the schema registry', async t => {
  const body = { schema: '"int"' }
  const { id, guid } = await observer.http<{ id: number; guid: string }>(broker, 'POST /subjects/counts/versions', body)
  shows(t, await observer.http(broker, 'POST /subjects/counts', body), { id, version: 1, subject: 'counts' })
  const responses = {
    [`/schemas/ids/${id}`]: body,
    [`/schemas/ids/${id}/schema`]: body.schema,
    [`/schemas/ids/${id}/subjects`]: ['counts'],
    [`/schemas/ids/${id}/versions`]: [{ subject: 'counts', version: 1 }],
    [`/schemas/guids/${guid}`]: body,
    '/schemas?subjectPrefix=counts': [{ id }],
    '/subjects/counts/versions': [1],
    '/subjects/counts/versions/latest': { id, ...body },
    '/subjects/counts/versions/1/schema': body.schema,
    '/subjects/counts/versions/1/referencedby': [],
    '/config': { compatibilityLevel: 'BACKWARD' },
    '/mode': { mode: 'READWRITE' },
    '/contexts': ['.']
  }
  for (const [path, response] of Object.entries(responses)) shows(t, await broker.http(path), response, path)
  t.strictSame((await observer.http<string[]>(broker, '/schemas/types')).sort(), ['AVRO', 'JSON', 'PROTOBUF'])

  const check = await observer.http(broker, 'POST /compatibility/subjects/counts/versions/latest', { schema: '"long"' })
  shows(t, check, { is_compatible: true })
  await t.rejects(broker.http('POST /subjects/counts/versions', { schema: '"string"' }), /: 409 /)
  shows(t, await observer.http(broker, 'PUT /config/counts', { compatibility: 'NONE' }), { compatibility: 'NONE' })
  await observer.http(broker, 'POST /subjects/counts/versions', { schema: '"string"' })
  t.equal(await observer.http(broker, 'DELETE /subjects/counts/versions/2'), 2)
  t.strictSame(await observer.http(broker, 'DELETE /subjects/counts'), [1])
  await t.rejects(broker.http('/subjects/counts/versions'), /: 404 .*40401/)
})

test('consume --filter, --key-as and --value-as', async t => {
  const sales = [
    { total: 5, state: 'paid', tags: ['a'] },
    { total: 100, state: 'open', tags: ['b', 'c'] },
    { total: 250, state: 'paid' }
  ]
  await broker.ok('topic create sales numbers -p 1')
  await broker.ok('produce sales', sales.map(each => `${JSON.stringify(each)}\r\n`).join(''))
  const matchingOffsets = {
    'value.total>=100 and value.state!=paid': ['1'],
    'value.state in (open, "on hold") or not value.tags exists': ['1', '2'],
    'value.tags=c or value.total between 1 and 9': ['0', '1'],
    'value.state starts with pa and timestamp>now-2h and offset>0': ['2']
  }
  for (const [filter, offsets] of Object.entries(matchingOffsets)) {
    t.strictSame(linesOf(await broker.ok(`consume sales --exit --format %o --filter '${filter}'`)), offsets, filter)
  }
  t.equal(await broker.exitCode('consume sales --exit --filter vaule.total>5'), 2)
  await broker.ok('produce numbers --json', '{"key":{"base64":"AAAAAAAAAQA="},"value":{"base64":"gaFhAQ=="}}')
  t.equal(await broker.ok('consume numbers --exit --key-as int64 --value-as msgpack --format %k:%v'), '256:{"a":1}\n')
})

test('the flags of other Kafka tools', async t => {
  const { bootstrap } = broker
  const first = /^\{"total":5,.*\}\n$/
  t.match(
    await shell.ok(`consume --bootstrap-server ${bootstrap} --topic sales --from-beginning --max-messages 1`),
    first
  )
  t.match(await broker.ok('consume -t sales -o beginning -e -c 1'), first)
  t.match(await shell.ok(`topic --list --brokers ${bootstrap}`), /sales/)
})

test('profiles', async t => {
  await shell.ok(`profile add trial -b ${broker.bootstrap}`)
  t.match(await shell.ok('topic list --profile trial'), /sales/)
  const withVariable = new Shell(directory, { ...configurationIn(directory), MOLDAU_PROFILE: 'trial' })
  t.match(await withVariable.ok('topic list'), /sales/)
  await shell.ok('profile use trial')
  await observer.json(shell, 'profile list')
  await observer.json(shell, 'profile show trial')
  await shell.ok('profile delete trial')
  t.not(await shell.exitCode('profile show trial'), 0)
})

test('apply and acl check', async t => {
  const wanted = {
    topics: [{ name: 'letters', partitions: 1, replicas: 1, settings: { 'retention.ms': '7d' } }],
    users: [{ name: 'shop', passwordFile: 'shop.password' }],
    acls: [{ user: 'shop', consumer: true, topics: ['letters'], groups: ['billing'] }]
  }
  writeFileSync(join(directory, 'shop.password'), 'a long pass phrase')
  writeFileSync(join(directory, 'wanted.json'), JSON.stringify(wanted))
  await broker.ok('apply wanted.json --wait 20s')
  t.equal(await broker.exitCode('acl check shop --operation read --topic letters'), 0)
  t.equal(await broker.exitCode('acl check shop --operation write --topic letters'), 1)
})

test('topic trim, group seek --create and group delete-offsets', async t => {
  await broker.ok('produce letters', 'a\nb\nc\nd\n')
  await observer.json(broker, 'topic trim letters --before 1')
  await observer.json(broker, 'group seek billing --create --topic letters --topic jobs --to 2')
  t.equal(await broker.ok('consume letters -g billing --exit'), 'c\nd\n')
  await observer.json(broker, 'group delete-offsets billing letters')
  t.equal(await broker.ok('consume letters -g billing --from start --exit'), 'b\nc\nd\n')
})

test('disk move and dump', async t => {
  for (const name of ['a', 'b']) await broker.ok(`disk move 1 letters:0 --to '${join(directory, name)}'`)
  const dump = `dump '${join(directory, 'b', 'letters-0')}'`
  const records = observer.record('dump', jsonLines(await shell.ok(dump)))
  shows(t, records.at(-1), { offset: 3, value: 'd' })
  observer.record('dump --batches', jsonLines(await shell.ok(`${dump} --batches`)))
})

test('the commands that describe a cluster print JSON', async t => {
  const lines = [
    'disk list',
    'disk list --replicas',
    'cluster --patience 20s',
    'topic list',
    'group list',
    'group describe billing',
    'group describe kitchen',
    'quorum describe',
    'user list',
    'acl list'
  ]
  for (const line of lines) await t.resolves(observer.json(broker, line), line)
  // The exit codes of these commands depend on their findings.
  observer.record('move-in check', JSON.parse((await broker.run('move-in check --json')).out))
  observer.record('move-in status', JSON.parse((await broker.run('move-in status --json')).out))
  observer.record('doctor', JSON.parse((await broker.run('doctor --patience 20s -o json')).out))
})

test('/api: nodes, brokers, moves, subjects, and records with a schema', async t => {
  const paths = [
    'nodes',
    'brokers',
    'brokers/1',
    'quorum',
    'moves',
    'replays',
    'rights?topic=orders&group=billing',
    'subjects',
    'subjects/orders-value',
    'subjects/orders-value/versions/latest',
    'subjects/orders-value/diff/1/2',
    'subjects/orders-value/topics',
    'topics/orders/subjects'
  ]
  for (const path of paths) await observer.http(broker, `/api/${path}`)
  await observer.http(broker, 'POST /api/moves/preview', {})
  await observer.http(broker, 'PATCH /api/subjects/orders-value', { compatibility: 'NONE' })
  shows(t, await broker.http('/config/orders-value'), { compatibilityLevel: 'NONE' })

  const text = JSON.stringify({ ...TEA, quantity: 9 })
  await observer.http(broker, 'POST /api/topics/orders/records', {
    value: text,
    valueSchema: { subject: 'orders-value', version: 1 }
  })
  const { records } = await retry(
    () => observer.http<{ records: object[] }>(broker, '/api/topics/orders/records?filter=value.quantity%3E5'),
    found => found.records.length > 0
  )
  shows(t, records, [{ value: { decoded: { text }, schema: { version: 1 } } }])
})

test('a tiered topic, store verify and restore', async t => {
  const tiered = '--set remote.storage.enable=true --set local.retention.ms=1h'
  await broker.ok(`topic create history -p 1 ${tiered} --set moldau.remote.upload.max.age.ms=100`)
  await broker.ok('produce history', 'a\nb\nc\n')
  await broker.ok('group seek archive --create --topic history --to 1')
  const uploaded = /^kafka_server_brokertopicmetrics_remotelogsizebytes\{topic="history"\} [1-9]/m
  await eventuallyMatches(t, () => observer.scrape(broker), uploaded)
  await observer.json(broker, 'topic describe history')
  await retry(() => observer.json(broker, 'store verify --read-all'))

  const settings = withStore(SMALL, temporaryDirectory())
  const other = await brokerIn(t, temporaryDirectory(), { settings, saslPort: await freePort() })
  const restore = `restore --from ${pathToFileURL(bucket)}`
  const plan = async (): Promise<string> => JSON.stringify(await observer.json(other, `${restore} --dry-run`))
  await eventuallyMatches(t, plan, /"archive"/)
  await observer.json(other, `${restore} --keep-expired`)
  t.equal(await other.ok('consume history -g archive --exit'), 'b\nc\n')
  await other.stop()
})

test('a mirror from its creation to its deletion', async t => {
  const source = await startBroker({ topics: ['far:1', 'farther:1'] })
  t.teardown(() => source.stop())
  await source.produce('far', ['a', 'b'])
  const create = `mirror create old --from ${source.bootstrap} --topics far*`
  await observer.json(broker, `${create} --dry-run`)
  await broker.ok(`${create} --exclude farther --groups bill* --rate 50MB --replication-factor 1`)
  await eventuallyEquals(t, () => broker.ok('consume far --exit'), 'a\nb\n')
  await eventuallyMatches(t, () => observer.scrape(broker), /^moldau_mirror_lag_records\{.*\} 0$/m)
  t.equal(await broker.exitCode('produce far', 'too early'), 1)
  await observer.json(broker, 'mirror list')
  await observer.json(broker, 'mirror status old --partitions')
  await observer.http(broker, '/api/mirrors')
  await observer.scrape(broker)

  await broker.ok('mirror pause old')
  await source.produce('far', ['c'])
  await broker.ok('mirror update old --rate none')
  await broker.ok('mirror resume old')
  await broker.ok('mirror promote old --quiet-for 500ms --timeout 40s')
  await broker.ok('mirror delete old')
  await broker.ok('produce far', 'd')
  t.equal(await broker.ok('consume far --exit --format %o%v'), '0a\n1b\n2c\n3d\n')
  t.equal(await broker.exitCode('topic describe farther'), 1)
})

test('JSON fields and their types', async t => {
  checkNames(t, 'fields-0.3.0', observer.fields, '0.3.0')
})

test('metrics, their types and their labels', async t => {
  await observer.scrape(broker)
  checkNames(t, 'metrics-0.3.0', observer.metrics, '0.3.0')
})

test('graceful shutdown', async t => {
  await t.resolves(broker.stop())
})
