// One connection of a broker in this process. It is a real socket that transfers data only while the broker runs and
// the link to its peer is not cut. Data that is held back is delivered later in order, or dropped if the connection
// ends.
import { EventEmitter } from 'node:events'
import type { ByteStream } from '../../../broker/net/network.ts'
import type { Incarnation } from './life.ts'
import type { Links } from './links.ts'

export interface Way {
  readonly links: Links
  readonly from: number
  readonly to: number
}

type Written = readonly [bytes: Uint8Array | string, done: ((error?: Error | null) => void) | undefined]
type CloseMethod = 'end' | 'destroySoon'

const EVENTS = ['connect', 'drain', 'end', 'close', 'error'] as const

export class IncarnationStream implements ByteStream {
  readonly #incarnation: Incarnation
  readonly #way: Way | null
  readonly #open: () => ByteStream
  readonly #events = new EventEmitter()
  readonly #unsubscribe: (() => void)[] = []
  /** The real socket. Null until the peer can be reached for the first time. */
  #real: ByteStream | null = null
  #isDestroyed = false
  #isClosed = false
  #isPaused = false
  /** Whether data is being read from the socket. Null until this is decided for the first time. */
  #isFlowing: boolean | null = null
  /** Data that is held back because the outgoing direction is cut. */
  #held: Written[] = []
  #heldBytes = 0
  #pendingClose: CloseMethod | null = null
  /** Socket events that are held back because the incoming direction is cut. */
  #unseen: (() => void)[] = []

  constructor(incarnation: Incarnation, open: () => ByteStream, way: Way | null) {
    this.#incarnation = incarnation
    this.#open = open
    this.#way = way
    this.#unsubscribe.push(
      incarnation.onEnd(() => this.#end(real => real.resetAndDestroy())),
      incarnation.onPause(() => this.#flow())
    )
    if (way !== null) this.#unsubscribe.push(way.links.onChange(() => this.#onChange()))
    if (this.#isWayOut && this.#isWayBack) this.#start()
  }

  get remoteAddress(): string | undefined {
    return this.#real?.remoteAddress
  }

  get remotePort(): number | undefined {
    return this.#real?.remotePort
  }

  get localAddress(): string | undefined {
    return this.#real?.localAddress
  }

  get localPort(): number | undefined {
    return this.#real?.localPort
  }

  get destroyed(): boolean {
    return this.#isDestroyed || (this.#real?.destroyed ?? false)
  }

  get writableLength(): number {
    return this.#heldBytes + (this.#real?.writableLength ?? 0)
  }

  setNoDelay(noDelay = true): void {
    this.#real?.setNoDelay(noDelay)
  }

  write(bytes: Uint8Array | string, done?: (error?: Error | null) => void): boolean {
    if (this.#incarnation.isDead || this.#isDestroyed) return false
    if (this.#real !== null && this.#isWayOut && this.#held.length === 0) return this.#write(this.#real, bytes, done)
    this.#held.push([bytes, done])
    this.#heldBytes += bytes.length
    return true
  }

  cork(): void {
    this.#real?.cork()
  }

  uncork(): void {
    this.#real?.uncork()
  }

  pause(): void {
    this.#isPaused = true
    this.#flow()
  }

  resume(): void {
    this.#isPaused = false
    this.#flow()
  }

  end(): void {
    this.#leave('end')
  }

  destroySoon(): void {
    this.#leave('destroySoon')
  }

  destroy(error?: Error): void {
    this.#end(real => real.destroy(error))
  }

  resetAndDestroy(): void {
    this.#end(real => real.resetAndDestroy())
  }

  // biome-ignore lint/suspicious/noExplicitAny: the interface ByteStream declares the exact types of the events
  on(event: string, listener: (value: any) => void): this {
    this.#events.on(event, listener)
    if (event === 'data') this.#flow()
    return this
  }

  // biome-ignore lint/suspicious/noExplicitAny: as above
  once(event: string, listener: (value: any) => void): this {
    this.#events.once(event, listener)
    return this
  }

  // biome-ignore lint/suspicious/noExplicitAny: as above
  off(event: string, listener: (value: any) => void): this {
    this.#events.off(event, listener)
    return this
  }

  get #isWayOut(): boolean {
    return this.#way === null || !this.#way.links.isCut(this.#way.from, this.#way.to)
  }

  get #isWayBack(): boolean {
    return this.#way === null || !this.#way.links.isCut(this.#way.to, this.#way.from)
  }

  #start(): void {
    const real = this.#open()
    this.#real = real
    real.on('data', chunk => {
      // The chunk is copied, because the socket reuses its receive buffer.
      const own = Buffer.from(chunk)
      this.#see(() => this.#events.emit('data', own))
    })
    for (const event of EVENTS) {
      real.on(event as 'error', (value: Error) => this.#see(() => this.#tell(event, value)))
    }
    this.#flow()
  }

  /** Delivers an event of the socket. If the incoming direction is cut or the broker is paused, the event waits. */
  #see(fn: () => void): void {
    if (this.#isWayBack && this.#unseen.length === 0) this.#incarnation.run(fn)
    else this.#unseen.push(fn)
  }

  #tell(event: (typeof EVENTS)[number], value: Error): void {
    if (event === 'close') {
      if (this.#isClosed) return
      this.#isClosed = true
      this.#leaveAlone()
    }
    if (event === 'error' && this.#events.listenerCount('error') === 0) return
    if (!this.#isDestroyed || event === 'close') this.#events.emit(event, value)
  }

  #onChange(): void {
    if (this.#real === null) {
      if (this.#isDestroyed) this.#leaveAlone()
      else if (this.#isWayOut && this.#isWayBack) this.#start()
    }
    if (this.#isWayBack) for (const fn of this.#unseen.splice(0)) this.#incarnation.run(fn)
    this.#sendHeld()
    this.#flow()
  }

  #sendHeld(): void {
    const real = this.#real
    if (real === null || !this.#isWayOut) return
    for (const [bytes, done] of this.#held.splice(0)) this.#write(real, bytes, done)
    this.#heldBytes = 0
    if (this.#pendingClose !== null) real[this.#pendingClose]()
    this.#pendingClose = null
  }

  #write(real: ByteStream, bytes: Uint8Array | string, done: ((error?: Error | null) => void) | undefined): boolean {
    return done === undefined ? real.write(bytes) : real.write(bytes, error => this.#incarnation.run(() => done(error)))
  }

  /** Starts or stops reading from the socket. Data is read only while the broker runs and wants data, and the incoming
   *  direction is not cut. */
  #flow(): void {
    const isWanted = !this.#isPaused && this.#events.listenerCount('data') > 0
    const flows = isWanted && this.#isWayBack && !this.#incarnation.isPaused
    if (this.#real === null || flows === this.#isFlowing) return
    this.#isFlowing = flows
    if (flows) this.#real.resume()
    else this.#real.pause()
  }

  #leave(how: CloseMethod): void {
    if (this.#incarnation.isDead || this.#isDestroyed) return
    if (this.#real !== null && this.#isWayOut && this.#held.length === 0) this.#real[how]()
    else this.#pendingClose = how
  }

  /** Closes the connection. If the outgoing direction is cut, the peer notices this only after the cut is healed. */
  #end(close: (real: ByteStream) => void): void {
    if (this.#isDestroyed) return
    this.#isDestroyed = true
    const real = this.#real
    const way = this.#way
    if (real !== null && this.#isWayOut) {
      close(real)
      return
    }
    if (real !== null && way !== null) {
      const stop = way.links.onChange(() => {
        if (way.links.isCut(way.from, way.to)) return
        stop()
        close(real)
      })
    }
    queueMicrotask(() => this.#incarnation.run(() => this.#tell('close', new Error('closed'))))
  }

  #leaveAlone(): void {
    for (const each of this.#unsubscribe.splice(0)) each()
  }
}
