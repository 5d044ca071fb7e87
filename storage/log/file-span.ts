// Whole batches in a segment file, which are sent to a socket without being read into this process. While a span is
// held, its file stays open, so retention and compaction do not change its bytes. A truncation may change them, and
// makes the span fail.
import { MoldauError } from '../../protocol/failure.ts'
import type { Holdable } from '../../protocol/memory-pool.ts'
import type { OpenFile, OpenFiles } from '../files/open-files.ts'
import type { LogState } from './state.ts'

export class FileSpan implements Holdable {
  /** In bytes. An encoder needs nothing else to put a span into a response instead of a large buffer. */
  readonly length: number
  readonly #log: LogState
  readonly #openFiles: OpenFiles
  readonly #file: OpenFile
  readonly #position: number
  readonly #generation: number

  constructor(log: LogState, file: OpenFile, position: number, length: number) {
    this.length = length
    this.#log = log
    this.#openFiles = log.options.openFiles
    this.#file = file
    this.#position = position
    this.#generation = log.places.generation
  }

  hold(): void {
    this.#openFiles.pin(this.#file)
  }

  letGo(): void {
    this.#openFiles.unpin(this.#file)
  }

  /** Resolves with the number of bytes that the socket has accepted. It is 0 if the socket is full, and after an error
   *  of the socket or the disk. `read` and an ordinary write tell these cases apart. */
  async send(socket: number, from: number, length: number): Promise<number> {
    this.#checkUnchanged()
    const sent = await this.#log.options.files.sendfile?.(socket, this.#file.fd, this.#position + from, length)
    this.#checkUnchanged()
    return Math.max(0, sent ?? 0)
  }

  async read(from: number, length: number): Promise<Buffer> {
    const { options, places } = this.#log
    const buffer = Buffer.allocUnsafe(length)
    const count = await options.files.read(this.#file.fd, buffer, this.#position + from).catch(() => -1)
    this.#checkUnchanged()
    if (count === length) return buffer
    places.hasUnreadableSpan = true
    throw new MoldauError('ERR_STORAGE', `${this.#file.path} cannot be read at position ${this.#position + from}`)
  }

  #checkUnchanged(): void {
    if (this.#generation === this.#log.places.generation) return
    throw new MoldauError('ERR_CLOSED', `the log of ${this.#file.path} changed while its records were being sent`)
  }
}
