// The state of one request of a connection: its response or deferred work, and its memory. Responses are sent in the
// order of their slots.
import type { Holds } from '../../protocol/memory-pool.ts'
import { FileSpan } from '../../storage/log/read/file-span.ts'
import type { Later, Releasable } from '../runtime/later.ts'
import type { RequestReservation } from './memory/requests.ts'
import type { PeerKind, ResponseMemory, ResponseReservation } from './memory/responses.ts'

export type Response = readonly Buffer[] | null

export type Answer = Response | Promise<Response> | Later<Response>

/** A request whose response may be large (Fetch). A connection starts a deferred request only after the response to the
 *  previous deferred request was sent, and only while the peer is reading its responses. So a peer that does not read
 *  cannot fill the memory. */
export class DeferredRequest {
  readonly begin: (room: ResponseMemory) => Answer
  /** Keeps the pooled memory of the response from being reused until the response is sent or the connection has
   *  ended. */
  readonly holds: Holds
  /** The kind of the peer, which determines the memory limit for the response. */
  readonly reader: PeerKind

  constructor(begin: (room: ResponseMemory) => Answer, holds: Holds, reader: PeerKind) {
    this.begin = begin
    this.holds = holds
    this.reader = reader
  }
}

/** The place of one request in the order of responses. If `done` is true and `buffers` is null, no response is sent
 *  (acks=0). */
export interface Slot {
  done: boolean
  buffers: readonly Buffer[] | null
  /** The error with which the connection ends, after the responses to earlier requests were sent. */
  failure: Error | null
  /** Size of the request. Its memory is in use until the request is answered. */
  readonly bytes: number
  /** Keeps the pooled memory of the response from being reused. Null if the request was not deferred. */
  readonly holds: Holds | null
  /** The reservation of a large request; null for a small one. */
  readonly room: RequestReservation | null
  /** The memory reserved for the response. Null once the response is being sent. */
  lease: ResponseReservation | null
  /** The request, if it can do without its bytes while it waits. */
  releasable: Releasable | null
  /** Size of the finished response, while it waits for the response to an earlier request. */
  queuedBytes: number
}

/** The slot of a request that was answered at once. */
export const DONE: Slot = {
  done: true,
  buffers: null,
  failure: null,
  bytes: 0,
  holds: null,
  room: null,
  lease: null,
  releasable: null,
  queuedBytes: 0
}

/** The size of a response, without the parts that are sent from files. */
export function memoryOf(response: Response): number {
  let bytes = 0
  for (const each of response ?? []) if (!(each instanceof FileSpan)) bytes += each.length
  return bytes
}

/** Releases the memory of a response that will not be sent. */
export function abandon(slot: Slot): void {
  slot.holds?.letGo()
  slot.lease?.clear()
}
