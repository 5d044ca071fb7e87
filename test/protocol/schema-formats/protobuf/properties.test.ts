// What holds for every Protobuf schema: on generated files, and on files and records with random damage.
import assert from 'node:assert/strict'
import {
  create,
  createFileRegistry,
  type DescMessage,
  equals,
  fromBinary,
  toBinary,
  toJsonString
} from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'
import * as fc from 'fast-check'
import { test } from 'tap'
import type { Schema } from '../../../../protocol/schema-formats/base/format.ts'
import { floatOf, floatText, inQuotes, unescaped } from '../../../../protocol/schema-formats/protobuf/literals.ts'
import { byForm } from '../../../form.ts'
import { seededRandom } from '../../../harness/random.ts'
import { generated } from './generate.ts'
import { IMPORTS, parse, refusal, SAMPLES } from './samples.ts'

const runs = (short: number): number => byForm({ short, long: 5 * short })
const serialized = (schema: Schema): Buffer => Buffer.from(schema.formatted('serialized') as string, 'base64')

test('strings and numbers are read as they were printed', async () => {
  const bytes = fc.oneof(fc.uint8Array(), fc.string({ unit: 'binary' })).map(each => Buffer.from(each))
  await fc.assert(fc.property(bytes, each => assert.deepEqual(unescaped(inQuotes(each).slice(1, -1)), each)))
  await fc.assert(fc.property(fc.double(), each => assert.equal(floatOf(floatText(each, 'double')), each)))
  await fc.assert(
    fc.property(fc.float(), each => assert.equal(Math.fround(floatOf(floatText(each, 'float')) ?? 1), each))
  )
})

test('the stored text, the normal form and the descriptor are one schema', async () => {
  const property = fc.property(fc.nat(), seed => {
    const schema = parse(generated(seed).text)
    assert.deepEqual(serialized(parse(schema.text)), serialized(schema))
    for (const text of [schema.text, schema.normalized(), serialized(schema).toString('base64')]) {
      const other = parse(text)
      assert.equal(parse(other.text).text, other.text)
      assert.equal(other.normalized(), schema.normalized())
      assert.deepEqual(other.incompatibilities(schema, { newIs: 'reader', isLenient: false }), [])
    }
  })
  await fc.assert(property, { numRuns: runs(15) })
})

test('the messages of @bufbuild/protobuf have the same bytes and the same JSON', async () => {
  const property = fc.property(fc.nat(), seed => {
    const { text, json } = generated(seed)
    const schema = parse(text)
    const file = [fromBinary(FileDescriptorProtoSchema, serialized(schema))]
    const registry = createFileRegistry(create(FileDescriptorSetSchema, { file }))
    const type = registry.getMessage(schema.recordNames[0] as string) as DescMessage
    const codec = schema.codec()
    const payload = codec.encode(json())
    const theirs = fromBinary(type, payload.subarray(1))
    assert.equal(toBinary(type, theirs).length, payload.length - 1)
    assert.deepEqual(codec.encode(codec.decode(payload)), payload)
    const again = codec.encode(toJsonString(type, theirs, { useProtoFieldName: true }))
    assert(equals(type, fromBinary(type, again.subarray(1)), theirs))
  })
  await fc.assert(property, { numRuns: runs(30) })
})

const { below } = seededRandom(Number(process.env.TEST_SEED ?? 1))

function damaged(bytes: Buffer): Buffer {
  const at = below(bytes.length)
  const from = below(bytes.length)
  const inserted = below(2) === 0 ? Buffer.of(below(below(2) === 0 ? 32 : 256)) : bytes.subarray(from, from + below(12))
  return Buffer.concat([
    bytes.subarray(0, at),
    inserted,
    bytes.subarray(at + (below(2) === 0 ? inserted.length : below(12)))
  ])
}

test('a damaged schema is refused, or stored as a text that stays the same', async t => {
  const texts = Object.values(SAMPLES)
  const descriptors = texts.map(each => serialized(parse(each, IMPORTS)))
  let accepted = 0
  for (let run = 0; run < runs(300); run++) {
    const text =
      run % 2 === 0
        ? damaged(Buffer.from(texts[run % 3] as string)).toString()
        : damaged(descriptors[run % 3] as Buffer).toString('base64')
    const isNew = below(2) === 0
    let schema: Schema | undefined
    refusal(() => {
      schema = parse(text, IMPORTS, isNew)
      schema.formatted('serialized')
    })
    if (schema === undefined) continue
    accepted++
    assert.equal(parse(schema.text, IMPORTS, isNew).text, schema.text)
    assert.equal(parse(schema.normalized(), IMPORTS, isNew).type, 'PROTOBUF')
  }
  t.ok(accepted > runs(10))
})

test('a damaged record is refused by check and decode alike, or gives JSON', async t => {
  const outcomes = new Set<boolean>()
  for (let seed = 0; seed < runs(20); seed++) {
    const { text, json } = generated(seed)
    const codec = parse(text).codec()
    for (let run = 0; run < 20; run++) {
      const payload = damaged(codec.encode(json()))
      const outcome = refusal(() => codec.check(payload))
      assert.equal(
        refusal(() => JSON.parse(codec.decode(payload))),
        outcome
      )
      outcomes.add(outcome === 'accepted')
      refusal(() => codec.encode(damaged(Buffer.from(json())).toString()))
    }
  }
  t.equal(outcomes.size, 2)
})
