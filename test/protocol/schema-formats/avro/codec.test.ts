// Avro's binary encoding to JSON and back. The library avsc is the second opinion on the bytes.
import avsc from 'avsc'
import * as fc from 'fast-check'
import { test } from 'tap'
import { avro } from '../../../../protocol/schema-formats/avro/avro.ts'
import { byForm } from '../../../form.ts'
import { pairOf, SEED_MAX } from './generate.ts'
import { arrayOf, enumOf, field, mapOf, parsed, record, refusalOf, times } from './schemas.ts'

const numRuns = byForm({ short: 150, long: 1000 })
const encoded = (schema: unknown, json: string): string => parsed(schema).codec().encode(json).toString('hex')
const decoded = (schema: unknown, hex: string): string => parsed(schema).codec().decode(Buffer.from(hex, 'hex'))
const logical = (type: string, logicalType: string, more: object = {}): object => ({ type, logicalType, ...more })
const fixed = (size: number, logicalType?: string, more: object = {}): object => ({
  type: 'fixed',
  name: 'F',
  size,
  logicalType,
  ...more
})
const money = logical('bytes', 'decimal', { precision: 5, scale: 2 })

test('each type has one JSON for its bytes', async t => {
  const cases: [unknown, string, string][] = [
    ['null', 'null', ''],
    ['int', '-2147483648', 'ffffffff0f'],
    ['long', '9223372036854775807', 'feffffffffffffffff01'],
    ['long', '-9007199254740993', '8180808080808020'],
    ['float', '0.1', 'cdcccc3d'],
    ['double', '"-Infinity"', '000000000000f0ff'],
    ['double', '-0.0', '0000000000000080'],
    ['string', '"ž\\n"', '06c5be0a'],
    ['bytes', '"\\u0000ÿ"', '00ff'],
    [arrayOf('bytes'), '["\\u0000ÿ"]', '020400ff00'],
    [arrayOf('null'), '[null,null]', '0400'],
    [['null', enumOf('E', 'AB')], '"B"', '0202'],
    [['float', 'double', 'long'], '9007199254740993', '048280808080808020'],
    [['bytes', 'string'], '"a"', '020261'],
    [
      record('R', field('__proto__', mapOf('int')), field('constructor', 'boolean')),
      '{"__proto__":{"__proto__":1},"constructor":true}',
      '02125f5f70726f746f5f5f020001'
    ],
    [arrayOf(money), '[-1.29,0.05,1.28]', '0604ff7f020504008000'],
    [fixed(9, 'decimal', { precision: 21, scale: 1 }), '-1844674407370955161.7', 'feffffffffffffffff'],
    [logical('int', 'date'), '"1969-12-31"', '01'],
    [logical('int', 'date'), '2147483647', 'feffffff0f'],
    [logical('int', 'time-millis'), '"00:00:01.001"', 'd20f'],
    [logical('int', 'time-millis'), '-1', '01'],
    [logical('long', 'time-micros'), '"00:00:00.000001"', '02'],
    [logical('long', 'timestamp-millis'), '"1969-12-31T23:59:59.999Z"', '01'],
    [logical('long', 'timestamp-nanos'), '"2262-04-11T23:47:16.854775807Z"', 'feffffffffffffffff01'],
    [logical('long', 'local-timestamp-micros'), '"1970-01-01T00:00:00.000001"', '02'],
    [logical('long', 'date'), '1', '02'],
    [fixed(16, 'uuid'), '"00112233-4455-6677-8899-aabbccddeeff"', '00112233445566778899aabbccddeeff'],
    [fixed(12, 'duration'), '{"months":1,"days":2,"milliseconds":4294967295}', '0100000002000000ffffffff']
  ]
  for (const [schema, json, hex] of cases) t.strictSame([decoded(schema, hex), encoded(schema, json)], [json, hex])
})

test('encoding also takes wrapped unions, defaults, numbers for times, and time zones', async t => {
  const union = ['null', 'int', 'long', record('shop.R', field('a', 'int'))]
  t.strictSame(
    ['{"long":1}', '{"shop.R":{"a":1}}', '{"R":{"a":1}}', '{"a":1}', '1e0'].map(json => encoded(union, json)),
    ['0402', '0602', '0602', '0602', '0202']
  )
  const defaults = [field('a', ['null', 'string'], { default: 'x' }), field('b', money, { default: '\u0001' })]
  t.equal(encoded(record('R', ...defaults), '{}'), '0202780201')
  const instants = ['1000', '"1970-01-01T00:00:01Z"', '"1970-01-01 01:30:01.0+01:30"']
  t.strictSame(
    instants.map(json => encoded(logical('long', 'timestamp-millis'), json)),
    ['d00f', 'd00f', 'd00f']
  )
  t.equal(encoded(money, '"1.5"'), '0096')
})

test('a value that does not fit is refused with its field', async t => {
  const item = record('Item', field('count', 'int'), field('tags', mapOf(enumOf('Tag', 'AB')), { default: {} }))
  const order = record('shop.Order', field('items', ['null', arrayOf(item)]))
  const cases: [unknown, string, string][] = [
    [order, '{}', 'Order.items: is missing, and has no default'],
    [
      order,
      '{"items":[{"count":1},{"count":"2"}]}',
      'Order.items[1].count: expected an int (a whole number of 32 bits), but found "2"'
    ],
    [order, '{"items":[{"cont":1}]}', 'Order.items[0].cont: is not a field of record shop.Item, which has count, tags'],
    [
      order,
      '{"items":{"array":[{"count":1,"tags":{"x":"C"}}]}}',
      'Order.items[0].tags["x"]: expected one of A, B, but found "C"'
    ],
    [['int', 'string'], 'true', '(union): expected one of [int, string], but found true'],
    [
      'long',
      '9223372036854775808',
      '(long): expected a long (a whole number of 64 bits), but found 9223372036854775808'
    ],
    ['int', '1.5', '(int): expected an int (a whole number of 32 bits), but found 1.5'],
    ['float', '1e39', '(float): expected a float, but found 1e39'],
    [fixed(2), '"€a"', 'F: expected 2 bytes as a string of the characters \\u0000 to \\u00ff, but found "€a"'],
    [
      money,
      '0.001',
      '(bytes): expected a decimal with at most 3 digits before the point and 2 after it, but found 0.001'
    ],
    [
      money,
      '1e999999999',
      '(bytes): expected a decimal with at most 3 digits before the point and 2 after it, but found 1e999999999'
    ],
    [logical('int', 'date'), '"2026-02-30"', '(int): expected a date such as "2026-01-31", but found "2026-02-30"'],
    [
      logical('long', 'timestamp-millis'),
      '"2026-01-01T00:00:00"',
      '(long): expected a timestamp such as "2026-01-31T12:30:00.000Z", but found "2026-01-01T00:00:00"'
    ],
    [logical('string', 'uuid'), '"1"', '(string): expected a UUID, but found "1"']
  ]
  for (const [schema, json, message] of cases)
    t.equal(
      refusalOf(() => encoded(schema, json)),
      message
    )
})

test('a payload that lies is refused with its field, also by a check', async t => {
  const list = record('Node', field('next', ['null', 'Node']))
  const doubling = times(60, at => at).reduce<unknown>(
    (inner, at) => record(`R${at}`, field('a', inner), field('b', at ? `R${at - 1}` : 'null')),
    'null'
  )
  const cases: [unknown, string, RegExp][] = [
    [
      record('R', field('a', arrayOf('string'))),
      '0402610a6100',
      /^R.a\[1\]: needs 5 bytes, but the payload has only 2 more$/
    ],
    [mapOf('boolean'), '0202610200', /^\(map\)\["a"\]: a boolean is 0 or 1, not 2$/],
    ['int', '0000', /the value ends after 1 of the payload's 2 bytes/],
    ['int', '80', /the payload ends too early/],
    ['int', '8080808010', /2147483648 is too large for an int/],
    ['long', 'ffffffffffffffffff02', /more than 64 bits/],
    ['string', '01', /the negative length -1/],
    ['string', '02ff', /not valid UTF-8/],
    [['null', 'int'], '04', /no branch with the index 2/],
    [enumOf('E', 'A'), '01', /no symbol with the index -1/],
    [arrayOf('int'), '80a8d6b90700', /counts 1000000000 items, but the payload has only 1 more bytes/],
    [arrayOf('int'), '01040200', /does not have the size that it states/],
    [arrayOf('null'), '80a8d6b90700', /more values than the limit/],
    [arrayOf(arrayOf(record('Empty'))), `c801${'a09c0100'.repeat(100)}00`, /more values than the limit/],
    [doubling, '', /more values than the limit/],
    [list, '02'.repeat(100_000), /^Node(\.next){8}\.\(\.\.\.\)(\.next){8}: is nested more than 256 levels deep$/],
    [record('R', field('self', 'R')), '', /nested more than 256 levels deep/]
  ]
  for (const [schema, hex, message] of cases) {
    t.match(
      refusalOf(() => decoded(schema, hex)),
      message
    )
    t.match(
      refusalOf(() => parsed(schema).codec().check(Buffer.from(hex, 'hex'))),
      message
    )
  }
  t.equal(decoded(arrayOf('int'), '010202020400'), '[1,2]', 'blocks with and without a size')
  t.match(
    refusalOf(() => decoded(arrayOf(record('R', field('n'.repeat(10_000), 'null'))), 'a09c0100')),
    /its JSON has more than/
  )
})

test('the work of encoding is limited', async t => {
  const twins = record('A', field('x', ['A', record('B', field('x', ['A', 'B']))]))
  t.match(
    refusalOf(() => encoded(twins, `${'{"x":'.repeat(60)}1${'}'.repeat(60)}`)),
    /takes more than \d+ steps/
  )
  const large = arrayOf(record('R', field('a', 'string', { default: 'x'.repeat(100_000) })))
  t.match(
    refusalOf(() => encoded(large, JSON.stringify(times(10_000, () => ({}))))),
    /takes more than \d+ steps/
  )
})

test('values have the same bytes and the same JSON as with avsc', async t => {
  const schema = record(
    'Tree',
    field('flag', 'boolean'),
    field('count', 'int'),
    field('large', 'long'),
    field('ratio', 'double'),
    field('names', mapOf(['null', 'string', arrayOf('int')])),
    field('letter', enumOf('Letter', 'ABC')),
    field('children', arrayOf('Tree'))
  )
  const { tree } = fc.letrec(tie => ({
    tree: fc.record({
      flag: fc.boolean(),
      count: fc.integer(),
      large: fc.integer({ min: -(2 ** 52), max: 2 ** 52 - 1 }),
      ratio: fc.double({ noNaN: true, noDefaultInfinity: true }).map(each => each + 0),
      names: fc.dictionary(
        fc.stringMatching(/^[a-z]{0,4}$/),
        fc.oneof(fc.constant(null), fc.string({ unit: 'grapheme' }), fc.array(fc.integer()))
      ),
      letter: fc.constantFrom('A', 'B', 'C'),
      children: fc.oneof({ maxDepth: 2 }, fc.constant([]), fc.array(tie('tree'), { maxLength: 2 }))
    })
  }))
  const ours = parsed(schema).codec()
  const theirs = avsc.Type.forSchema(schema as avsc.Schema)
  const property = fc.property(tree, value => {
    const json = JSON.stringify(value)
    const bytes = theirs.toBuffer(value)
    return (
      ours.decode(bytes) === json &&
      ours.encode(json).equals(bytes) &&
      ours.encode(theirs.toString(value)).equals(bytes)
    )
  })
  await t.resolves(fc.assert(property, { numRuns }))
})

test('any long survives each logical type', async t => {
  const names = ['time-micros', 'timestamp-millis', 'timestamp-micros', 'timestamp-nanos', 'local-timestamp-millis']
  const codecs = names.map(name => parsed(logical('long', name)).codec())
  const plain = parsed('long').codec()
  const property = fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.bigInt(0n, 60n), (value, shift) => {
    const bytes = plain.encode(String(value >> shift))
    return (
      plain.decode(bytes) === String(value >> shift) &&
      codecs.every(each => each.encode(each.decode(bytes)).equals(bytes))
    )
  })
  await t.resolves(fc.assert(property, { numRuns }))
})

test('for any bytes, a check agrees with decoding, and the JSON is valid', async t => {
  let values = 0
  const bytes = fc.array(fc.oneof(fc.constantFrom(0, 0, 2, 4), fc.nat(255)), { maxLength: 40, size: 'max' })
  const property = fc.property(fc.nat(SEED_MAX), bytes, (seed, numbers) => {
    const { imports, older: text } = pairOf(seed)
    if (refusalOf(() => avro.parse({ text, imports }, true)) !== null) return true
    const codec = avro.parse({ text, imports }, true).codec()
    const whole = Buffer.from(numbers)
    const length = /ends after (\d+)/.exec(refusalOf(() => codec.check(whole)) ?? '')?.[1]
    const payload = whole.subarray(0, Number(length ?? whole.length))
    const refusal = refusalOf(() => JSON.parse(codec.decode(payload)))
    if (refusal === null) values++
    return (refusal === null) === (refusalOf(() => codec.check(payload)) === null)
  })
  await fc.assert(property, { numRuns })
  t.ok(values > numRuns / 20)
})

test("PostgreSQL's times are timestamps", async t => {
  const schema = logical('long', 'timestamp-millis')
  t.strictSame(encoded(schema, '"2026-12-18 09:00:00.123+01"'), encoded(schema, '"2026-12-18T08:00:00.123Z"'))
})
