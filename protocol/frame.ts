// A frame consists of a 4-byte size, a header and a body. The functions that decode a frame expect it without the size.
// The functions that encode a frame return it with the size, as a list of buffers to write in order. Encoding is
// synchronous, so one Sink is enough for the whole process.

import { apiByKey } from './apis.ts'
import { codecOf } from './compile.ts'
import { Cursor, malformed } from './cursor.ts'
import { MoldauError } from './failure.ts'
import {
  type Api,
  type Codec,
  type Decoded,
  type Draft,
  type Fields,
  isFlexible,
  isKnownVersion,
  type Message,
  type RequestDraft,
  type RequestOf,
  type ResponseDraft,
  type ResponseOf
} from './schema.ts'
import { FULL, putText, Sink } from './sink.ts'

const API_VERSIONS = 18

export interface RequestHeader {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
  /** Position of the body. */
  readonly position: number
}

/** Reads the header of a request. If the API key or version is unknown, only the first eight bytes have a known format,
 *  which is enough to send an error response. In that case an unreadable client id causes no exception and is returned
 *  as null. */
export function parseRequestHeader(frame: Buffer): RequestHeader {
  if (frame.length < 8) throw malformed('the request is too short for a header; it ends', frame.length)
  const apiKey = frame.readInt16BE(0)
  const apiVersion = frame.readInt16BE(2)
  const correlationId = frame.readInt32BE(4)
  const known = apiByKey(apiKey)
  if (known === undefined) return { apiKey, apiVersion, correlationId, clientId: null, position: 8 }
  const cursor = new Cursor(frame, 8)
  let clientId: string | null = null
  try {
    const length = cursor.i16()
    if (length >= 0) clientId = cursor.text(length)
    if (isFlexible(known.request, apiVersion)) cursor.skipTags()
  } catch (error) {
    if (isKnownVersion(known.request, apiVersion)) throw error
  }
  return { apiKey, apiVersion, correlationId, clientId, position: cursor.position }
}

/** Reads the body of a request. Extra bytes after the body are ignored, as in Kafka (AbstractRequest.parseRequest);
 *  refusing them would break clients that work with Kafka. */
export function decodeRequest<A extends Api>(api: A, version: number, frame: Buffer, position: number): RequestOf<A> {
  return readRequest(api, version, new Cursor(frame, position))
}

/** Like `decodeRequest`, with a cursor that limits and counts the elements. */
export function readRequest<A extends Api>(api: A, version: number, cursor: Cursor): RequestOf<A> {
  return codecOf(api.request, version).read(cursor) as RequestOf<A>
}

/** Reads a response frame with its header. */
export function decodeResponse<A extends Api>(
  api: A,
  version: number,
  frame: Buffer
): { correlationId: number; body: ResponseOf<A> } {
  const codec = codecOf(api.response, version)
  const cursor = new Cursor(frame)
  const correlationId = cursor.i32()
  if (hasTaggedResponseHeader(api, version)) cursor.skipTags()
  return { correlationId, body: codec.read(cursor) as ResponseOf<A> }
}

/** Encodes a response frame with its size. Throws ERR_LIMIT if that needs a slab of more than `maxBytes`. */
export function encodeResponse<A extends Api>(
  api: A,
  version: number,
  correlationId: number,
  body: ResponseDraft<A>,
  maxBytes = Number.POSITIVE_INFINITY
): Buffer[] {
  const codec: Codec = codecOf(api.response, version)
  const hasTags = hasTaggedResponseHeader(api, version)
  for (;;) {
    sink.begin()
    try {
      const start = sink.position
      sink.i32(0)
      sink.i32(correlationId)
      if (hasTags) sink.i8(0)
      codec.write(sink, body)
      return withSize(start)
    } catch (error) {
      if (error !== FULL) throw error
      if (!sink.enlarge(maxBytes)) throw new MoldauError('ERR_LIMIT', `the response is larger than ${maxBytes} bytes`)
    }
  }
}

/** Encodes a request frame with its size. */
export function encodeRequest<A extends Api>(
  api: A,
  version: number,
  correlationId: number,
  clientId: string | null,
  body: RequestDraft<A>
): Buffer[] {
  const codec: Codec = codecOf(api.request, version)
  for (;;) {
    sink.begin()
    try {
      const start = sink.position
      sink.i32(0)
      sink.i16(api.key)
      sink.i16(version)
      sink.i32(correlationId)
      if (clientId === null) sink.i16(-1)
      else sink.position = putText(sink.bytes, sink.position, sink.limit, clientId, false)
      if (isFlexible(api.request, version)) sink.i8(0)
      codec.write(sink, body)
      return withSize(start)
    } catch (error) {
      if (error !== FULL) throw error
      sink.enlarge()
    }
  }
}

/** Encodes one message without frame and header into a single buffer, for use in records and other messages. */
export function encodeBody(codec: Codec, draft: unknown, prefix?: (sink: Sink) => void): Buffer {
  for (;;) {
    sink.begin()
    try {
      prefix?.(sink)
      codec.write(sink, draft)
      const parts = sink.finish()
      return parts.length === 1 ? parts[0]! : Buffer.concat(parts)
    } catch (error) {
      if (error !== FULL) throw error
      sink.enlarge()
    }
  }
}

/** Fills the missing fields of a draft with their default values, by encoding and decoding the draft. */
export function completed<F extends Fields>(of: Message<F>, version: number, draft: Draft<F>): Decoded<F> {
  const codec = codecOf(of, version)
  return codec.read(new Cursor(encodeBody(codec, draft)))
}

/** ApiVersions responses always have header version 0, because the client does not know yet which versions the broker
 *  supports (KIP-511). */
function hasTaggedResponseHeader(api: Api, version: number): boolean {
  return api.key !== API_VERSIONS && isFlexible(api.response, version)
}

function withSize(start: number): Buffer[] {
  const slab = sink.view
  const parts = sink.finish()
  let size = -4
  for (const part of parts) size += part.length
  if (size > 0x7fffffff) throw new MoldauError('ERR_TOO_LARGE', `a frame of ${size} bytes`)
  slab.setInt32(start, size)
  return parts
}

const sink = new Sink()

/** For the simulator. The free space in the slab determines how many pieces a message has, and so how the message is
 *  written to a socket. A run must not depend on what earlier runs have encoded. */
export function renewEncoder(): void {
  sink.renew()
}
