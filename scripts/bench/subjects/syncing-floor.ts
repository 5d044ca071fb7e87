// The floor of a broker that acknowledges after a sync: it computes the checksum of each request, appends the request to
// a file, and answers when a sync has covered it. It reads nothing of a request but the size. The next sync starts when
// the last one has returned. With several files, it also appends everything to a journal and syncs only that, which is
// faster than a sync of each file.
import { fdatasync, ftruncateSync, writeSync } from 'node:fs'
import type { ByteStream } from '../../../broker/net/network.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'

/** A frame with only a correlation id. */
const ANSWER = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0])

export class SyncingFloor {
  readonly #files: readonly number[]
  readonly #synced: number
  readonly #truncateAt: number
  /** The number of complete requests of each connection that wait for the next sync. */
  #waiting = new Map<ByteStream, number>()
  #isSyncing = false
  #requests = 0
  #written = 0

  /** `synced` is the journal, or the only one of `files`. */
  constructor(files: readonly number[], synced: number, truncateAt: number) {
    this.#files = files
    this.#synced = synced
    this.#truncateAt = truncateAt
  }

  /** All requests of a connection must have the same size. */
  accept(socket: ByteStream): void {
    let [requestBytes, left, file] = [0, 0, -1]
    socket.on('data', chunk => {
      requestBytes ||= 4 + chunk.readInt32BE(0)
      crc32c(chunk)
      this.#written += writeSync(this.#synced, chunk)
      for (let at = 0; at < chunk.length; ) {
        if (left === 0) [left, file] = [requestBytes, this.#files[this.#requests++ % this.#files.length]!]
        const count = Math.min(left, chunk.length - at)
        if (file !== this.#synced) writeSync(file, chunk, at, count)
        at += count
        left -= count
        if (left === 0) this.#waiting.set(socket, (this.#waiting.get(socket) ?? 0) + 1)
      }
      this.#syncSoon()
    })
  }

  /** Waits for the end of the turn, so that one sync covers what all connections have sent. */
  #syncSoon(): void {
    if (this.#isSyncing || this.#waiting.size === 0) return
    this.#isSyncing = true
    setImmediate(() => this.#sync())
  }

  #sync(): void {
    const covered = this.#waiting
    this.#waiting = new Map()
    fdatasync(this.#synced, error => {
      if (error) throw error
      for (const [socket, count] of covered) socket.write(Buffer.alloc(count * ANSWER.length, ANSWER))
      if (this.#written >= this.#truncateAt) {
        for (const each of [...this.#files, this.#synced]) ftruncateSync(each)
        this.#written = 0
      }
      this.#isSyncing = false
      this.#syncSoon()
    })
  }
}
