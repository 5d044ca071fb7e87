// Whole batches in a segment file, which are sent to a socket without being read into this process. While a span is
// held, the file stays open, so retention and compaction do not change its bytes. A truncation may change them, and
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
  /** The file gets another descriptor when its log moves to another directory. This one stays valid. */
  #fd = CLOSED

  constructor(log: LogState, file: OpenFile, position: number, length: number) {
    this.length = length
    this.#log = log
    this.#openFiles = log.options.openFiles
    this.#file = file
    this.#position = position
    this.#generation = log.places.generation
  }

  hold(): void {
    this.#fd = this.#openFiles.pin(this.#file)
  }

  letGo(): void {
    this.#openFiles.unpin(this.#file)
    this.#fd = CLOSED
  }

  /** Returns the number of bytes that the socket has accepted. It is 0 if the socket is full, and after an error of the
   *  socket or the disk. `read` and an ordinary write tell these cases apart. */
  send(socket: number, from: number, length: number): number {
    this.#checkUnchanged()
    return Math.max(0, this.#log.options.files.sendfile?.send(socket, this.#fd, this.#position + from, length) ?? 0)
  }

  read(from: number, length: number): Buffer {
    this.#checkUnchanged()
    const buffer = Buffer.allocUnsafe(length)
    if (this.#log.options.files.readSync(this.#fd, buffer, this.#position + from) === length) return buffer
    throw new MoldauError('ERR_STORAGE', `${this.#file.path} ends before position ${this.#position + from + length}`)
  }

  #checkUnchanged(): void {
    if (this.#generation === this.#log.places.generation) return
    throw new MoldauError('ERR_CLOSED', `the log of ${this.#file.path} changed while its records were being sent`)
  }
}
