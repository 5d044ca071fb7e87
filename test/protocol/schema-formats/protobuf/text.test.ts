// The stored text of Protobuf schemas, their normal form and descriptors, and what is refused.
import { create, fromBinary, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { test } from 'tap'
import { BUILT_IN } from '../../../../protocol/schema-formats/protobuf/built-in.ts'
import { protobuf } from '../../../../protocol/schema-formats/protobuf/protobuf.ts'
import { IMPORTS, parse, proto2, proto3, refusal, SAMPLES } from './samples.ts'

const lines = (...all: string[]): string => `${all.join('\n')}\n`
const serialized = (text: string): string => parse(text, IMPORTS).formatted('serialized') as string
const descriptorOf = (text: string) => fromBinary(FileDescriptorProtoSchema, Buffer.from(serialized(text), 'base64'))
const encoded = (file: object): string =>
  Buffer.from(toBinary(FileDescriptorProtoSchema, create(FileDescriptorProtoSchema, file))).toString('base64')

test('the stored text has the layout of Confluent', async t => {
  const text = proto3(`option go_package='x';enum E{A=0;}package p;import "google/protobuf/empty.proto";
    message M{message N{oneof o{bool b=2;}int32 a=1;}reserved 7,9 to max;map<string,N>m=3[json_name="n",deprecated=true];
    repeated int32 r=1[packed=false];}message O{}service S{rpc C(M)returns(stream O){}}`)
  t.equal(
    parse(text).text,
    lines(
      'syntax = "proto3";',
      'package p;',
      '',
      'import "google/protobuf/empty.proto";',
      '',
      'option go_package = "x";',
      '',
      'message M {',
      '  reserved 7, 9 to max;',
      '',
      '  map<string, N> m = 3 [',
      '    deprecated = true,',
      '    json_name = "n"',
      '  ];',
      '  repeated int32 r = 1 [packed = false];',
      '',
      '  message N {',
      '    int32 a = 1;',
      '  ',
      '    oneof o {',
      '      bool b = 2;',
      '    }',
      '  }',
      '}',
      'message O {}',
      'enum E {',
      '  A = 0;',
      '}',
      '',
      'service S {',
      '  rpc C (M) returns (stream O);',
      '}'
    )
  )
  t.strictSame(parse(text).recordNames, ['p.M', 'p.O', 'p.M.N'])
})

test('a byte order mark, line ends and comments do not change the text', async t => {
  for (const text of Object.values(SAMPLES)) {
    const saved = [
      `\uFEFF${text}`,
      ...['\r\n', '\r', ' // "é\n', '\n/* \n* */\t'].map(end => text.replaceAll('\n', end))
    ]
    for (const each of saved) t.equal(parse(each, IMPORTS).text, parse(text, IMPORTS).text)
  }
  const base64 = serialized(SAMPLES.legacy)
  t.equal(parse(`\uFEFF${base64.replace(/.{76}/g, '$&\r\n')}\n`).text, parse(base64).text)
})

test('the normal form sorts all but messages, and has full names', async t => {
  const text = proto2(`package p; import "shop/rules.proto"; import "confluent/meta.proto";
    message Z { oneof b { int32 y = 9; } oneof a { E x = 8; int32 w = 4; } reserved "q", 20, 11 to 12;
      optional int32 v = 2 [(rules.rule).ratio = 0.50, json_name = "v", default = 0x10, (rules.rule).min = 1];
      map<int32, A> u = 1; }
    message A {} enum E { TWO = 2; ONE = 1; }`)
  t.equal(
    parse(text, IMPORTS).normalized(),
    lines(
      'package p;',
      '',
      'import "confluent/meta.proto";',
      'import "shop/rules.proto";',
      '',
      'message Z {',
      '  reserved 11 to 12;',
      '  reserved 20;',
      '  reserved "q";',
      '',
      '  map<int32, .p.A> u = 1;',
      '  optional int32 v = 2 [',
      '    default = 16,',
      '    (rules.rule) = {',
      '      min: 1,',
      '      ratio: 0.5',
      '    }',
      '  ];',
      '',
      '  oneof a {',
      '    int32 w = 4;',
      '    .p.E x = 8;',
      '  }',
      '  oneof b {',
      '    int32 y = 9;',
      '  }',
      '}',
      'message A {}',
      'enum E {',
      '  ONE = 1;',
      '  TWO = 2;',
      '}'
    )
  )
})

test("in a descriptor, a nested message has the index that Confluent's Java client writes", async t => {
  const text = proto3('message M { map<string, A> labels = 1; message A {} message B {} }')
  t.strictSame(
    descriptorOf(text).messageType[0]?.nestedType.map(each => each.name),
    ['A', 'B', 'LabelsEntry']
  )
})

test('a descriptor is stored as text in which each message keeps its index', async t => {
  const file = descriptorOf(proto3('message M { map<string, N> by_name = 1; optional N n = 2; message N {} }'))
  // The order of protoc.
  file.messageType[0]?.nestedType.reverse()
  const { text } = parse(Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64'))
  t.equal(descriptorOf(text).messageType[0]?.nestedType[0]?.name, 'ByNameEntry')
  t.equal(
    text,
    lines(
      'syntax = "proto3";',
      '',
      'message M {',
      '  repeated .M.ByNameEntry by_name = 1;',
      '  optional .M.N n = 2;',
      '',

      '  message ByNameEntry {',
      '    option map_entry = true;',
      '  ',
      '    string key = 1;',
      '    .M.N value = 2;',
      '  }',
      '  message N {}',
      '}'
    )
  )
  t.strictSame(
    descriptorOf(text).messageType[0]?.oneofDecl.map(each => each.name),
    ['_n']
  )
  t.strictSame(
    descriptorOf(SAMPLES.legacy).messageType.map(each => each.name),
    ['Legacy', 'Extra']
  )
  for (const sample of Object.values(SAMPLES))
    t.equal(parse(serialized(sample), IMPORTS).normalized(), parse(sample, IMPORTS).normalized())
})

test('editions keep their features, reserved names and visibility', async t => {
  const text = `edition = "2024"; option features.field_presence = IMPLICIT;
    export message M { reserved old; int32 a = 1 [features = { field_presence: EXPLICIT }]; local enum E { Z = 0; } }`
  const { edition, syntax, options, messageType } = descriptorOf(text)
  t.strictSame(
    [edition, syntax, options?.features?.fieldPresence, messageType[0]?.visibility],
    [1001, 'editions', 2, 2]
  )
  t.match(parse(text).text, 'export message M {\n  reserved old;')
  t.equal(parse(serialized(text)).normalized(), parse(text).normalized())
})

test('an option that no import defines stays in the text; ignore_extensions leaves out custom ones', async t => {
  const schema = parse(
    proto2('message M { optional int32 a = 1 [(x.y) = {z: 1}, (confluent.field_meta).doc = "d"]; extensions 5; }')
  )
  t.match(schema.normalized(), '(x.y) = {\n      z: 1\n    }')
  t.equal(
    schema.formatted('ignore_extensions'),
    lines('syntax = "proto2";', '', 'message M {', '  optional int32 a = 1 [(confluent.field_meta).doc = "d"];', '}')
  )
  t.equal(schema.formatted('resolved'), null)
})

test('built-in files need no reference, and a reference can replace one', async t => {
  t.equal(BUILT_IN.size, 30)
  const imports = [...BUILT_IN, 'own.proto'].map(each => `import "${each}";`).join('')
  const text = proto3(`${imports} message M { google.type.DateTime t = 1 [(confluent.field_meta).tags = "PII"]; }`)
  t.strictSame(protobuf.importsOf(text), ['own.proto'])
  t.strictSame(protobuf.importsOf(serialized(text)), ['own.proto'])
  t.match(parse(serialized(text)).text, '[(confluent.field_meta) = {\n    tags: "PII"\n  }]')
  const own = { 'google/type/date.proto': proto3('package google.type; message Date { string iso = 1; }') }
  const codec = parse(proto3('import "google/type/date.proto"; message M { google.type.Date d = 1; }'), own).codec()
  t.equal(codec.decode(codec.encode('{"d":{}}')), '{"d":{"iso":""}}')
})

test('a refusal says where the fault is', async t => {
  const undefinedType = (name: string): string =>
    `type "${name}" is not defined: define it, or import its file, with a reference unless it is built in`
  const cases = {
    '': 'the schema is empty',
    'message M {\r\n  int32 a = 1\r\n}': `line 3, column 1: expected ';', but found "}"`,
    'message M {': "line 1, column 12: expected '}', but the text ends",
    '{"type":"string"}':
      'line 1, column 1: expected message, enum, import, package, option, extend or service, but found "{"',
    'syntax = "proto4";': 'line 1, column 18: the syntax "proto4" is unknown: use proto2 or proto3',
    'package a; syntax = "proto3";': "line 1, column 12: 'syntax' must be the first statement",
    'option a = "\\q";': 'line 1, column 12: a string has a wrong escape',
    'option a = "b\n";': 'line 1, column 12: a string does not end in its line',
    'message 😀': 'line 1, column 9: expected the name of the message, but found "😀"',
    '/* a': 'line 1, column 1: a comment does not end',
    'message M { oneof o { repeated bool a = 1; } }': 'line 1, column 23: a field in a oneof cannot be repeated',
    'message M { N a = 1; }': `M.a: ${undefinedType('N')}`,
    'message M { map<bool, N> a = 1; }': `M.a: ${undefinedType('N')}`,
    'service S { rpc C (N) returns (N); }': `S: ${undefinedType('N')}`,
    'message M { bool a = 0; }': 'M.a: the number 0 is not between 1 and 536870911',
    'message M { bool a = 19000; }': 'M.a: Protobuf keeps the numbers 19000 to 19999 for itself',
    'message M { bool a = 1; oneof o { bool b = 1; } }': 'M.b: a has the number 1 already',
    'message M { bool a = 1; bool a = 2; }': 'M.a: this name is defined twice',
    'message M {} enum M { A = 0; }': 'M: this name is defined twice',
    'message M { reserved 9, 1 to 5, 2; bool a = 4; }': 'M.a: the number 4 is reserved',
    'message M { reserved "a"; bool a = 4; }': 'M.a: this name is reserved',
    'message M { map<float, bool> a = 1; }': 'M.a: the keys of a map are integers, booleans or strings, not float',
    'message M { optional uint32 a = 1 [default = -1]; }': 'M.a: the default does not fit its type',
    'message M { oneof o {} }': 'M.o: a oneof needs a field',
    'enum E {}': 'E: an enum needs a value',
    'enum E { A = 0; B = 0; }': 'E.B: A has the number 0 already',
    [proto3('enum E { A = 1; }')]: 'E: an enum of proto3 needs a value with the number 0',
    [proto3('message M { required bool a = 1; }')]: 'M.a: proto3 has no required fields',
    [encoded({ messageType: [{ name: 'A {} message B' }] })]: 'the descriptor: "A {} message B" is not a valid name',
    Cv8B: 'the schema is neither .proto text nor a FileDescriptorProto in base64: file.name: its length is 255, but only 0 bytes follow'
  }
  for (const [text, message] of Object.entries(cases))
    t.equal(
      refusal(() => parse(text)),
      message
    )
  t.equal(
    refusal(() => parse('message M {}', { 'a.proto': 'enum;' })),
    'in the reference "a.proto": line 1, column 5: expected the name of the enum, but found ";"'
  )
})

test('a stored schema need not pass the checks of a new one', async t => {
  for (const text of ['message M { bool a = 1; bool b = 1; }', 'message M { google.protobuf.Timestamp at = 1; }']) {
    t.not(
      refusal(() => parse(text)),
      'accepted'
    )
    t.equal(
      refusal(() => parse(text, {}, false)),
      'accepted'
    )
  }
})

test('nesting and size have limits', async t => {
  const deep = 50_000
  t.match(
    refusal(() => parse('message M {'.repeat(deep))),
    'messages are nested more than 32 levels deep'
  )
  t.match(
    refusal(() => parse(`option a = ${'{ a '.repeat(deep)}`)),
    'an option is nested more than 32 levels deep'
  )
  t.match(
    refusal(() => parse(`option a${'.a'.repeat(deep)} = 1;`)),
    'an option is nested more than 32 levels deep'
  )
  t.match(
    refusal(() => parse(`option a = ${'['.repeat(deep)}`)),
    'a list cannot contain a list'
  )
  t.match(
    refusal(() => parse(`message ${'M'.repeat(513)} {}`)),
    'a full name has at most 512 characters'
  )
  t.match(
    refusal(() => parse(' '.repeat(9_000_000))),
    'more than 8388608 characters'
  )
  t.match(
    refusal(() => parse('message M {}'.repeat(30_001))),
    'more than 30000 types'
  )
  t.match(
    refusal(() => parse('IgAiACIA'.repeat(17_000))),
    'more than 50000 messages'
  )
  const wide = `option a = ${'{ a '.repeat(30)}[${'1,'.repeat(70_000)}]${'}'.repeat(30)};`
  t.match(
    refusal(() => parse(wide)),
    'the printed schema has more than 4194304 characters'
  )
})
