// A subject follows the ACLs of its topic.
import { test } from 'tap'
import { Permissions } from '../../../../../broker/features/schemas/registry/permissions.ts'
import { topicOf } from '../../../../../broker/features/schemas/registry/subjects.ts'
import { MemoryRegistry, record } from './memory-registry.ts'

const TOPICS = ['orders', 'orders-archive', 'orders-eu.Archive', 'orders-shop.Order']

/** `granted` are operations with the name of a resource. */
function registryFor(...granted: string[]): MemoryRegistry {
  const registry = new MemoryRegistry()
  registry.register('money', '{"type":"fixed","name":"Money","size":8}')
  registry.register('orders-value', '["Money"]', { references: [{ name: 'Money', subject: 'money', version: 1 }] })
  registry.register('salaries-value', record('salary'))
  registry.permissions = new Permissions(
    'User:shop',
    ({ operation, name }) => granted.includes(`${operation} ${name}`),
    name => TOPICS.includes(name)
  )
  return registry
}

test('the topic of a subject is its name without the last part', async t => {
  const subjects = [
    'orders-key',
    'eu-orders-value',
    'orders-shop.Order',
    ':.test:orders-value',
    'shop.Order',
    'a/b.proto'
  ]
  t.strictSame(
    subjects.map(each => topicOf(each, { hasTopic: () => false, hasRecord: () => null })),
    ['orders', 'eu-orders', 'orders', 'orders', 'shop.Order', 'a/b.proto']
  )
})

test('a reader sees the subjects of its topics and their references, and nothing else', async t => {
  const registry = registryFor('DESCRIBE orders')
  t.strictSame(registry.ask('GET /subjects'), ['orders-value'])
  t.equal(registry.ask('GET /schemas').length, 1)
  for (const path of ['schemas/ids/1', 'schemas/ids/2', 'subjects/money/versions/1', 'config', 'mode']) {
    t.equal(registry.code(`GET /${path}`), 200, path)
  }
  const hidden = [
    'schemas/ids/3',
    'schemas/ids/3/schema',
    'schemas/ids/3?subject=orders-value',
    'config/salaries-value'
  ]
  const ofSubject = ['versions', 'versions/1', 'versions/9', 'versions/1/schema', 'versions/1/referencedby', 'metadata']
  for (const path of [...hidden, ...ofSubject.map(each => `subjects/salaries-value/${each}`)]) {
    t.equal(registry.code(`GET /${path}`), 40301, path)
  }
  t.notMatch(registry.ask('GET /schemas/ids/3').message, 'salaries')
  for (const line of ['POST /subjects/salaries-value', 'POST /compatibility/subjects/salaries-value/versions']) {
    t.equal(registry.code(line, { schema: '"int"' }), 40301, line)
  }
  t.equal(
    registry.register('orders-value', '"int"').message,
    'User:shop lacks a permission: this needs Write on topic orders'
  )
})

test('a producer registers for its topic, and reaches no other subject by a reference or an alias', async t => {
  const registry = registryFor('DESCRIBE orders', 'WRITE orders')
  t.equal(registry.register('orders-key', '"int"').id, 4)
  t.equal(registry.code('PUT /config/orders-key', { compatibility: 'BACKWARD' }), 200, 'as the kafkajs client does')
  t.equal(registry.code('PUT /config/orders-key', { compatibility: 'NONE' }), 40301)
  t.equal(registry.code('DELETE /subjects/orders-key'), 40301)
  const references = [{ name: 'Order', subject: 'salaries-value', version: 1 }]
  t.equal(registry.register('orders-a.B', '["Order"]', { references }).error_code, 40301)

  const owner = registryFor('DESCRIBE orders', 'WRITE orders', 'ALTER_CONFIGS orders')
  t.equal(owner.code('PUT /config/orders-key', { alias: 'salaries-value' }), 200)
  t.equal(owner.code('GET /subjects/orders-key/versions/1'), 40301)
  t.equal(owner.code('PUT /mode/orders-a.B', { mode: 'IMPORT' }), 200)
  t.match(owner.register('orders-a.B', '"int"', { id: 2 ** 31 - 1 }).message, 'AlterConfigs on the cluster')
  t.equal(owner.code('PUT /config', { compatibility: 'NONE' }), 40301)
})

test('a subject follows the topic before its last hyphen only if it is named after a record', async t => {
  const cases = [
    ['orders-archive', 'Entry', 'orders-archive'],
    ['orders-archive', 'archive', 'orders-archive'],
    ['orders-eu.Archive', 'Entry', 'orders-eu.Archive'],
    ['orders-EU', 'Entry', 'orders-EU'],
    ['orders-events.proto', 'Entry', 'orders-events.proto'],
    ['orders-shop.Order', 'shop.Order', 'orders'],
    ['orders-Order', 'shop.Order', 'orders'],
    ['orders-placed', 'placed', 'orders']
  ] as const
  for (const [subject, name, owner] of cases) {
    for (const topic of ['orders', subject]) {
      const registry = registryFor(...['DESCRIBE', 'WRITE', 'DELETE'].map(each => `${each} ${topic}`))
      const { permissions } = registry
      const schema = JSON.stringify({ type: 'record', name, fields: [] })
      const codes = [registry.code(`POST /subjects/${subject}/versions`, { schema })]
      registry.permissions = Permissions.all()
      for (const context of ['', ':.eu:']) registry.register(context + subject, schema)
      registry.permissions = permissions
      codes.push(
        registry.code(`GET /subjects/:.eu:${subject}/versions/1`),
        registry.code(`DELETE /subjects/${subject}`)
      )
      t.strictSame(codes, Array(3).fill(topic === owner ? 200 : 40301), `${subject} with ${name}, for ${topic}`)
    }
  }
  t.equal(registryFor('DESCRIBE orders').code('GET /config/orders-placed'), 40408, 'before the first version')
})

test('a producer looks up and repeats the references of its schema, and learns or adds nothing else there', async t => {
  const registry = registryFor('DESCRIBE orders', 'WRITE orders')
  const { permissions } = registry
  const money = (doc?: string) => ({ schema: JSON.stringify({ type: 'fixed', name: 'Money', size: 8, doc }) })
  registry.permissions = Permissions.all()
  registry.ask('POST /subjects/money/versions', money('unreferenced'))
  registry.permissions = permissions
  for (const line of ['POST /subjects/money', 'POST /subjects/money/versions']) {
    t.equal(registry.ask(line, money()).version, 1, line)
    for (const body of [money('unreferenced'), money('new'), {}]) t.equal(registry.code(line, body), 40301, line)
  }
  t.equal(registry.code('PUT /schemas/highest-id', { id: 99 }), 40301)
})
