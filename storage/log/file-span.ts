// Whole batches in a segment file, which are sent to a socket without being read into this process. While a span is
// held, it has its own descriptor, so retention and compaction do not change its bytes. A truncation may change them, and
// makes the span fail.
import { MoldauError } from '../../protocol/failure.ts'
import type { Holdable } from '../../protocol/memory-pool.ts'
import { CLOSED, type OpenFile, type OpenFiles } from '../files/open-files.ts'
import type { LogState } from './state.ts'

export class FileSpan implements Holdable {
  /** In bytes. An encoder needs nothing else to put a span into a response instead of a large buffer. */
  readonly length: number
  readonly #log: LogState
  readonly #openFiles: OpenFiles
  readonly #file: OpenFile
  readonly #position: number
  readonly #generation: number

  constructor(log: LogState, path: string, position: number, length: number) {
    this.length = length
    this.#log = log
    this.#openFiles = log.options.openFiles
    this.#file = { path, fd: CLOSED, pins: 0, onIdle: () => {} }
    this.#position = position
    this.#generation = log.places.generation
  }

  hold(): void {
    this.#openFiles.pin(this.#file)
  }

  letGo(): void {
    this.#openFiles.unpin(this.#file)
    this.#openFiles.close(this.#file)
  }

  /** Returns the number of bytes that the socket has accepted. It is 0 if the socket is full, and after an error of the
   *  socket or the disk. `read` and an ordinary write tell these cases apart. */
  send(socket: number, from: number, length: number): number {
    this.#checkUnchanged()
    return Math.max(
      0,
      this.#log.options.files.sendfile?.send(socket, this.#file.fd, this.#position + from, length) ?? 0
    )
  }

  read(from: number, length: number): Buffer {
    this.#checkUnchanged()
    const buffer = Buffer.allocUnsafe(length)
    if (this.#log.options.files.readSync(this.#file.fd, buffer, this.#position + from) === length) return buffer
    throw new MoldauError('ERR_STORAGE', `${this.#file.path} ends before position ${this.#position + from + length}`)
  }

  #checkUnchanged(): void {
    if (this.#generation === this.#log.places.generation) return
    throw new MoldauError('ERR_CLOSED', `the log of ${this.#file.path} changed while its records were being sent`)
  }
}
