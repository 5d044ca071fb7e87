// Proxies on loopback in front of listeners, which can delay responses or cut one node off. A cut holds the bytes back
// and closes nothing, as a network does that drops packets. Clients still reach every node, and a node that is cut off
// reaches itself. Unlike scripts/soak/link-proxy.ts, this needs no module in a node's process.
import { TcpProxy } from '../../../scripts/harness/proxy.ts'

/** The position of the client id in a request: after the size, the API key, the version and the correlation id. */
const CLIENT_ID_AT = 12

export class Links {
  readonly #proxies: TcpProxy[] = []
  readonly #responseDelayMs: number
  #cutOff: number | null = null

  constructor(responseDelayMs = 0) {
    this.#responseDelayMs = responseDelayMs
  }

  /** Resolves with the port of a new proxy for this port of a node. */
  proxy(nodeId: number, port: number): Promise<number> {
    const proxy = new TcpProxy({
      target: { host: '127.0.0.1', port },
      delayMs: { responses: this.#responseDelayMs },
      isHeld: (_, firstBytes) => this.#isCut(firstBytes, nodeId)
    })
    this.#proxies.push(proxy)
    return proxy.listen()
  }

  /** With null, all links work again. */
  cutOff(nodeId: number | null): void {
    this.#cutOff = nodeId
    for (const proxy of this.#proxies) proxy.update()
  }

  close(): void {
    for (const proxy of this.#proxies) proxy.close()
  }

  #isCut(firstRequest: Buffer | undefined, to: number): boolean {
    if (this.#cutOff === null || firstRequest === undefined) return false
    const from = senderOf(firstRequest)
    return from !== null && from !== to && (from === this.#cutOff || to === this.#cutOff)
  }
}

/** Both programs put the id of the sending node first among the numbers of a client id. The suite's clients have none. */
function senderOf(request: Buffer): number | null {
  const clientId = request.subarray(CLIENT_ID_AT + 2).subarray(0, request.readInt16BE(CLIENT_ID_AT))
  const number = /\d+/.exec(clientId.toString())
  return number && Number(number[0])
}
