// Sends the responses of one connection. All responses that are ready in one turn of the event loop are sent in one
// write. Large responses are sent in pieces. Each piece waits until the operating system has accepted the previous
// piece. All connections together send a limited amount in one turn, because copying into sockets blocks the event
// loop. The memory of a response is released when the operating system has accepted the whole write or the connection
// has ended. A large response can contain spans of files between its buffers.
import type { Holds } from '../../protocol/memory-pool.ts'
import { FileSpan } from '../../storage/log/read/file-span.ts'
import { SMALL_ANSWER_BYTES } from './memory/responses.ts'
import { type ByteStream, isLocal } from './network.ts'
import type { TurnWork } from './turn-work.ts'

/** Responses up to this size are joined into one buffer, which is cheaper than many small buffers in one write. */
const JOIN_BELOW_BYTES = 64 * 1024
/** Buffers with a larger average size are not joined, because the copy would cost more than it saves. */
const JOINED_AVERAGE_BYTES = 8 * 1024
const PIECE_BYTES = 1024 * 1024
/** If at most this many bytes are left, they are sent as one piece. Otherwise a response with 1 MiB of records and a
 *  header would need a second, tiny piece. */
const LAST_PIECE_BYTES = 1.5 * PIECE_BYTES
/** Maximum bytes of a file span to send at once. A socket buffers up to 4 MiB by default (net.ipv4.tcp_wmem). */
const SPAN_PIECE_BYTES = 4 * PIECE_BYTES
/** When the socket is full, this many bytes of a file span are copied and sent with a normal write. The completion of a
 *  write is the only way in which Node.js signals that the socket is writable again. */
const COPIED_SPAN_BYTES = 16 * 1024

/** The responses of one call of `flush`, if they are too large for one write and are sent in pieces. */
interface Parcel {
  readonly buffers: readonly (Buffer | FileSpan)[]
  readonly holds: readonly Holds[]
  /** The size of the buffers, and of the other records in their slabs. Both are in use until the last piece is sent. */
  readonly heldBytes: number
  readonly pinnedBytes: number
  /** The index of the first buffer that is not sent completely, and the position of the first unsent byte in that
   *  buffer. */
  index: number
  offset: number
  leftBytes: number
}

export interface OutletOptions {
  readonly stream: ByteStream
  /** Limits what all connections together send in one turn of the event loop. */
  readonly turnWork: TurnWork
  /** Called when the operating system has accepted a piece. */
  readonly onSent: () => void
  /** Whether a response may keep this many bytes of other records in use. If not, the response is copied. */
  readonly mayPin?: (bytes: number) => boolean
}

export class Outlet {
  readonly #o: OutletOptions
  #ready: Buffer[] = []
  #readyBytes = 0
  #readySpanBytes = 0
  #readyHolds: Holds[] = []
  #parcels: Parcel[] = []
  #parcelBytes = 0
  #parcelHeldBytes = 0
  #parcelPinnedBytes = 0
  #queuedBytes = 0
  /** True while the stream has not finished the current piece. */
  #isSending = false
  /** True if the next piece waits for a later turn of the event loop. */
  #isLate = false
  #isClosed = false
  #hasSentSpan = false
  /** The part of `unsentBytes` that is in spans of files. */
  unsentSpanBytes = 0
  turnWork: TurnWork

  constructor(options: OutletOptions) {
    this.turnWork = options.turnWork
    this.#o = options
  }

  /** Bytes that the operating system has not accepted yet. */
  get unsentBytes(): number {
    return this.#o.stream.writableLength + this.#readyBytes + this.#parcelBytes
  }

  /** All bytes that the operating system has accepted. */
  get sentBytes(): number {
    return this.#queuedBytes - this.unsentBytes
  }

  /** The memory of unsent responses. A few bytes in the stream count as none, because the stream does not report when
   *  so few have been sent. */
  get heldBytes(): number {
    const bytes = this.unsentBytes - this.unsentSpanBytes
    if (this.#parcels.length > 0) return Math.max(bytes, this.#parcelHeldBytes)
    return bytes < SMALL_ANSWER_BYTES ? 0 : bytes
  }

  /** Other records in the slabs of responses that wait for the peer. */
  get pinnedBytes(): number {
    return this.#parcelPinnedBytes > 0 && this.#o.stream.writableLength > 0 ? this.#parcelPinnedBytes : 0
  }

  get isLate(): boolean {
    return this.#isLate
  }

  /** True if everything has been passed to the stream. */
  get isEmpty(): boolean {
    return this.#ready.length === 0 && this.#parcels.length === 0
  }

  queue(buffers: readonly Buffer[]): void {
    for (const buffer of buffers) {
      this.#ready.push(buffer)
      this.#readyBytes += buffer.length
      this.#queuedBytes += buffer.length
      if (!(buffer instanceof FileSpan)) continue
      this.unsentSpanBytes += buffer.length
      this.#readySpanBytes += buffer.length
    }
  }

  /** Releases `holds` when the bytes queued so far have been sent. Until then, their pooled memory is not reused. */
  hold(holds: Holds): void {
    this.#readyHolds.push(holds)
  }

  flush(): void {
    const buffers = this.#ready
    const bytes = this.#readyBytes
    const holds = this.#readyHolds
    if (bytes === 0 || this.#isClosed) return
    this.#ready = []
    this.#readyBytes = 0
    this.#readyHolds = []
    if (bytes <= Math.min(JOIN_BELOW_BYTES, buffers.length * JOINED_AVERAGE_BYTES) && this.#parcels.length === 0) {
      const isWhole = buffers.length === 1 && holds.length === 0
      this.#o.stream.write(isWhole ? buffers[0]! : Buffer.concat(buffers, bytes))
      letGo(holds)
      return
    }
    const parcel = this.#parcelOf(buffers, bytes, holds)
    this.#parcels.push(parcel)
    this.#parcelBytes += bytes
    this.#parcelHeldBytes += parcel.heldBytes
    this.#parcelPinnedBytes += parcel.pinnedBytes
    this.#send()
  }

  #parcelOf(ready: readonly Buffer[], bytes: number, holds: readonly Holds[]): Parcel {
    const heldBytes = bytes - this.#readySpanBytes
    this.#readySpanBytes = 0
    let buffers = ready
    let pinnedBytes = -heldBytes
    for (const each of holds) pinnedBytes += each.slabBytes
    // A few records from the tail cache can keep many slabs in use, for as long as the peer does not read.
    if (pinnedBytes > heldBytes && this.#o.mayPin?.(pinnedBytes) === false) {
      buffers = copied(ready, heldBytes)
      for (const each of holds) each.letGoOfSlabs()
      pinnedBytes = 0
    }
    return { buffers, holds, heldBytes, pinnedBytes: Math.max(0, pinnedBytes), index: 0, offset: 0, leftBytes: bytes }
  }

  /** Drops everything that has not been sent. */
  close(): void {
    this.#isClosed = true
    letGo(this.#readyHolds)
    // The operating system may still read the current piece. Its memory is released when the stream reports that the
    // piece was written.
    const waiting = this.#parcels.splice(this.#isSending ? 1 : 0)
    for (const { holds } of waiting) letGo(holds)
    this.#ready = []
    this.#readyHolds = []
    this.#readyBytes = this.#parcelBytes = this.unsentSpanBytes = 0
  }

  #send(): void {
    const { stream } = this.#o
    const { turnWork } = this
    if (this.#isSending || this.#isLate || this.#parcels.length === 0 || stream.destroyed) return
    if (turnWork.isOver) {
      this.#isLate = true
      turnWork.later(() => {
        this.#isLate = false
        this.#send()
      })
      return
    }
    this.#isSending = true
    const parcel = this.#parcels[0]!
    const next = parcel.buffers[parcel.index]
    if (next instanceof FileSpan) {
      this.#sendSpan(parcel, next)
      return
    }
    const { leftBytes } = parcel
    const pieces = cut(parcel, leftBytes <= LAST_PIECE_BYTES ? leftBytes : PIECE_BYTES)
    const bytes = leftBytes - parcel.leftBytes
    this.#parcelBytes -= bytes
    turnWork.spend(bytes)
    stream.cork()
    const last = pieces.length - 1
    for (let index = 0; index < last; index++) stream.write(pieces[index]!)
    stream.write(pieces[last]!, error => this.#taken(error))
    stream.uncork()
  }

  #sendSpan(parcel: Parcel, span: FileSpan): void {
    const { stream } = this.#o
    const { turnWork } = this
    const wanted = Math.min(span.length - parcel.offset, SPAN_PIECE_BYTES)
    try {
      // Disable pacing for a connection within one machine, which has no congestion. The BBR congestion control
      // algorithm paces by setting a timer for each packet, and that doubles the CPU time of sendfile.
      if (!this.#hasSentSpan && isLocal(stream)) span.disablePacing(stream.descriptor ?? -1)
      this.#hasSentSpan = true
      const sent = span.send(stream.descriptor ?? -1, parcel.offset, wanted)
      const copy = span.read(parcel.offset + sent, Math.min(wanted - sent, COPIED_SPAN_BYTES))
      advance(parcel, span, sent + copy.length)
      this.#parcelBytes -= sent + copy.length
      this.unsentSpanBytes -= sent + copy.length
      turnWork.spend(sent + copy.length)
      if (copy.length > 0) {
        stream.write(copy, error => this.#taken(error))
        return
      }
    } catch (error) {
      // The response size is already sent, so the only way to report the error is to close the connection.
      stream.destroy(error as Error)
    }
    queueMicrotask(() => this.#taken())
  }

  #taken(error?: Error | null): void {
    // A socket reports a failed write before it is destroyed. Further writes could make it call their callbacks twice.
    if (error) this.#o.stream.destroy(error)
    this.#isSending = false
    const parcel = this.#parcels[0]!
    if (this.#isClosed || parcel.leftBytes === 0) {
      this.#parcels.shift()
      this.#parcelHeldBytes -= parcel.heldBytes
      this.#parcelPinnedBytes -= parcel.pinnedBytes
      letGo(parcel.holds)
    }
    if (this.#isClosed) return
    this.#send()
    this.#o.onSent()
  }
}

/** Copies the buffers into one new block of `bytes` bytes. File spans stay as they are. */
function copied(buffers: readonly Buffer[], bytes: number): Buffer[] {
  const block = Buffer.allocUnsafeSlow(bytes)
  let at = 0
  return buffers.map(each => {
    if (each instanceof FileSpan) return each
    at += each.copy(block, at)
    return block.subarray(at - each.length, at)
  })
}

/** Removes up to `bytes` bytes from the front of the parcel and returns them. Stops early at a file span. */
function cut(parcel: Parcel, bytes: number): Buffer[] {
  const piece: Buffer[] = []
  for (let left = bytes; left > 0;) {
    const buffer = parcel.buffers[parcel.index] as Buffer | FileSpan
    if (buffer instanceof FileSpan) break
    const count = Math.min(left, buffer.length - parcel.offset)
    piece.push(count === buffer.length ? buffer : buffer.subarray(parcel.offset, parcel.offset + count))
    advance(parcel, buffer, count)
    left -= count
  }
  return piece
}

function advance(parcel: Parcel, current: Buffer | FileSpan, bytes: number): void {
  parcel.leftBytes -= bytes
  parcel.offset += bytes
  if (parcel.offset < current.length) return
  parcel.index++
  parcel.offset = 0
}

function letGo(holds: readonly Holds[]): void {
  for (const each of holds) each.letGo()
}
