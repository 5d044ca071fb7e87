// A TCP proxy for one address. It can delay, hold back or rewrite the bytes of each direction, and reset connections.
import { once } from 'node:events'
import net from 'node:net'

const DIRECTIONS = ['requests', 'responses'] as const
export type Direction = (typeof DIRECTIONS)[number]
export type Rewriters = Record<Direction, (frame: Buffer) => Buffer>

export interface ProxyOptions {
  readonly target: { readonly host: string; readonly port: number }
  readonly delayMs?: Partial<Record<Direction, number>>
  /** How long a new connection waits before its first bytes pass. */
  readonly handshakeMs?: number
  readonly onConnection?: () => void
  /** While true, neither bytes nor the end of a connection pass, as in a network that drops packets. `firstBytes` is
   *  what the client has sent first. Call `update` when the result changes. */
  readonly isHeld?: (direction: Direction, firstBytes: Buffer | undefined) => boolean
  /** While true, all connections are reset. Call `update` when the result changes. */
  readonly isReset?: () => boolean
  /** If one side resets or refuses a connection, the other gets a reset instead of an orderly end. */
  readonly passesResets?: boolean
  /** Called for each connection, which must then carry Kafka's frames. */
  readonly newRewriters?: () => Rewriters
}

export class TcpProxy {
  port = 0
  readonly #server = net.createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true })
  readonly #connections = new Set<Connection>()

  constructor(options: ProxyOptions) {
    this.#server.on('connection', client => {
      const connection: Connection = new Connection(client, options, () => this.#connections.delete(connection))
      this.#connections.add(connection)
      options.onConnection?.()
      connection.update()
    })
  }

  /** Resolves with the port. By default, that is a free one at first, and the same one after `stopListening`. */
  async listen(port = this.port, host = '127.0.0.1'): Promise<number> {
    if (!this.#server.listening) await once(this.#server.listen(port, host), 'listening')
    this.port = (this.#server.address() as net.AddressInfo).port
    return this.port
  }

  update(): void {
    for (const each of this.#connections) each.update()
  }

  /** Only the connections that have reached the target continue. */
  stopListening(): void {
    this.#server.close()
    for (const each of this.#connections) if (!each.isOpened) each.abort()
  }

  close(): void {
    this.#server.close()
    for (const each of this.#connections) each.abort()
  }
}

class Connection {
  /** A handshake needs both directions, so the target sees no connection while one of them is held. */
  isOpened = false
  readonly #options: ProxyOptions
  readonly #streams: Record<Direction, { from: net.Socket; to: net.Socket; waiting: (() => void)[] }>
  #firstBytes: Buffer | undefined
  #isInHandshake = false

  constructor(client: net.Socket, options: ProxyOptions, onClosed: () => void) {
    const target = new net.Socket({ allowHalfOpen: true }).setNoDelay()
    this.#options = options
    this.#streams = {
      requests: { from: client, to: target, waiting: [] },
      responses: { from: target, to: client, waiting: [] }
    }
    client.once('data', (bytes: Buffer) => {
      this.#firstBytes = bytes
    })
    if (options.handshakeMs !== undefined) {
      this.#isInHandshake = true
      setTimeout(() => {
        this.#isInHandshake = false
        this.update()
      }, options.handshakeMs)
    }
    const rewriters = options.newRewriters?.()
    for (const direction of DIRECTIONS) {
      const { from, to } = this.#streams[direction]
      const write = (bytes: Buffer) => this.#forward(direction, () => to.write(bytes))
      from.on('data', rewriters ? frameSplitter(frame => write(rewriters[direction](frame))) : write)
      from.on('drain', () => this.update())
      from.on('end', () => this.#forward(direction, () => to.end()))
      from.on('error', () => {}) // 'close' follows.
      from.on('close', () => {
        if (to.destroyed) onClosed()
        else this.#forward(direction, () => (options.passesResets ? reset(to) : to.end()))
      })
    }
  }

  update(): void {
    const { isHeld, isReset, target } = this.#options
    if (isReset?.()) {
      this.abort()
      return
    }
    const held = DIRECTIONS.filter(direction => isHeld?.(direction, this.#firstBytes))
    if (!this.isOpened) {
      if (this.#isInHandshake || held.length > 0 || this.#streams.requests.from.destroyed) return
      this.isOpened = true
      this.#streams.requests.to.connect(target.port, target.host)
    }
    for (const direction of DIRECTIONS) {
      const { from, to, waiting } = this.#streams[direction]
      if (!held.includes(direction)) for (const action of waiting.splice(0)) action()
      if (held.includes(direction) || to.writableNeedDrain) from.pause()
      else from.resume()
    }
  }

  abort(): void {
    for (const { from } of Object.values(this.#streams)) reset(from)
  }

  #forward(direction: Direction, action: () => void): void {
    const arrive = () => {
      this.#streams[direction].waiting.push(action)
      this.update()
    }
    const delayMs = this.#options.delayMs?.[direction] ?? 0
    // Timers of the same length run in the order in which they were set.
    if (delayMs > 0) setTimeout(arrive, delayMs)
    else arrive()
  }
}

/** Node.js cannot reset a socket that it is shutting down. */
function reset(socket: net.Socket): void {
  if (socket.writableEnded) socket.destroy()
  else socket.resetAndDestroy()
}

/** Returns a function that takes the bytes of a stream. Each frame includes its size. */
export function frameSplitter(onFrame: (frame: Buffer) => void): (bytes: Buffer) => void {
  let rest = Buffer.alloc(0)
  return bytes => {
    rest = Buffer.concat([rest, bytes])
    while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
      const frame = rest.subarray(0, 4 + rest.readInt32BE(0))
      rest = rest.subarray(frame.length)
      onFrame(frame)
    }
  }
}
