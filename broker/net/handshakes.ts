// Limits the resources that unauthenticated clients can use: connection time, memory, and time on the event loop.
import type { Clock, Timer } from '../runtime/clock.ts'

/** Time limit for the TLS handshake and the SASL login of a connection together. */
export const HANDSHAKE_MS = 30_000
/** Maximum number of unfinished handshakes. Each may hold about 100 KiB. */
export const HANDSHAKES_MAX = 2048

interface Handshake {
  readonly timer: Timer
  readonly abort: (reason: string) => void
}

export class Handshakes {
  readonly #clock: Clock
  /** The unfinished handshakes of each client address, oldest first. */
  readonly #byAddress = new Map<string, Set<Handshake>>()
  readonly #waiting: (() => void)[] = []
  #count = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Starts tracking a handshake. Call the returned function when the client has authenticated or disconnected. */
  begin(address: string, close: (reason: string) => void): () => void {
    if (this.#count >= HANDSHAKES_MAX) this.#makeRoom()
    const ofAddress = this.#byAddress.get(address) ?? new Set()
    const end = (): void => {
      if (!ofAddress.delete(handshake)) return
      handshake.timer.cancel()
      this.#count--
      if (ofAddress.size === 0) this.#byAddress.delete(address)
    }
    const abort = (reason: string): void => {
      end()
      close(reason)
    }
    const timer = this.#clock.after(HANDSHAKE_MS, () => abort(`no complete handshake within ${HANDSHAKE_MS} ms`))
    const handshake: Handshake = { timer, abort }
    this.#byAddress.set(address, ofAddress.add(handshake))
    this.#count++
    return end
  }

  /** Resolves when the next TLS handshake may be computed. A turn of the event loop has two, because each needs a
   *  signature, which blocks the loop for up to a few milliseconds. */
  turn(): Promise<void> {
    return new Promise(resolve => {
      if (this.#waiting.push(resolve) === 1) this.#nextTurn()
    })
  }

  /** Uses setImmediate, because Clock.endOfTurn runs several rounds of callbacks without reading sockets in between. */
  #nextTurn(): void {
    setImmediate(() => {
      // The newest handshake has a turn too, so that a new client does not wait for a whole crowd that came before it.
      for (const resolve of [this.#waiting.shift(), this.#waiting.pop()]) resolve?.()
      if (this.#waiting.length > 0) this.#nextTurn()
    })
  }

  /** Finds the client address with the most unfinished handshakes and aborts the oldest of them, so that one machine
   *  cannot lock out other clients. */
  #makeRoom(): void {
    const [oldest] = [...this.#byAddress.values()].reduce((most, each) => (each.size > most.size ? each : most))
    oldest?.abort(`more than ${HANDSHAKES_MAX} handshakes are unfinished`)
  }
}
