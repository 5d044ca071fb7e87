// Records of Protobuf schemas as JSON, and back.
import { test } from 'tap'
import { IMPORTS, parse, proto3, refusal, SAMPLES } from './samples.ts'

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')
const FILES = ['any', 'duration', 'field_mask', 'struct', 'timestamp', 'wrappers'].map(
  each => `google/protobuf/${each}`
)
const IMPORT_ALL = [...FILES, 'confluent/type/decimal'].map(each => `import "${each}.proto";`).join('')
const codecOf = (fields: string) =>
  parse(proto3(`package google.protobuf.test; ${IMPORT_ALL} message M { ${fields} }`)).codec()

test('message indexes choose the message, from the payload or from a header', async t => {
  const codec = parse(
    proto3(`package p; enum E { Z = 0; } message A { int32 a = 1; }
      message B { int32 b = 1; message C { int32 c = 1; message D { message F { int32 f = 1; } } } }`)
  ).codec()
  const cases = [
    [undefined, '00', '{"a":1}'],
    ['p.B', '02 02', '{"b":1}'],
    ['B.C', '04 02 00', '{"c":1}'],
    ['F', '08 02 00 00 00', '{"f":1}']
  ] as const
  for (const [name, indexes, json] of cases) {
    t.strictSame(codec.encode(json, name), hex(`${indexes} 0801`))
    t.equal(codec.decode(hex(`${indexes} 0801`)), json)
    t.equal(codec.decode(hex('0801'), hex(indexes)), json)
    t.strictSame(codec.encode(json, codec.messageOf?.(hex('0801'), hex(indexes))), hex(`${indexes} 0801`))
  }
  t.equal(codec.decode(hex('0801')), '{"a":1}', 'without indexes')
  t.equal(codec.decode(hex('')), '{"a":0}')
  t.equal(
    refusal(() => codec.check(hex('02 04'))),
    'the schema has no message with the indexes [2]'
  )
  t.equal(
    refusal(() => codec.check(hex('01'))),
    'the message indexes are malformed'
  )
  t.match(
    refusal(() => codec.encode('{}', 'X')),
    'choose from p.A, p.B, p.B.C, p.B.C.D, p.B.C.D.F'
  )
  const withMap = codecOf('map<bool, bool> m = 1; message N { int32 n = 1; }')
  for (const indexes of ['04 00 00', '04 00 02']) t.equal(withMap.decode(hex(`${indexes} 0801`)), '{"n":1}')
})

test('a nested message beside maps is found however its writer has counted', async t => {
  const codec = codecOf(`map<bool, bool> m = 1; map<bool, bool> n = 2;
    message A { int32 a = 1; } message B { int32 b = 2; } message C { string c = 1; } message D { int32 d = 2; }`)
  const decoded = (index: number, bytes: string): string => codec.decode(hex(bytes), Buffer.of(4, 0, 2 * index))
  for (const mapsBefore of [0, 1, 2]) {
    t.equal(decoded(mapsBefore, '0801'), '{"a":1}')
    t.equal(decoded(mapsBefore + 2, '0a0178'), '{"c":"x"}')
    t.equal(decoded(mapsBefore + 3, '1001'), '{"d":1}', "if two fit, Java's count decides")
  }
  t.equal(decoded(2, '1001'), '{"b":1}')
  t.strictSame(codec.encode('{"b":1}', 'B'), hex('04 00 02 1001'))
})

test('values come back as they were written', async t => {
  const cases = {
    int64: ['-9223372036854775808', '9007199254740993'],
    fixed64: ['18446744073709551615'],
    float: ['0.1', '-0', '"NaN"', '"-Infinity"'],
    bytes: ['"AP8="'],
    'map<sint64, bool>': ['{"-9007199254740993":false}'],
    'map<string, string>': ['{"__proto__":"é"}'],
    Timestamp: ['"2026-01-31T12:00:00.000000001Z"', '{"seconds":999999999999,"nanos":0}'],
    Duration: ['"-1.500s"'],
    FieldMask: ['"a.b_c,d"'],
    UInt64Value: ['18446744073709551615', '0'],
    Struct: ['{"a":[1.5,null,{"b":true},"c",[]]}'],
    Value: ['null'],
    Any: [
      '{"@type":"x/google.protobuf.test.M","my_field":{"@type":"x/google.protobuf.Duration","value":"1s"}}',
      '{"type_url":"x/Unknown","value":"CAE="}'
    ],
    '.confluent.type.Decimal': ['-0.050', '123456789012345678901234567890.12', '128', '5e3']
  }
  for (const [type, values] of Object.entries(cases)) {
    const codec = codecOf(`${type} my_field = 1;`)
    for (const json of values.map(each => `{"my_field":${each}}`)) t.equal(codec.decode(codec.encode(json)), json)
  }
  t.strictSame(codecOf('.confluent.type.Decimal d = 1;').encode('{"d":"-1.29"}'), hex('00 0a08 0a02ff7f 1003 1802'))
})

test("Protobuf's own JSON is accepted, and only fields that cannot be absent are printed as zero", async t => {
  const codec = codecOf('int64 a_b = 1; optional bool c = 2; E e = 3; repeated bool r = 4; enum E { Z = 0; Y = 1; }')
  t.strictSame(codec.encode('{"aB":"1e2","c":false,"e":"Z","r":null}'), hex('00 0864 1000'))
  t.equal(codec.decode(hex('00 1807')), '{"a_b":0,"e":7,"r":[]}')
})

test('a reader merges repeated messages, keeps the last member of a oneof, and skips unknown fields', async t => {
  const codec = codecOf('M m = 1; oneof o { int32 a = 2; int32 b = 3; } repeated int32 r = 4;')
  t.equal(codec.decode(hex('00 0a022001 1001 0a0422020203 1802 2a0100 33080134')), '{"m":{"r":[1,2,3]},"r":[],"b":2}')
})

test('groups, extensions, required fields and the features of editions', async t => {
  const codec = parse(SAMPLES.legacy).codec()
  const json = '{"id":0,"packed":[1],"part":[{"name":"n"}],"[notes]":["x"]}'
  t.strictSame(codec.encode(json), hex('00 0800 4b0a016e4c 620401000000 a2060178'))
  t.equal(codec.decode(codec.encode(json)), json)
  t.equal(
    refusal(() => codec.check(hex('00 0800 4b4c'))),
    'Legacy.part.name: it is required, but absent'
  )
  t.equal(
    refusal(() => codec.encode('{}')),
    'Legacy.id: it is required, but absent'
  )
  const edition = parse(`edition = "2023"; option features.message_encoding = DELIMITED;
    message M { int32 a = 1; M m = 2; repeated int32 r = 3 [features.repeated_field_encoding = EXPANDED]; }`).codec()
  t.strictSame(edition.encode('{"a":0,"m":{},"r":[1,2]}'), hex('00 0800 1314 18011802'))
})

test('JSON that does not fit is refused with its field', async t => {
  const codec = parse(SAMPLES.orders, IMPORTS).codec()
  const cases = {
    '[]': 'Order: expected an object, but found an array',
    '{"lines":[{},{"count":-1}]}': 'Order.lines[1].count: expected a uint32, but found -1',
    '{"id":9223372036854775808}': 'Order.id: expected an int64, but found 9223372036854775808',
    '{"id":1.5}': 'Order.id: expected an int64, but found 1.5',
    '{"id":1,"order_id":1}': 'Order.order_id: it is also given as id',
    '{"lines_by_sku":{"a":{"sku":1}}}': 'Order.lines_by_sku.a.sku: expected a string, but found 1',
    '{"cash":{"euros":1}}': 'Order.cash.euros: Money has no such field; it has currency, cents',
    '{"card":"","cash":{}}': 'Order.cash: card is set too, and both are in the oneof payment',
    '{"state":"OLD"}': 'Order.state: expected one of NEW, PAID, SETTLED, LOST, but found "OLD"',
    '{"placed_at":"2026-02-30T00:00:00Z"}':
      'Order.placed_at: expected a time such as "2026-01-31T12:00:00Z", but found "2026-02-30T00:00:00Z"'
  }
  for (const [json, message] of Object.entries(cases))
    t.equal(
      refusal(() => codec.encode(json)),
      message
    )
})

test('bytes that do not fit are refused with their field', async t => {
  const codec = codecOf('M m = 1; string s = 2; repeated fixed32 r = 3; int32 n = 4;')
  const cases = {
    '0a03 1205 61 61616161': 'M.m.s: its length is 5, but only 1 bytes follow',
    '12 8180808010 61': 'M.s: its length is 4294967297, but only 1 bytes follow',
    '0a02 2080 01': 'M.m.n: the bytes end too early',
    '1a03 000000 2001': 'M.r: the bytes end too early',
    '1201 ff': 'M.s: the string is not UTF-8',
    '2200': 'M.n: expected a varint, but found bytes with a length',
    '4a7f': 'M.(field 9): its length is 127, but only 0 bytes follow',
    '4c': 'M: a group with the number 9 ends, but none has begun'
  }
  for (const [bytes, message] of Object.entries(cases)) {
    t.equal(
      refusal(() => codec.check(hex(`00 ${bytes}`))),
      message
    )
    t.equal(
      refusal(() => codec.decode(hex(`00 ${bytes}`))),
      message
    )
  }
  t.match(
    refusal(() => codec.check(hex(`00 ${'4b'.repeat(50_000)}`))),
    /^M\.\(field 9\): .*depth/
  )
})

test('depth and size have limits', async t => {
  const groups = parse('edition = "2023"; message M { M m = 1 [features.message_encoding = DELIMITED]; }').codec()
  const nested = (depth: number): Buffer => hex(`00 ${'0b'.repeat(depth)}${'0c'.repeat(depth)}`)
  t.strictSame(groups.encode(groups.decode(nested(99))), nested(99))
  t.match(
    refusal(() => groups.check(nested(100))),
    'messages are nested more than 100 levels deep'
  )
  t.match(
    refusal(() => groups.encode(`${'{"m":'.repeat(100)}{}${'}'.repeat(100)}`)),
    'nested more than 100 levels'
  )
  const wide = codecOf(
    `repeated M m = 1; ${Array.from({ length: 100 }, (_, at) => `bool ${'f'.repeat(400)}${at} = ${at + 2};`).join('')}`
  )
  t.match(
    refusal(() => wide.decode(hex(`00 ${'0a00'.repeat(1000)}`))),
    'as JSON, the record has more than'
  )
})

test("PostgreSQL's times are timestamps", async t => {
  const codec = codecOf('Timestamp at = 1;')
  t.equal(codec.decode(codec.encode('{"at":"2026-12-18 09:00:00.123+01"}')), '{"at":"2026-12-18T08:00:00.123Z"}')
})
