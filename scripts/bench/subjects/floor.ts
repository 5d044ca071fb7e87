// Measures the floor, the minimum cost for any broker on this machine: receiving bytes from a socket (and computing
// their checksum and writing them to one file for each partition), or sending bytes from memory or from a file. Received
// bytes are neither parsed nor answered, except in the modes of answering-floor.ts. Runs as a separate process:
// node floor.ts MODE FILE BYTES-OF-A-BATCH-OR-RESPONSE FILE-COUNT. FLOOR_MODES in subject.ts lists the modes.
import { ftruncateSync, openSync, readSync, writeSync } from 'node:fs'
import { type ByteStream, nodeNetwork } from '../../../broker/net/network.ts'
import { encodeResponse } from '../../../protocol/frame.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { answeringFloor } from './answering-floor.ts'

const [mode = 'take', path = '', pieceBytes = '0', fileCount = '1'] = process.argv.slice(2)
const FETCH_VERSION = 11
const FILE_BYTES = 64 << 20
/** The files are truncated at this total size, so that they do not fill the disk. */
const TRUNCATE_AT = 4 * 2 ** 30

const records = Number(pieceBytes)
const files = Array.from({ length: mode.startsWith('take-') ? Number(fileCount) : 0 }, (_, n) =>
  openSync(`${path}-${n}`, 'a')
)
let written = 0
let file = -1

/** Appends the bytes to the files in turn, one batch to each, straight from the receive buffer. With a single file, one
 *  write takes all batches of the chunk. */
function take(chunk: Buffer): void {
  crc32c(chunk)
  for (let at = 0; at < chunk.length;) {
    const count = files.length === 1 ? chunk.length : Math.min(chunk.length - at, records - (written % records))
    writeSync(files[Math.floor(written / records) % files.length]!, chunk, at, count)
    at += count
    written += count
  }
  if (written < TRUNCATE_AT) return
  for (const each of files) ftruncateSync(each)
  written = 0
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
function give(socket: ByteStream): void {
  let rest: Buffer = Buffer.alloc(0)
  socket.on('data', chunk => {
    rest = Buffer.concat([rest, chunk])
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

function answeringIn(mode: string): ((socket: ByteStream) => void) | null {
  const options = { files, truncateAt: TRUNCATE_AT }
  if (mode === 'take-answer') return answeringFloor({ ...options, syncs: 'nothing' })
  if (mode === 'take-sync') return answeringFloor({ ...options, syncs: 'files' })
  if (mode !== 'take-journal') return null
  return answeringFloor({ ...options, syncs: { journal: openSync(`${path}-journal`, 'a') } })
}

const answering = answeringIn(mode)
const accept = (socket: ByteStream): void => {
  socket.on('error', () => {})
  if (mode.startsWith('give')) give(socket)
  else if (answering !== null) answering(socket)
  else socket.on('data', mode === 'take' ? () => {} : take)
}
const { port } = await nodeNetwork.listen({ host: '127.0.0.1', port: 0, backlog: 511 }, accept, () => {})
process.stdout.write(`ready on 127.0.0.1:${port}\n`)
process.on('disconnect', () => process.exit(0))
