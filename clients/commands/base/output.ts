// Writes many records to standard output. Applies back-pressure while the reader of the pipe is slow, and detects when
// the reader has closed the pipe.
import type { Writable } from 'node:stream'

/** Output is buffered up to this size and then written at once. With a larger buffer, more records would be lost in the
 *  pipe when its reader exits. */
const PIECE_BYTES = 64 * 1024

export class Output {
  readonly #stream: Writable
  readonly #closed = new AbortController()
  #pieces: Uint8Array[] = []
  #bytes = 0

  constructor(stream: Writable = process.stdout) {
    this.#stream = stream
    // output-failure.ts reports the failure.
    stream.on('error', () => this.#closed.abort())
  }

  /** Aborted when the reader of the output, such as `head`, has closed the pipe, or the disk is full. */
  get closed(): AbortSignal {
    return this.#closed.signal
  }

  /** Returns true if the caller must call `flush` before adding more. */
  add(parts: readonly Uint8Array[]): boolean {
    for (const part of parts) {
      this.#pieces.push(part)
      this.#bytes += part.length
    }
    return this.#bytes >= PIECE_BYTES
  }

  /** Resolves with true when the operating system has accepted everything, and with false if the reader has closed the
   *  pipe or `signal` was aborted. */
  flush(signal: AbortSignal): Promise<boolean> {
    if (this.#closed.signal.aborted) return Promise.resolve(false)
    const piece = Buffer.concat(this.#pieces)
    this.#pieces = []
    this.#bytes = 0
    return new Promise(resolve => {
      const stop = (): void => resolve(false)
      signal.addEventListener('abort', stop, { once: true })
      this.#stream.write(piece, error => {
        signal.removeEventListener('abort', stop)
        resolve(!error)
      })
    })
  }
}
