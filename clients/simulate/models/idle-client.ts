// A client that has a connection to every broker, sends requests, and never reads the responses. Go clients do this
// between two requests. A broker must be able to stop without waiting for this client.

import type { ByteStream } from '../../../broker/net/network.ts'
import { encodeRequest } from '../../../protocol/frame.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Room } from '../world/courier.ts'
import { Stoppable } from './stoppable.ts'

const REQUESTS = 3
const METADATA_VERSION = 12

export class IdleClient extends Stoppable {
  readonly #room: Room
  readonly #streams = new Map<number, ByteStream>()

  constructor(room: Room) {
    super()
    this.#room = room
  }

  async run(): Promise<void> {
    const { clock, random, bootstrap } = this.#room
    while (!this.isStopping) {
      for (const nodeId of bootstrap.keys()) if (!this.#streams.has(nodeId)) this.#open(nodeId)
      await pause(clock, 2000 + random.below(3000))
    }
    for (const stream of this.#streams.values()) stream.resetAndDestroy()
  }

  #open(nodeId: number): void {
    const address = this.#room.bootstrap.get(nodeId)
    if (address === undefined) return
    const stream = this.#room.network.connect(address.host, address.port)
    this.#streams.set(nodeId, stream)
    const forget = (): void => {
      if (this.#streams.get(nodeId) === stream) this.#streams.delete(nodeId)
    }
    stream.on('error', forget)
    stream.on('close', forget)
    stream.once('connect', () => {
      stream.pause()
      for (let id = 0; id < REQUESTS; id++) {
        const parts = encodeRequest(metadata, METADATA_VERSION, id, 'idle', { topics: null })
        stream.write(Buffer.concat(parts))
      }
    })
  }
}
