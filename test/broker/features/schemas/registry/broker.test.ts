// The registry in a running broker: its topic, other registries, HTTP, and logins.
import { createServer } from 'node:net'
import { type Test, test } from 'tap'
import { connect } from '../../../../../clients/connection.ts'
import type { RunningBroker } from '../../../../../clients/index.ts'
import { registryOf } from '../../../../../clients/operations/schemas/through-broker.ts'
import { ResourceType } from '../../../../../protocol/constants.ts'
import { describeConfigs } from '../../../../../protocol/messages/describe-configs.ts'
import { findCoordinator } from '../../../../../protocol/messages/find-coordinator.ts'
import { incrementalAlterConfigs } from '../../../../../protocol/messages/incremental-alter-configs.ts'
import { joinGroup } from '../../../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../../protocol/messages/leave-group.ts'
import { ConfigOperation } from '../../../../../replication/controller/configs/configs.ts'
import { startConsole } from '../../../../clients/console/console-process.ts'
import { ADMIN, allow, send, startSecured } from '../../../../clients/console/secured-console.ts'
import { longOnly } from '../../../../form.ts'
import { startBroker } from '../../../../harness/brokers.ts'
import { listen } from '../../../../harness/ports.ts'
import { shows } from '../../../../harness/shows.ts'
import { eventually, until } from '../../../../harness/waiting.ts'
import { type Json, record } from './memory-registry.ts'

const AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

async function started(t: Test, options: Parameters<typeof startBroker>[0] = {}) {
  const broker = await startBroker(options)
  t.teardown(() => broker.stop())
  const ask = async (line: string, body?: unknown): Promise<Json> =>
    JSON.parse((await send(broker.schemaRegistry, {}, line, body)).text)
  return {
    broker,
    ask,
    register: (subject: string, schema: string) => ask(`POST /subjects/${subject}/versions`, { schema })
  }
}

function addForeign(broker: RunningBroker, subject: string, id: number, timestamp = Date.now()): Promise<void> {
  const key = JSON.stringify({ keytype: 'SCHEMA', subject, version: 1, magic: 1 })
  const schema = `{"type":"fixed","name":"F","size":${id}}`
  return broker.produce('_schemas', [
    { key, timestamp, value: JSON.stringify({ subject, version: 1, id, schema, deleted: false }) }
  ])
}

test('the first change creates the topic, and a topic that is deleted takes its schemas along', async t => {
  const { broker, ask, register } = await started(t)
  const admin = broker.kafka().admin()
  t.strictSame([await ask('GET /subjects'), (await ask('GET /schemas/ids/1')).error_code], [[], 40403])
  t.strictSame(await admin.listTopics(), [])
  const answers = await Promise.all(
    ['int', 'long', 'int', 'string'].map((each, index) => register(`s${index}`, `"${each}"`))
  )
  t.strictSame([new Set(answers.map(each => each.id)).size, answers[0].id === answers[2].id], [3, true])
  await admin.deleteTopics({ topics: ['_schemas'] })
  t.strictSame(await ask('GET /subjects'), [])
  t.equal((await register('new', '"bytes"')).id, 10_001)
})

test('no id of a deleted topic is given again, in any context, unless the setting is removed', async t => {
  const { broker, ask, register } = await started(t, { topics: ['_schemas:1:compact'] })
  const admin = broker.kafka().admin()
  const deleteTopic = () => admin.deleteTopics({ topics: ['_schemas'] })
  const connection = await connect('127.0.0.1', broker.port, { clientId: 'operator' })
  t.teardown(() => connection.close())
  const name = 'moldau.schema.registry.id.range'
  const resource = { resourceType: ResourceType.BROKER, resourceName: '' }
  await addForeign(broker, 'only-read', 100_001)
  await ask('GET /schemas/ids/100001')
  await until(async () => {
    const resources = [{ ...resource, configurationKeys: [name] }]
    return (await connection.send(describeConfigs, 4, { resources })).results[0]?.configs.length === 1
  })
  await deleteTopic()
  for (const subject of ['a', ':.eu:a']) t.equal((await register(subject, '"int"')).id, 110_001)
  await ask('PUT /mode/imported', { mode: 'IMPORT' })
  for (const id of [7, 500_000])
    t.equal((await ask('POST /subjects/imported/versions', { schema: record(`f${id}`), id })).id, id)
  await deleteTopic()
  t.equal((await register('a', '"long"')).id, 510_001)
  await deleteTopic()
  const configs = [{ name, configOperation: ConfigOperation.DELETE, value: null }]
  await connection.send(incrementalAlterConfigs, 1, { resources: [{ ...resource, configs }], validateOnly: false })
  t.equal((await register('a', '"long"')).id, 1)
})

test('moldau takes over a topic, but does not write beside another registry', async t => {
  const { broker, ask, register } = await started(t, {
    topics: ['_schemas:1:compact'],
    settings: { 'offsets.topic.num.partitions': 1 }
  })
  await addForeign(broker, 'old', 40)
  const connection = await connect('127.0.0.1', broker.port, { clientId: 'other' })
  t.teardown(() => connection.close())
  await connection.send(findCoordinator, 2, { key: 'schema-registry' })
  const protocols = [{ name: 'v0', metadata: Buffer.from('{}') }]
  const join = {
    groupId: 'schema-registry',
    sessionTimeoutMs: 300_000,
    rebalanceTimeoutMs: 300_000,
    protocolType: 'sr',
    protocols
  }
  const { memberId } = await eventually(
    () => connection.send(joinGroup, 2, join),
    each => each.errorCode === 0
  )
  const refused = await register('one', '"int"')
  t.equal(refused.error_code, 42205)
  t.match(
    refused.message,
    'Another schema registry is writing to topic _schemas: its group "schema-registry" has members'
  )
  t.equal((await ask('GET /subjects/old/versions/1')).id, 40)
  t.equal((await broker.records('_schemas')).length, 1)
  await connection.send(leaveGroup, 1, { groupId: 'schema-registry', memberId })
  t.equal((await register('one', '"int"')).id, 41)
  await addForeign(broker, 'late', 50)
  t.equal((await register('two', '"long"')).id, 51)
  for (const id of [60, 61, 62]) await addForeign(broker, `later-${id}`, id, Date.now() + 1000 * (id - 59))
  t.match((await register('three', '"bytes"')).message, 'it keeps adding records')
})

test('a topic that would lose schemas, and a schema that does not fit, are refused with the cure', async t => {
  const { broker, register } = await started(t, { topics: ['_schemas:1:delete:max.message.bytes=1000'] })
  t.match((await register('one', '"int"')).message, 'cleanup.policy=compact')
  const configEntries = [
    { name: 'cleanup.policy', value: 'compact' },
    { name: 'max.message.bytes', value: '1000' }
  ]
  await broker
    .kafka()
    .admin()
    .alterConfigs({ validateOnly: false, resources: [{ type: 2, name: '_schemas', configEntries }] })
  t.equal((await register('one', `{"type":"int","note":"${'x'.repeat(1000)}"}`)).error_code, 42209)
  t.equal((await register('one', '"int"')).id, 1)
  const crowd = Array.from({ length: 20 }, (_, size) =>
    register(`s${size}`, `{"type":"fixed","name":"F","size":${size}}`)
  )
  const ids = (await Promise.all(crowd)).map(each => each.id).sort((a, b) => a - b)
  t.strictSame(
    ids,
    crowd.map((_, index) => index + 2),
    'changes that do not fit into one batch'
  )
})

test('a reader gets the schema of its subject, although another context has had that id first', async t => {
  const { broker, ask, register } = await started(t)
  broker.faults.fail('Produce', 'TOPIC_AUTHORIZATION_FAILED')
  t.equal((await register('one', '"int"')).id, 1, 'the faults of a test are not for the registry')
  broker.faults.clear()
  await addForeign(broker, ':.other:two', 1)
  t.match((await ask('GET /schemas/ids/1?subject=two')).schema, 'fixed')
})

test('large schemas are compared in another thread, also when they are registered together', async t => {
  const { register } = await started(t)
  const wide = (name: string): string => record(name, ...Array.from({ length: 200 }, (_, index) => `f${index}`))
  const answers = await Promise.all(['a', 'b', 'c'].map(each => register('wide', wide(each))))
  t.strictSame(answers.map(each => each.version).sort(), [1, 2, 3])
  t.match((await register('wide', wide('d!'))).message, 'Order.d was added without a default')
})

test('a registry that cannot log in, or may not use its topic, says what to set', async t => {
  const messageWith = async (settings: Record<string, string>): Promise<string> => {
    const { broker } = await started(t, { settings })
    const login = { auth: 'admin:password' }
    return (await send(broker.schemaRegistry, 'sasl.enabled.mechanisms' in settings ? login : {}, 'GET /subjects')).text
  }
  t.match(await messageWith({ 'authorizer.class.name': AUTHORIZER, 'super.users': 'User:admin' }), 'super.users')
  const sasl = {
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
    'security.inter.broker.protocol': 'SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'moldau.first.users': 'SCRAM-SHA-512=[name=admin,password=password]'
  }
  t.match(await messageWith(sasl), 'cannot authenticate to the inter-broker listener')
})

test('HTTP has the media types of the interface, and refuses foreign web pages', async t => {
  const { broker } = await started(t)
  const statusOf = async (headers: Record<string, string>) =>
    (await send(broker.schemaRegistry, { headers }, 'POST /subjects/one/versions', { schema: '"int"' })).status
  for (const type of ['vnd.schemaregistry.v1+json', 'vnd.schemaregistry+json', 'json; charset=utf-8', 'octet-stream']) {
    t.equal(await statusOf({ 'content-type': `application/${type}` }), 200, type)
  }
  t.equal(await statusOf({ 'content-type': 'text/plain' }), 415)
  t.equal(await statusOf({ origin: 'http://shop.example' }), 403)
  t.equal(await statusOf({ host: 'rebound.example' }), 403)
  const root = await send(broker.schemaRegistry, {}, 'GET /')
  t.strictSame([root.text, root.headers['content-type']], ['{}', 'application/vnd.schemaregistry.v1+json'])
  const huge = await send(broker.schemaRegistry, {}, 'POST /subjects/one/versions', { schema: 'x'.repeat(5_000_000) })
  t.equal(huge.status, 413)
})

test(
  'a broker process prints the URL, shares it with the console, and starts although its own port is busy',
  longOnly,
  async t => {
    const busy = createServer()
    const port = await listen(busy)
    t.teardown(() => busy.close())
    const { address, output, remote } = await startConsole(t, [`moldau.schema.registry.listener=127.0.0.1:${port}`])
    await until(
      async () => output().includes(`schemas ${address}\n`) && output().includes('the port is in use'),
      'the output'
    )
    t.equal((await send(address, {}, 'POST /subjects/one/versions', { schema: '"int"' })).status, 200)
    t.match((await send(address, { headers: { accept: 'text/html,*/*' } }, 'GET /')).text, '<html')
    t.equal((await send(address, { headers: { accept: 'application/json' } }, 'GET /')).text, '{}')
    t.strictSame(await registryOf(remote)({ method: 'GET', url: '/subjects', body: '' }), {
      status: 200,
      body: '["one"]'
    })

    const off = await startConsole(t, ['moldau.schema.registry=off'])
    t.equal((await send(off.address, {}, 'GET /subjects')).status, 404)
    await t.rejects(registryOf(off.remote)({ method: 'GET', url: '/subjects', body: '' }), { code: 'ERR_NO_REGISTRY' })
  }
)

test("the registry's own port has the broker's TLS, logins and ACLs", longOnly, async t => {
  const more = ['moldau.schema.registry.listener=127.0.0.1:0', 'moldau.http.tls.listener=CLIENT']
  const { authority, output, addUser, addAcls } = await startSecured(t, more)
  const printedUrl = (): string => /schemas (https:\S+)\n/.exec(output())?.[1] ?? ''
  await until(async () => printedUrl() !== '', 'the URL')
  const url = printedUrl()
  const register = (caller: object) =>
    send(url, { ca: authority.certificate, ...caller }, 'POST /subjects/orders-value/versions', { schema: '"int"' })
  const shop = await addUser('shop')
  const anonymous = await register({})
  shows(t, [anonymous.status, JSON.parse(anonymous.text).error_code], [401, 401])
  t.equal((await register({ auth: 'admin:wrong' })).status, 401)
  t.equal((await register(shop)).status, 403)
  await until(async () => /"api":"SchemaRegistry".*access-denied/.test(output()), 'the output')
  await addAcls(allow('shop', 'WRITE', 'TOPIC', 'orders'))
  t.strictSame([(await register(shop)).status, (await register(ADMIN)).status], [200, 200])
})
