// Zstandard frames: their limits, their windows and their damage.
import t from 'tap'
import { isFailure } from '../../../protocol/failure.ts'
import { compressZstd, decompressZstd } from '../../../protocol/records/zstd.ts'

const MIB = 1024 * 1024

function text(bytes: number, seed = 1): Buffer {
  const lines = Array.from({ length: bytes / 8 + 1 }, (_, n) => `order ${(n * n * seed) % 9973};`)
  return Buffer.from(lines.join('')).subarray(0, bytes)
}

/** A frame as the Java client writes it: with a window of 2 MiB, and without the size of its content. */
function streamed(content: Buffer, windowDescriptor = 0x58): Buffer {
  const frame = compressZstd(content)
  const isSingle = (frame[4]! & 0x20) !== 0
  const headerBytes = (isSingle ? 5 : 6) + [isSingle ? 1 : 0, 2, 4, 8][frame[4]! >> 6]!
  return Buffer.concat([frame.subarray(0, 4), Buffer.from([0, windowDescriptor]), frame.subarray(headerBytes)])
}

function outcome(bytes: Buffer, maxBytes: number): string {
  try {
    return decompressZstd(bytes, maxBytes).toString('latin1')
  } catch (error) {
    if (!isFailure(error)) throw error
    return error.code
  }
}

t.test('frames with and without a size are decompressed up to the limit', async t => {
  for (const bytes of [0, 2, 5000, 200_000, MIB, MIB + 1]) {
    const content = text(bytes)
    for (const frame of [compressZstd(content), streamed(content)]) {
      t.ok(outcome(frame, bytes) === content.toString('latin1'), `${bytes} bytes`)
      t.ok(decompressZstd(frame, 100 * MIB).equals(content), `${bytes} bytes, far below the limit`)
      if (bytes > 0) t.equal(outcome(frame, bytes - 1), 'ERR_TOO_LARGE')
    }
  }
})

t.test('a stored frame with a window above 128 MiB is readable', async t => {
  const content = text(200_000)
  for (const descriptor of [0x88, 0x89, 0xa8]) {
    const frame = streamed(content, descriptor)
    t.ok(decompressZstd(frame, MIB).equals(content))
    t.equal(frame[5], descriptor, 'and stays unchanged')
  }
})

t.test('a later frame overwrites no result that is kept', async t => {
  const first = text(3000, 1)
  const second = text(3000, 7)
  const kept = decompressZstd(streamed(first), MIB)
  const both = decompressZstd(Buffer.concat([streamed(second), streamed(first)]), MIB)
  t.ok(both.equals(Buffer.concat([second, first])))
  decompressZstd(streamed(second), MIB)
  t.ok(kept.equals(first))
})

t.test('a frame with a flipped bit is decoded or refused with an error code', async t => {
  const frame = compressZstd(text(600))
  const outcomes = Array.from({ length: frame.length * 8 }, (_, bit) => {
    const damaged = Buffer.from(frame)
    damaged[bit >> 3]! ^= 1 << (bit & 7)
    return outcome(damaged, MIB)
  })
  t.ok(outcomes.filter(each => each === 'ERR_COMPRESSION').length > frame.length)
})
