// The registry's topic: its format, the records of other registries, and compaction.
import * as fc from 'fast-check'
import { test } from 'tap'
import { byForm } from '../../../../form.ts'
import { shows } from '../../../../harness/shows.ts'
import { type Json, MemoryRegistry, record } from './memory-registry.ts'

const key = (subject: string, version: number, more = {}) => ({
  keytype: 'SCHEMA',
  ...more,
  subject,
  version,
  magic: 1
})
const value = (subject: string, version: number, id: number, schema: string) => ({
  subject,
  version,
  id,
  schema,
  deleted: false
})

test("the records have Confluent's keys, with their fields in Confluent's order", async t => {
  const registry = new MemoryRegistry()
  registry.ask('PUT /config', { compatibility: 'FULL' })
  registry.register(':.test:one', '{}', { schemaType: 'JSON' })
  registry.ask('PUT /mode/:.test:one', { mode: 'READWRITE' })
  registry.ask('DELETE /subjects/:.test:one')
  registry.ask('DELETE /subjects/:.test:one?permanent=true')
  t.strictSame(
    registry.records.map(each => `${each.key} ${each.value}`),
    [
      '{"keytype":"CONFIG","magic":0} {"compatibilityLevel":"FULL"}',
      '{"keytype":"CONTEXT","tenant":"default","context":".test","magic":0} {"tenant":"default","context":".test"}',
      '{"keytype":"SCHEMA","subject":":.test:one","version":1,"magic":1} {"subject":":.test:one","version":1,"id":1,"schemaType":"JSON","schema":"{}","deleted":false}',
      '{"keytype":"MODE","subject":":.test:one","magic":0} {"subject":":.test:one","mode":"READWRITE"}',
      '{"keytype":"DELETE_SUBJECT","subject":":.test:one","magic":0} {"subject":":.test:one","version":1}',
      '{"keytype":"NOOP","subject":"__highest_id.test","magic":0} {"id":1}',
      '{"keytype":"SCHEMA","subject":":.test:one","version":1,"magic":1} null',
      '{"keytype":"MODE","subject":":.test:one","magic":0} null'
    ]
  )
})

test('the topic of another registry keeps its ids and its texts', async t => {
  const registry = new MemoryRegistry()
  const sorted = '{"fields":[{"default":0,"name":"a","type":"int"}],"name":"Order","type":"record"}'
  registry.add({ keytype: 'NOOP', magic: 0 }, null)
  registry.add({ keytype: 'CONFIG', subject: null, magic: 0 }, { compatibilityLevel: 'FULL' })
  registry.add(key('one', 1), value('one', 1, 21, sorted))
  registry.add(key('clash', 1), value('clash', 1, 21, '"int"'))
  registry.add(key('gone', 1), value('gone', 1, 22, '"int"'))
  registry.add({ keytype: 'DELETE_SUBJECT', subject: 'gone', magic: 0 }, { subject: 'gone', version: 1 })
  registry.add({ keytype: 'CLEAR_SUBJECT', subject: 'gone', magic: 0 }, { subject: 'gone' })
  registry.add(key('custom', 1), { ...value('custom', 1, 30, '<a/>'), schemaType: 'XML' })
  registry.add({ keytype: 'ASSOC', magic: 0 }, { any: 1 })
  registry.add('no JSON', {})
  t.strictSame(registry.ask('GET /subjects?deleted=true'), ['one'])
  t.equal(registry.ask('GET /config').compatibilityLevel, 'FULL')
  shows(t, registry.register('one', record('a')), { id: 21, version: 1, schema: sorted })
  shows(t, registry.register('two', record('a')), { id: 21, schema: sorted })
  t.equal(registry.register('two', record('b')).id, 31)
  registry.add(key('json', 1), { ...value('json', 1, 5, '{"title":"Order","type":"object"}'), schemaType: 'JSON' })
  const unsorted = { schemaType: 'JSON', schema: '{"type":"object","title":"Order"}' }
  t.equal(registry.ask('POST /subjects/json', unsorted).id, 5)
  registry.ask('DELETE /config')
  registry.compactAndRestart()
  t.equal(registry.ask('GET /config').compatibilityLevel, 'BACKWARD', 'each spelling of the key has got a tombstone')
})

test("of Redpanda's records, those that lost a race do not count, and deleted ones do not return", async t => {
  const registry = new MemoryRegistry()
  registry.add(key('one', 1, { seq: 0, node: 0 }), value('one', 1, 1, '"int"'))
  registry.add(key('two', 1, { seq: 0, node: 1 }), value('two', 1, 1, '"int"'))
  registry.add(key('three', 1, { seq: 2, node: 1 }), value('three', 1, 2, '"long"'))
  registry.add(key('three', 1, { seq: 2, node: 1 }), null)
  t.strictSame(registry.ask('GET /subjects'), ['one'])
  for (const query of ['', '?permanent=true']) registry.ask(`DELETE /subjects/one${query}`)
  registry.compactAndRestart()
  t.strictSame([registry.ask('GET /subjects?deleted=true'), registry.register('new', '"int"').id], [[], 3])
})

test('one id in two spellings is one schema, in each format', async t => {
  const spellings = [
    ['AVRO', '{"type":"fixed","name":"F","namespace":"a","size":1}', '{"name":"a.F","size":1,"type":"fixed"}'],
    ['AVRO', '{"type":"array","items":"NotReadYet"}', '{"items": "NotReadYet", "type": "array"}'],
    [
      'PROTOBUF',
      'message A { optional NotReadYet a=1; }',
      '// A\nmessage A {\n  optional NotReadYet a = 1; /* a */\n}'
    ],
    ['JSON', '{"type":"object","title":"A"}', '{"title":"A","type":"object"}'],
    ['PROTOBUF', 'syntax = "proto3"; message A { A a = 1; }', 'syntax = "proto3";\n// A\nmessage A { .A a = 1; }']
  ] as const
  for (const [schemaType, first, second] of spellings) {
    const registry = new MemoryRegistry()
    registry.add(key('one', 1), { ...value('one', 1, 1, first), schemaType })
    registry.add(key('two', 1), { ...value('two', 1, 1, second), schemaType })
    registry.add(key('one', 1), { ...value('one', 1, 1, second), schemaType, deleted: true })
    t.strictSame([registry.ask('GET /subjects'), registry.ask('GET /schemas/ids/1').schema], [['two'], first])
  }
})

test('the same words in another order are another schema, also while a reference is not read', async t => {
  const references = [{ name: 'Later', subject: 'later', version: 1 }]
  const pairs = [
    ['AVRO', record('a', 'b'), record('b', 'a')],
    ['JSON', '{"minimum":1,"maximum":2}', '{"minimum":-1,"maximum":2}'],
    ['PROTOBUF', 'message A { Later a = 1; Later b = 2; }', 'message A { Later a = 2; Later b = 1; }']
  ] as const
  for (const [schemaType, first, second] of pairs) {
    const registry = new MemoryRegistry()
    registry.add(key('one', 1), { ...value('one', 1, 1, first), schemaType, references })
    registry.add(key('two', 1), { ...value('two', 1, 1, second), schemaType, references })
    t.strictSame(registry.skipped, [{ offset: 1, reason: 'id-taken', subject: 'two', id: 1 }], schemaType)
  }
})

test('a skipped record is reported, keeps its id reserved, and does not count after compaction', async t => {
  const registry = new MemoryRegistry()
  registry.add(key('one', 1), value('one', 1, 1, '"int"'))
  registry.add(key('clash', 1), value('clash', 1, 1, '"long"'))
  registry.add(key('broken', 1), { ...value('broken', 1, 7, '"int"'), references: 1 })
  t.equal(registry.register('new', '"bytes"').id, 8)
  t.strictSame(registry.skipped, [
    { offset: 1, reason: 'id-taken', subject: 'clash', id: 1 },
    { offset: 2, reason: 'unreadable', subject: 'broken', id: 7 }
  ])
  registry.ask('DELETE /subjects/one/versions/1')
  registry.compactAndRestart()
  t.equal(registry.ask('GET /schemas/ids/1').schema, '"int"')
  registry.ask('DELETE /subjects/one?permanent=true')
  registry.compactAndRestart()
  t.equal(registry.code('GET /schemas/ids/1'), 40403)
})

test("a copy of Redpanda's topic counts at raised offsets and with repeated records", async t => {
  const registry = new MemoryRegistry()
  const add = (seq: number, name: string, id: number, text: string | null): void =>
    registry.add(key(name, 1, { seq, node: 0 }), text === null ? null : value(name, 1, id, text))
  const all = (): string[] => registry.ask('GET /schemas').map((each: Json) => `${each.subject} ${each.id}`)
  registry.add({ keytype: 'NOOP' }, null)
  for (let copies = 0; copies < 2; copies++) {
    add(0, 'one', 1, '"int"')
    add(0, 'one', 1, null)
    add(1, 'lost-to-the-tombstone', 2, '"null"')
    add(3, 'one', 2, '"long"')
    add(3, 'lost', 2, '"float"')
  }
  add(5, 'two', 3, '"bytes"')
  t.strictSame(all(), ['one 2', 'two 3'])
  registry.add(key('own', 1), value('own', 1, 3, '"string"'), [{ key: 'moldau.writer', value: Buffer.from('old') }])
  t.strictSame(all(), ['one 2', 'own 3'], 'an id that 0.3.0 has given again keeps that meaning')
})

const subject = fc.constantFrom('one', 'two', ':.test:one')
const permanent = fc.constantFrom('', '?permanent=true')
const schema = fc.constantFrom('a', 'b', 'c', 'd').map(each => record(each))
const number = fc.integer({ min: 1, max: 4 })
const requests = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.tuple(subject, schema).map(([s, text]) => [`POST /subjects/${s}/versions`, { schema: text }])
  },
  fc.tuple(subject, schema, number, number).map(([s, text, id, version]) => {
    return [`POST /subjects/${s}/versions`, { schema: text, id: 100 * id + text.charCodeAt(51), version }]
  }),
  { weight: 2, arbitrary: fc.tuple(subject, permanent).map(([s, query]) => [`DELETE /subjects/${s}${query}`]) },
  {
    weight: 2,
    arbitrary: fc
      .tuple(subject, number, permanent)
      .map(([s, n, query]) => [`DELETE /subjects/${s}/versions/${n}${query}`])
  },
  fc
    .tuple(subject, fc.constantFrom('IMPORT', 'READWRITE'), fc.boolean())
    .map(([s, mode, force]) => [`PUT /mode/${s}?force=${force}`, { mode }]),
  fc.constant(['compact'])
) as fc.Arbitrary<[string, object?]>

test('compaction and restarts change no answer, and no id is given to a second schema', async t => {
  const property = fc.property(fc.array(requests, { maxLength: 60, size: 'max' }), list => {
    const plain = new MemoryRegistry()
    const compacted = new MemoryRegistry()
    const given = new Map<string, string>()
    for (const [line, body] of [...list, ['compact'], ['GET /schemas?deleted=true']] as typeof list) {
      if (line === 'compact') {
        compacted.compactAndRestart()
        continue
      }
      const answer = plain.ask(line, body)
      if (JSON.stringify(compacted.ask(line, body)) !== JSON.stringify(answer)) return false
      if (answer.id === undefined || 'id' in (body ?? {})) continue
      const id = `${line.includes(':.test:')} ${answer.id}`
      if ((given.get(id) ?? answer.schema) !== answer.schema) return false
      given.set(id, answer.schema)
    }
    return true
  })
  await t.resolves(fc.assert(property, { seed: 1, numRuns: byForm({ short: 60, long: 300 }) }))
})

test('any request and any record gives an answer', async t => {
  const registry = new MemoryRegistry()
  registry.register('one', record('a'))
  const fields = (...keys: string[]) =>
    fc.dictionary(fc.constantFrom(...keys), fc.oneof(fc.jsonValue({ maxDepth: 3 }), number, schema))
  const nested = fields('name', 'subject', 'version', 'tags', 'properties', 'sensitive', 'domainRules', '__proto__')
  const body = fc.tuple(
    fields('schema', 'schemaType', 'id', 'version', 'compatibility', 'mode', 'alias', 'normalize'),
    fc.dictionary(
      fc.constantFrom('references', 'metadata', 'ruleSet', 'defaultRuleSet'),
      fc.oneof(nested, fc.array(nested))
    )
  )
  const line = fc.constantFrom('POST /subjects/one/versions', 'POST /subjects/one', 'PUT /config/one', 'PUT /mode/one')
  const keytype = fc.constantFrom('SCHEMA', 'CONFIG', 'MODE', 'DELETE_SUBJECT', 'CONTEXT', 'NOOP')
  const property = fc.property(line, keytype, body, (request, type, parts) => {
    const all: Record<string, unknown> = { ...parts[0], ...parts[1] }
    registry.add({ keytype: type, subject: 'fuzzed', version: all.version }, all)
    return registry.code(request, all) < 50000 && registry.code('GET /schemas') === 200
  })
  await t.resolves(fc.assert(property, { seed: 1, numRuns: byForm({ short: 150, long: 600 }) }))
})
