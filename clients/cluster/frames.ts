// Size-prefixed frames on the client's side of a connection.
import { MoldauError } from '../../protocol/failure.ts'

export const SIZE_BYTES = 4
/** A larger frame gets its memory as its bytes arrive, because the first bytes of HTTP or TLS look like a huge size. */
const TRUSTED_BYTES = 64 * 1024 * 1024

export function withSize(bytes: Buffer): Buffer {
  const frame = Buffer.concat([Buffer.alloc(SIZE_BYTES), bytes])
  frame.writeInt32BE(bytes.length)
  return frame
}

export class Frames {
  /** Not `Buffer.alloc`, which puts so few bytes on the JavaScript heap: Node.js 26.15 can abort in a copy() to there. */
  readonly #head: Buffer = Buffer.from(new ArrayBuffer(SIZE_BYTES))
  #target = this.#head
  #size = SIZE_BYTES
  #filled = 0

  get isPartial(): boolean {
    return this.#filled > 0
  }

  /** Returns the frames that the chunk completes, in memory of their own. Throws ERR_MALFORMED. */
  push(chunk: Buffer): Buffer[] {
    const frames: Buffer[] = []
    for (let at = 0; at < chunk.length || this.#size === 0;) {
      const count = chunk.copy(this.#target, this.#filled, at)
      at += count
      this.#filled += count
      if (this.#filled < this.#target.length) break
      if (this.#filled < this.#size) this.#target = Buffer.concat([this.#target], this.#size)
      else if (this.#target === this.#head) this.#beginFrame()
      else frames.push(this.#endFrame())
    }
    return frames
  }

  #beginFrame(): void {
    this.#size = this.#head.readInt32BE(0)
    if (this.#size < 0) throw new MoldauError('ERR_MALFORMED', 'a response has a negative size')
    this.#target = Buffer.allocUnsafe(Math.min(this.#size, TRUSTED_BYTES))
    this.#filled = 0
  }

  #endFrame(): Buffer {
    const frame = this.#target
    this.#target = this.#head
    this.#size = SIZE_BYTES
    this.#filled = 0
    return frame
  }
}
