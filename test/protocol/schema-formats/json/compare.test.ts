// Which changes of a JSON Schema a reader can follow, and what a refusal says.
import { test } from 'tap'
import { chain, DRAFT_4, DRAFT_2020, parsed, reasons, refusal } from './fixture.ts'

const text = { type: 'string' }
const count = { type: 'integer' }
const amount = { type: 'number' }
const open = (properties: object, more: object = {}): object => ({ type: 'object', properties, ...more })
const closed = (properties: object, more: object = {}): object =>
  open(properties, { additionalProperties: false, ...more })
const event = (kind: string): object => open({ kind: { const: kind } }, { required: ['kind'] })
const latest = (schema: object): object => ({ $schema: DRAFT_2020, ...schema })
const kinds = (writer: unknown, reader: unknown, isLenient = false): string =>
  reasons(writer, reader, isLenient)
    .map(each => each.kind)
    .join(' ')

/** A schema, one that allows more, and the kinds when the second is the writer. */
const WIDENINGS: [unknown, unknown, string][] = [
  [count, amount, 'TYPE_NARROWED'],
  [false, text, 'TYPE_CHANGED'],
  [open({}), { properties: {} }, 'TYPE_CHANGED'],
  [{ maxLength: 4 }, {}, 'MAX_LENGTH_ADDED'],
  [{ minItems: 4 }, { minItems: 3 }, 'MIN_ITEMS_INCREASED'],
  ['{"maximum":9223372036854775806}', '{"maximum":9223372036854775807}', 'MAXIMUM_DECREASED'],
  [{ $schema: DRAFT_4, minimum: 3, exclusiveMinimum: true }, { minimum: 3 }, 'EXCLUSIVE_MINIMUM_ADDED'],
  [{ multipleOf: 0.07 }, { multipleOf: 0.01 }, 'MULTIPLE_OF_EXPANDED'],
  [{ pattern: '^x' }, {}, 'PATTERN_ADDED'],
  [{ uniqueItems: true }, { uniqueItems: false }, 'UNIQUE_ITEMS_ADDED'],
  ['{"const":{"a":1.0,"b":2}}', { enum: [{ b: 2, a: 1 }, 'x'] }, 'ENUM_ARRAY_NARROWED'],
  [{ not: { maxLength: 9 } }, { not: { maxLength: 2 } }, 'NOT_TYPE_EXTENDED'],
  [{ dependencies: { card: ['cvc', 'name'] } }, { dependencies: { card: ['cvc'] } }, 'DEPENDENCY_ARRAY_EXTENDED'],
  [{ dependencies: { card: { minProperties: 2 } } }, {}, 'DEPENDENCY_SCHEMA_ADDED'],
  [closed({}), open({}), 'ADDITIONAL_PROPERTIES_REMOVED'],
  [{ additionalProperties: text }, {}, 'ADDITIONAL_PROPERTIES_NARROWED'],
  [open({ note: text }), open({}), 'OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL'],
  [open({ id: text }, { required: ['id'] }), open({}), 'REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL'],
  [open({ id: text }, { required: ['id'] }), open({ id: text }), 'REQUIRED_ATTRIBUTE_ADDED'],
  [closed({}), closed({ note: text }), 'PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL'],
  [
    latest({ unevaluatedProperties: false }),
    closed({ note: text }, { type: undefined }),
    'PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL'
  ],
  [
    closed({ n1: count }, { patternProperties: { '^n\\d': amount } }),
    closed({}, { patternProperties: { '^n\\d': amount } }),
    'PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL TYPE_NARROWED'
  ],
  [{ propertyNames: { maxLength: 2 } }, {}, 'MAX_LENGTH_ADDED'],
  [{ items: count }, {}, 'SCHEMA_ADDED'],
  [{ items: [count, text] }, latest({ prefixItems: [count] }), 'ITEM_ADDED_TO_OPEN_CONTENT_MODEL'],
  [
    { items: [count], additionalItems: false },
    latest({ prefixItems: [count, text], items: false }),
    'ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL'
  ],
  [latest({ contains: text, maxContains: 2 }), latest({ contains: text, maxContains: 3 }), 'MAX_CONTAINS_DECREASED'],
  [text, { type: ['null', 'string'] }, 'TYPE_CHANGED'],
  [{ type: ['null', 'string'] }, { anyOf: [count, text, { type: 'null' }] }, 'SUM_TYPE_NARROWED'],
  [{ oneOf: [text, count] }, { anyOf: [count, text] }, 'COMBINED_TYPE_CHANGED'],
  [{ oneOf: [event('a'), event('b')] }, { oneOf: [event('c'), event('b'), event('a')] }, 'SUM_TYPE_NARROWED'],
  [{ allOf: [{ minimum: 1 }, count] }, count, 'PRODUCT_TYPE_EXTENDED MINIMUM_ADDED'],
  [
    JSON.parse('{"if":{"minimum":0},"then":{"maximum":5}}'),
    JSON.parse('{"if":{"minimum":0},"then":{"maximum":6}}'),
    'MAXIMUM_DECREASED'
  ]
]

test('a reader may allow more than the writer, and not less', async t => {
  for (const [narrow, wide, expected] of WIDENINGS)
    t.strictSame([kinds(narrow, wide), kinds(narrow, narrow), kinds(wide, narrow)], ['', '', expected], expected)
})

test('annotations may change, and a default lets a property become required', async t => {
  t.equal(kinds({ ...text, title: 'a', default: 'a' }, { ...text, $id: 'b', description: 'b', format: 'email' }), '')
  t.equal(kinds(closed({}), closed({ id: { ...text, default: '' } }, { required: ['id'] })), '')
  t.equal(
    kinds(closed({}), closed({ id: text }, { required: ['id'] })),
    'REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL'
  )
})

test('LENIENT allows adding, removing and closing, but no other type and no new required property', async t => {
  t.equal(kinds(open({ a: text }), closed({ b: text }), true), '')
  t.equal(kinds(open({}), open({ b: { ...text, default: '' } }, { required: ['b'] }), true), '')
  t.equal(
    kinds(open({}), open({ b: text }, { required: ['b'] }), true),
    'REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL'
  )
  t.equal(kinds(open({ a: text }), open({ a: count }), true), 'TYPE_CHANGED')
})

test('each branch needs a partner of its own, and the branches of oneOf must not begin to overlap', async t => {
  const upTo = (maxLength: number): object => ({ ...text, maxLength })
  t.equal(kinds({ anyOf: [upTo(1), upTo(5)] }, { anyOf: [upTo(9), upTo(2)] }), '')
  t.match(kinds({ anyOf: [upTo(3), upTo(5)] }, { anyOf: [upTo(9), upTo(2)] }), /^COMBINED_TYPE_SUBSCHEMAS_CHANGED/)
  t.equal(kinds(count, { oneOf: [count, amount] }), 'ONE_OF_BRANCHES_OVERLAP')
  t.equal(kinds(count, { oneOf: [count, amount] }, true), '')
  const event = (name: string, more: object): object => ({ type: 'object', properties: { [name]: text }, ...more })
  const added = (more: (name: string) => object): string => {
    const events = ['paid', 'sent', 'lost'].map(name => event(name, more(name)))
    return kinds({ oneOf: events.slice(0, 2) }, { oneOf: events })
  }
  t.strictSame(
    [added(name => ({ required: [name] })), added(() => ({ additionalProperties: false })), added(() => ({}))],
    ['', '', ''],
    'a further type of event'
  )
})

test('a oneOf may grow wherever the keywords are that keep its branches apart', async t => {
  const envelope = { type: 'object', properties: { type: text }, required: ['type'] }
  const tagged = (name: string): object => ({ properties: { type: { const: name } } })
  const oneOf =
    (branch: (name: string) => object, beside = {}) =>
    (names: string[]) => ({ ...beside, oneOf: names.map(branch) })
  const grown = (of: (names: string[]) => object): string => kinds(of(['a', 'b']), of(['a', 'b', 'c']))
  const safe = [
    oneOf(name => ({ allOf: [{ $ref: '#/definitions/envelope' }, tagged(name)] }), { definitions: { envelope } }),
    oneOf(tagged, envelope),
    (names: string[]) => ({ allOf: [envelope, oneOf(tagged)(names)] }),
    oneOf(name => ({ ...tagged(name), required: ['type'] })),
    oneOf(name => ({ properties: { head: tagged(name) } }), { properties: { head: envelope }, required: ['head'] }),
    oneOf(name => ({ type: 'object', properties: { type: { const: name, default: name } } })),
    oneOf(name => ({ pattern: `^${name}-` }), text),
    oneOf(name => ({ items: [{ const: name }] }), { type: 'array', minItems: 1 }),
    oneOf(name => (name === 'c' ? { properties: { type: { not: { enum: ['a', 'b'] } } } } : tagged(name)), envelope)
  ]
  for (const of of safe) t.equal(grown(of), '', JSON.stringify(of(['c'])))
  const unsafe = [
    oneOf(name => tagged(name === 'c' ? 'a' : name), envelope),
    oneOf(name => ({ allOf: [envelope, name === 'c' ? {} : tagged(name)] })),
    oneOf(name => ({ pattern: name }), text)
  ]
  for (const of of unsafe) t.equal(grown(of), 'ONE_OF_BRANCHES_OVERLAP', JSON.stringify(of(['c'])))
  const closed = (more: object): object =>
    oneOf(name => ({ properties: { [name]: text, ...more }, required: [name], additionalProperties: false }), {
      type: 'object'
    })(['a', 'b'])
  t.equal(kinds(closed({}), closed({ note: text })), '', 'an optional property in closed branches')
})

test('a oneOf of open objects may grow unless a record that was valid then fits two branches', async t => {
  const event = (properties: object, more = {}): object => ({ type: 'object', properties, ...more })
  const grown = (...all: object[]): string => kinds({ oneOf: all.slice(0, -1) }, { oneOf: all })
  const tagged = (name: string): object => event({ id: text, type: { const: name } })
  t.equal(grown(tagged('a'), tagged('b'), tagged('c')), '', 'a record without the tag was not valid')
  t.equal(grown(...['a', 'b', 'c'].map(name => event({ id: text, [name]: count }, { required: ['id'] }))), '')
  const unsafe = [
    [event({ a: text }), event({ b: text })],
    [tagged('a'), tagged('b'), event({ c: text })],
    [event({ id: text }), event({ id: count }), event({ c: text })],
    [event({ a: text }), event({ b: text }, { required: ['b'] }), event({ c: text })],
    [event({ a: text }), event({ b: text }, { additionalProperties: false }), event({ c: text })]
  ]
  for (const all of unsafe) t.equal(grown(...all), 'ONE_OF_BRANCHES_OVERLAP', JSON.stringify(all))
})

test("a refusal that Confluent's registry does not make names the way out", async t => {
  for (const reader of [
    { if: text, else: count },
    { propertyNames: { maxLength: 3 } },
    { patternProperties: { a: text } }
  ])
    t.match(reasons({}, reader)[0]?.cure, 'the level NONE accepts')
})

test('a pattern that RE2 cannot express is not run, and may or may not cover a property', async t => {
  const name = `${'a'.repeat(50)}!`
  const patternProperties = { '^(?=(a+)+$)': count }
  const schema = closed({ [name]: text }, { patternProperties })
  t.equal(kinds(schema, schema), '')
  t.match(kinds(closed({ [name]: count }), closed({}, { patternProperties })), /TYPE_CHANGED|_REMOVED_/)
})

test('a refusal names the field, the change and the cure, for a new reader and for a new writer', async t => {
  const order = (maxLength: number): object =>
    open(
      { lines: { items: { $ref: '#/definitions/line' } } },
      { title: 'Order', definitions: { line: open({ 'sku id': { maxLength } }) } }
    )
  const common = { kind: 'MAX_LENGTH_DECREASED', path: 'Order.lines[]["sku id"]' }
  t.strictSame(reasons(order(9), order(5)), [
    { ...common, change: 'changed maxLength from 9 to 5', cure: 'go back to 9, or allow more' }
  ])
  t.strictSame(parsed(order(5)).incompatibilities(parsed(order(9)), { newIs: 'writer', isLenient: false }), [
    { ...common, change: 'changed maxLength from 5 to 9', cure: 'go back to 5, or allow less' }
  ])
})

test('references and recursion are followed', async t => {
  const using = (money: object) => parsed(open({ price: { $ref: 'money' } }), { money })
  t.equal(using(count).incompatibilities(using(amount), { newIs: 'reader', isLenient: false })[0]?.path, 'price')
  const tree = (value: object): object => open({ children: { items: { $ref: '#' } }, value })
  t.strictSame([kinds(tree(count), tree(amount)), kinds(tree(amount), tree(count))], ['', 'TYPE_NARROWED'])
})

test('a verdict that rested on a wrong assumption about a recursion is not kept', async t => {
  const node = (value: object): object => open({ next: { $ref: '#/definitions/link' }, value })
  const link = open({ node: { $ref: '#/definitions/node' } })
  const root = (first: object, value: object): object =>
    open({ first, second: { $ref: '#/definitions/link' } }, { definitions: { node: node(value), link } })
  const ref = { $ref: '#/definitions/node' }
  const paths = reasons(root(ref, text), root({ anyOf: [ref, open({})] }, count)).map(each => each.path)
  t.strictSame(paths, ['second.node.value'])
})

test('nested unions take no exponential time, and other work ends at a limit', async t => {
  const nested = (last: object): object =>
    chain(60, next => ({ anyOf: [{ items: next }, { items: next, minItems: 1 }] }), last)
  t.equal(kinds(nested(count), nested(amount)), '')
  t.match(kinds(nested(amount), nested(count)), /^COMBINED_TYPE_SUBSCHEMAS_CHANGED/)
  const deep = chain(2000, next => ({ anyOf: [open({ next }), text] }), text)
  t.match(
    refusal(() => kinds(deep, deep)),
    /nested more than \d+ levels deep/
  )
  const wide = (from: number): object => ({
    anyOf: Array.from({ length: 2000 }, (_, index) => ({ const: from + index }))
  })
  t.equal(kinds(wide(0), wide(0)), '')
  t.match(
    refusal(() => kinds(wide(0), wide(5000))),
    /^comparing the schemas takes more than \d+ steps$/
  )
})
