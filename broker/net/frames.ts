// Splits received bytes into size-prefixed frames. Each frame is copied, because the stream reuses its memory
// (network.ts). Frames of some APIs are copied into pooled memory, which is reused, and all other frames into new
// buffers. A large frame gets more memory as its bytes arrive, so a peer cannot claim memory by only announcing a size.
import { MoldauError } from '../../protocol/failure.ts'
import { memoryPool } from '../../protocol/memory-pool.ts'
import { FIRST_BYTES } from './memory/connection-memory.ts'

const SIZE_BYTES = 4
/** The 4-byte size field plus the 2-byte API key. */
const HEAD_BYTES = 6
/** For a frame up to this size, all memory is allocated as soon as the size is known. */
const TRUSTED_BYTES = 1024 * 1024
/** A frame above TRUSTED_BYTES is allocated in full only after 1/16 of it has arrived, and only if the memory budget
 *  has room for the whole frame. */
const MEANT_SHARE = 16
/** A frame up to this size does not ask for room. */
const UNASKED_BYTES = 128 * 1024
const NOTHING = Buffer.alloc(0)

export interface FrameOptions {
  /** socket.request.max.bytes */
  readonly maxBytes: number
  /** Returns true if frames with this API key use pooled memory. A pooled frame is valid until the next call to this
   *  reader, or longer if the caller holds its slab (protocol/memory-pool.ts). All other frames belong to the
   *  caller. */
  readonly isPooled?: (firstInt16: number) => boolean
  /** Returns true if a partly received frame may get all of its memory at once. */
  readonly hasRoom?: (size: number, arrivedBytes: number, firstInt16: number) => boolean
}

export class FrameReader {
  maxBytes: number
  /** All bytes that were pushed. */
  receivedBytes = 0
  readonly #o: FrameOptions
  /** Received bytes that are not in a frame yet. They begin at `#at`. Until `keep` is called, they may be in the
   *  stream's memory. */
  #rest: Buffer = NOTHING
  #at = 0
  #isRestOurs = true
  /** The current frame: its size, and the memory allocated so far. */
  #size = -1
  #frame: Buffer = NOTHING
  #filled = 0
  #firstInt16 = -1
  #isFramePooled = false
  /** The last pooled frame that was returned. The next call to this reader releases the frame's memory. */
  #given: Buffer | null = null
  /** Called when a slab (one buffer of the memory pool) is full. Moves a partly received frame to a buffer of its own,
   *  because the frame would keep the slab from being reused. */
  readonly #leave = (): void => {
    if (this.#size < 0 || !this.#isFramePooled) return
    const before = this.#frame
    const slab = memoryPool.slabOf(before)
    // A frame that fills more than half of its slab is not moved.
    if (slab !== null && slab.bytes.length < 2 * before.length) return
    this.#isFramePooled = false
    this.#frame = Buffer.allocUnsafeSlow(before.length)
    before.copy(this.#frame, 0, 0, this.#filled)
    slab?.letGo()
  }

  constructor(options: FrameOptions) {
    this.#o = options
    this.maxBytes = options.maxBytes
  }

  get bufferedBytes(): number {
    return this.#rest.length - this.#at + (this.#size < 0 ? 0 : this.#filled)
  }

  /** The bytes that the current frame still lacks. */
  get missingBytes(): number {
    return this.#size < 0 ? 0 : this.#size - this.#filled
  }

  push(chunk: Buffer): void {
    this.#letGo()
    this.receivedBytes += chunk.length
    if (chunk.length === 0) return
    const from = this.#size < 0 ? 0 : this.#fill(chunk, 0)
    if (from === chunk.length) return
    if (this.#at < this.#rest.length) {
      this.#rest = Buffer.concat([this.#rest.subarray(this.#at), chunk.subarray(from)])
      this.#at = 0
      this.#isRestOurs = true
      return
    }
    this.#rest = chunk
    this.#at = from
    this.#isRestOurs = false
  }

  /** Returns the next whole frame without its size, or null. Throws ERR_MALFORMED for an invalid size. */
  next(): Buffer | null {
    this.#letGo()
    if (this.#size < 0 && !this.#begin()) return null
    if (this.#filled < this.#size) return null
    const frame = this.#frame
    if (this.#isFramePooled) {
      memoryPool.offFull(this.#leave)
      this.#given = frame
    }
    this.#size = -1
    this.#frame = NOTHING
    return frame
  }

  /** Called before the stream's data listener returns. Copies the unused rest of the chunk, because the stream reuses
   *  the memory of the chunk. */
  keep(): void {
    this.#letGo()
    if (this.#size >= 0 && this.#isFramePooled) memoryPool.onFull(this.#leave)
    if (this.#at === this.#rest.length) {
      this.#rest = NOTHING
      this.#at = 0
    } else if (!this.#isRestOurs) {
      this.#rest = Buffer.from(this.#rest.subarray(this.#at))
      this.#at = 0
    }
    this.#isRestOurs = true
  }

  /** Stops reading and releases all buffered bytes. */
  close(): void {
    this.#letGo()
    memoryPool.offFull(this.#leave)
    if (this.#size >= 0 && this.#isFramePooled) memoryPool.letGo(this.#frame)
    this.#size = -1
    this.#frame = this.#rest = NOTHING
    this.#at = this.#filled = 0
    this.#isRestOurs = true
  }

  #letGo(): void {
    if (this.#given === null) return
    memoryPool.letGo(this.#given)
    this.#given = null
  }

  /** Reads the size of the next frame and allocates memory for it. Returns false if the size and the API key have not
   *  arrived yet. */
  #begin(): boolean {
    const available = this.#rest.length - this.#at
    if (available < SIZE_BYTES) return false
    const size = checkedSize(this.#rest.readInt32BE(this.#at), this.maxBytes)
    if (size >= 2 && available < HEAD_BYTES) return false
    const here = Math.min(size, available - SIZE_BYTES)
    this.#firstInt16 = size >= 2 ? this.#rest.readInt16BE(this.#at + SIZE_BYTES) : -1
    this.#size = size
    this.#filled = 0
    this.#allocate(here)
    this.#at += SIZE_BYTES
    this.#at = this.#fill(this.#rest, this.#at)
    return true
  }

  /** Copies the bytes at and after `from` into the frame. Returns the position of the next frame. */
  #fill(bytes: Buffer, from: number): number {
    const count = Math.min(bytes.length - from, this.#size - this.#filled)
    const needed = this.#filled + count
    if (needed > this.#frame.length) this.#grow(needed)
    bytes.copy(this.#frame, this.#filled, from, from + count)
    this.#filled = needed
    return from + count
  }

  /** Sets `#frame` to new memory for at least `needed` bytes of the current frame. */
  #allocate(needed: number): void {
    const size = this.#size
    const key = this.#firstInt16
    const isWhole = needed === size || size <= UNASKED_BYTES
    const hasRoom = isWhole || this.#o.hasRoom?.(size, needed, key) !== false
    let bytes = size
    // Without room, the memory ends just before FIRST_BYTES, so that the frame asks again when it has that many.
    if (!hasRoom) bytes = Math.max(needed, FIRST_BYTES - 1)
    else if (!isWhole && !this.#isMeant(needed)) bytes = Math.max(TRUSTED_BYTES, needed, 2 * this.#frame.length)
    bytes = Math.min(bytes, size)
    // Without room, the frame may stay unfinished for long, and would keep a slab in use.
    const isPooled = hasRoom && key >= 0 && this.#o.isPooled?.(key) === true
    this.#frame = isPooled ? memoryPool.take(bytes) : Buffer.allocUnsafe(bytes)
    this.#isFramePooled = isPooled
  }

  /** True if enough of the frame has arrived to justify allocating its full size. Without this check, a peer could
   *  claim much memory by announcing a large frame and sending only a few bytes. */
  #isMeant(here: number): boolean {
    return this.#o.hasRoom !== undefined && here >= this.#size / MEANT_SHARE
  }

  #grow(needed: number): void {
    const before = this.#frame
    const wasPooled = this.#isFramePooled
    // Unregister `#leave` first: the allocation may fill a slab, and `#leave` would then move the frame mid-copy.
    if (wasPooled) memoryPool.offFull(this.#leave)
    this.#allocate(needed)
    before.copy(this.#frame, 0, 0, this.#filled)
    if (wasPooled) memoryPool.letGo(before)
  }
}

function checkedSize(size: number, maxBytes: number): number {
  if (size >= 0 && size <= maxBytes) return size
  const foreign = foreignProtocol(size)
  throw new MoldauError(
    foreign === 'TLS' ? 'ERR_WRONG_PROTOCOL' : 'ERR_MALFORMED',
    foreign
      ? `the client uses ${foreign}, not Kafka's protocol`
      : `a frame of ${size} bytes is outside of the range 0 to ${maxBytes} (socket.request.max.bytes)`
  )
}

/** Recognises HTTP and TLS by the first four bytes, because browsers and TLS clients sometimes connect to this port by
 *  mistake. */
function foreignProtocol(size: number): string | null {
  const head = Buffer.alloc(SIZE_BYTES)
  head.writeInt32BE(size)
  if (/^(GET |POST|PUT |HEAD|DELE|OPTI|PATC|CONN|PRI )/.test(head.toString('latin1'))) return 'HTTP'
  if (head[0] === 0x16 && head[1] === 0x03) return 'TLS'
  return null
}
