// Finds the beginnings of the requests and responses on one connection, without a copy of their bytes.
import { apiByKey } from '../../../../protocol/apis.ts'

/** Returns for how long the frame is held up. */
export type OnFrame = (moment: 'request' | 'response', api: string, bytes: number) => number

const SIZE_BYTES = 4
/** With the size, up to the correlation id. */
const REQUEST_HEAD_BYTES = 12
const RESPONSE_HEAD_BYTES = 8

class Heads {
  readonly #head: Buffer
  #filled = 0
  #restBytes = 0

  constructor(length: number) {
    this.#head = Buffer.alloc(length)
  }

  /** Yields the first bytes of each frame that begins in the chunk. */
  *in(chunk: Buffer): Generator<Buffer> {
    let at = this.#restBytes
    while (at < chunk.length) {
      const count = chunk.copy(this.#head, this.#filled, at)
      at += count
      this.#filled = (this.#filled + count) % this.#head.length
      if (this.#filled > 0) break
      at += SIZE_BYTES + this.#head.readInt32BE(0) - this.#head.length
      yield this.#head
    }
    this.#restBytes = at - chunk.length
  }
}

export class Exchanges {
  readonly #requests = new Heads(REQUEST_HEAD_BYTES)
  readonly #responses = new Heads(RESPONSE_HEAD_BYTES)
  /** By correlation id. */
  readonly #apis = new Map<number, string>()

  /** Returns the longest time that `onFrame` has returned. */
  written(chunk: Buffer, onFrame: OnFrame): number {
    let heldMs = 0
    for (const head of this.#requests.in(chunk)) {
      const api = apiByKey(head.readInt16BE(4))?.name ?? ''
      this.#apis.set(head.readInt32BE(8), api)
      heldMs = Math.max(heldMs, onFrame('request', api, head.readInt32BE(0)))
    }
    return heldMs
  }

  received(chunk: Buffer, onFrame: OnFrame): number {
    let heldMs = 0
    for (const head of this.#responses.in(chunk)) {
      const correlationId = head.readInt32BE(4)
      heldMs = Math.max(heldMs, onFrame('response', this.#apis.get(correlationId) ?? '', head.readInt32BE(0)))
      this.#apis.delete(correlationId)
    }
    return heldMs
  }
}
