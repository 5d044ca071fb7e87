// Keys and values as int64, UUID, UTF-16 and MessagePack.
import * as fc from 'fast-check'
import { Packr, pack } from 'msgpackr'
import { test } from 'tap'
import { decoded, FORMS, type Form } from '../../../clients/operations/records/forms.ts'

const UUID = '123e4567-e89b-12d3-a456-426614174000'
const hex = (text: string): Buffer => Buffer.from(text, 'hex')
const littleEndian = (text: string): Buffer => Buffer.from(text, 'utf16le')

test('bytes are shown in their form', t => {
  const order = { id: 2n ** 63n - 1n, at: new Date(0), raw: hex('00ff'), list: [1.5, null, 'é', 100], none: undefined }
  const cases: readonly [Form, Buffer, string][] = [
    ['int64', hex('7fffffffffffffff'), '9223372036854775807'],
    ['int64', hex('fffffffffffffffe'), '-2'],
    ['uuid', hex(UUID.replaceAll('-', '')), UUID],
    ['uuid', Buffer.from(UUID), UUID],
    ['utf16le', littleEndian('grün 😀'), 'grün 😀'],
    ['utf16be', littleEndian('grün 😀').swap16(), 'grün 😀'],
    ['utf16', littleEndian('\uFEFF日本'), '日本'],
    ['utf16', littleEndian('\uFEFF日本').swap16(), '日本'],
    ['utf16le', littleEndian('日本'), '日本'],
    ['utf16', hex(''), ''],
    [
      'msgpack',
      pack(order),
      '{"id":9223372036854775807,"at":"1970-01-01T00:00:00.000Z","raw":{"base64":"AP8="},"list":[1.5,null,"é",100],"none":null}'
    ],
    ['msgpack', hex('820190a95f5f70726f746f5f5f80'), '{"1":[],"__proto__":{}}']
  ]
  for (const [form, bytes, text] of cases) t.strictSame(decoded(bytes, form), { text }, `${form}: ${text}`)
  t.strictSame([decoded(null, 'int64'), decoded(hex('00'), 'text')], [null, null])
  t.end()
})

test('bytes that do not fit their form, or exceed its limits, are said not to fit', t => {
  const cases: readonly [Form, Buffer, RegExp][] = [
    ['int64', Buffer.from('12'), /^not int64: 2 bytes instead of 8$/],
    ['uuid', Buffer.alloc(36), /^not a UUID/],
    ['utf16', hex('004100'), /odd/],
    ['utf16', littleEndian('grün'), /choose utf16le or utf16be/],
    ['utf16be', hex('d8000041'), /surrogate/],
    ['msgpack', Buffer.from('{"a":1}'), /first value ends after 1 of 7 bytes/],
    ['msgpack', hex(''), /ends inside/],
    ['msgpack', hex('ddffffffff'), /ends inside/],
    ['msgpack', hex('a1ff'), /not UTF-8/],
    ['msgpack', new Packr({ useRecords: true }).pack({ a: 1 }), /extension of type 114/],
    ['msgpack', Buffer.alloc(1000, 0x91), /100 levels/],
    ['msgpack', pack(new Array(200_000).fill(0)), /200,000 items/],
    ['msgpack', Buffer.alloc(5_000_000), /4 MiB/]
  ]
  for (const [form, bytes, misfit] of cases) t.match(decoded(bytes, form), { misfit })
  t.end()
})

test('no bytes make a form throw, and MessagePack always becomes valid JSON', async t => {
  const packed = fc.tuple(fc.jsonValue(), fc.nat(), fc.nat(255)).map(([value, at, byte]) => {
    const bytes = Buffer.from(pack(value))
    return bytes.fill(byte, at % bytes.length, (at % bytes.length) + 1)
  })
  let valid = 0
  await fc.assert(
    fc.property(
      fc.oneof(
        packed,
        fc.uint8Array().map(each => Buffer.from(each))
      ),
      bytes => {
        const found = FORMS.map(form => decoded(bytes, form))[FORMS.indexOf('msgpack')]!
        if ('text' in found && JSON.parse(found.text) !== undefined) valid++
      }
    ),
    { seed: 1, numRuns: 3000 }
  )
  t.ok(valid > 100)
})
