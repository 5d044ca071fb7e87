// Writes many records to standard output. Applies back-pressure while the reader of the pipe is slow, and detects when
// the reader has closed the pipe.
import { fsyncSync } from 'node:fs'
import { MoldauError } from '../../../protocol/failure.ts'
import { isOutputAFile } from './output-failure.ts'

/** Output is buffered up to this size and then written at once. With a larger buffer, more records would be lost in the
 *  pipe when its reader exits. */
const PIECE_BYTES = 64 * 1024
/** A pipe holds 64 KiB and a socket about 200 KiB, and the program that reads them has a buffer too. */
const UNREAD_BYTES_MAX = 512 * 1024

export class Output {
  /** How much of the output is lost at most if its reader exits. */
  readonly unreadBytesMax = isOutputAFile() ? 0 : UNREAD_BYTES_MAX
  /** What the operating system has accepted. */
  writtenBytes = 0
  readonly #closed = new AbortController()
  #pieces: Uint8Array[] = []
  #bytes = 0

  /** Output that has an end is incomplete after a closed pipe, so the exit code becomes 1. */
  constructor({ isEndless = false } = {}) {
    process.stdout.on('error', () => this.#closed.abort())
    // output-failure.ts prints the reason, unless it is a closed pipe.
    this.closed.addEventListener('abort', () => {
      if (!isEndless) process.exitCode = 1
    })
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
    if (this.closed.aborted || signal.aborted) return Promise.resolve(false)
    const piece = Buffer.concat(this.#pieces)
    this.#pieces = []
    this.#bytes = 0
    return new Promise(resolve => {
      const stop = (): void => resolve(false)
      signal.addEventListener('abort', stop, { once: true })
      process.stdout.write(piece, error => {
        signal.removeEventListener('abort', stop)
        if (error) this.#closed.abort()
        else this.writtenBytes += piece.length
        resolve(!error)
      })
    })
  }

  /** Makes a file durable. A network file system may report a full disk only here. */
  sync(): void {
    try {
      if (isOutputAFile()) fsyncSync(process.stdout.fd)
    } catch (cause) {
      const { code, message } = cause as NodeJS.ErrnoException
      // Some file systems have no fsync, and Windows refuses it for a file that is open only for appending.
      if (code === 'EINVAL' || code === 'ENOTSUP' || code === 'EPERM') return
      throw new MoldauError('ERR_STORAGE', `the output is incomplete: ${message}`, { cause })
    }
  }
}
