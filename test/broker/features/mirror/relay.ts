// A link to one broker that counts its bytes, and can change the responses. Metadata names the relay as that broker.
import { decodeResponse, encodeResponse, parseRequestHeader, type RequestHeader } from '../../../../protocol/frame.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import type { Api, ResponseDraft, ResponseOf } from '../../../../protocol/schema.ts'
import { type Rewriters, TcpProxy } from '../../../../scripts/harness/proxy.ts'

const HOST = '127.0.0.1'
const SIZE_BYTES = 4

export class Relay {
  /** In both directions, without the headers of TCP. */
  bytes = 0
  readonly #proxy: TcpProxy
  readonly #changes = new Map<number, (frame: Buffer, version: number) => Buffer>()

  private constructor(port: number) {
    this.#proxy = new TcpProxy({ target: { host: HOST, port }, newRewriters: () => this.#newRewriters() })
  }

  static async start(brokerPort: number): Promise<Relay> {
    const relay = new Relay(brokerPort)
    await relay.#proxy.listen()
    const { address } = relay
    relay.change(metadata, body => ({ ...body, brokers: body.brokers.map(each => ({ ...each, ...address })) }))
    return relay
  }

  get address(): { host: string; port: number } {
    return { host: HOST, port: this.#proxy.port }
  }

  change<A extends Api>(api: A, changed: (body: ResponseOf<A>) => ResponseDraft<A>): void {
    this.#changes.set(api.key, (frame, version) => {
      const { correlationId, body } = decodeResponse(api, version, frame.subarray(SIZE_BYTES))
      return Buffer.concat(encodeResponse(api, version, correlationId, changed(body)))
    })
  }

  close(): void {
    this.#proxy.close()
  }

  #newRewriters(): Rewriters {
    const asked: RequestHeader[] = []
    return {
      requests: frame => {
        asked.push(parseRequestHeader(frame.subarray(SIZE_BYTES)))
        this.bytes += frame.length
        return frame
      },
      responses: frame => {
        const { apiKey, apiVersion } = asked.shift()!
        const changed = this.#changes.get(apiKey)?.(frame, apiVersion) ?? frame
        this.bytes += changed.length
        return changed
      }
    }
  }
}
