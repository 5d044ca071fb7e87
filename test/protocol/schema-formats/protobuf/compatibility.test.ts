// Which changes of a Protobuf schema are refused, and what the refusal teaches.
import { test } from 'tap'
import type { Schema } from '../../../../protocol/schema-formats/base/format.ts'
import { parse, proto2, proto3 } from './samples.ts'

const backward = (before: Schema, after: Schema) =>
  after.incompatibilities(before, { newIs: 'reader', isLenient: false })
const forward = (before: Schema, after: Schema) =>
  before.incompatibilities(after, { newIs: 'writer', isLenient: false })
const message = (fields: string): Schema =>
  parse(proto2(`message M { ${fields} } message A {} message B {} enum E { Z = 0; }`))
const found = (before: Schema, after: Schema): string[] =>
  backward(before, after).map(each => `${each.kind} ${each.path}`)

test('changes of fields', async t => {
  const cases: [string, string, ...string[]][] = [
    ['int32 a = 1;', 'int32 renamed = 1; string added = 2;'],
    ['int32 a = 1; map<string, A> m = 2; optional group G = 3 {}', ''],
    ['int32 a = 1; sint32 b = 2; fixed64 c = 3; string d = 4;', 'E a = 1; sint64 b = 2; sfixed64 c = 3; bytes d = 4;'],
    ['int32 a = 1;', 'sint32 a = 1;', 'FIELD_SCALAR_KIND_CHANGED M.a'],
    ['fixed32 a = 1;', 'fixed64 a = 1;', 'FIELD_SCALAR_KIND_CHANGED M.a'],
    ['float a = 1;', 'double a = 1;', 'FIELD_SCALAR_KIND_CHANGED M.a'],
    ['bytes a = 1;', 'A a = 1;', 'FIELD_KIND_CHANGED M.a'],
    ['repeated A a = 1;', 'map<string, A> a = 1;', 'FIELD_KIND_CHANGED M.a'],
    ['A a = 1;', 'B a = 1;', 'FIELD_NAMED_TYPE_CHANGED M.a'],
    ['map<int32, A> a = 1;', 'map<int64, A> b = 1;'],
    ['map<int32, A> a = 1;', 'map<string, B> a = 1;', 'FIELD_SCALAR_KIND_CHANGED M.a', 'FIELD_NAMED_TYPE_CHANGED M.a'],
    ['optional int32 a = 1;', 'repeated int32 a = 1;', 'FIELD_NUMERIC_LABEL_CHANGED M.a'],
    [
      'int32 a = 1; optional string b = 2; optional A c = 3;',
      'repeated int32 a = 1; repeated string b = 2; repeated A c = 3;'
    ],
    ['required bool a = 1;', 'required bool b = 2;', 'REQUIRED_FIELD_REMOVED M.a', 'REQUIRED_FIELD_ADDED M.b'],
    ['message N {} enum F { Y = 0; }', '', 'MESSAGE_REMOVED M.N'],
    ['bool a = 1;', 'oneof o { bool a = 1; bool b = 2; }'],
    ['oneof o { bool a = 1; bool b = 2; }', ''],
    ['oneof o { bool a = 1; bool b = 2; }', 'bool a = 1; oneof renamed { bool b = 2; }'],
    ['oneof o { bool a = 1; bool b = 2; }', 'oneof o { bool a = 1; }', 'ONEOF_FIELD_REMOVED M.b'],
    ['oneof o { bool a = 1; bool b = 2; }', 'bool a = 1;', 'ONEOF_FIELD_REMOVED M.b'],
    ['bool a = 1; bool b = 2;', 'oneof o { bool a = 1; bool b = 2; }', 'MULTIPLE_FIELDS_MOVED_TO_ONEOF M.o'],
    ['bool a = 1; oneof o { bool b = 2; }', 'oneof o { bool a = 1; bool b = 2; }', 'FIELD_MOVED_TO_EXISTING_ONEOF M.o']
  ]
  for (const [before, after, ...expected] of cases)
    t.strictSame(found(message(before), message(after)), expected, `${before} -> ${after}`)
})

test('messages may move, the package may not change, and a descriptor equals its text', async t => {
  t.strictSame(found(parse('message A {} message B {}'), parse('message C {} message B {} message A {}')), [])
  t.strictSame(found(parse('package a; message A { A a = 1; }'), parse('package b; message A { A a = 1; }')), [
    'PACKAGE_CHANGED package'
  ])
  const text = parse(proto3('message M { map<string, M> m = 1; optional int32 a = 2; }'))
  const descriptor = parse(text.formatted('serialized') as string)
  t.strictSame([...found(text, descriptor), ...found(descriptor, text)], [])
})

test('a change in an imported file is found, also at the end of a long chain of types', async t => {
  const chain = Array.from(
    { length: 5000 },
    (_, index) => `message T${index} { T${index + 1} next = 1; T0 first = 2; }`
  ).join('')
  const version = (type: string): Schema =>
    parse('import "t.proto"; message M { T0 t = 1; }', { 't.proto': `${chain} message T5000 { ${type} last = 1; }` })
  t.strictSame(found(version('int32'), version('int64')), [])
  const all = found(version('int32'), version('string'))
  t.strictSame(all.slice(0, 2), ['FIELD_SCALAR_KIND_CHANGED T5000.last', 'FIELD_NAMED_TYPE_CHANGED T4999.next'])
  t.equal(all.length, 100)
})

test('the change goes from the old schema to the new one, whichever of them reads', async t => {
  const before = message('float a = 1; oneof o { bool b = 2; }')
  const after = message('string c = 1; oneof o { bool b = 2; bool d = 3; }')
  const type = {
    kind: 'FIELD_SCALAR_KIND_CHANGED',
    path: 'M.c',
    change: 'was changed from float to string',
    cure: 'use float, or add a field with a new number for the new type, and reserve this number'
  }
  t.strictSame(backward(before, after), [type])
  t.strictSame(forward(before, after), [
    type,
    {
      kind: 'ONEOF_FIELD_REMOVED',
      path: 'M.d',
      change: 'was added to the oneof o',
      cure: 'add the field outside of the oneof'
    }
  ])
  t.strictSame(forward(message(''), message('required bool a = 1;')), [
    { kind: 'REQUIRED_FIELD_REMOVED', path: 'M.a', change: 'was added as a required field', cure: 'make it optional' }
  ])
})
