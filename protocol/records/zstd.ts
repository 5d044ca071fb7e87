// Zstandard frames. The size of a frame's content is checked against the limit before node:zlib allocates memory
// for it.
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { MoldauError } from '../failure.ts'

const MAGIC = 0xfd2fb528
const SKIPPABLE = 0x184d2a50
const MAX_BLOCK_BYTES = 131072
/** The fixed cost of a frame: setting up its decompression takes as long as decompressing this many bytes. */
const FRAME_BYTES = 1024
const WINDOW_AT = 5
/** The window descriptor for 128 MiB. Streaming decoders, such as Kafka's and node:zlib, refuse a larger window. */
const WINDOW_DESCRIPTOR_MAX = 0x88
/** The default level of Kafka and of zstd. */
const DEFAULT_LEVEL = 3

function damaged(what: string, cause?: unknown): MoldauError {
  return new MoldauError('ERR_COMPRESSION', `zstd: ${what}`, { cause })
}

function tooLarge(): MoldauError {
  return new MoldauError('ERR_TOO_LARGE', 'zstd: more bytes than the limit allows')
}

export function compressZstd(bytes: Buffer, level = DEFAULT_LEVEL): Buffer {
  return zstdCompressSync(bytes, { params: { [constants.ZSTD_c_compressionLevel]: level } })
}

/** For new batches, so that every consumer can read them. */
export function checkZstdWindows(bytes: Buffer): void {
  for (let at = 0; at < bytes.length;) {
    const frame = frameAt(bytes, at, Number.POSITIVE_INFINITY)
    if (frame.hasLargeWindow) throw damaged('the window is larger than 128 MiB')
    at = frame.end
  }
}

/** Lets node:zlib read a stored frame with a large window. The content needs no window beyond its own size. */
function withSmallerWindow(frame: Buffer): Buffer {
  const copy = Buffer.from(frame)
  copy[WINDOW_AT] = WINDOW_DESCRIPTOR_MAX
  return copy
}

/** Decompresses consecutive frames as one stream, as Kafka does. Each frame after the first also counts as FRAME_BYTES
 *  toward `maxBytes`, so that many tiny frames cannot take a long time. */
export function decompressZstd(bytes: Buffer, maxBytes: number): Buffer {
  const parts: Buffer[] = []
  let left = maxBytes
  let at = 0
  do {
    if (at > 0) left -= FRAME_BYTES
    if (left < 0) throw tooLarge()
    const frame = frameAt(bytes, at, left)
    if (!frame.isSkippable) {
      const part = decompressFrame(bytes.subarray(at, frame.end), frame, left)
      left -= part.length
      parts.push(part)
    }
    at = frame.end
  } while (at < bytes.length)
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts)
}

function decompressFrame(bytes: Buffer, { largestBytes, hasLargeWindow }: Frame, maxBytes: number): Buffer {
  const maxOutputLength = Math.max(1, Math.min(largestBytes, maxBytes))
  try {
    return zstdDecompressSync(hasLargeWindow ? withSmallerWindow(bytes) : bytes, { maxOutputLength })
  } catch (error) {
    // A frame without a declared size also fails when its output exceeds the limit. So if the frame could exceed the
    // limit, report it as too large rather than as damaged.
    throw largestBytes > maxBytes ? tooLarge() : damaged('the frame is corrupt', error)
  }
}

interface FrameHeader {
  readonly end: number
  readonly contentSize: number | undefined
  readonly maxBlockBytes: number
  readonly hasChecksum: boolean
  readonly hasLargeWindow: boolean
}

function frameHeader(bytes: Buffer, at: number): FrameHeader {
  if (bytes.length - at < 6 || bytes.readUInt32LE(at) !== MAGIC) throw damaged('the magic is wrong')
  const descriptor = bytes[at + 4]!
  const isSingle = (descriptor & 0x20) !== 0
  const sizeBytes = [isSingle ? 1 : 0, 2, 4, 8][descriptor >> 6]!
  const dictionaryBytes = [0, 1, 2, 4][descriptor & 3]!
  const windowAt = at + WINDOW_AT
  const sizeAt = windowAt + (isSingle ? 0 : 1) + dictionaryBytes
  const end = sizeAt + sizeBytes
  if (end > bytes.length) throw damaged('the frame ends too early')
  const contentSize = sizeBytes === 0 ? undefined : contentSizeAt(bytes, sizeAt, sizeBytes)
  const window = isSingle ? (contentSize as number) : windowOf(bytes[windowAt]!)
  return {
    end,
    contentSize,
    maxBlockBytes: Math.min(window, MAX_BLOCK_BYTES),
    hasChecksum: (descriptor & 4) !== 0,
    hasLargeWindow: !isSingle && bytes[windowAt]! > WINDOW_DESCRIPTOR_MAX
  }
}

function windowOf(byte: number): number {
  const base = 2 ** (10 + (byte >> 3))
  return base + (base / 8) * (byte & 7)
}

function contentSizeAt(bytes: Buffer, at: number, length: number): number {
  if (length === 1) return bytes[at]!
  if (length === 2) return bytes.readUInt16LE(at) + 256
  const low = bytes.readUInt32LE(at)
  return length === 4 ? low : low + bytes.readUInt32LE(at + 4) * 2 ** 32
}

interface Frame {
  readonly end: number
  readonly isSkippable: boolean
  readonly hasLargeWindow: boolean
  /** Maximum decompressed size: the declared size, otherwise the sum of the block sizes. */
  readonly largestBytes: number
}

/** Parses a frame. Throws ERR_TOO_LARGE if the frame declares more than `maxBytes`, and ERR_COMPRESSION if the frame
 *  declares more than its blocks can hold. */
function frameAt(bytes: Buffer, start: number, maxBytes: number): Frame {
  if (bytes.length - start >= 8 && bytes.readUInt32LE(start) - (bytes.readUInt32LE(start) % 16) === SKIPPABLE) {
    const end = start + 8 + bytes.readUInt32LE(start + 4)
    if (end > bytes.length) throw damaged('the frame ends too early')
    return { end, isSkippable: true, hasLargeWindow: false, largestBytes: 0 }
  }
  const header = frameHeader(bytes, start)
  let size = 0
  let at = header.end
  for (let isLast = false; !isLast;) {
    if (bytes.length - at < 3) throw damaged('the frame ends too early')
    const word = bytes.readUIntLE(at, 3)
    isLast = (word & 1) === 1
    const kind = (word >> 1) & 3
    if (kind === 3) throw damaged('a block has an unknown type')
    size += kind === 2 ? header.maxBlockBytes : word >> 3
    at += 3 + (kind === 1 ? 1 : word >> 3)
  }
  at += header.hasChecksum ? 4 : 0
  if (at > bytes.length) throw damaged('the frame ends too early')
  const declared = header.contentSize ?? 0
  if (declared > maxBytes) throw tooLarge()
  if (declared > size) throw damaged('the declared size is wrong')
  return {
    end: at,
    isSkippable: false,
    hasLargeWindow: header.hasLargeWindow,
    largestBytes: header.contentSize ?? size
  }
}
