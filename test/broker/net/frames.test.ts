// Tests how a stream of bytes is divided into frames. The result does not depend on how the bytes arrive. A frame that
// exceeds the size limit is refused before any memory is allocated for it.
import * as fc from 'fast-check'
import { test } from 'tap'
import { FrameReader } from '../../../broker/net/frames.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { memoryPool } from '../../../protocol/memory-pool.ts'

function framed(body: Buffer): Buffer {
  const size = Buffer.alloc(4)
  size.writeInt32BE(body.length)
  return Buffer.concat([size, body])
}

function drain(reader: FrameReader): Buffer[] {
  const frames: Buffer[] = []
  for (let frame = reader.next(); frame !== null; frame = reader.next()) frames.push(frame)
  return frames
}

test('the same frames are decoded no matter how the received bytes are split into chunks', async t => {
  const bodies = fc.array(fc.uint8Array({ maxLength: 300, size: 'max' }), { maxLength: 20, size: 'max' })
  const cuts = fc.array(fc.integer({ min: 1, max: 90 }), { minLength: 1, maxLength: 40, size: 'max' })
  await fc.assert(
    fc.property(bodies, cuts, (arrays, sizes) => {
      const expected = arrays.map(each => Buffer.from(each))
      const stream = Buffer.concat(expected.map(framed))
      const reader = new FrameReader({ maxBytes: 1000 })
      const seen: Buffer[] = []
      for (let at = 0, turn = 0; at < stream.length; turn++) {
        const size = sizes[turn % sizes.length]!
        reader.push(stream.subarray(at, at + size))
        at += size
        seen.push(...drain(reader))
      }
      return seen.length === expected.length && seen.every((each, index) => each.equals(expected[index]!))
    })
  )
  t.pass('all ways to split the bytes give the same frames')
})

test('an invalid frame size ends the stream, and the error names the likely protocol', async t => {
  const refusal = (bytes: Buffer): string => {
    const reader = new FrameReader({ maxBytes: 100 })
    reader.push(bytes)
    try {
      reader.next()
    } catch (error) {
      if (isFailure(error, 'ERR_MALFORMED') || isFailure(error, 'ERR_WRONG_PROTOCOL')) return error.message
      throw error
    }
    return 'taken'
  }
  const sized = (size: number): Buffer => {
    const buffer = Buffer.alloc(4)
    buffer.writeInt32BE(size)
    return buffer
  }
  t.match(refusal(sized(101)), /101 bytes.*socket\.request\.max\.bytes/)
  t.match(refusal(sized(-1)), /-1 bytes/)
  t.match(refusal(Buffer.from('GET / HTTP/1.1\r\n')), /HTTP/)
  t.match(refusal(Buffer.from([0x16, 0x03, 0x01, 0x02])), /TLS/)
  t.equal(refusal(sized(100)), 'taken', 'a frame of the maximum size is accepted')
})

test('memory is allocated only once for a frame that arrives byte by byte', async t => {
  const reader = new FrameReader({ maxBytes: 1_000_000 })
  const stream = framed(Buffer.alloc(200_000, 'x'))
  for (let at = 0; at < stream.length - 1; at++) {
    reader.push(stream.subarray(at, at + 1))
    if (reader.next() !== null) t.fail(`a frame after ${at + 1} of ${stream.length} bytes`)
    reader.keep()
    if (reader.bufferedBytes !== at + 1 - (at >= 6 ? 4 : at === 5 ? 4 : 0))
      t.fail(`${reader.bufferedBytes} bytes of memory after ${at} bytes`)
  }
  reader.push(stream.subarray(-1))
  t.ok(reader.next()?.equals(stream.subarray(4)))
})

test('when a slab of the memory pool is full, a partly received frame is moved out of the slab intact', async t => {
  const slabBytes = 64 * 1024
  memoryPool.renew(slabBytes)
  memoryPool.isPoisonous = true
  let hasRoom = false
  const reader = new FrameReader({ maxBytes: 1_000_000, isPooled: () => true, hasRoom: () => hasRoom })
  const body = Buffer.from(Array.from({ length: 10_000 }, (_, at) => at % 251))
  const stream = framed(body)
  reader.push(stream.subarray(0, 1000))
  t.notOk(reader.next())
  reader.keep()
  const others = () => {
    for (const each of [1, 2, 3, 4].map(() => memoryPool.take(14_000))) memoryPool.letGo(each)
  }
  others()
  hasRoom = true
  reader.push(stream.subarray(1000))
  t.ok(reader.next()?.equals(body))
  reader.keep()
  others()
  t.equal(memoryPool.sizeInBytes - memoryPool.idleBytes, slabBytes, "only the pool's current slab is in use")
  memoryPool.isPoisonous = false
})
