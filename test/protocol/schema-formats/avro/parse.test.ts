// Parsing and printing Avro schemas. The suite `avro-java` compares the same code with Avro's Java library.
import * as fc from 'fast-check'
import { test } from 'tap'
import { avro } from '../../../../protocol/schema-formats/avro/avro.ts'
import { byForm } from '../../../form.ts'
import { pairOf, SEED_MAX } from './generate.ts'
import { arrayOf, enumOf, field, parsed, record, refusalOf, times } from './schemas.ts'

const numRuns = byForm({ short: 150, long: 1000 })

test('the text has a fixed order of keys, and keeps docs, defaults, aliases and properties', async t => {
  const schema = `{"aliases":["shop.Old","x.Older"],"z":1,"fields":[
    {"own":{"b":1,"a":2},"aliases":["n"],"order":"DESCENDING","default":"","doc":"d","type":{"type":"string"},"name":"note"},
    {"name":"state","order":"ascending","type":{"default":"A","symbols":["A"],"namespace":"shop","name":"State","type":"enum"}},
    {"name":"next","type":["null","shop.Order"]},
    {"name":"hash","type":{"size":4,"name":"Hash","namespace":"","type":"fixed"}}
  ],"doc":"\\u001f\\/","name":"shop.Order","type":"record"}`
  t.equal(
    parsed(schema).text,
    '{"type":"record","name":"Order","namespace":"shop","doc":"\\u001F/","fields":[' +
      '{"name":"note","type":"string","doc":"d","default":"","order":"descending","aliases":["n"],"own":{"b":1,"a":2}},' +
      '{"name":"state","type":{"type":"enum","name":"State","symbols":["A"],"default":"A"}},' +
      '{"name":"next","type":["null","Order"]},' +
      '{"name":"hash","type":{"type":"fixed","name":"Hash","namespace":"","size":4}}],"z":1,"aliases":["Old","x.Older"]}'
  )
})

test('a byte order mark, line ends and comments do not change the text', async t => {
  t.equal(
    parsed('\uFEFF// a list\r\n{ "type": "array", /* of */\r\n "items": "int" } // end').text,
    '{"type":"array","items":"int"}'
  )
})

test('whole numbers keep their digits, and other numbers are printed as in Java', async t => {
  const numbers = '[9223372036854775807,123456789012345678901234567890,1.50,1e7,0.00099,5e-324,-0.0,2E0,1e999]'
  t.equal(
    parsed(`{"type":"long","n":${numbers}}`).text,
    '{"type":"long","n":[9223372036854775807,123456789012345678901234567890,1.5,1.0E7,9.9E-4,4.9E-324,-0.0,2.0,1e999]}'
  )
})

test('normalising sorts properties, aliases and keys, but not fields, symbols or branches', async t => {
  const amount = { type: 'bytes', b: 1, scale: 2, precision: 4, logicalType: 'decimal', a: { y: 1, x: 2 } }
  const fields = [
    field('z', amount, { aliases: ['q', 'p'] }),
    field('a', ['double', enumOf('E', 'BA')], { default: 1 })
  ]
  t.equal(
    parsed({ ...record('R', ...fields), doc: '', aliases: ['Y', 'X'] }).normalized(),
    '{"type":"record","name":"R","fields":[{"name":"z","type":' +
      '{"type":"bytes","logicalType":"decimal","precision":4,"scale":2,"a":{"x":2,"y":1},"b":1},"aliases":["p","q"]},' +
      '{"name":"a","type":["double",{"type":"enum","name":"E","symbols":["B","A"]}],"default":1.0}],"aliases":["X","Y"]}'
  )
})

test('a referenced type is printed by name, and format=resolved defines it', async t => {
  const imports = [enumOf('geo.Country', 'A'), record('geo.Address', field('country', 'Country'))]
  const order = record('Order', field('to', 'geo.Address'), field('from', 'geo.Address'))
  const schema = parsed(order, imports)
  t.equal(schema.text, JSON.stringify(order))
  t.equal(
    schema.formatted('resolved'),
    '{"type":"record","name":"Order","fields":[{"name":"to","type":{"type":"record","name":"Address","namespace":"geo",' +
      '"fields":[{"name":"country","type":{"type":"enum","name":"Country","symbols":["A"]}}]}},{"name":"from","type":"geo.Address"}]}'
  )
  t.equal(schema.formatted('serialized'), null)
  t.strictSame(avro.importsOf(JSON.stringify(record('a.R', field('x', 'B'), field('y', ['R', 'c.D', 'a.B'])))), [
    'a.B',
    'c.D'
  ])
  t.strictSame(parsed(['null', 'geo.Address', order], imports).recordNames, ['geo.Address', 'Order'])
  t.equal(
    refusalOf(() => parsed('int', ['{'])),
    'in the reference "import0": line 1, column 2: expected a key in double quotes, but the text ends'
  )
})

test('a type from inside a referenced one is normalised to a text that stays as it is', async t => {
  const imports = [record('Outer', field('a', { ...enumOf('Inner', 'A'), z: 1, y: 2 }))]
  const normalized = parsed('Inner', imports).normalized()
  t.equal(parsed(normalized, imports).text, normalized)
})

test('a name may be used before its definition, and a definition may be repeated unchanged', async t => {
  const expected = JSON.stringify(record('R', field('a', enumOf('E', 'A')), field('b', 'E')))
  t.equal(parsed(record('R', field('a', 'E'), field('b', enumOf('E', 'A')))).text, expected)
  t.equal(parsed(record('R', field('a', enumOf('E', 'A')), field('b', enumOf('E', 'A', { doc: 'x' })))).text, expected)
  t.equal(parsed(record('R', field('a', enumOf('E', 'A')), field('b', { type: 'E' }))).text, expected)
})

test('a malformed schema is refused with the place of its fault', async t => {
  const cases: [unknown, string][] = [
    [5, 'a type is a name, an object or an array, not 5'],
    [{}, '"type" is missing'],
    [{ type: 'record', name: 'R' }, 'R: "fields" is missing'],
    [record('R', 'a'), 'R: a field is an object with "name" and "type", not "a"'],
    [record('R', field('a', 'int'), field('a', 'int')), 'R: the field "a" occurs twice'],
    [
      record('R', field('a', 'strin')),
      'R.a: the type "strin" is not defined: correct the name, define it, or add a reference to it'
    ],
    [record('R', field('a', ['int', { type: 'int' }])), 'R.a: the union has "int" twice'],
    [record('R', field('a', [['int']])), 'R.a: a union cannot be a branch of a union'],
    [record('R', field('a', 'int', { order: 'up' })), 'R.a: "order" must be ascending, descending or ignore'],
    [record('R', field('a', record('R'))), 'R.a: "R" is defined twice: use only its name the second time'],
    [
      record('R', field('a', enumOf('E', 'A')), field('b', enumOf('E', 'B'))),
      'R.b: "E" is defined twice: use only its name the second time'
    ],
    [record('int'), 'int: a type cannot be named "int"'],
    [enumOf('E', 'AA'), 'E: the symbol "A" occurs twice'],
    [enumOf('E', 'A', { default: 'B' }), 'E: the default "B" is not one of the symbols'],
    [{ type: 'fixed', name: 'F', size: 1.5 }, 'F: "size" must be a number of bytes, not 1.5']
  ]
  for (const [schema, message] of cases)
    t.equal(
      refusalOf(() => parsed(schema, [], false)),
      message
    )
})

test('only a new schema needs valid names and defaults', async t => {
  const withDefault = (type: unknown, value: unknown): object => record('R', field('a', type, { default: value }))
  const cases: [unknown, RegExp][] = [
    [record('my-shop.R'), /^R: "my-shop.R" is not a valid name/],
    [record('R', field('1st', 'int')), /^R: "1st" is not a valid name/],
    [enumOf('E', 'é'), /^E: "é" is not a valid name/],
    [withDefault('string', null), /^R.a: the default \(null\) does not fit the type string: to allow null, make/],
    [withDefault('int', 2 ** 31), /the default \(2147483648\) does not fit the type int$/],
    [withDefault(arrayOf('int'), [1, '2']), /does not fit the type array of int$/],
    [withDefault(record('S', field('b', 'int')), {}), /does not fit the type record S$/],
    [withDefault('R', {}), /does not fit the type record R$/]
  ]
  for (const [schema, message] of cases) {
    t.match(
      refusalOf(() => parsed(schema)),
      message
    )
    t.equal(
      refusalOf(() => parsed(schema, [], false)),
      null
    )
  }
  for (const schema of [withDefault(['null', 'string'], 'second'), withDefault('double', 'NaN')])
    t.equal(parsed(schema).text, JSON.stringify(schema))
})

test('schemas that multiply their size or depth are refused', async t => {
  const chain = times(2000, at => record(`R${at}`, field('next', at < 1999 ? `R${at + 1}` : 'int')))
  t.match(
    refusalOf(() => parsed(chain)),
    /nested more than 256 levels deep/
  )
  t.match(
    refusalOf(() => parsed('['.repeat(100_000))),
    /nested more than 256 levels deep/
  )
  t.match(
    refusalOf(() => parsed(record(`${'n'.repeat(500)}.R`))),
    /has more than 500 characters/
  )
  // Both branches fit down to the innermost value, so that each level doubles the work.
  const twins = record('A', field('x', ['A', record('B', field('x', ['A', 'B']))]))
  const deep = times(60, () => 0).reduce<unknown>(x => ({ x }), 1)
  t.match(
    refusalOf(() => parsed(record('R', field('a', twins, { default: deep })))),
    /takes more than 3000000 steps/
  )
})

test('printing and normalising a printed schema changes nothing', async t => {
  let valid = 0
  await fc.assert(
    fc.property(fc.nat(SEED_MAX), seed => {
      const { imports, newer } = pairOf(seed)
      const parse = (text: string) => avro.parse({ text, imports }, true)
      if (refusalOf(() => parse(newer)) !== null) return true
      valid++
      const schema = parse(newer)
      const again = parse(schema.text)
      const normalized = parse(schema.normalized())
      return (
        again.text === schema.text &&
        [again.normalized(), normalized.text, normalized.normalized()].every(each => each === schema.normalized()) &&
        normalized.incompatibilities(schema, { newIs: 'reader', isLenient: false }).length ===
          schema.incompatibilities(schema, { newIs: 'reader', isLenient: false }).length
      )
    }),
    { numRuns }
  )
  t.ok(valid > numRuns / 2)
})

test('a damaged schema is accepted or refused in one line', async t => {
  let refused = 0
  await fc.assert(
    fc.property(
      fc.nat(SEED_MAX),
      fc.nat(),
      fc.oneof(fc.json(), fc.string()),
      fc.boolean(),
      (seed, place, other, isNew) => {
        const { imports, older } = pairOf(seed)
        const tokens = older.split(/("(?:[^"\\]|\\.)*")/)
        const text = tokens.with(place % tokens.length, other).join('')
        const refusal = refusalOf(() => avro.parse({ text, imports }, isNew).normalized())
        if (refusal !== null) refused++
        return !refusal?.includes('\n')
      }
    ),
    { numRuns }
  )
  t.ok(refused > 0)
})
