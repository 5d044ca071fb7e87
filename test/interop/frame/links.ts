// Proxies on loopback in front of listeners, which can delay responses or cut one node off. A cut holds the bytes back
// and closes nothing, as a network does that drops packets. Clients still reach every node, and a node that is cut off
// reaches itself. The proxy of scripts/soak does not do here, because it needs a module in each node's process.
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { listen } from '../../harness/ports.ts'

/** The position of the client id in a request: after the size, the API key, the version and the correlation id. */
const CLIENT_ID_AT = 12

interface Link {
  readonly from: number | null
  readonly to: number
  readonly sockets: readonly [Socket, Socket]
}

export class Links {
  readonly #servers: Server[] = []
  readonly #links = new Set<Link>()
  readonly #responseDelayMs: number
  #cutOff: number | null = null

  constructor(responseDelayMs = 0) {
    this.#responseDelayMs = responseDelayMs
  }

  /** Resolves with the port of a new proxy for this port of a node. */
  async proxy(nodeId: number, port: number): Promise<number> {
    const server = createServer({ noDelay: true }, near => {
      near.on('error', () => {})
      near.once('data', first => this.#join(near.pause(), first, nodeId, port))
    })
    this.#servers.push(server)
    await listen(server)
    return (server.address() as AddressInfo).port
  }

  /** With null, all links work again. */
  cutOff(nodeId: number | null): void {
    this.#cutOff = nodeId
    for (const link of this.#links) this.#steer(link)
  }

  close(): void {
    for (const server of this.#servers) server.close()
    for (const { sockets } of this.#links) for (const socket of sockets) socket.destroy()
  }

  #join(near: Socket, first: Buffer, to: number, port: number): void {
    const far = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {})
    const link: Link = { from: senderOf(first), to, sockets: [near, far] }
    near.unshift(first)
    for (const [one, other] of [link.sockets, [far, near]] as const) {
      const delayMs = one === far ? this.#responseDelayMs : 0
      // Timers of the same length run in the order in which they were set.
      const forward = (action: () => void) => (delayMs > 0 ? setTimeout(action, delayMs) : action())
      one.on('data', chunk => forward(() => other.write(chunk)))
      one.on('close', () => {
        this.#links.delete(link)
        forward(() => other.resume().end())
      })
    }
    this.#links.add(link)
    this.#steer(link)
  }

  #steer({ from, to, sockets }: Link): void {
    const isCut = from !== null && from !== to && (from === this.#cutOff || to === this.#cutOff)
    for (const socket of sockets) socket[isCut ? 'pause' : 'resume']()
  }
}

/** Both programs put the id of the sending node first among the numbers of a client id. The suite's clients have none. */
function senderOf(request: Buffer): number | null {
  const clientId = request.subarray(CLIENT_ID_AT + 2).subarray(0, request.readInt16BE(CLIENT_ID_AT))
  const number = /\d+/.exec(clientId.toString())
  return number && Number(number[0])
}
