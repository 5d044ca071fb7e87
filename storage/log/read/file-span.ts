// A span is a range of whole batches in a segment file, which sendfile(2) sends to a socket without copying the bytes
// into this process. The file stays open while the span is held, so retention and compaction cannot affect its bytes. A
// truncation can change the bytes, so after a truncation `send` and `read` throw.
import { MoldauError } from '../../../protocol/failure.ts'
import type { Holdable } from '../../../protocol/memory-pool.ts'
import { CLOSED, type OpenFile, type OpenFiles } from '../../files/open-files.ts'
import type { LogState } from '../state/state.ts'

export class FileSpan implements Holdable {
  /** Size in bytes. Response encoders use only this property, so they accept a span in place of a large Buffer. */
  readonly length: number
  readonly #log: LogState
  readonly #openFiles: OpenFiles
  readonly #file: OpenFile
  readonly #position: number
  readonly #generation: number
  /** False if the bytes must be copied with `read`. */
  readonly #isDirect: boolean
  /** The descriptor that `hold` pinned. It stays valid even if the log moves to another directory and `#file` is
   *  reopened there. */
  #fd = CLOSED

  constructor(log: LogState, file: OpenFile, position: number, length: number, isDirect = true) {
    this.#isDirect = isDirect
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

  /** Returns the number of bytes that the socket has accepted. Returns 0 if the socket's send buffer is full, and also
   *  after a socket or disk error. The caller distinguishes these cases by falling back to `read` and an ordinary
   *  socket write. */
  send(socket: number, from: number, length: number): number {
    this.#checkUnchanged()
    if (!this.#isDirect) return 0
    return Math.max(0, this.#log.options.files.sendfile?.send(socket, this.#fd, this.#position + from, length) ?? 0)
  }

  disablePacing(socket: number): void {
    if (this.#isDirect) this.#log.options.files.sendfile?.disablePacing(socket)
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
