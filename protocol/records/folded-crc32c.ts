// CRC-32C for large batches in one reused buffer, about twice as fast as crc32c.ts.
// x^209 + x^144 + x^54 + x^39 + x^14 + 1 is a multiple of the checksum's polynomial, and stays one if x stands for a word
// of 128 bits. So a word can be removed from the front of the data, and added to five later words instead, without changing
// the checksum. That takes only XOR, which WebAssembly does for a whole word. crc32c.ts gets the last 209 words.
import { crc32c } from './crc32c.ts'

const WORD = 16
const DEGREE = 209
/** How many words before a word those are that are added to it. */
const DISTANCES = [144, 54, 39, 14, 0].map(exponent => DEGREE - exponent)
const REST_BYTES = DEGREE * WORD
/** Small enough for the first cache of the processor, together with the data. */
const BLOCK_BYTES = 12 * 1024
const FOLDED_BYTES_MIN = 4 * REST_BYTES
/** What one turn of the loop handles. The last turn may go beyond the end, so all areas have room for that. */
const TURN_BYTES = 8 * WORD
const PAGE_BYTES = 65_536
/** The memory begins with the removed words: those before a block, those of the block, and zeros. */
const BLOCK_AT = REST_BYTES
const REST_AT = BLOCK_AT + BLOCK_BYTES + REST_BYTES
/** A copy from the page cache is slow on some processors if source and target are a few bytes apart within their pages. */
const BUFFER_AT = 32 * 1024 + 2048

export interface FoldingBuffer {
  readonly buffer: Buffer
  /** For a part of `buffer`. */
  checksum(bytes: Buffer): number
}

/** Sets each word at `target` to the sum of the one at `source` and five of the DEGREE words from `earlier` on. */
type Fold = (source: number, earlier: number, target: number, sourceEnd: number) => void

/** Has the usual checksum where WebAssembly is turned off, lacks SIMD, or gets no address space. */
export function foldingBuffer(bytes: number): FoldingBuffer {
  const instance = instantiate(Math.ceil((BUFFER_AT + bytes + TURN_BYTES) / PAGE_BYTES))
  if (instance === null) return { buffer: Buffer.allocUnsafeSlow(bytes), checksum: crc32c }
  const memory = Buffer.from(instance.memory.buffer)
  return {
    buffer: memory.subarray(BUFFER_AT, BUFFER_AT + bytes),
    checksum: part => (part.length < FOLDED_BYTES_MIN ? crc32c(part) : folded(memory, instance.fold, part))
  }
}

function folded(memory: Buffer, fold: Fold, part: Buffer): number {
  const restAt = part.byteOffset + part.length - (part.length % WORD) - REST_BYTES
  memory.fill(0, 0, BLOCK_AT)
  // The initial value of the checksum amounts to an inversion of the first four bytes.
  part.writeInt32LE(~part.readInt32LE(0), 0)
  for (let source = part.byteOffset; source < restAt; source += BLOCK_BYTES) {
    const size = Math.min(BLOCK_BYTES, restAt - source)
    fold(source, 0, BLOCK_AT, source + size)
    memory.copyWithin(0, size, size + REST_BYTES)
  }
  part.writeInt32LE(~part.readInt32LE(0), 0)
  memory.fill(0, BLOCK_AT, BLOCK_AT + REST_BYTES)
  fold(restAt, 0, REST_AT, restAt + REST_BYTES)
  const oddBytes = part.length % WORD
  memory.copyWithin(REST_AT + REST_BYTES, restAt + REST_BYTES, restAt + REST_BYTES + oddBytes)
  return crc32c(memory.subarray(REST_AT, REST_AT + REST_BYTES + oddBytes), 0xffffffff)
}

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer }
  readonly fold: Fold
}

declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object
  readonly Instance: new (module: object) => { readonly exports: Exports }
}

function instantiate(pages: number): Exports | null {
  try {
    return new WebAssembly.Instance(new WebAssembly.Module(Uint8Array.from(moduleOf(pages)))).exports
  } catch {
    return null
  }
}

const I32 = 0x7f
const OP = {
  loop: [0x03, 0x40],
  end: 0x0b,
  branchIf: 0x0d,
  get: 0x20,
  set: 0x21,
  constant: 0x41,
  below: 0x49,
  add: 0x6a
}
const V128 = { load: [0xfd, 0x00], store: [0xfd, 0x0b], xor: [0xfd, 0x51] }
const SECTION = { types: 1, functions: 3, memories: 5, exports: 7, code: 10 }
/** The parameters of `Fold`. */
const LOCAL = { source: 0, earlier: 1, target: 2, sourceEnd: 3 }

/** A module in WebAssembly's binary format, with one memory and the function `Fold`. */
function moduleOf(pages: number): number[] {
  const unsigned = (value: number): number[] =>
    value < 128 ? [value] : [(value & 127) | 128, ...unsigned(value >>> 7)]
  const sized = (bytes: number[]): number[] => [...unsigned(bytes.length), ...bytes]
  const section = (id: number, ...items: number[][]): number[] => [id, ...sized([items.length, ...items.flat()])]
  const name = (text: string): number[] => sized([...Buffer.from(text)])
  const load = (local: number, offset: number): number[] => [OP.get, local, ...V128.load, 0, ...unsigned(offset)]
  const advance = (local: number): number[] => [
    OP.get,
    local,
    OP.constant,
    ...unsigned(TURN_BYTES),
    OP.add,
    OP.set,
    local
  ]
  const foldWord = (at: number): number[] => [
    OP.get,
    LOCAL.target,
    ...load(LOCAL.source, at),
    ...DISTANCES.flatMap(distance => [...load(LOCAL.earlier, at + REST_BYTES - distance * WORD), ...V128.xor]),
    ...V128.store,
    0,
    ...unsigned(at)
  ]
  const body = [
    OP.loop,
    ...Array.from({ length: TURN_BYTES / WORD }, (_, index) => foldWord(index * WORD)),
    ...[LOCAL.source, LOCAL.earlier, LOCAL.target].map(advance),
    [OP.get, LOCAL.source, OP.get, LOCAL.sourceEnd, OP.below, OP.branchIf, 0, OP.end, OP.end]
  ]
  return [
    ...Buffer.from('\0asm\x01\0\0\0'),
    ...section(SECTION.types, [0x60, 4, I32, I32, I32, I32, 0]),
    ...section(SECTION.functions, [0]),
    ...section(SECTION.memories, [0, ...unsigned(pages)]),
    ...section(SECTION.exports, [...name('fold'), 0, 0], [...name('memory'), 2, 0]),
    ...section(SECTION.code, sized([0, ...body.flat()]))
  ]
}
