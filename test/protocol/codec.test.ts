// The parts of the codecs that all messages share. Primitives are compared with Kafka's bytes, and compiled codecs with
// the interpreter, on generated values. Also tests output buffers and limits.

import { spawnSync } from 'node:child_process'
import * as fc from 'fast-check'
import { test } from 'tap'
import { APIS } from '../../protocol/apis.ts'
import { codecOf, compile } from '../../protocol/compile.ts'
import { Cursor } from '../../protocol/cursor.ts'
import { encodeBody, encodeResponse } from '../../protocol/frame.ts'
import { interpret } from '../../protocol/interpret.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import {
  type Api,
  array,
  bool,
  bytes,
  type Fields,
  i8,
  i16,
  i32,
  i64,
  type Message,
  message,
  records,
  struct,
  text,
  uuid
} from '../../protocol/schema.ts'
import { FULL, Sink } from '../../protocol/sink.ts'
import { byForm } from '../form.ts'
import { draftsOf } from './arbitrary.ts'
import { golden } from './golden.ts'

interface HashVector {
  encoding?: string
  decode?: string
  value?: number | string
  hex: string
  read?: number
  error?: string
}

/** The bytes that `write` produces, in hex. */
function written(write: (sink: Sink) => void): string {
  const sink = new Sink()
  sink.begin()
  write(sink)
  return Buffer.concat(sink.finish()).toString('hex')
}

const READ: Record<string, (cursor: Cursor) => unknown> = {
  varint: cursor => cursor.varint(),
  'unsigned-varint': cursor => cursor.uvarint(),
  varlong: cursor => cursor.varlong(),
  float64: cursor => cursor.f64(),
  uuid: cursor => cursor.uuid()
}

const WRITE: Record<string, (sink: Sink, value: unknown) => void> = {
  varint: (sink, value) => sink.varint(value as number),
  'unsigned-varint': (sink, value) => sink.uvarint(value as number),
  varlong: (sink, value) => sink.varlong(value as number),
  float64: (sink, value) => sink.f64(value as number),
  uuid: (sink, value) => sink.uuid(value as string)
}

test('varints, doubles and UUIDs are encoded as by Kafka', async t => {
  let count = 0
  for (const line of golden<HashVector>('hashes.jsonl')) {
    const kind = line.encoding ?? line.decode
    if (kind === undefined) continue
    count++
    const read = READ[kind] as (cursor: Cursor) => unknown
    const cursor = new Cursor(Buffer.from(line.hex, 'hex'))
    const value = kind === 'varlong' || kind === 'float64' ? Number(line.value) : line.value
    if (line.error !== undefined || (kind === 'varlong' && !Number.isSafeInteger(value))) {
      t.throws(() => read(cursor), { code: 'ERR_MALFORMED' }, `${kind} ${line.hex}`)
      continue
    }
    t.equal(Object.is(read(cursor), value), true, `${kind} ${line.hex} is ${value}`)
    t.equal(cursor.position, line.read ?? line.hex.length / 2)
    if (line.encoding === undefined) continue
    t.equal(
      written(sink => (WRITE[kind] as (sink: Sink, value: unknown) => void)(sink, value)),
      line.hex,
      `${kind} ${value}`
    )
  }
  t.ok(count > 80, `${count} lines`)
})

test('a varlong can hold every safe integer, and larger values are refused', async t => {
  await fc.assert(
    fc.property(fc.maxSafeInteger(), value => {
      const hex = written(sink => sink.varlong(value))
      return new Cursor(Buffer.from(hex, 'hex')).varlong() === value
    })
  )
  t.equal(new Cursor(Buffer.from('feffffffffffff1f', 'hex')).varlong(), Number.MAX_SAFE_INTEGER)
  t.throws(() => new Cursor(Buffer.from('8080808080808020', 'hex')).varlong(), { code: 'ERR_MALFORMED' }, '2^53')
  t.throws(() => new Cursor(Buffer.alloc(11, 0x80)).varlong(), { code: 'ERR_MALFORMED' }, 'a varint that does not end')
})

/** A message with one field, classic at version 0 and flexible at version 1. */
const only = (field: Fields[string]): Message =>
  message({ name: 'probe', versions: [0, 1], flexibleFrom: 1, fields: { field } })

const REFUSED: [string, Message, number, string][] = [
  ['an int64 of 2^53', only(i64), 0, '0020000000000000'],
  ['an int64 of -2^53', only(i64), 0, 'ffe0000000000000'],
  ['a text longer than the bytes left', only(text), 0, '000561'],
  ['a compact text longer than the bytes left', only(text), 1, '066100'],
  ['a text of 32768 bytes', only(text), 1, `818002${'61'.repeat(32768)}00`],
  ['a null text that is not nullable', only(text), 0, 'ffff'],
  ['more elements than bytes', only(array(i64)), 0, `00000003${'00'.repeat(23)}`],
  ['2^31-1 empty structs', only(array({ later: i32.since(1) })), 0, '7fffffff'],
  ['2^32-2 elements', only(array(i8)), 1, 'ffffffff0f00'],
  ['1,000,001 elements', only(array(i8)), 0, `000f4241${'00'.repeat(1_000_001)}`],
  ['1,000,001 elements, compact', only(array(i8)), 1, `c2843d${'00'.repeat(1_000_002)}`],
  ['10,001 tagged fields', only(i8), 1, `00914e${'0000'.repeat(10_001)}`],
  ['10,001 tagged fields where one is known', only(i8.tag(9, 1)), 1, `914e${'0000'.repeat(10_001)}`],
  ['more tagged fields than bytes', only(i8), 1, '0005000000'],
  ['bytes of 2 GB', only(bytes), 0, '7fffffff00'],
  ['a varint of six bytes', only(bytes), 1, '80808080800100'],
  ['no tag section', only(i8), 1, '00'],
  ['a tag longer than the bytes left', only(i8), 1, '00010502'],
  ['a tagged field smaller than its size', only(i32.tag(0, 1)), 1, '01000500000001ff'],
  ['a tagged field larger than its size', only(i32.tag(0, 1)), 1, '010003000000ff01'],
  ['a struct without its bytes', only(struct({ a: i16, b: uuid })), 0, '000100']
]

test('the compiled codec and the interpreter refuse invalid data as malformed', async t => {
  for (const [what, of, version, hex] of REFUSED) {
    for (const make of [compile, interpret]) {
      t.throws(() => make(of, version).read(new Cursor(Buffer.from(hex, 'hex'))), { code: 'ERR_MALFORMED' }, what)
    }
  }
})

test('the codecs accept values at the limits of their types', async t => {
  const fine: [Message, number, string, unknown][] = [
    [only(i64), 0, '001fffffffffffff', Number.MAX_SAFE_INTEGER],
    [only(i64), 0, 'ffe0000000000001', -Number.MAX_SAFE_INTEGER],
    [only(array(i64)), 0, `00000003${'00'.repeat(24)}`, [0, 0, 0]],
    [only(bool), 0, '07', true],
    [only(array(i8)), 0, `000f4240${'00'.repeat(1_000_000)}`, new Array(1_000_000).fill(0)],
    [only(i8), 1, `07904e${'0000'.repeat(10_000)}`, 7],
    [only(text.orNull(1)), 1, '0000', null],
    [only(i32.tag(0, 1).default(4)), 1, '020004000000070001ff', null],
    [only(struct({ a: i8 }).orNull()), 0, 'ff', null],
    [only(struct({ a: i8 }).orNull()), 0, '0103', { a: 3 }]
  ]
  for (const [of, version, hex, value] of fine) {
    for (const make of [compile, interpret]) {
      const cursor = new Cursor(Buffer.from(hex, 'hex'))
      // This data contains the same tag twice. The second value has one byte instead of the four bytes of an int32.
      if (hex.startsWith('02')) t.throws(() => make(of, version).read(cursor), { code: 'ERR_MALFORMED' })
      else t.strictSame(make(of, version).read(cursor), { field: value }, hex)
    }
  }
})

test('the codecs throw for a null in a field that is not nullable', async t => {
  for (const make of [compile, interpret]) {
    for (const field of [text, array(i8), bytes, struct({ a: i8 })]) {
      t.throws(() => encodeBody(make(only(field), 0), { field: null }), TypeError)
    }
    t.throws(() => encodeBody(make(only(text), 1), { field: 'x'.repeat(40_000) }), { code: 'ERR_TOO_LARGE' })
    t.throws(() => encodeBody(make(only(uuid), 1), { field: 'short' }), { name: 'AssertionError' })
  }
  t.throws(() => codecOf(metadata.request, 14), { code: 'ERR_UNSUPPORTED_VERSION' })
  t.throws(() => codecOf(metadata.request, -1), { code: 'ERR_UNSUPPORTED_VERSION' })
})

test('tagged fields of any size are encoded in the order of their numbers', async t => {
  const of = message({
    name: 'probe',
    versions: [0, 0],
    flexibleFrom: 0,
    fields: { late: text.tag(5, 0), early: array(i32).tag(1, 0), inner: struct({ a: i32, b: text }).tag(3, 0) }
  })
  for (const count of [0, 1, 31, 32, 127, 5000, 600_000]) {
    const draft = { late: 'x', early: Array.from({ length: count }, (_, i) => i), inner: { a: 1 } }
    for (const codec of [compile(of, 0), interpret(of, 0)]) {
      const encoded = encodeBody(codec, draft)
      t.strictSame(codec.read(new Cursor(encoded)), { late: 'x', early: draft.early, inner: { a: 1, b: '' } })
      t.equal(encoded[1], count === 0 ? 3 : 1, 'the lowest tag comes first')
    }
  }
  for (const codec of [compile(of, 0), interpret(of, 0)]) {
    t.equal(encodeBody(codec, { inner: { b: '' }, early: [], late: '' }).toString('hex'), '00', 'defaults are omitted')
  }
})

test('the bytes of an encoded message do not change when later messages are encoded', async t => {
  const kept: { parts: Buffer[]; hex: string }[] = []
  for (let i = 0; i < 400; i++) {
    const topics = [{ name: `topic-${i}`.repeat(1 + (i % 40)) }, { name: 'ü'.repeat(i) }]
    const parts = encodeResponse(metadata, 12, i, { clusterId: `c${i}`, topics })
    kept.push({ parts, hex: Buffer.concat(parts).toString('hex') })
  }
  t.ok(kept.every(({ parts, hex }) => Buffer.concat(parts).toString('hex') === hex))
  t.ok(kept.every(({ hex }, i) => hex.slice(8, 16) === i.toString(16).padStart(8, '0')))
})

test('a message that does not fit into the remaining output buffer is encoded correctly', async t => {
  const of = only(array({ a: i16, b: text, c: bytes }))
  const field = Array.from({ length: 3000 }, (_, i) => ({ a: i, b: `text ${i}`, c: Buffer.alloc(i % 100, i) }))
  const codec = compile(of, 1)
  const large = encodeBody(codec, { field })
  t.ok(large.length > 150_000)
  t.strictSame(codec.read(new Cursor(large)), { field })
  const small = encodeBody(codec, { field: field.slice(0, 3) }).toString('hex')
  for (let rest = 0; rest < 100; rest++) {
    const sink = new Sink()
    sink.begin()
    sink.raw(Buffer.alloc(64 * 1024 - rest - 512))
    sink.finish()
    // `finish` starts a new slab if fewer than 512 bytes are free, so the code above has left 512 extra bytes. Lowering
    // the limit removes these extra bytes, so that the next message can reach the end of the slab.
    sink.limit -= 512
    const write = (): Buffer => {
      sink.begin()
      codec.write(sink, { field: field.slice(0, 3) })
      return Buffer.concat(sink.finish())
    }
    let bytes: Buffer
    try {
      bytes = write()
      t.ok(rest >= bytes.length, 'the message fits into the rest of the slab')
    } catch (error) {
      t.equal(error, FULL)
      sink.enlarge()
      bytes = write()
    }
    t.equal(bytes.toString('hex'), small)
  }
})

/** The versions to test: the lowest, the last non-flexible, the first flexible and the highest. */
function telling(of: Message): number[] {
  const [lowest, highest] = of.versions
  const flexible = of.flexibleFrom ?? highest
  return [...new Set([lowest, Math.max(lowest, flexible - 1), Math.max(lowest, flexible), highest])]
}

test('the compiled codec and the interpreter agree on generated values', async t => {
  for (const one of APIS as readonly Api[]) {
    for (const part of [one.request, one.response]) {
      for (const version of telling(part)) {
        const fast = compile(part, version)
        const slow = interpret(part, version)
        const agree = (draft: Record<string, unknown>): boolean => {
          const encoded = encodeBody(fast, draft)
          if (!encoded.equals(encodeBody(slow, draft))) return false
          const read = fast.read(new Cursor(encoded))
          const expected = slow.read(new Cursor(encoded))
          return deepEqual(read, expected) && encodeBody(fast, read).equals(encoded)
        }
        await t.resolves(
          fc.assert(fc.property(draftsOf(part, version), agree), { numRuns: byForm({ short: 4, long: 20 }) }),
          `${part.name} ${version}`
        )
      }
    }
  }
})

function deepEqual(a: unknown, b: unknown): boolean {
  const plain = (_: string, value: unknown): unknown => (typeof value === 'bigint' ? `${value}n` : value)
  return JSON.stringify(a, plain) === JSON.stringify(b, plain)
}

test('messages are decoded by the interpreter if code generation is forbidden', async t => {
  const script = `
    const { encodeResponse, decodeResponse } = await import('./frame.ts')
    const { heartbeat } = await import('./messages/heartbeat.ts')
    const frame = Buffer.concat(encodeResponse(heartbeat, 4, 7, { errorCode: 25 })).subarray(4)
    console.log(JSON.stringify(decodeResponse(heartbeat, 4, frame)))`
  const cwd = new URL('../../protocol/', import.meta.url)
  const flags = ['--disallow-code-generation-from-strings', '--input-type=module', '-e', script]
  const { stdout, stderr } = spawnSync(process.execPath, flags, { cwd, encoding: 'utf8' })
  t.equal(stdout.trim(), '{"correlationId":7,"body":{"throttleTimeMs":0,"errorCode":25,"metadataVersion":-1}}', stderr)
})

const SIZED = { text, uuid, bytes, records, array: array(text) }
const WRONG_VALUES = [7, true, 1n, {}, [{}], [undefined, 7], () => 1, Symbol(), new Uint16Array(2)]
const WRONG_LENGTHS = [-9, 0.5, 22, '3', Number.NaN, Number.POSITIVE_INFINITY].map(length => ({ length }))
const WRONG_BUFFER = Object.defineProperty(Buffer.from('abc'), 'length', { value: 0.5 })

test('a value of a wrong type is refused, and changes neither the message before it nor the one after it', async t => {
  const neighbour = () => encodeBody(codecOf(only(text), 0), { field: 'ok' })
  for (const [name, type] of Object.entries(SIZED)) {
    const codecs = [0, 1].flatMap(version => [compile(only(type), version), interpret(only(type), version)])
    const neighbours = [neighbour()]
    for (const field of [...WRONG_VALUES, ...WRONG_LENGTHS, WRONG_BUFFER]) {
      for (const codec of codecs) {
        t.throws(() => encodeBody(codec, { field }), /a field of a message must be/, name)
        neighbours.push(neighbour())
      }
    }
    t.strictSame([...new Set(neighbours.map(each => each.toString('hex')))], ['00026f6b'], name)
  }
})

test('a range of a file takes the place of large records', async t => {
  const span = { length: 1_000_000 }
  for (const codec of [compile(only(records), 0), interpret(only(records), 0)]) {
    const sink = new Sink()
    codec.write(sink, { field: [span] })
    t.strictSame(sink.finish(), [Buffer.from('000f4240', 'hex'), span])
  }
})
