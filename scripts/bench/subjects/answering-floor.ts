// The floors that answer, as a broker must: they compute the checksum of each request, append the request to one of
// their files, and answer when it is stored. They read nothing of a request but its size. The next sync of a file
// starts when the last one has returned.
import { fdatasync, ftruncateSync, writeSync } from 'node:fs'
import type { ByteStream } from '../../../broker/net/network.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'

/** A frame with only a correlation id. */
const ANSWER = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0])

export interface AnsweringOptions {
  readonly files: readonly number[]
  /** What is synced before an answer: nothing, the request's file, or a journal that gets a copy of all requests. */
  readonly syncs: 'nothing' | 'files' | { readonly journal: number }
  /** The files are emptied when this many bytes were received. */
  readonly truncateAt: number
}

interface Request {
  readonly connection: Connection
  isStored: boolean
}

/** Answers its requests in their order, with one write a turn. */
class Connection {
  readonly #socket: ByteStream
  readonly #requests: Request[] = []
  #isScheduled = false

  constructor(socket: ByteStream) {
    this.#socket = socket
  }

  add(): Request {
    const request = { connection: this, isStored: false }
    this.#requests.push(request)
    return request
  }

  stored(request: Request): void {
    request.isStored = true
    if (this.#isScheduled) return
    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      let count = 0
      for (; this.#requests[0]?.isStored; count++) this.#requests.shift()
      if (count > 0) this.#socket.write(Buffer.allocUnsafe(count * ANSWER.length).fill(ANSWER))
    })
  }
}

class GroupCommit {
  readonly #fd: number
  #waiting: Request[] = []
  #isSyncing = false

  constructor(fd: number) {
    this.#fd = fd
  }

  add(request: Request): void {
    this.#waiting.push(request)
    this.#syncSoon()
  }

  /** Waits for the end of the turn, so that one sync covers what all connections have sent. */
  #syncSoon(): void {
    if (this.#isSyncing || this.#waiting.length === 0) return
    this.#isSyncing = true
    setImmediate(() => {
      const covered = this.#waiting.splice(0)
      fdatasync(this.#fd, error => {
        if (error) throw error
        for (const each of covered) each.connection.stored(each)
        this.#isSyncing = false
        this.#syncSoon()
      })
    })
  }
}

/** Returns the listener for new connections. All requests of a connection must have the same size. */
export function answeringFloor({ files, syncs, truncateAt }: AnsweringOptions): (socket: ByteStream) => void {
  const journal = typeof syncs === 'object' ? [syncs.journal] : []
  const commits = (syncs === 'files' ? files : journal).map(fd => new GroupCommit(fd))
  let requests = 0
  let received = 0
  return socket => {
    const connection = new Connection(socket)
    let requestBytes = 0
    let left = 0
    let index = 0
    socket.on('data', chunk => {
      requestBytes ||= 4 + chunk.readInt32BE(0)
      crc32c(chunk)
      // With a single file, one write takes all requests of the chunk.
      for (const fd of files.length === 1 ? [...files, ...journal] : journal) writeSync(fd, chunk)
      for (let at = 0; at < chunk.length;) {
        if (left === 0) {
          left = requestBytes
          index = requests++ % files.length
        }
        const count = Math.min(left, chunk.length - at)
        if (files.length > 1) writeSync(files[index]!, chunk, at, count)
        at += count
        left -= count
        if (left > 0) break
        if (syncs === 'nothing') connection.stored(connection.add())
        else commits[index % commits.length]!.add(connection.add())
      }
      received += chunk.length
      if (received < truncateAt) return
      for (const fd of [...files, ...journal]) ftruncateSync(fd)
      received = 0
    })
  }
}
