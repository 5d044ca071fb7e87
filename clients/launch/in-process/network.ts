// The network for one run of a broker in this process. It uses real sockets. They stop while the broker is paused, are
// reset when it is killed, and hold back data while the link to another broker is cut. In both directions of a
// connection, the data is held back by the broker that opened the connection. The accepting broker cannot do this,
// because it does not know which broker has connected.
import type { ByteStream, Listening, ListenOptions, Network } from '../../../broker/net/network.ts'
import type { Incarnation } from './life.ts'
import type { Links } from './links.ts'
import { IncarnationStream } from './stream.ts'

export class IncarnationNetwork implements Network {
  readonly #incarnation: Incarnation
  readonly #links: Links
  readonly #nodeId: number
  readonly #real: Network
  readonly #listening = new Set<Listening>()

  constructor(incarnation: Incarnation, nodeId: number, links: Links, real: Network) {
    this.#incarnation = incarnation
    this.#nodeId = nodeId
    this.#links = links
    this.#real = real
    incarnation.onEnd(() => {
      for (const each of this.#listening) each.close()
    })
  }

  async listen(
    options: ListenOptions,
    onStream: (stream: ByteStream) => void,
    onError: (error: Error) => void
  ): Promise<Listening> {
    if (this.#incarnation.isDead) return await new Promise(() => {})
    const accept = (real: ByteStream) => {
      const stream = new IncarnationStream(this.#incarnation, () => real, null)
      this.#incarnation.run(() => onStream(stream))
    }
    const listening = await this.#real.listen(options, accept, error => this.#incarnation.run(() => onError(error)))
    if (this.#incarnation.isDead) listening.close()
    this.#listening.add(listening)
    this.#links.learn(listening.port, this.#nodeId)
    return {
      port: listening.port,
      close: () => {
        this.#listening.delete(listening)
        listening.close()
      }
    }
  }

  connect(host: string, port: number): ByteStream {
    const peer = this.#links.nodeAt(port)
    const way = peer === null ? null : { links: this.#links, from: this.#nodeId, to: peer }
    return new IncarnationStream(this.#incarnation, () => this.#real.connect(host, port), way)
  }
}
