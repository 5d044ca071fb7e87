// Limits the resources that unauthenticated clients can use: connection time, memory, and time on the event loop.
import type { Clock, Timer } from '../runtime/clock.ts'
import type { AcceptBursts } from './accept-bursts.ts'

/** Time limit for the TLS handshake and the SASL login of a connection together. */
export const HANDSHAKE_MS = 30_000
/** Maximum number of unfinished handshakes. Each may hold about 100 KiB. */
export const HANDSHAKES_MAX = 2048
/** kafkajs gives a connection up after 1 s. A client that has waited this long is not about to leave. */
export const PATIENT_MS = 1500

interface Waiter {
  readonly stream: { readonly destroyed: boolean }
  readonly hasPriority: boolean
  readonly sinceMs: number
  readonly resolve: () => void
}

interface Handshake {
  readonly timer: Timer
  readonly abort: (reason: string) => void
}

export class Handshakes {
  readonly #clock: Clock
  /** The unfinished handshakes of each client address, oldest first. */
  readonly #byAddress = new Map<string, Set<Handshake>>()
  readonly #bursts: Pick<AcceptBursts, 'isHurried'>
  /** Oldest first. */
  #waiting: Waiter[] = []
  #count = 0

  constructor(clock: Clock, bursts = { isHurried: false }) {
    this.#bursts = bursts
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

  /** Resolves when the TLS handshake may be computed, or the stream has closed. A turn of the event loop has at most two,
   *  because each needs a signature, which blocks the loop for up to a few milliseconds. */
  turn(stream: Waiter['stream'], hasPriority: boolean): Promise<void> {
    return new Promise(resolve => {
      const sinceMs = this.#clock.monotonicMs()
      if (this.#waiting.push({ stream, hasPriority, sinceMs, resolve }) === 1) setImmediate(this.#nextTurn)
    })
  }

  /** Uses setImmediate, because Clock.endOfTurn runs several rounds of callbacks without reading sockets in between. */
  readonly #nextTurn = (): void => {
    // New connections are accepted first. In the system's queue, the oldest would come first and might be gone.
    if (!this.#bursts.isHurried) this.#serve()
    if (this.#waiting.length > 0) setImmediate(this.#nextTurn)
  }

  /** The newest client has the most time left. The oldest has a turn too, so that none waits for ever. */
  #serve(): void {
    for (const each of this.#waiting) if (each.stream.destroyed) each.resolve()
    const open = this.#waiting.filter(each => !each.stream.destroyed)
    const first = open.findLast(each => each.hasPriority) ?? open[0]
    const isDue = first && (first.hasPriority || this.#clock.monotonicMs() - first.sinceMs >= PATIENT_MS)
    const served = [isDue ? first : open.at(-2), open.at(-1)]
    this.#waiting = open.filter(each => !served.includes(each))
    for (const each of served) each?.resolve()
  }

  /** Finds the client address with the most unfinished handshakes and aborts the oldest of them, so that one machine
   *  cannot lock out other clients. */
  #makeRoom(): void {
    const [oldest] = [...this.#byAddress.values()].reduce((most, each) => (each.size > most.size ? each : most))
    oldest?.abort(`more than ${HANDSHAKES_MAX} handshakes are unfinished`)
  }
}
