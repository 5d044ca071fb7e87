// Record input as Windows programs save it, in chunks of every size.
import { Readable } from 'node:stream'
import { test } from 'tap'
import { parseJsonLine } from '../../clients/operations/records/json-line.ts'
import { linesOf } from '../../clients/operations/records/lines.ts'

const TEXT = 'Müller:😀\r\n\ufeffKöln\r\n'

async function linesIn(bytes: Buffer, chunkBytes = 1): Promise<Buffer[]> {
  const chunks: Buffer[] = []
  for (let at = 0; at < bytes.length; at += chunkBytes) chunks.push(bytes.subarray(at, at + chunkBytes))
  const found: Buffer[] = []
  for await (const lines of linesOf(Readable.from(chunks), new AbortController().signal)) found.push(...lines)
  return found
}

test('a byte order mark is not part of the first record, and UTF-16 becomes UTF-8', async t => {
  const marked = `\ufeff${TEXT}`
  const forms = [TEXT, marked].map(text => Buffer.from(text))
  for (const bytes of [...forms, Buffer.from(marked, 'utf16le'), Buffer.from(marked, 'utf16le').swap16()]) {
    for (const chunkBytes of [1, 2, 3, 5, 1000]) {
      t.strictSame((await linesIn(bytes, chunkBytes)).map(String), ['Müller:😀', '\ufeffKöln'])
    }
  }
  for (const mark of ['efbbbf', 'fffe', 'feff']) t.strictSame(await linesIn(Buffer.from(mark, 'hex')), [], mark)
})

test('input without a mark keeps its bytes, even if it begins like one', async t => {
  for (const hex of ['ff', 'efbb', '0000', 'efbb41', 'fc6c6c']) {
    t.strictSame(await linesIn(Buffer.from(hex, 'hex')), [Buffer.from(hex, 'hex')], hex)
  }
})

test('input that would be misread is refused', async t => {
  for (const hex of ['fffe000041000000', '0000feff00000041'])
    await t.rejects(linesIn(Buffer.from(hex, 'hex')), { message: /is in UTF-32; save it as UTF-8/ })
  t.strictSame(await linesIn(Buffer.from('\ufeffa\0b\n', 'utf16le')), [Buffer.from('a\0b')])
  await t.rejects(linesIn(Buffer.from('fffe410042', 'hex')), { message: /not valid UTF-16/ })
  t.throws(() => parseJsonLine(Buffer.from('{"value":"Köln"}', 'latin1')), { message: /not UTF-8/ })
})
