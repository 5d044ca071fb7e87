// The rules of the REST interface: ids, versions, references, deletion, configs, modes and contexts.
import { createHash } from 'node:crypto'
import { test } from 'tap'
import { shows } from '../../../../harness/shows.ts'
import { MemoryRegistry, record } from './memory-registry.ts'

const MONEY = '{"type":"record","name":"Money","fields":[]}'
const PRICED = '{"type":"record","name":"Order","fields":[{"name":"price","type":"Money"}]}'
const toMoney = (version = 1, subject = 'money') => ({ references: [{ name: 'Money', subject, version }] })

test('a schema has one id in all subjects, whatever its blanks, and a guid that is the MD5 of its text', async t => {
  const registry = new MemoryRegistry()
  const guid = createHash('md5')
    .update(record('a'))
    .digest('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  const first = { version: 1, id: 1, guid, schemaType: 'AVRO', schema: record('a'), ts: 7, deleted: false }
  t.strictSame(registry.register('one', record('a')), first)
  const saved = `\uFEFF${JSON.stringify(JSON.parse(record('a')), null, 2).replaceAll('\n', '\r\n')}`
  t.strictSame(registry.register('one', saved, { references: null, metadata: null, id: -1, unknown: 1 }), first)
  shows(t, registry.register('one', record('b')), { version: 2, id: 2 })
  shows(t, registry.register('a/b:c', record('b')), { version: 1, id: 2 })
  t.equal(registry.records.length, 3)
  t.strictSame(registry.ask('POST /subjects/one?normalize=False', { schema: saved }), { subject: 'one', ...first })
  t.strictSame(registry.ask('GET /subjects'), ['a/b:c', 'one'])
  t.strictSame(registry.ask('GET /subjects?subjectPrefix=o'), ['one'])
  t.strictSame(registry.ask('GET /subjects/one/versions?offset=1&limit=-1'), [2])
  t.strictSame(registry.ask('GET /schemas/ids/2/versions'), [
    { subject: 'a/b:c', version: 1 },
    { subject: 'one', version: 2 }
  ])
  shows(t, registry.ask('GET /schemas/ids/1?fetchMaxId=true'), { schema: record('a'), maxId: 2 })
  t.equal(registry.ask(`GET /schemas/guids/${guid}`).schema, record('a'))
  t.strictSame(registry.ask(`GET /schemas/guids/${guid}/ids`), [{ context: '.', id: 1 }])
  t.strictSame(registry.ask('GET /subjects/one/versions/-1/schema'), JSON.parse(record('b')))
  t.equal(registry.ask('GET /schemas?latestOnly=true').length, 2)
})

test('the same text in two types gets two ids', async t => {
  const registry = new MemoryRegistry()
  const schema = '{"type":"array","items":{"type":"array","items":{"type":"string","a":1}}}'
  const [avro, json] = ['AVRO', 'JSON'].map(schemaType => registry.register(schemaType, schema, { schemaType }))
  t.strictSame([avro.guid === json.guid, avro.id, json.id], [true, 1, 2])
})

test('wrong requests get the codes that clients know, and store nothing', async t => {
  const registry = new MemoryRegistry()
  registry.register('one', record('a'))
  const cases: [line: string, body: unknown, code: number][] = [
    ['GET /subjects/none/versions', undefined, 40401],
    ['GET /subjects/none/versions/latest', undefined, 40401],
    ['GET /subjects/one/versions/2', undefined, 40402],
    ['GET /subjects/one/versions/0', undefined, 42202],
    ['GET /subjects/one/versions/2147483648', undefined, 42202],
    ['GET /schemas/ids/9', undefined, 40403],
    ['GET /schemas/ids/x', undefined, 40403],
    ['POST /subjects/none', { schema: record('a') }, 40401],
    ['POST /subjects/one', { schema: record('b') }, 40403],
    ['POST /subjects/one/versions', { schema: '{' }, 42201],
    ['POST /subjects/one/versions', { schema: {} }, 42201],
    ['POST /subjects/one/versions', { schema: '"int"', schemaType: 'XML' }, 42201],
    ['POST /subjects/one/versions', { schema: record('b'), version: 3 }, 42201],
    ['POST /subjects/one/versions', { schema: record('b'), id: 3 }, 42205],
    ['POST /subjects/one/versions', { schema: record('b'), references: [{ name: 'x' }] }, 42201],
    ['POST /subjects/one/versions', { schema: record('b'), metadata: [] }, 42201],
    ['POST /subjects/one/versions', { schema: ' '.repeat(1_000_001) }, 42209],
    ['POST /subjects/none/versions', { schema: '' }, 42201],
    ['POST /subjects/a%00/versions', { schema: '"int"' }, 42208],
    ['POST /subjects/__GLOBAL/versions', { schema: '"int"' }, 42208],
    ['POST /subjects/:.context:/versions', { schema: '"int"' }, 42208],
    ['POST /subjects/one/versions', '{', 400],
    ['POST /subjects/one/versions', '', 422],
    ['GET /subjects/%E0', undefined, 400],
    ['PUT /config', { compatibility: 'SIDEWAYS' }, 42203],
    ['PUT /mode', { mode: 'SIDEWAYS' }, 42204],
    ['GET /config/one', undefined, 40408],
    ['GET /mode/one', undefined, 40409],
    ['DELETE /config/one', undefined, 40401],
    ['DELETE /mode/one', undefined, 40401],
    ['PUT /subjects', undefined, 405],
    ['GET /nothing', undefined, 404]
  ]
  for (const [line, body, code] of cases) t.equal(registry.code(line, body), code, line)
  t.equal(registry.records.length, 1)
  t.strictSame(registry.ask('GET /associations/resources/-/orders?resourceType=topic'), [])
})

test('each level compares in its direction, and with the latest or with all live versions', async t => {
  // The new schema needs `b`, which only version 2 has, and lacks `a`, which only version 1 needs.
  const verdicts = (older: string, latest: string, added: string): string[] =>
    ['NONE', 'BACKWARD', 'FORWARD', 'FULL', 'BACKWARD_TRANSITIVE', 'FORWARD_TRANSITIVE', 'FULL_TRANSITIVE'].filter(
      level => {
        const registry = new MemoryRegistry()
        registry.ask('PUT /config', { compatibility: 'NONE' })
        for (const each of [older, latest]) registry.register('one', each)
        registry.ask('PUT /config/one', { compatibility: level.toLowerCase() })
        const { is_compatible } = registry.ask('POST /compatibility/subjects/one/versions', { schema: added })
        t.equal(registry.register('one', added).error_code, is_compatible ? undefined : 40901)
        return is_compatible
      }
    )
  t.strictSame(verdicts(record('a!'), record('b'), record('b!')), ['NONE', 'BACKWARD', 'FORWARD', 'FULL'])
  t.strictSame(verdicts(record(), record('a'), record('b!')), ['NONE', 'FORWARD', 'FORWARD_TRANSITIVE'])
  t.strictSame(verdicts(record(), record('a!'), record('b')), ['NONE', 'BACKWARD', 'BACKWARD_TRANSITIVE'])
})

test('a refusal names the field, the change, the side that breaks and the cure', async t => {
  const registry = new MemoryRegistry()
  registry.register('one', record('a'))
  const { message } = registry.register('one', record('a', 'total!'))
  t.match(
    message,
    /Order\.total was added.* Consumers with the new schema could not read .*version 1\. Cure: .*default/
  )
  t.match(registry.register('one', '{}', { schemaType: 'JSON' }).message, 'from AVRO to JSON')
  const check = 'POST /compatibility/subjects/one/versions'
  t.equal(registry.code(`${check}/5`, { schema: record() }), 40402)
  t.equal(registry.code(`${check}/1`, { schema: '{' }), 42201)
  t.equal(registry.ask(`${check}/1?verbose=true`, { schema: '{' }).is_compatible, false)
  t.strictSame(registry.ask('POST /compatibility/subjects/none/versions/latest', { schema: '"int"' }), {
    is_compatible: true
  })
})

test('a soft deletion hides a version but keeps its id, and a permanent one removes both', async t => {
  const registry = new MemoryRegistry()
  for (const name of ['a', 'b']) registry.register('one', record(name))
  registry.ask('PUT /config/one', { compatibility: 'FULL' })
  t.equal(registry.code('DELETE /subjects/one/versions/1?permanent=true'), 40407)
  t.equal(registry.ask('DELETE /subjects/one/versions/latest'), 2)
  t.equal(registry.code('DELETE /subjects/one/versions/2'), 40406)
  t.strictSame(
    ['', '?deleted=true', '?deletedOnly=true'].map(query => registry.ask(`GET /subjects/one/versions${query}`)),
    [[1], [1, 2], [2]]
  )
  t.strictSame([registry.code('GET /schemas/ids/2'), registry.code('GET /subjects/one/versions/2')], [200, 40402])
  shows(t, registry.register('one', record('b')), { id: 2, version: 3 })
  t.strictSame(registry.ask('GET /subjects/one/versions?deleted=true'), [1, 3])
  t.equal(registry.code('DELETE /subjects/one?permanent=true'), 40405)
  t.strictSame(registry.ask('DELETE /subjects/one'), [1, 3])
  t.equal(registry.code('DELETE /subjects/one'), 40404)
  t.strictSame([registry.ask('GET /subjects'), registry.ask('GET /subjects?deleted=true')], [[], ['one']])
  t.equal(registry.code('GET /config/one'), 200)
  t.strictSame(registry.ask('DELETE /subjects/one?permanent=true'), [1, 3])
  t.strictSame([registry.code('GET /config/one'), registry.code('GET /schemas/ids/2')], [40408, 40403])
  registry.compactAndRestart()
  shows(t, registry.register('one', record('c')), { id: 3, version: 1 }, 'no id is given twice')
})

test('references resolve to live versions, and keep them from being deleted', async t => {
  const registry = new MemoryRegistry()
  t.equal(registry.register('orders', PRICED, toMoney()).error_code, 42201)
  registry.register('money', MONEY)
  shows(t, registry.register('orders', PRICED, toMoney(-1)), { id: 2, ...toMoney() })
  t.strictSame(registry.ask('GET /subjects/money/versions/1/referencedby'), [2])
  t.match(registry.ask('GET /schemas/ids/2?format=resolved').schema, '"name":"Money"')
  t.equal(registry.code('DELETE /subjects/money'), 42206)
  registry.ask('DELETE /subjects/orders')
  t.equal(registry.code('DELETE /subjects/money/versions/1'), 200)
  t.equal(registry.register('other', PRICED, toMoney()).error_code, 42201)
  t.equal(registry.code('DELETE /subjects/money?permanent=true'), 42206)
  shows(t, registry.register('money', MONEY), { id: 1, version: 2 })
  t.strictSame(registry.ask('GET /subjects/money/versions?deleted=true'), [1, 2], 'a referenced version stays')
})

test('metadata and rules are part of the identity, and are inherited', async t => {
  const registry = new MemoryRegistry()
  const metadata = { properties: { major: '1', owner: 'shop' } }
  const ruleSet = {
    domainRules: [{ name: 'positive', kind: 'CONDITION', type: 'CEL', expr: 'a > 0', disabled: false }]
  }
  registry.register('one', record('a'))
  shows(t, registry.register('one', '', { metadata, ruleSet }), { id: 2, schema: record('a'), metadata, ruleSet })
  t.equal(registry.register('one', record('a'), { metadata: { properties: { owner: 'shop', major: 1 } } }).id, 2)
  shows(t, registry.register('one', record('b')), { id: 3, metadata, ruleSet })
  t.equal(registry.register('one', record('b')).id, 3)
  registry.ask('PUT /config/one', { compatibilityGroup: 'major', overrideMetadata: { properties: { owner: 'all' } } })
  const second = registry.register('one', '"int"', { metadata: { properties: { major: '2' } } })
  shows(t, second, { version: 4, metadata: { properties: { major: '2', owner: 'all' } } }, 'another group')
  t.equal(registry.ask('GET /subjects/one/metadata?key=major&value=1&key=owner&value=shop').version, 3)
})

test('a config comes from the subject, its context, the global context or the default', async t => {
  const registry = new MemoryRegistry()
  const levels = (): string[] =>
    ['one', ':.test:one'].map(each => registry.ask(`GET /config/${each}?defaultToGlobal=true`).compatibilityLevel)
  t.strictSame(levels(), ['BACKWARD', 'BACKWARD'])
  registry.ask('PUT /config/:.__GLOBAL:', { compatibility: 'FULL' })
  t.strictSame(registry.ask('PUT /config', { compatibility: 'none' }), { compatibility: 'NONE' })
  t.strictSame(levels(), ['NONE', 'FULL'])
  registry.ask('PUT /contexts/.test/config', { compatibility: 'FORWARD' })
  registry.ask('PUT /config/one', { compatibility: 'FULL' })
  registry.ask('PUT /config/one', { normalize: true })
  t.strictSame(levels(), ['FULL', 'FORWARD'])
  const ids = ['{"type":"int","a":1,"b":2}', '{"type":"int","b":2,"a":1}'].map(
    each => registry.register('one', each).id
  )
  t.strictSame(ids, [1, 1], 'normalize')
  registry.ask('PUT /config/other', { alias: 'one' })
  t.equal(registry.ask('GET /subjects/other/versions/1').subject, 'one')
  t.strictSame(registry.ask('DELETE /config/one'), { compatibilityLevel: 'FULL', normalize: true })
  t.strictSame(levels(), ['NONE', 'FORWARD'])
})

test('READONLY still finds known schemas, and IMPORT takes ids and texts as they are', async t => {
  const registry = new MemoryRegistry()
  registry.register('one', record('a'))
  registry.ask('PUT /mode', { mode: 'READONLY' })
  t.equal(registry.register('one', record('a')).id, 1)
  const refused = [
    registry.register('one', record('b')),
    registry.ask('DELETE /subjects/one'),
    registry.ask('PUT /config', {})
  ]
  t.strictSame(
    refused.map(each => each.error_code),
    [42205, 42205, 42205]
  )
  t.equal(registry.code('PUT /mode', { mode: 'IMPORT' }), 42205)
  t.equal(registry.code('PUT /mode?force=true', { mode: 'IMPORT' }), 200)
  const text = '{"type": "string"}'
  shows(t, registry.register('one', text, { id: 50, version: 7 }), { id: 50, version: 7, schema: text })
  shows(t, registry.register('two', '"string"', { id: 50 }), { id: 50, version: 1, schema: text })
  for (const more of [{}, { id: 50 }, { id: 51, version: 7 }])
    t.equal(registry.register('one', '"long"', more).error_code, 42205)
  registry.ask('DELETE /mode')
  t.strictSame([registry.register('three', '"string"').id, registry.register('four', '"long"').id], [50, 51])
  registry.ask('DELETE /subjects/four')
  registry.ask('PUT /mode/four', { mode: 'IMPORT' })
  t.equal(registry.code('GET /schemas/ids/51'), 40403, 'IMPORT removes what was soft-deleted')
})

test('a context has its own ids, and is searched by readers who name none', async t => {
  const registry = new MemoryRegistry()
  registry.register('one', record('a'))
  t.equal(registry.register(':.test:money', MONEY).id, 1)
  t.equal(registry.ask('POST /contexts/.test/subjects/two/versions', { schema: PRICED, ...toMoney() }).id, 2)
  t.strictSame(registry.ask('GET /contexts'), ['.', '.test'])
  t.strictSame(registry.ask('GET /subjects'), [':.test:money', ':.test:two', 'one'])
  t.strictSame(registry.ask('GET /contexts/.test/subjects'), [':.test:money', ':.test:two'])
  t.strictSame(registry.ask('GET /subjects?subjectPrefix=:.:'), ['one'])
  t.strictSame(
    ['', '?subject=:.test:', '?subject=money', '?subject=unknown'].map(
      query => registry.ask(`GET /schemas/ids/1${query}`).schema
    ),
    [record('a'), MONEY, MONEY, record('a')]
  )
  t.equal(registry.ask('GET /subjects/money/versions/1').subject, ':.test:money')
  t.equal(registry.code('GET /contexts/.other/subjects/money/versions/1'), 40401)
  t.equal(registry.code('DELETE /contexts/.test'), 42211)
})

test('a schema is found with its references written out, in another order, and without its number', async t => {
  const registry = new MemoryRegistry()
  const money = { type: 'fixed', name: 'Money', size: 8 }
  const order = (type: unknown, more: object): string =>
    JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'total', type }], ...more })
  registry.register('money', JSON.stringify(money))
  registry.register('orders', order('Money', { a: 1, b: 2 }), {
    references: [{ name: 'Money', subject: 'money', version: 1 }]
  })
  const metadata = { properties: { 'confluent:version': '0' } }
  for (const name of ['a', 'b']) registry.register('numbered', record(name), { metadata })
  for (const [subject, schema] of [
    ['orders', order(money, { b: 2, a: 1 })],
    ['numbered', record('a')]
  ]) {
    for (const path of ['', '?normalize=true', '/versions'])
      t.equal(registry.ask(`POST /subjects/${subject}${path}`, { schema }).version, 1, subject + path)
  }
  for (const other of [{ size: 4 }, { doc: 'cents' }])
    t.equal(registry.code('POST /subjects/orders', { schema: order({ ...money, ...other }, { a: 1, b: 2 }) }), 40403)
})

test('Protobuf is found without its references to well-known files', async t => {
  const registry = new MemoryRegistry()
  const name = 'google/protobuf/empty.proto'
  const schemaType = 'PROTOBUF'
  const schema = `syntax = "proto3"; import "${name}"; message Ping { google.protobuf.Empty body = 1; }`
  registry.register('empty', 'syntax = "proto3"; package google.protobuf; message Empty {}', { schemaType })
  registry.register('pings', schema, { schemaType, references: [{ name, subject: 'empty', version: 1 }] })
  for (const path of ['', '/versions'])
    t.equal(registry.ask(`POST /subjects/pings${path}`, { schema, schemaType }).id, 2)
})

test('the refusal of a schema that older registries accept names the way out', async t => {
  const registry = new MemoryRegistry()
  const schemas = [
    '{"type":"record","name":"Row","namespace":"shop-db","fields":[]}',
    '{"type":"record","name":"Row","fields":[{"name":"a","type":"string","default":null}]}'
  ]
  for (const each of schemas) t.match(registry.register('rows', each).message, /validateNewSchemas.*--no-validate/)
  t.notMatch(registry.register('rows', '"Unknown"').message, 'validateNewSchemas')
  registry.ask('PUT /config/rows', { validateNewSchemas: false })
  t.strictSame(
    schemas.map(each => registry.register('rows', each).version),
    [1, 2]
  )
})
