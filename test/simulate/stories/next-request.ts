// Lets a fault meet a certain request, which a random moment would rarely do.
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { SimStream } from '../../../clients/simulate/world/stream.ts'
import type { Api } from '../../../protocol/schema.ts'

const SIZE_BYTES = 4
const API_KEY_BYTES = 2

export interface Awaited {
  readonly api: Api
  /** A part of the sender's client id. */
  readonly from: string
}

/** A segment may have several requests. */
function contains(segment: Buffer, { api, from }: Awaited): boolean {
  for (let rest = segment; rest.length >= SIZE_BYTES + API_KEY_BYTES;) {
    const frame = rest.subarray(0, SIZE_BYTES + rest.readUInt32BE(0))
    if (rest.readInt16BE(SIZE_BYTES) === api.key && frame.includes(from)) return true
    rest = rest.subarray(frame.length)
  }
  return false
}

/** Calls `act` when such a request has next arrived at the node, before the node reads it. Resolves after that. */
export function atNextRequest(node: SimNode, request: Awaited, act: (stream: SimStream) => void): Promise<void> {
  const { receive } = SimStream.prototype
  return new Promise(resolve => {
    SimStream.prototype.receive = function (kind, bytes) {
      if (this.process === node.process && bytes !== null && contains(bytes, request)) {
        SimStream.prototype.receive = receive
        act(this)
        resolve()
      }
      receive.call(this, kind, bytes)
    }
  })
}
