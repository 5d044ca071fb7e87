// The folded checksum equals the usual one, and leaves the data as it was.
import { randomFillSync } from 'node:crypto'
import * as fc from 'fast-check'
import { test } from 'tap'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { foldingBuffer } from '../../../protocol/records/folded-crc32c.ts'

test('any part of the buffer has the same checksum as with the usual function', async t => {
  const { buffer, checksum } = foldingBuffer(96 * 1024 - 2048)
  t.not(checksum, crc32c, 'WebAssembly is used')
  const before = Buffer.from(randomFillSync(buffer))
  const position = fc.nat(buffer.length)
  await fc.assert(
    fc.property(position, fc.oneof(position, fc.constant(buffer.length)), (from, upto) => {
      const part = buffer.subarray(Math.min(from, upto), Math.max(from, upto))
      return checksum(part) === crc32c(part)
    }),
    { numRuns: 2000 }
  )
  t.ok(buffer.equals(before))
})
