// Limits the memory of the bodies of HTTP requests and responses. If memory is short, the connections of clients that
// have stopped sending or reading are closed. If that is not enough, the new body is refused.
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import type { Clock } from '../runtime/clock.ts'

/** Smaller bodies are part of the memory of their connection, so small requests always work. */
export const SMALL_BODY_BYTES = 16 * 1024
export const CHECK_MS = 1000
/** A client is stalled if it has sent and read less than this between two checks. */
const PROGRESS_BYTES = 64 * 1024
/** One user may have this fraction of the limit. */
const SHARE_OF_USER = 0.5

export interface BodySocket {
  readonly bytesRead: number
  readonly bytesWritten: number
  destroy(): void
}

/** The memory of one request: first for its body, then for the body of its response. */
export class Body {
  readonly socket: BodySocket
  /** Null on a broker without security. */
  readonly principal: string | null
  bytes = 0
  /** False while the broker works on the request. */
  waitsForClient = true
  /** `bytesRead` plus `bytesWritten` at the last check. Null if the client has not had a whole interval yet. */
  checkedBytes: number | null = null
  isStalled = false
  isEnded = false

  constructor(socket: BodySocket, principal: string | null) {
    this.socket = socket
    this.principal = principal
  }
}

export class Bodies {
  readonly #limit: MemoryLimit
  readonly #clock: Pick<Clock, 'after'>
  readonly #counted = new Set<Body>()
  #timer: { cancel(): void } | null = null

  constructor(limit: MemoryLimit, clock: Pick<Clock, 'after'>) {
    this.#limit = limit
    this.#clock = clock
  }

  /** The largest body that can ever fit. */
  get largestBytes(): number {
    return Math.floor(this.#limit.maxBytes * SHARE_OF_USER)
  }

  /** Changes the memory of `body` to `bytes`. Returns false, and changes nothing, if there is no room. */
  resize(body: Body, bytes: number): boolean {
    if (body.isEnded) return false
    if (bytes > SMALL_BODY_BYTES && !this.#makeRoom(body, bytes - body.bytes)) {
      this.#limit.reached('an HTTP request was rejected, because too many uploads and downloads are in progress')
      return false
    }
    this.#set(body, bytes)
    return true
  }

  /** Like `resize`, for a response that has to be sent even if there is no room. */
  force(body: Body, bytes: number): void {
    if (body.isEnded) return
    if (bytes > SMALL_BODY_BYTES) this.#makeRoom(body, bytes - body.bytes)
    this.#set(body, bytes)
  }

  end(body: Body): void {
    this.#set(body, 0)
    body.isEnded = true
  }

  #set(body: Body, bytes: number): void {
    const counted = bytes > SMALL_BODY_BYTES ? bytes : 0
    this.#limit.usedBytes += counted - body.bytes
    body.bytes = counted
    if (counted > 0) {
      this.#counted.add(body)
      this.#timer ??= this.#clock.after(CHECK_MS, () => this.#check())
    } else if (this.#counted.delete(body) && this.#counted.size === 0) {
      this.#timer?.cancel()
      this.#timer = null
    }
  }

  #check(): void {
    for (const body of this.#counted) {
      const movedBytes = body.socket.bytesRead + body.socket.bytesWritten
      body.isStalled = body.checkedBytes !== null && movedBytes - body.checkedBytes < PROGRESS_BYTES
      body.checkedBytes = body.waitsForClient ? movedBytes : null
    }
    this.#timer = this.#clock.after(CHECK_MS, () => this.#check())
  }

  #makeRoom(body: Body, growth: number): boolean {
    const { principal } = body
    let ownBytes = 0
    for (const each of this.#counted) if (principal !== null && each.principal === principal) ownBytes += each.bytes
    const fitsUser = (): boolean => principal === null || ownBytes === 0 || ownBytes + growth <= this.largestBytes
    for (const each of this.#counted) {
      if (fitsUser() && this.#limit.fits(growth)) return true
      const isOwn = each.principal === principal
      if (each === body || !each.isStalled || !each.waitsForClient || (!fitsUser() && !isOwn)) continue
      this.#limit.reached('an HTTP connection was closed, because it held memory and its client made no progress')
      if (isOwn) ownBytes -= each.bytes
      this.end(each)
      each.socket.destroy()
    }
    return fitsUser() && this.#limit.fits(growth)
  }
}
