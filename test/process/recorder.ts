// Watches the writes, syncs and responses of a broker process, which loads this file before everything else (node
// --import). The broker itself is unchanged. The result is one list of events: every write to a log file or to the
// journal with its batches, the start and the end of every fdatasync, and every response that was written to a socket. When the process
// ends, the list is written to the file named by MOLDAU_RECORD.
import fs from 'node:fs'
import net from 'node:net'
import { basename, dirname } from 'node:path'
import { baseOffset, batchesOf, lastOffset } from '../../protocol/records/batch.ts'
import { JOURNAL_FILES } from '../../storage/journal/journal-directory.ts'

export type Recorded =
  | {
      readonly kind: 'write'
      readonly file: string
      readonly batches: readonly (readonly [first: number, last: number])[]
    }
  | { readonly kind: 'journal-write'; readonly file: string; readonly base64: string }
  | { readonly kind: 'sync-begin'; readonly file: string; readonly sync: number }
  | { readonly kind: 'sync-end'; readonly file: string; readonly sync: number; readonly ok: boolean }
  | { readonly kind: 'response'; readonly correlationId: number }

/** Returns the name of a journal file, or that of a log file with the directory of its partition; otherwise null. */
function nameOf(path: string): string | null {
  if (JOURNAL_FILES.some(name => path.endsWith(name))) return basename(path)
  return path.endsWith('.log') ? `${basename(dirname(path))}/${basename(path)}` : null
}

/** Number of bytes that contain the size of the response and its correlation id. */
const HEAD_BYTES = 8

function record(target: string): void {
  const events: Recorded[] = []
  const names = new Map<number, string>()
  recordFiles(events, names)
  recordSockets(events)
  process.on('exit', () => fs.writeFileSync(target, JSON.stringify(events)))
}

function recordFiles(events: Recorded[], names: Map<number, string>): void {
  const { openSync, writeSync, writevSync, fdatasync, fdatasyncSync } = fs
  fs.openSync = (path, ...rest) => {
    const fd = openSync(path, ...rest)
    const name = nameOf(String(path))
    if (name === null) names.delete(fd)
    else names.set(fd, name)
    return fd
  }
  const written = (fd: number, bytes: Buffer) => {
    const file = names.get(fd)
    if (file === undefined) return
    if (!file.endsWith('.log')) {
      events.push({ kind: 'journal-write', file, base64: bytes.toString('base64') })
      return
    }
    const batches = [...batchesOf(bytes)].map(at => [baseOffset(bytes, at), lastOffset(bytes, at)] as const)
    events.push({ kind: 'write', file, batches })
  }
  fs.writevSync = (fd, buffers, ...rest) => {
    const count = writevSync(fd, buffers, ...rest)
    written(fd, Buffer.concat(buffers as Uint8Array[]))
    return count
  }
  fs.writeSync = ((fd: number, buffer: Buffer, ...rest: number[]) => {
    const count = (writeSync as (...args: unknown[]) => number)(fd, buffer, ...rest)
    if (Buffer.isBuffer(buffer) && rest[2] !== null) written(fd, buffer)
    return count
  }) as typeof fs.writeSync
  let syncs = 0
  fs.fdatasync = ((fd: number, done: (error: Error | null) => void) => {
    const file = names.get(fd)
    if (file === undefined) return fdatasync(fd, done)
    const sync = ++syncs
    events.push({ kind: 'sync-begin', file, sync })
    fdatasync(fd, error => {
      events.push({ kind: 'sync-end', file, sync, ok: error === null })
      done(error)
    })
  }) as typeof fs.fdatasync
  fs.fdatasyncSync = fd => {
    const file = names.get(fd)
    fdatasyncSync(fd)
    if (file === undefined) return
    events.push({ kind: 'sync-begin', file, sync: ++syncs }, { kind: 'sync-end', file, sync: syncs, ok: true })
  }
}

/** Finds the responses in the bytes written to one socket. One write may contain several responses, or a part of
 *  one. */
class Responses {
  #head: Buffer = Buffer.alloc(0)
  #remaining = 0

  push(chunk: Buffer, events: Recorded[]): void {
    let bytes = chunk
    while (bytes.length > 0) {
      if (this.#remaining > 0) {
        const taken = Math.min(this.#remaining, bytes.length)
        this.#remaining -= taken
        bytes = bytes.subarray(taken)
        continue
      }
      const missing = HEAD_BYTES - this.#head.length
      this.#head = Buffer.concat([this.#head, bytes.subarray(0, missing)])
      bytes = bytes.subarray(missing)
      if (this.#head.length < HEAD_BYTES) return
      events.push({ kind: 'response', correlationId: this.#head.readInt32BE(4) })
      this.#remaining = this.#head.readInt32BE(0) - 4
      this.#head = Buffer.alloc(0)
    }
  }
}

function recordSockets(events: Recorded[]): void {
  const { write } = net.Socket.prototype
  const { writeSync } = fs
  const responses = new Map<number, Responses>()
  const sent = (fd: number, bytes: Buffer): void => {
    const cutter = responses.get(fd) ?? new Responses()
    responses.set(fd, cutter)
    cutter.push(bytes, events)
  }
  net.Socket.prototype.write = function (
    this: net.Socket & { descriptor?: number },
    chunk: unknown,
    ...others: unknown[]
  ) {
    if (Buffer.isBuffer(chunk) && this.descriptor !== undefined) sent(this.descriptor, chunk)
    return (write as (...args: unknown[]) => boolean).call(this, chunk, ...others)
  } as typeof write
  // Small writes bypass the stream (broker/net/plain-socket.ts). Only they have the position null.
  fs.writeSync = ((fd: number, buffer: Buffer, ...rest: unknown[]) => {
    const count = (writeSync as (...args: unknown[]) => number)(fd, buffer, ...rest)
    if (rest[2] === null) sent(fd, buffer.subarray(0, count))
    return count
  }) as typeof fs.writeSync
}

if (process.env.MOLDAU_RECORD) record(process.env.MOLDAU_RECORD)
