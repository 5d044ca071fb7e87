// One connection of the load process, with any number of requests in flight. Requests are encoded before the
// measurement, and responses are checked in the receive buffer. This keeps the load process cheap enough to share two
// cores with the broker.
import { connect, type Socket } from 'node:net'
import { connect as connectTls, type SecureContext } from 'node:tls'

const RECEIVE_BYTES = 256 * 1024

/** `frame` is the response without its size field, or only the first bytes of the response. It is valid only during the
 *  call. `size` is the size of the whole response. */
export type Answered = (frame: Buffer, size: number) => void

/** How to connect to a listener with TLS, a login, or both. */
export interface Access {
  readonly secureContext: SecureContext | null
  readonly logIn: ((pipe: Pipe) => Promise<void>) | null
}

export class Pipe {
  /** The TLS and login settings of each secured listener, by address. A row only needs the address, so any row can run
   *  against a secured listener. */
  static readonly access = new Map<string, Access>()
  sentBytes = 0
  receivedBytes = 0
  readonly #socket: Socket
  readonly #waiting: Answered[] = []
  /** If a response arrives in several pieces, only this many of its leading bytes are kept. */
  readonly #keep: number
  #first = 0
  #size = -1
  #sizeBytes = 0
  #sizeSoFar = 0
  #filled = 0
  #partial: Buffer | null = null
  #isClosed = false

  private constructor(address: string, keep: number) {
    this.#keep = keep
    const at = address.lastIndexOf(':')
    const options = {
      host: address.slice(0, at),
      port: Number(address.slice(at + 1)),
      onread: {
        buffer: Buffer.allocUnsafe(RECEIVE_BYTES),
        callback: (length: number, bytes: Uint8Array) => {
          this.#received(bytes as Buffer, length)
          return true
        }
      }
    }
    const secureContext = Pipe.access.get(address)?.secureContext
    this.#socket = secureContext ? connectTls({ ...options, secureContext }) : connect(options)
    this.#socket.setNoDelay(true)
  }

  static async open(address: string, keep = Number.POSITIVE_INFINITY): Promise<Pipe> {
    const pipe = new Pipe(address, keep)
    const access = Pipe.access.get(address)
    const connected = access?.secureContext ? 'secureConnect' : 'connect'
    await new Promise((resolve, reject) => pipe.#socket.once(connected, resolve).once('error', reject))
    const fail = (error: Error) => {
      if (!pipe.#isClosed) throw error
    }
    pipe.#socket.on('error', fail).on('close', () => fail(new Error(`${address} closed the connection`)))
    await access?.logIn?.(pipe)
    return pipe
  }

  /** Sends a request. The buffers must not change until the response has come. */
  send(buffers: readonly Buffer[], answered: Answered): void {
    this.#waiting.push(answered)
    this.write(buffers)
  }

  /** Sends a request that gets no response. `taken` is called when the operating system has accepted the bytes. */
  write(buffers: readonly Buffer[], taken?: () => void): void {
    const last = buffers.length - 1
    if (last > 0) this.#socket.cork()
    for (let i = 0; i <= last; i++) {
      const buffer = buffers[i]!
      this.sentBytes += buffer.length
      this.#socket.write(buffer, i === last ? taken : undefined)
    }
    if (last > 0) this.#socket.uncork()
  }

  close(): void {
    this.#isClosed = true
    this.#socket.destroy()
  }

  /** Handles received bytes. All requests that are sent during this call are written to the socket together. */
  #received(bytes: Buffer, length: number): void {
    this.receivedBytes += length
    this.#socket.cork()
    for (let at = 0; at < length;) at = this.#size < 0 ? this.#readSize(bytes, at) : this.#readBody(bytes, at, length)
    this.#socket.uncork()
  }

  #readSize(bytes: Buffer, at: number): number {
    this.#sizeSoFar = this.#sizeSoFar * 256 + bytes[at]!
    if (++this.#sizeBytes === 4) {
      this.#size = this.#sizeSoFar
      this.#sizeBytes = 0
      this.#sizeSoFar = 0
    }
    return at + 1
  }

  #readBody(bytes: Buffer, at: number, length: number): number {
    const size = this.#size
    if (this.#partial === null && length - at >= size) {
      this.#deliver(bytes.subarray(at, at + size), size)
      return at + size
    }
    this.#partial ??= Buffer.allocUnsafe(Math.min(size, this.#keep))
    const taken = Math.min(length - at, size - this.#filled)
    if (this.#filled < this.#partial.length) bytes.copy(this.#partial, this.#filled, at, at + taken)
    this.#filled += taken
    if (this.#filled === size) {
      const partial = this.#partial
      this.#partial = null
      this.#filled = 0
      this.#deliver(partial, size)
    }
    return at + taken
  }

  #deliver(frame: Buffer, size: number): void {
    this.#size = -1
    const answered = this.#waiting[this.#first]
    if (answered === undefined) throw new Error('a response without a request')
    this.#waiting[this.#first++] = IGNORE
    if (this.#first === this.#waiting.length || this.#first > 1024) {
      this.#waiting.splice(0, this.#first)
      this.#first = 0
    }
    answered(frame, size)
  }
}

const IGNORE: Answered = () => {}
