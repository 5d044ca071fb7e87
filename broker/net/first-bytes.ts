// Receives from a connection that waits for a quota or for its TLS handshake. A paused socket would not notice that its
// client has left. A client that is silent, slow, or does not use TLS causes no handshake either.
import { MoldauError } from '../../protocol/failure.ts'
import type { ByteStream } from './network.ts'

/** RFC 8446, section 5.1: a record begins with its type, two bytes of version, and two bytes of length. */
const HANDSHAKE = 0x16
const HEAD_BYTES = 5
export const RECORD_BYTES_MAX = 16 * 1024
const API_KEY_AT = 4
const PRODUCE = 0

export class FirstBytes {
  readonly #stream: ByteStream
  #received = Buffer.alloc(0)
  #onChange = (): void => {}

  constructor(stream: ByteStream) {
    this.#stream = stream
    stream.on('data', this.#onData).on('end', this.#onEnd).on('close', this.#onClose).resume()
  }

  /** Resolves when the first TLS record is complete, or with null if the stream has closed. Rejects with
   *  ERR_WRONG_PROTOCOL if the client does not use TLS. */
  async clientHello(): Promise<Buffer | null> {
    while (!this.#stream.destroyed) {
      const received = this.#received
      const length = received.length < HEAD_BYTES ? 0 : received.readUInt16BE(3)
      if ((received[0] ?? HANDSHAKE) !== HANDSHAKE || length > RECORD_BYTES_MAX)
        throw new MoldauError('ERR_WRONG_PROTOCOL', 'the client does not use TLS')
      if (received.length >= HEAD_BYTES + length) return received
      await new Promise<void>(resolve => {
        this.#onChange = resolve
      })
    }
    return null
  }

  /** Returns all received bytes, and leaves the stream paused. */
  take(): Buffer {
    this.#stream.off('data', this.#onData).off('end', this.#onEnd).off('close', this.#onClose).pause()
    return this.#received
  }

  readonly #onData = (chunk: Buffer): void => {
    const received = Buffer.concat([this.#received, chunk])
    this.#received = received
    // A producer with acks=0 may close its connection as soon as it has written.
    const isProduce = received.length >= API_KEY_AT + 2 && received.readInt16BE(API_KEY_AT) === PRODUCE
    if (isProduce || received.length >= HEAD_BYTES + RECORD_BYTES_MAX) this.#stream.pause()
    this.#onChange()
  }

  readonly #onEnd = (): void => void this.#stream.destroy()

  readonly #onClose = (): void => this.#onChange()
}
