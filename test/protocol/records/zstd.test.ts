// The engines of Zstandard against each other: the same results, the same limits and the same refusals.
import { existsSync } from 'node:fs'
import t from 'tap'
import { isFailure } from '../../../protocol/failure.ts'
import { compressZstd, decompressFrames } from '../../../protocol/records/zstd.ts'
import {
  type Decompress,
  decompressOfSystem,
  engineInWasm,
  engineOfNode
} from '../../../protocol/records/zstd-engines.ts'
import { missingTool } from '../../missing-tools.ts'

const MIB = 1024 * 1024
const wasm = engineInWasm()
const all = { wasm: wasm.decompress, system: decompressOfSystem(), node: engineOfNode()?.decompress }
const native = all.system ?? all.node
const engines = Object.entries(all).flatMap(([name, engine]) => (engine ? [{ name, engine }] : []))

function text(bytes: number, seed = 1): Buffer {
  const lines = Array.from({ length: bytes / 8 + 1 }, (_, n) => `order ${(n * n * seed) % 9973};`)
  return Buffer.from(lines.join('')).subarray(0, bytes)
}

/** A frame as the Java client writes it: with a window of 2 MiB, and without the size of its content. */
function streamed(content: Buffer, windowDescriptor = 0x58): Buffer {
  const frame = wasm.compress(content, 3)
  const isSingle = (frame[4]! & 0x20) !== 0
  const headerBytes = (isSingle ? 5 : 6) + [isSingle ? 1 : 0, 2, 4, 8][frame[4]! >> 6]!
  return Buffer.concat([frame.subarray(0, 4), Buffer.from([0, windowDescriptor]), frame.subarray(headerBytes)])
}

function outcome(engine: Decompress, bytes: Buffer, maxBytes: number): string {
  try {
    return decompressFrames(engine, bytes, maxBytes, true).toString('latin1')
  } catch (error) {
    if (!isFailure(error)) throw error
    return error.code
  }
}

t.test(
  "the system's library is used where it is installed, but never beside that of Node.js",
  { skip: !existsSync('/usr/lib/x86_64-linux-gnu/libzstd.so.1') && missingTool('libzstd') },
  async t => t.equal(typeof all.system, all.node ? 'undefined' : 'function')
)

for (const { name, engine } of engines) {
  t.test(`${name}: frames with and without a size are decompressed up to the limit`, async t => {
    for (const bytes of [0, 2, 5000, 200_000, MIB, MIB + 1]) {
      const content = text(bytes)
      for (const frame of [compressZstd(content), streamed(content)]) {
        t.ok(outcome(engine, frame, bytes) === content.toString('latin1'), `${bytes} bytes`)
        t.ok(decompressFrames(engine, frame, 100 * MIB, false).equals(content), `${bytes} bytes, far below the limit`)
        if (bytes > 0) t.equal(outcome(engine, frame, bytes - 1), 'ERR_TOO_LARGE')
      }
    }
  })

  t.test(`${name}: a stored frame with a window above 128 MiB is readable`, async t => {
    const content = text(200_000)
    for (const descriptor of [0x88, 0x89, 0xa8]) {
      const frame = streamed(content, descriptor)
      t.ok(decompressFrames(engine, frame, MIB, false).equals(content))
      t.equal(frame[5], descriptor, 'and stays unchanged')
    }
  })

  t.test(`${name}: a later frame overwrites no result that is kept`, async t => {
    const first = text(3000, 1)
    const second = text(3000, 7)
    const kept = decompressFrames(engine, streamed(first), MIB, false)
    const both = decompressFrames(engine, Buffer.concat([streamed(second), streamed(first)]), MIB, true)
    t.ok(both.equals(Buffer.concat([second, first])))
    decompressFrames(engine, streamed(second), MIB, true)
    t.ok(kept.equals(first))
  })
}

// Native builds of libzstd, Kafka's among them, decode some frames with a damaged bit stream that WebAssembly refuses.
t.test(
  'the native library refuses no damaged frame that WebAssembly decodes, and decodes none differently',
  { skip: !native && missingTool('libzstd') },
  async t => {
    const content = text(600)
    const frame = compressZstd(content)
    const differing: number[] = []
    let refused = 0
    for (let bit = 0; bit < frame.length * 8; bit++) {
      const damaged = Buffer.from(frame)
      damaged[bit >> 3]! ^= 1 << (bit & 7)
      const expected = outcome(wasm.decompress, damaged, MIB)
      const found = outcome(native!, damaged, MIB)
      if (found === 'ERR_COMPRESSION') refused++
      if (found !== expected && (expected !== 'ERR_COMPRESSION' || found.startsWith('ERR_'))) differing.push(bit)
    }
    t.ok(refused > frame.length, `${refused} are refused`)
    t.strictSame(differing, [])
    for (const { name, engine } of engines) t.equal(outcome(engine, frame, MIB), content.toString(), `${name} goes on`)
  }
)
