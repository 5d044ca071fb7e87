// Limits the connections of the HTTP server. At the limit, an old connection is closed instead of the new one. So clients
// that keep connections open cannot lock out health checks and /metrics.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import { HTTP_CONNECTION_BYTES } from '../limits/limits.ts'

/** A connection is closed if its client neither sends nor reads for this long, although the broker is waiting for it. */
const SILENCE_MS = 60_000
/** Requests that a client may send on one connection before it has read their responses. */
export const PIPELINED_MAX = 16

type Socket = IncomingMessage['socket']

interface Connection {
  readonly socket: Socket
  readonly address: string
  readonly responses: Set<ServerResponse>
}

const byLimit = new WeakMap<MemoryLimit, HttpConnections>()

export class HttpConnections {
  readonly #limit: MemoryLimit
  /** In the order in which their last requests began or ended. Keyed by the peer, because with TLS a request has a
   *  different socket object. */
  readonly #open = new Map<string, Connection>()

  constructor(limit: MemoryLimit) {
    this.#limit = limit
  }

  /** The servers of one broker share their connections, so that one server's clients cannot lock out the other's. */
  static sharing(limit: MemoryLimit): HttpConnections {
    const connections = byLimit.get(limit) ?? new HttpConnections(limit)
    byLimit.set(limit, connections)
    return connections
  }

  watch(server: Server): void {
    server.on('connection', socket => this.#add(socket))
    server.prependListener('request', (request, response) => this.#begin(request, response))
    server.setTimeout(SILENCE_MS, (socket: Socket) => {
      const connection = this.#open.get(peerOf(socket))
      if (connection === undefined || !waitsForBroker(connection)) socket.destroy()
    })
  }

  /** Also closes the connections whose TLS handshake is unfinished, which fastify does not know. */
  closeAll(): void {
    for (const { socket } of this.#open.values()) socket.destroy()
  }

  #add(socket: Socket): void {
    const peer = peerOf(socket)
    this.#close(peer)
    if (!this.#limit.fits(HTTP_CONNECTION_BYTES)) {
      this.#limit.reached('an HTTP connection was closed to admit a new one (moldau.http.max.connections)')
      this.#close(this.#leastNeeded())
    }
    const connection = { socket, address: socket.remoteAddress ?? '', responses: new Set<ServerResponse>() }
    this.#open.set(peer, connection)
    this.#limit.usedBytes += HTTP_CONNECTION_BYTES
    socket.once('close', () => this.#open.get(peer) === connection && this.#close(peer))
  }

  #close(peer: string): void {
    this.#open.get(peer)?.socket.destroy()
    if (this.#open.delete(peer)) this.#limit.usedBytes -= HTTP_CONNECTION_BYTES
  }

  /** Of the address with the most connections: the one that has been waiting for its client for the longest time. */
  #leastNeeded(): string {
    const counts = new Map<string, number>()
    for (const { address } of this.#open.values()) counts.set(address, (counts.get(address) ?? 0) + 1)
    const most = Math.max(...counts.values())
    const crowded = [...this.#open].filter(([, { address }]) => counts.get(address) === most)
    return (crowded.find(([, each]) => !waitsForBroker(each)) ?? crowded[0])?.[0] ?? ''
  }

  #begin({ socket }: IncomingMessage, response: ServerResponse): void {
    const peer = peerOf(socket)
    const connection = this.#open.get(peer)
    if (connection === undefined) return
    const moveToEnd = (): void => {
      if (this.#open.get(peer) === connection && this.#open.delete(peer)) this.#open.set(peer, connection)
    }
    moveToEnd()
    connection.responses.add(response)
    response.once('close', () => {
      connection.responses.delete(response)
      moveToEnd()
    })
    if (connection.responses.size <= PIPELINED_MAX) return
    this.#limit.reached(`an HTTP connection was closed, because it had more than ${PIPELINED_MAX} requests in progress`)
    this.#close(peer)
  }
}

const peerOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`

function waitsForBroker({ responses }: Connection): boolean {
  const [first] = responses
  return first?.req.complete === true && !first.headersSent
}
