// Measures the floor, the minimum cost for any broker on this machine: receiving bytes from a socket (and writing them
// to a file), or sending bytes from memory or from a file. The bytes are not parsed. Runs as a separate process: node
// floor.js take|take-write|give|give-file FILE ANSWER-BYTES
import { closeSync, openSync, readSync, rmSync, writeSync, writevSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { encodeResponse } from '../../protocol/frame.ts'
import { fetch } from '../../protocol/messages/fetch.ts'

const [mode = 'take', path = '', answerBytes = '0'] = process.argv.slice(2)
const FETCH_VERSION = 11
const FILE_BYTES = 64 << 20
/** The largest number of buffers in one writev call. */
const MOST_BUFFERS = 1024
/** The file is truncated at this size, so that it does not fill the disk. */
const TRUNCATE_AT = 4 * 2 ** 30

const records = Number(answerBytes)
let waiting: Buffer[] = []
let written = 0
let file = mode === 'take-write' ? openSync(path, 'w') : -1

function write(): void {
  const buffers = waiting
  waiting = []
  for (let at = 0; at < buffers.length; at += MOST_BUFFERS) {
    written += writevSync(file, buffers.slice(at, at + MOST_BUFFERS))
  }
  if (written > TRUNCATE_AT) {
    closeSync(file)
    rmSync(path)
    file = openSync(path, 'w')
    written = 0
  }
}

function take(chunk: Buffer): void {
  if (mode !== 'take-write') return
  if (waiting.push(chunk) === 1) setImmediate(write)
}

/** Returns the beginning of a fetch response, up to its records. */
function headOf(): Buffer {
  const topics = [
    { topic: 'floor', partitions: [{ partitionIndex: 0, abortedTransactions: null, records: Buffer.alloc(records) }] }
  ]
  const whole = Buffer.concat(encodeResponse(fetch, FETCH_VERSION, 0, { responses: topics }))
  return whole.subarray(0, whole.length - records)
}

const spare: Buffer[] = []
let readAt = 0

function recordsFor(): Buffer {
  if (mode === 'give') return fromMemory
  const buffer = spare.pop() ?? Buffer.allocUnsafe(records)
  readSync(file, buffer, 0, records, readAt)
  readAt = readAt + 2 * records > FILE_BYTES ? 0 : readAt + records
  return buffer
}

let fromMemory: Buffer = Buffer.alloc(0)
let head: Buffer = Buffer.alloc(0)

/** Sends one response for each request. The requests are small, and usually each one arrives in one piece. */
function give(socket: Socket): void {
  let rest: Buffer = Buffer.alloc(0)
  socket.on('data', chunk => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
      const own = Buffer.from(head)
      rest.copy(own, 4, 8, 12) // The correlation id.
      const bytes = recordsFor()
      socket.cork()
      socket.write(own)
      socket.write(bytes, () => {
        if (mode === 'give-file') spare.push(bytes)
      })
      socket.uncork()
      rest = rest.subarray(4 + rest.readInt32BE(0))
    }
  })
}

if (mode.startsWith('give')) {
  head = headOf()
  if (mode === 'give') fromMemory = Buffer.alloc(records, 1)
  else {
    file = openSync(path, 'w+')
    for (let at = 0; at < FILE_BYTES; at += 1 << 20) writeSync(file, Buffer.alloc(1 << 20, 1))
  }
}
const server = createServer({ noDelay: true }, socket => {
  socket.on('error', () => {})
  if (mode.startsWith('give')) give(socket)
  else socket.on('data', take)
}).listen(0, '127.0.0.1', () => {
  const { port } = server.address() as { port: number }
  process.stdout.write(`ready on 127.0.0.1:${port}\n`)
})
process.on('disconnect', () => process.exit(0))
