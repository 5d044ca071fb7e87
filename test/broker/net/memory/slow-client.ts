// A client that is slow or frozen: it sends its requests in steps or only in part, and reads its responses in steps or
// not at all. Clients behind bad links, at a breakpoint or on an overloaded machine do this.
import type { ByteStream } from '../../../../broker/net/network.ts'
import type { Clock } from '../../../../broker/runtime/clock.ts'

export interface Manner {
  /** The requests, with their sizes. */
  readonly bytes: Buffer
  /** How much of them is sent at once. The default is all. */
  readonly firstBytes?: number
  /** How much more is sent, and how much is read, each second. The default is nothing. */
  readonly sendsPerSecond?: number
  readonly readsPerSecond?: number
}

const SIZE_BYTES = 4

export class SlowClient {
  /** The number of responses that were read completely. */
  responses = 0
  readonly #stream: ByteStream
  readonly #clock: Pick<Clock, 'after'>
  readonly #manner: Manner
  #sentBytes = 0
  #mayRead = 0
  #size = Buffer.alloc(0)
  #missingBytes = 0

  /** `stream` is connecting. */
  constructor(stream: ByteStream, clock: Pick<Clock, 'after'>, manner: Manner) {
    this.#stream = stream
    this.#clock = clock
    this.#manner = manner
    stream.on('error', () => {})
    stream.on('data', chunk => this.#read(chunk))
    stream.once('connect', () => this.#step(manner.firstBytes ?? manner.bytes.length))
  }

  stop(): void {
    this.#stream.resetAndDestroy()
  }

  #step(sendBytes: number): void {
    if (this.#stream.destroyed) return
    const { bytes, sendsPerSecond = 0, readsPerSecond = 0 } = this.#manner
    const part = bytes.subarray(this.#sentBytes, this.#sentBytes + sendBytes)
    this.#sentBytes += part.length
    if (part.length > 0) this.#stream.write(part)
    this.#mayRead = Math.min(this.#mayRead, 0) + readsPerSecond
    if (this.#mayRead > 0) this.#stream.resume()
    else this.#stream.pause()
    this.#clock.after(1000, () => this.#step(sendsPerSecond))
  }

  #read(chunk: Buffer): void {
    this.#mayRead -= chunk.length
    if (this.#mayRead <= 0) this.#stream.pause()
    for (let at = 0; at < chunk.length;) {
      const count = Math.min(this.#missingBytes || SIZE_BYTES - this.#size.length, chunk.length - at)
      if (this.#missingBytes > 0) {
        this.#missingBytes -= count
        if (this.#missingBytes === 0) this.responses++
      } else this.#size = Buffer.concat([this.#size, chunk.subarray(at, at + count)])
      at += count
      if (this.#size.length < SIZE_BYTES) continue
      this.#missingBytes = this.#size.readInt32BE(0)
      this.#size = Buffer.alloc(0)
    }
  }
}
