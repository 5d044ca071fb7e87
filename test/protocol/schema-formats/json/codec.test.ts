// Checking, encoding and decoding values of a JSON Schema.
import { test } from 'tap'
import { longOnly } from '../../../form.ts'
import { chain, checked, DRAFT_4, DRAFT_2020, parsed, refusal } from './fixture.ts'

const ORDER = {
  title: 'Order',
  type: 'object',
  required: ['id'],
  additionalProperties: false,
  properties: {
    id: { type: 'integer' },
    state: { enum: ['new', 'paid'] },
    lines: { items: { $ref: '#/definitions/line' } },
    note: { anyOf: [{ type: 'null' }, { type: 'string' }] }
  },
  definitions: { line: { properties: { sku: { pattern: '^[A-Z]+$' }, price: { minimum: 0, multipleOf: 0.01 } } } }
}

test('a refusal names the field', async t => {
  const cases: [unknown, string | null][] = [
    [{ id: 1, state: 'new', lines: [{ sku: 'A', price: 0.07 }], note: null }, null],
    [{}, 'Order.id: is required, but missing'],
    [{ id: 1.5 }, 'Order.id: must be integer'],
    [{ id: 1, 'a/b': 1 }, 'Order["a/b"]: is not a property of the schema'],
    [{ id: 1, state: 'old' }, 'Order.state: must be one of "new", "paid"'],
    [{ id: 1, lines: [{}, { price: -1 }] }, 'Order.lines[1].price: must be >= 0'],
    [{ id: 1, lines: [{ price: 0.001 }] }, 'Order.lines[0].price: must be a multiple of 0.01'],
    [{ id: 1, lines: [{ sku: 'a' }] }, 'Order.lines[0].sku: must match the pattern "^[A-Z]+$"'],
    [{ id: 1, note: 1 }, 'Order.note: must be null, or must be string'],
    ['{"id":1,}', 'line 1, column 9: expected a key in double quotes, but found "}"'],
    ['['.repeat(300) + ']'.repeat(300), 'line 1, column 257: nested more than 256 levels deep']
  ]
  const codec = parsed(ORDER).codec()
  for (const [value, expected] of cases)
    t.equal(
      refusal(() => codec.encode(typeof value === 'string' ? value : JSON.stringify(value))),
      expected
    )
  t.equal(
    refusal(() => codec.check(Buffer.of(0x22, 0xff, 0x22))),
    'the payload is not UTF-8'
  )
  t.equal(codec.decode(Buffer.from('{ "id": "unchecked" }')), '{"id":"unchecked"}')
})

test('numbers keep their digits, and are compared exactly', async t => {
  const codec = parsed('{"items":{"type":"integer","maximum":9223372036854775807},"uniqueItems":true}').codec()
  const exact = '[9223372036854775807,9223372036854775806,1.0]'
  t.equal(codec.decode(codec.encode(` ${exact} `)), exact)
  t.equal(
    refusal(() => codec.encode('[9223372036854775808]')),
    '[0]: must be <= 9223372036854775807'
  )
  t.equal(
    refusal(() => codec.encode('[9007199254740993.5]')),
    '[0]: must be integer'
  )
  t.match(
    refusal(() => codec.encode('[-1e400,-10e399]')),
    /\[0\] and \[1\] are equal/
  )
  t.equal(checked('{"const":9007199254740993}', '9007199254740992'), 'the value: must be 9007199254740993')
  t.equal(checked({ multipleOf: 3 }, '1e999999999'), 'the value: must be a multiple of 3')
})

test('each draft has its own meaning', async t => {
  const beside = { $ref: '#/definitions/any', maximum: 1, definitions: { any: {} } }
  t.strictSame([checked(beside, 2), checked({ ...beside, $schema: DRAFT_2020 }, 2)], [null, 'the value: must be <= 1'])
  t.equal(checked({ $schema: DRAFT_4, maximum: 1, exclusiveMaximum: true }, 1), 'the value: must be < 1')
  const extended = {
    $schema: DRAFT_2020,
    $ref: '#/$defs/a',
    unevaluatedProperties: false,
    $defs: { a: { properties: { a: {} } } }
  }
  t.strictSame([checked(extended, { a: 1 }), checked(extended, { b: 1 })], [null, 'b: is not a property of the schema'])
})

test('contains applies to an array that is shorter than prefixItems', async t => {
  const schema = { $schema: DRAFT_2020, prefixItems: [true, { type: 'string' }], contains: { type: 'integer' } }
  const lacksItem = 'the value: must contain at least 1 valid item(s)'
  t.equal(checked(schema, []), lacksItem)
  t.equal(checked(schema, [null]), lacksItem)
  t.match(checked({ ...schema, minContains: 2 }, [1]), /must contain at least 2 /)
  t.match(checked({ ...schema, minContains: 0, maxContains: 0 }, [1]), /no more than 0 /)
  t.equal(checked(schema, [1, 2]), '[1]: must be string')
  t.equal(checked(schema, [1]), null)
  t.equal(checked({ ...schema, minContains: 0 }, []), null)
})

test('unevaluatedItems counts what the branches that a value takes have evaluated', async t => {
  const closed = { $schema: DRAFT_2020, unevaluatedItems: false }
  const anyOf = [{ prefixItems: [{ const: 'a' }] }, { prefixItems: [{ const: 'b' }] }]
  const withContains = { ...closed, anyOf, prefixItems: [{ type: 'string' }], contains: { type: 'integer' } }
  t.equal(checked(withContains, ['a', 1]), null)
  t.equal(checked({ ...withContains, unevaluatedItems: { type: 'boolean' } }, ['a', 1]), null)
  t.equal(checked({ ...closed, anyOf: [{ items: true }, { maxItems: 0 }] }, ['a', 1]), null)

  const mayEvaluateOne = { ...closed, anyOf: [anyOf[0], { minItems: 1 }] }
  t.equal(checked(mayEvaluateOne, ['a']), null)
  t.equal(checked(mayEvaluateOne, ['a', 1]), 'the value: must not have more than 1 items')
  t.equal(checked(mayEvaluateOne, ['c']), 'the value: must not have more than 0 items')
})

test('what was evaluated in one member does not count for the next', async t => {
  const array = { anyOf: [{ prefixItems: [{ const: 'a' }] }, { minItems: 1 }], unevaluatedItems: false }
  t.equal(checked({ $schema: DRAFT_2020, items: array }, [['a'], ['c']]), '[1]: must not have more than 0 items')
  const object = { anyOf: [{ properties: { a: { const: 1 } } }, { minProperties: 1 }], unevaluatedProperties: false }
  t.equal(
    checked({ $schema: DRAFT_2020, items: object }, [{ a: 1 }, { a: 2 }]),
    '[1].a: is not a property of the schema'
  )
})

test('an empty array fails contains after an array that has passed it', async t => {
  const schema = { items: { contains: { type: 'integer' } } }
  t.equal(checked(schema, [[1], []]), '[1]: must contain at least 1 valid item(s)')
})

test('names that JavaScript objects have are ordinary properties', async t => {
  t.equal(checked({ required: ['toString'] }, {}), 'toString: is required, but missing')
  t.equal(checked('{"properties":{"__proto__":{"type":"null"}}}', '{"__proto__":1}'), '__proto__: must be null')
})

test('patterns are matched in linear time, or else within a time limit', async t => {
  t.match(checked({ pattern: '^(a+)+$' }, `"${'a'.repeat(5000)}!"`), /must match the pattern/)
  t.strictSame([checked({ pattern: '(?i)^é' }, '"É"'), checked({ pattern: '(?i)^e' }, '"E"')], [null, null])
  t.match(checked({ pattern: '\\p{L}'.repeat(2000) }, '"a"'), /a pattern of more than 5000 characters$/)
  const password = { pattern: '^(?=.*\\d)(?!.* ).{4,}$' }
  t.strictSame([checked(password, '"abc1"'), checked(password, '"abcd"') !== null], [null, true])
})

test('a pattern that backtracks is stopped, and the codec goes on working', longOnly, async t => {
  const codec = parsed({ pattern: '^(?=(a+)+$)' }).codec()
  t.match(
    refusal(() => codec.encode(`"${'a'.repeat(100)}!"`)),
    /patterns takes more than 1000 ms$/
  )
  t.equal(
    refusal(() => codec.encode('"aa"')),
    null
  )
})

test('large and branching schemas are checked, or end at a limit', async t => {
  t.equal(
    checked(
      { uniqueItems: true },
      Array.from({ length: 30_000 }, (_, id) => ({ id }))
    ),
    null
  )
  t.equal(
    checked(
      chain(60, next => ({ allOf: [next, next] }), { type: 'integer' }),
      1
    ),
    null
  )
  t.match(
    checked(
      chain(60, next => ({ anyOf: [next, next] }), { type: 'integer' }),
      1.5
    ),
    /must be integer/
  )
  const properties = Object.fromEntries(Array.from({ length: 5000 }, (_, index) => [`p${index}`, { type: 'null' }]))
  t.equal(checked({ properties, additionalProperties: false }, { p1: null, p4999: 1 }), 'p4999: must be null')
  t.match(checked({ $ref: '#' }, 1), /follows more than \d+ \$refs inside each other/)
  const numbers = { additionalProperties: { items: { anyOf: [{ type: 'string' }, { type: 'number' }] } } }
  t.equal(checked(numbers, { ['/'.repeat(200_000)]: Array(50_000).fill(1) }), null)
  const many = { allOf: Array(40).fill({ uniqueItems: true }) }
  t.match(checked(many, [Array(100_000).fill('a')]), /takes more than \d+ steps$/)
})

test('a use of unevaluatedProperties that ajv fails on is refused, and is no bug', async t => {
  const schema = {
    $schema: DRAFT_2020,
    anyOf: [{ properties: { b: true }, required: ['b'] }, { required: ['a'] }],
    patternProperties: { '^a': true },
    unevaluatedProperties: false
  }
  t.equal(checked(schema, { a: 1 }), 'values cannot be checked against this use of unevaluatedProperties')
})
