// Decoding and encoding of records, the limits on look-ups, and filters on decoded fields.
import { join } from 'node:path'
import * as fc from 'fast-check'
import { test } from 'tap'
import type { CallRegistry } from '../../../broker/features/schemas/registry/calls.ts'
import { Filter } from '../../../clients/operations/records/filter/filter.ts'
import { jsonLineOf, parseJsonLine } from '../../../clients/operations/records/json-line.ts'
import { RegistryClient } from '../../../clients/operations/schemas/client.ts'
import { type Decodings, RecordDecoder } from '../../../clients/operations/schemas/decoder.ts'
import { encoded, encoderFor } from '../../../clients/operations/schemas/encoder.ts'
import { readSchemaFile } from '../../../clients/operations/schemas/files.ts'
import { MISS_MS, MISSES_MAX, PROBLEM_MS, SCHEMAS_MAX } from '../../../clients/operations/schemas/record-schemas.ts'
import { registerAll } from '../../../clients/operations/schemas/registration.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'
import { withId } from '../../../protocol/schema-formats/base/wire.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { avro, LARGE, ORDER, ORDER_FILES, startRegistry } from './samples.ts'

const recordOf = (value: Buffer | null, more: Partial<LogRecord> = {}): LogRecord => {
  return { offset: 0, timestamp: 0, key: null, value, headers: [], ...more }
}

async function decodingsOf(decoder: RecordDecoder, record: LogRecord, topic = 'orders'): Promise<Decodings> {
  return (await decoder.prepare(topic, [record]))(record)
}

test('each type is encoded and decoded with its references, in any context, by id and by guid', async t => {
  const { client } = await startRegistry(t)
  const directory = temporaryDirectory(ORDER_FILES)
  const decoder = new RecordDecoder(client)
  for (const [topic, context, path, message] of [
    ['a', '', 'order.avsc'],
    ['p', '', 'proto/shop/order.proto', 'shop.Order'],
    ['j', '', 'order.json'],
    ['c', ':.eu:', 'order.json']
  ] as const) {
    const subject = `${context}${topic}-value`
    const version = (await registerAll(client, await readSchemaFile(join(directory, path), subject))).at(-1)!
    const encode = await encoderFor(client, version, message)
    t.throws(() => encode('{"id":1,"customer":{"name":7}}'), { code: 'ERR_INVALID_RECORD', message: /customer.name/ })
    const bytes = encode(ORDER)
    const found = (await decodingsOf(decoder, recordOf(bytes), topic))('value')
    t.strictSame(found?.schema, { type: version.schemaType, id: version.id, subject, version: 1 })
    t.equal(found?.json?.replace(`"${LARGE}"`, LARGE), ORDER)
    // The message indexes of shop.Order are two bytes, and belong into the header.
    const payloadAt = message === undefined ? 5 : 7
    const guid = Buffer.from(`01${version.guid?.replaceAll('-', '')}`, 'hex')
    const headers = [{ key: '__value_schema_id', value: Buffer.concat([guid, bytes.subarray(5, payloadAt)]) }]
    t.equal(
      (await decodingsOf(decoder, recordOf(bytes.subarray(payloadAt), { headers }), topic))('value')?.json,
      found?.json
    )
  }
})

test('a key may be typed without quotes, and a new encoding drops the header of the old one', async t => {
  const encode = await encoderFor(fakeRegistry().client, { ...avro('"string"'), subject: 's', version: 1, id: 1 })
  const headers = ['__key_schema_id', 'source'].map(key => ({ key, value: null }))
  for (const typed of ['12', '"12"']) {
    const found = encoded({ topic: 'a', key: Buffer.from(typed), value: null, headers }, 'key', encode)
    t.strictSame(found, { topic: 'a', key: withId(1, Buffer.from('\x0412')), value: null, headers: headers.slice(1) })
  }
  const latin1 = { topic: 'a', key: null, value: Buffer.from('"é"', 'latin1') }
  t.throws(() => encoded(latin1, 'value', encode), /the value is not UTF-8/)
})

/** A registry whose ids up to `known` are Avro's `schema`, and a decoder whose clock the test moves. */
function fakeRegistry(known = 1, schema = '"string"') {
  const state = { lookUps: 0, nowMs: 0, isDown: false }
  const call: CallRegistry = async ({ url }) => {
    if (url.includes('/versions')) return { status: 200, body: '[]' }
    state.lookUps++
    if (state.isDown) throw new MoldauError('ERR_DISCONNECTED', 'it is down')
    if (Number(/ids\/(\d+)/.exec(url)?.[1]) <= known) return { status: 200, body: JSON.stringify({ schema }) }
    return { status: 404, body: '{"error_code":40403,"message":"Schema not found"}' }
  }
  const client = new RegistryClient(call)
  return { state, client, decoder: new RecordDecoder(client, () => state.nowMs) }
}

const withText = (id: number): LogRecord => recordOf(withId(id, Buffer.from('\x02a')))

test('what cannot be decoded has a reason, and what names no schema is not looked up', async t => {
  const { decoder, state } = fakeRegistry()
  for (const hex of ['', '00', '000000000000002a', '00ffffffff02', '7b7d7b7d7b7d', '01020304050607']) {
    t.equal((await decodingsOf(decoder, recordOf(Buffer.from(hex, 'hex'))))('value'), null, hex)
  }
  t.equal(state.lookUps, 0)
  t.strictSame((await decodingsOf(decoder, withText(2)))('value'), {
    schema: null,
    problem: 'the registry has no schema id 2'
  })
  const cut = await decodingsOf(decoder, recordOf(withId(1, Buffer.from([100]))))
  shows(t, cut('value'), { json: undefined, schema: { id: 1 }, problem: /^it does not fit the schema id 1: / })
})

test('binary records cause few look-ups, and do not keep the others from being decoded', async t => {
  const { decoder, state } = fakeRegistry()
  const noise = await fc.sample(fc.uint8Array({ minLength: 20, maxLength: 20 }), { numRuns: 2000, seed: 1 })
  const records = noise.map((each, index) => recordOf(Buffer.from([index % 2, 64, ...each])))
  const decode = await decoder.prepare('orders', [...records, withText(1)])
  t.equal(decode(withText(1))('value')?.json, '"a"')
  t.equal(state.lookUps, MISSES_MAX.unlikely + 1)
  t.match(decode(records.at(-1)!)('value')?.problem, /was not looked up/)
  state.nowMs += 2 * MISS_MS
  await decoder.prepare('orders', records)
  t.equal(state.lookUps, MISSES_MAX.unlikely + 3)
  state.lookUps = 0
  await decoder.prepare(
    'orders',
    records.map((_, index) => withText(index + 2))
  )
  t.equal(state.lookUps, MISSES_MAX.likely)
})

test('a registry that is down is asked once, and again after a time; the least used schemas are forgotten', async t => {
  const { decoder, state } = fakeRegistry(10_000)
  const records = Array.from({ length: SCHEMAS_MAX + 1 }, (_, index) => withText(index + 1))
  state.isDown = true
  t.equal((await decoder.prepare('orders', records))(records[9]!)('value')?.problem, 'it is down')
  t.equal(state.lookUps, 1)
  Object.assign(state, { isDown: false, nowMs: PROBLEM_MS, lookUps: 0 })
  await decoder.prepare('orders', records)
  await decoder.prepare('orders', records.slice(1))
  t.equal(state.lookUps, records.length)
  await decoder.prepare('orders', records.slice(0, 1))
  t.equal(state.lookUps, records.length + 1)
})

test('filters see decoded fields with all digits, and still the stored bytes', async t => {
  const record = recordOf(Buffer.from('\0\0\0\0\x01raw'), { key: Buffer.from('\0\0\0\0\x02k') })
  const schema = { type: 'AVRO', id: 1, subject: null, version: null } as const
  const decodings: Decodings = side => ({ json: side === 'key' ? '"customer-1"' : ORDER, schema })
  const matching = [`value.id=${LARGE}`, 'value.id>9007199254740992', 'key=customer-1', 'any=*Ann*', 'value~raw$']
  const others = ['value.id=9007199254740992', 'value.customer.name!=Ann', 'key!=customer-1', 'key<"a"']
  t.strictSame(
    [...matching, ...others].filter(each => new Filter([each]).matches(record, 0, decodings)),
    matching
  )
  const filter = new Filter(['value.id=1'])
  filter.matches(record, 3, side => ({ schema: null, problem: `no ${side}` }))
  t.equal(filter.notes()[0]?.text, 'the value at 3@0 was compared as it is stored: no value')
})

test('a JSON line keeps the bytes beside the decoded value, and gives either back', async t => {
  const record = recordOf(Buffer.from([0, 0, 0, 0, 1, 255]), { key: Buffer.from('k') })
  const schema = { type: 'AVRO', id: 1, subject: 's', version: 2 } as const
  const line = jsonLineOf('a', 0, record, side =>
    side === 'key' ? { schema: null, problem: 'why' } : { json: ORDER, schema }
  )
  const added = `,"keyProblem":"why","decodedValue":${ORDER},"valueSchema":${JSON.stringify(schema)}}`
  t.equal(line, jsonLineOf('a', 0, record).slice(0, -1) + added)
  t.strictSame(parseJsonLine(Buffer.from(line)).value, record.value)
  const asJson = (text: string): string | undefined => parseJsonLine(Buffer.from(text), ['value']).value?.toString()
  t.strictSame([line, `{"value":${ORDER}}`, JSON.stringify({ value: ORDER }), '{"value":null}'].map(asJson), [
    ORDER,
    ORDER,
    ORDER,
    undefined
  ])
  t.throws(() => asJson(jsonLineOf('a', 0, record)), /"value" is bytes, but a schema needs JSON/)
})
