// Receives and sends HTTP bodies within the limit of bodies.ts.
import { Readable } from 'node:stream'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { Refusal } from './access.ts'
import { type Bodies, Body, SMALL_BODY_BYTES } from './bodies.ts'

/** A response is written in pieces of this size, so that the socket's counter shows whether the client reads. */
const PIECE_BYTES = 64 * 1024
/** A refusal waits this long for the end of the body. Many clients lose a response that arrives while they send. */
const DISCARD_MS = 1000
/** Number of bytes that are sent before the event loop continues with other work. */
const TURN_BYTES = 512 * 1024

/** The memory of a request. It is released when the response is sent or the connection has ended. */
export function bodyOf(
  request: FastifyRequest,
  response: FastifyReply,
  bodies: Bodies,
  principal: string | null
): Body {
  const { socket } = request
  const body = new Body(socket, principal)
  const end = (): void => {
    socket.off('close', end)
    bodies.end(body)
  }
  if (socket.destroyed) end()
  else {
    // A response that is queued behind another response emits no 'close' of its own when the socket closes.
    socket.setMaxListeners(0).on('close', end)
    response.raw.once('close', end)
  }
  return body
}

export function busy(): Refusal {
  return new Refusal(429, 'too many uploads and downloads are open; try again', 'ERR_TOO_LARGE')
}

/** Reads the body of a request into one buffer, because a client can send millions of tiny chunks. A body with a
 *  declared length gets its memory before it is read. After a refusal, the rest of the body is discarded. */
export function receive(request: FastifyRequest, bodies: Bodies, body: Body, maxBytes: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const { raw } = request
    let buffer: Buffer | null = Buffer.alloc(0)
    let length = 0
    const refuse = (refusal: Refusal): null => {
      bodies.resize(body, 0)
      const timer = setTimeout(() => reject(refusal), DISCARD_MS).unref()
      raw.once('end', () => {
        clearTimeout(timer)
        reject(refusal)
      })
      return null
    }
    const withRoom = (old: Buffer, bytes: number): Buffer | null => {
      if (bytes <= old.length) return old
      if (bytes > maxBytes) return refuse(new Refusal(413, `the body has more than ${maxBytes} bytes`))
      const size = Math.min(maxBytes, Math.max(bytes, 2 * old.length))
      if (!bodies.resize(body, size)) return refuse(busy())
      const larger = Buffer.allocUnsafeSlow(size)
      old.copy(larger, 0, 0, length)
      return larger
    }
    buffer = withRoom(buffer, Number(request.headers['content-length'] ?? 0))
    raw.on('data', (chunk: Buffer) => {
      buffer &&= withRoom(buffer, length + chunk.length)
      if (buffer !== null) length += chunk.copy(buffer, length)
    })
    raw.once('end', () => buffer && resolve(buffer.subarray(0, length)))
    raw.once('error', () => refuse(new Refusal(403, 'the connection has ended')))
    if (raw.destroyed) refuse(new Refusal(403, 'the connection has ended'))
  })
}

/** What to give to fastify as the body of a response. */
export function paced(pieces: readonly (string | Buffer)[]): Readable | string | Buffer {
  const [first = ''] = pieces
  if (pieces.length <= 1 && first.length <= SMALL_BODY_BYTES) return first
  return Readable.from(inPieces(pieces), { objectMode: false })
}

async function* inPieces(pieces: readonly (string | Buffer)[]): AsyncGenerator<string | Buffer> {
  let bytes = 0
  for (const piece of pieces) {
    const step = typeof piece === 'string' ? piece.length : PIECE_BYTES
    for (let at = 0; at < piece.length; at += step) {
      yield typeof piece === 'string' ? piece : piece.subarray(at, at + step)
      bytes += Math.min(step, piece.length - at)
      if (bytes < TURN_BYTES) continue
      bytes = 0
      await new Promise(resolve => setImmediate(resolve))
    }
  }
}
