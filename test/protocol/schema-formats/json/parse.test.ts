// Reading JSON Schemas: the stored text, the drafts and the references.
import * as fc from 'fast-check'
import { test } from 'tap'
import { jsonSchema } from '../../../../protocol/schema-formats/json/json-schema.ts'
import { byForm } from '../../../form.ts'
import { checked, DRAFT_4, DRAFT_6, DRAFT_2019, DRAFT_2020, parsed, refusal } from './fixture.ts'

test('the stored text is compact, and keeps the order of keys and the digits of numbers', async t => {
  const schema = parsed(
    '\uFEFF{\r\n\t"title": "Order",\r\n "maximum": 9223372036854775807, "b": {"2": 1.0, "1": []} }\r\n'
  )
  t.equal(schema.text, '{"title":"Order","maximum":9223372036854775807,"b":{"2":1.0,"1":[]}}')
  t.equal(schema.normalized(), '{"b":{"1":[],"2":1.0},"maximum":9223372036854775807,"title":"Order"}')
  t.strictSame([schema.recordNames, parsed(true).recordNames, parsed(false).text], [['Order'], [], 'false'])
})

test('a schema is checked against its draft, which is 7 unless it names another', async t => {
  const cases: [unknown, RegExp | null][] = [
    ['[]', /^a JSON Schema is an object, true or false$/],
    ['{"type":', /^line 1, column 9/],
    [{ properties: { a: { type: 'text' } } }, /^#\/properties\/a\/type must be .*\(array, boolean.* draft 7$/],
    [{ minimum: 1, exclusiveMinimum: true }, /^#\/exclusiveMinimum must be number/],
    [{ $schema: DRAFT_4, minimum: 1, exclusiveMinimum: true }, null],
    [{ if: 1 }, /draft 7$/],
    [{ $schema: DRAFT_6, properties: { a: { if: 1 } } }, null],
    [{ $schema: DRAFT_6, properties: { a: { const: 1, maxLength: -1 } } }, /maxLength must be >= 0 .* draft 6$/],
    [{ $schema: DRAFT_2019, items: [{}] }, null],
    [{ $schema: DRAFT_2020, items: [{}] }, /^#\/items must be object,boolean in JSON Schema draft 2020-12$/],
    [{ $schema: 'https://example.com/own', required: ['a', 'a'], own: 1 }, null],
    [{ pattern: '(' }, /^the pattern "\(" is not a regular expression$/],
    [{ pattern: '^(?=a)(.)\\1$', patternProperties: { '(?i)a': {} } }, null]
  ]
  for (const [schema, expected] of cases) {
    const message = refusal(() => parsed(schema))
    if (expected === null) t.equal(message, null)
    else t.match(message, expected)
  }
})

test('a mistake that changes nothing for a record is accepted', async t => {
  const harmless: [object, unknown][] = [
    [{ $schema: DRAFT_4, required: [], dependencies: { a: [] }, properties: { a: true } }, { a: 1 }],
    [{ $schema: DRAFT_4, exclusiveMinimum: true }, 1],
    [{ type: 'array', items: [], allOf: [], minItems: -1, maxItems: null }, [1]],
    [{ items: { examples: 'a', description: null, $comment: 1, readOnly: 'yes' } }, [1]],
    [{ properties: { a: { type: 'integer', required: true, maxLength: '5' } } }, { a: 1 }],
    [{ $ref: '#/definitions/a', required: true, definitions: { a: {}, unused: { type: 'text' }, note: 'a' } }, 1],
    [{ $schema: DRAFT_2020, properties: { a: { $id: '#/properties/a', deprecated: 'soon' } } }, { a: 1 }]
  ]
  for (const [schema, value] of harmless) t.equal(checked(schema, value), null, JSON.stringify(schema))
  const harmful = [
    { $ref: '#/definitions/a', definitions: { a: { type: 'text' } } },
    { properties: { examples: { type: 'integer', maximum: '5' } } },
    { required: 'a' },
    { not: null }
  ]
  for (const schema of harmful) t.throws(() => parsed(schema), /draft 7$/)
})

test('a $ref finds pointers, anchors, ids and references', async t => {
  const text = { type: 'string' }
  const cases: [object, Record<string, unknown>?][] = [
    [{ $ref: '#/definitions/a~1b%20c', definitions: { 'a/b c': text } }],
    [{ $ref: '#/own/0', own: [text] }],
    [{ $ref: '#a', definitions: { a: { $id: '#a', ...text } } }],
    [{ $schema: DRAFT_2020, $ref: '#a', $defs: { a: { $anchor: 'a', ...text } } }],
    [{ $id: 'https://example.com/a/b', allOf: [{ $ref: '/a/c' }], definitions: { c: { $id: 'c', ...text } } }],
    [{ $ref: 'b.json#/definitions/b' }, { 'a.json': text, 'b.json': { definitions: { b: { $ref: 'a.json' } } } }],
    [{ $id: 'https://example.com/a', allOf: [{ $ref: 'https://example.com/b' }] }, { b: text }],
    [{ $ref: 'https://example.com/b' }, { 'https://example.com/b': text }],
    [{ $ref: 'urn:b' }, { other: { $id: 'urn:b', ...text } }]
  ]
  for (const [schema, imports] of cases) {
    const codec = parsed(schema, imports).codec()
    const verdicts = ['"a"', '1'].map(value => refusal(() => codec.encode(value)))
    t.strictSame(verdicts, [null, 'the value: must be string'], JSON.stringify(schema))
  }
})

test('a $ref to something else is refused, and a URL is not fetched', async t => {
  const of = ($ref: string): string | null => refusal(() => parsed({ items: { $ref } }))
  t.match(
    of('https://example.com/a.json#/b'),
    /^\$ref "https:\/\/example.com\/a.json" is a URL, and the registry never/
  )
  t.match(of('a.json'), /is not among the references: .* add a reference with the name "a.json"$/)
  t.equal(of('#/definitions/a'), '$ref "#/definitions/a" names no schema')
  t.equal(of('http://json-schema.org/draft-07/schema#'), null)
  const long = { $id: `https://example.com/${'a'.repeat(200_000)}/`, allOf: Array(1000).fill({ $ref: 'b' }) }
  t.match(
    refusal(() => parsed(long)),
    /takes more than \d+ steps/
  )
})

test('a stored schema is read even if it would be refused as a new one', async t => {
  const stored = parsed({ required: true, items: { $ref: 'https://example.com/a' } }, {}, false)
  t.strictSame(stored.incompatibilities(parsed(stored.text, {}, false), { newIs: 'reader', isLenient: false }), [])
  t.match(
    refusal(() => stored.codec().encode('[1]')),
    /never fetches/
  )
})

test('importsOf lists the documents that are not in the text', async t => {
  const refs = ['a.json#/x', 'a.json', '#', 'inner', DRAFT_4, 'dir/b.json'].map($ref => ({ $ref }))
  const schema = { anyOf: refs, definitions: { inner: { $id: 'inner' } }, const: { $ref: 'data' } }
  t.strictSame(jsonSchema.importsOf(JSON.stringify(schema)), ['a.json', 'dir/b.json'])
})

test('keywords with any values cause no error but a SchemaError', async t => {
  const keywords = `type enum const $ref $id id $anchor $dynamicRef $recursiveRef items prefixItems additionalItems
    contains minContains unevaluatedItems properties patternProperties additionalProperties unevaluatedProperties required
    dependencies propertyNames allOf anyOf oneOf not if then pattern multipleOf minimum exclusiveMinimum maxLength
    uniqueItems default title __proto__ $async nullable`.split(/\s+/)
  const words = fc.constantFrom(
    '#',
    '#/items',
    '#/not',
    'string',
    'object',
    '(',
    'a',
    '%',
    0,
    -1,
    1.5,
    true,
    false,
    null
  )
  const { object } = fc.letrec(tie => ({
    value: fc.oneof({ maxDepth: 4 }, words, tie('object'), fc.array(tie('value'), { maxLength: 3 })),
    object: fc.dictionary(fc.constantFrom(...keywords), tie('value'), { maxKeys: 4 })
  }))
  const drafts = fc.constantFrom(DRAFT_4, DRAFT_6, DRAFT_2019, DRAFT_2020)
  const property = fc.property(object, object, drafts, fc.jsonValue(), (first, second, $schema, value) => {
    const [a, b] = [first, second].map(each => parsed({ ...each, $schema }, {}, false))
    refusal(() => parsed(a!.text))
    refusal(() => a!.incompatibilities(b!, { newIs: 'writer', isLenient: false }))
    refusal(() => a!.codec().encode(JSON.stringify(value)))
    return parsed(a!.text, {}, false).normalized() === a!.normalized()
  })
  await t.resolves(fc.assert(property, { seed: 32, numRuns: byForm({ short: 100, long: 1500 }) }))
})
