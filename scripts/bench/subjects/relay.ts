// A link to one broker that counts its bytes, and can delay or change the responses. Metadata names the relay as that broker.
import { once } from 'node:events'
import net from 'node:net'
import { decodeResponse, encodeResponse, parseRequestHeader, type RequestHeader } from '../../../protocol/frame.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import type { Api, ResponseDraft, ResponseOf } from '../../../protocol/schema.ts'

const HOST = '127.0.0.1'
const SIZE_BYTES = 4

export class Relay {
  /** In both directions, without the headers of TCP. */
  bytes = 0
  roundTripMs = 0
  readonly #server = net.createServer({ noDelay: true })
  readonly #sockets = new Set<net.Socket>()
  readonly #changes = new Map<number, (frame: Buffer, version: number) => Buffer>()

  static async start(brokerPort: number): Promise<Relay> {
    const relay = new Relay()
    relay.#server.on('connection', near =>
      relay.#join(near, net.connect({ host: HOST, port: brokerPort, noDelay: true }))
    )
    await once(relay.#server.listen(0, HOST), 'listening')
    const { address } = relay
    relay.change(metadata, body => ({ ...body, brokers: body.brokers.map(each => ({ ...each, ...address })) }))
    return relay
  }

  get address(): { host: string; port: number } {
    return { host: HOST, port: (this.#server.address() as net.AddressInfo).port }
  }

  change<A extends Api>(api: A, changed: (body: ResponseOf<A>) => ResponseDraft<A>): void {
    this.#changes.set(api.key, (frame, version) => {
      const { correlationId, body } = decodeResponse(api, version, frame.subarray(SIZE_BYTES))
      return Buffer.concat(encodeResponse(api, version, correlationId, changed(body)))
    })
  }

  close(): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #join(near: net.Socket, far: net.Socket): void {
    const asked: RequestHeader[] = []
    this.#forward(near, far, frame => {
      asked.push(parseRequestHeader(frame.subarray(SIZE_BYTES)))
      return frame
    })
    this.#forward(far, near, frame => {
      const { apiKey, apiVersion } = asked.shift()!
      return this.#changes.get(apiKey)?.(frame, apiVersion) ?? frame
    })
  }

  #forward(from: net.Socket, to: net.Socket, changed: (frame: Buffer) => Buffer): void {
    this.#sockets.add(from)
    from.on('error', () => {}) // 'close' follows.
    from.on('close', () => {
      this.#sockets.delete(from)
      to.destroy()
    })
    onFrames(from, frame => {
      const sent = changed(frame)
      this.bytes += sent.length
      setTimeout(() => to.write(sent), this.roundTripMs / 2)
    })
  }
}

function onFrames(socket: net.Socket, take: (frame: Buffer) => void): void {
  let size: Buffer | null = null
  socket.on('readable', () => {
    for (;;) {
      const wanted = size?.readInt32BE(0) ?? SIZE_BYTES
      const bytes: Buffer | null = socket.read(wanted)
      if (bytes?.length !== wanted) return
      if (size) take(Buffer.concat([size, bytes]))
      size = size ? null : bytes
    }
  })
}
