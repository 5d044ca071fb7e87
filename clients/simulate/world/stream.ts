// One end of a simulated TCP connection. This class simulates the operating system's socket, whose received and unsent
// data outlives the process. It also simulates net.Socket, with its back-pressure, half-open connections and events.
import { EventEmitter } from 'node:events'
import type { ByteStream } from '../../../broker/net/network.ts'
import { Flow, type Link, type Receiver, type SegmentKind } from './links.ts'
import type { SimProcess } from './process.ts'

/** If this number of bytes is in flight or unread in one direction, the sender has to wait. */
const WINDOW_BYTES = 512 * 1024
/** If a write occurs while at least this many bytes are unsent, net.Socket emits 'drain' later. */
const HIGH_WATER_BYTES = 64 * 1024

export interface StreamParts {
  readonly process: SimProcess
  readonly localAddress: string
  readonly localPort: number
  readonly remoteAddress: string
  readonly remotePort: number
  /** The link from this host to the other one. */
  readonly link: Link
  /** True if this end can still send data after the peer has ended its direction. */
  readonly allowHalfOpen: boolean
  readonly isConnected: boolean
}

type Inbound = Buffer | 'end'

export class SimStream extends EventEmitter implements ByteStream, Receiver {
  readonly process: SimProcess
  readonly localAddress: string
  readonly localPort: number
  readonly remoteAddress: string
  readonly remotePort: number
  readonly #link: Link
  readonly #allowHalfOpen: boolean
  #peer: SimStream | null = null
  #out: Flow | null = null
  /** True when the operating system has closed the connection. The operating system then answers further data with a
   *  reset. */
  #isGone = false
  #isConnected: boolean
  #inbox: Inbound[] = []
  #isFlowing = false
  #isPaused = false
  #unsent: { readonly bytes: Uint8Array; readonly done: (() => void) | null }[] = []
  /** Number of bytes that this end has sent and the other process has not read yet. */
  #inFlight = 0
  #needsDrain = false
  #isEnding = false
  #isFinished = false
  #isReadEnded = false
  #closeWhenSent = false
  destroyed = false
  writableLength = 0

  constructor(parts: StreamParts) {
    super()
    this.process = parts.process
    this.localAddress = parts.localAddress
    this.localPort = parts.localPort
    this.remoteAddress = parts.remoteAddress
    this.remotePort = parts.remotePort
    this.#link = parts.link
    this.#allowHalfOpen = parts.allowHalfOpen
    this.#isConnected = parts.isConnected
    this.on('newListener', event => {
      if (event !== 'data' || this.#isFlowing) return
      this.#isFlowing = true
      queueMicrotask(() => this.#read())
    })
  }

  /** Sets the other end of the connection. */
  join(peer: SimStream): void {
    this.#peer = peer
    this.#out = new Flow(this.#link, peer, this.remotePort)
  }

  /** Tells the other end that the connection is established. */
  accept(): void {
    this.#out?.send('accept')
  }

  get isGone(): boolean {
    return this.#isGone
  }

  /** Name of the other host. */
  get to(): string {
    return this.#link.to
  }

  get peer(): SimStream | null {
    return this.#peer
  }

  // The methods below are called by the simulated network. They do what the operating system does with received
  // segments.

  receive(kind: SegmentKind, bytes: Buffer | null): void {
    if (this.#isGone) {
      if (kind !== 'reset') this.#out?.send('reset')
      return
    }
    if (kind === 'accept') this.process.run('io', () => this.#connected())
    else if (kind === 'reset') {
      this.#isGone = true
      this.#inbox = []
      this.process.run('io', () => this.fail('ECONNRESET', 'read ECONNRESET'))
    } else {
      this.#inbox.push(kind === 'end' ? 'end' : (bytes as Buffer))
      this.process.run('io', () => this.#read())
    }
  }

  #connected(): void {
    if (this.destroyed || this.#isConnected) return
    this.#isConnected = true
    this.emit('connect')
    this.#send()
  }

  #read(): void {
    while (this.#isFlowing && !this.#isPaused && !this.destroyed && !this.process.isDead) {
      const next = this.#inbox.shift()
      if (next === undefined) return
      if (next === 'end') {
        this.#isReadEnded = true
        this.emit('end')
        if (!this.#allowHalfOpen) this.end()
        this.#closeIfBothEnded()
      } else {
        this.#peer?.taken(next.length)
        this.emit('data', next)
      }
    }
  }

  /** Called when the other process has read this many bytes. */
  taken(count: number): void {
    this.#inFlight -= count
    if (this.#unsent.length === 0 || this.#isGone) return
    this.#link.agenda.after(this.#link.drawUs(), () => this.process.run('io', () => this.#send()))
  }

  // The methods below are called by the process.

  setNoDelay(): this {
    return this
  }

  cork(): void {}

  uncork(): void {}

  write(bytes: Uint8Array | string, done?: (error?: Error | null) => void): boolean {
    if (this.destroyed || this.#isEnding) {
      if (done) queueMicrotask(() => done(new Error('the stream has ended')))
      return false
    }
    // The data is copied, because the writer may reuse its buffer after `done`, while the data is still in flight.
    const raw = Buffer.from(bytes as Uint8Array)
    this.#unsent.push({ bytes: raw, done: done ? () => done(null) : null })
    this.writableLength += raw.length
    this.#send()
    if (this.writableLength >= HIGH_WATER_BYTES) this.#needsDrain = true
    return !this.#needsDrain
  }

  #send(): void {
    if (!this.#isConnected || this.destroyed || this.#out === null) return
    while (this.#unsent.length > 0) {
      const { bytes, done } = this.#unsent[0] as { bytes: Uint8Array; done: (() => void) | null }
      const room = WINDOW_BYTES - this.#inFlight
      if (room <= 0 && bytes.length > 0) return
      const part = bytes.length <= room ? bytes : bytes.subarray(0, room)
      if (part.length > 0) this.#out.send('data', part)
      this.#inFlight += part.length
      this.writableLength -= part.length
      if (part.length < bytes.length) {
        this.#unsent[0] = { bytes: bytes.subarray(part.length), done }
        return
      }
      this.#unsent.shift()
      if (done) queueMicrotask(done)
    }
    this.#allSent()
  }

  #allSent(): void {
    if (this.#isEnding && !this.#isFinished) {
      this.#isFinished = true
      if (!this.#isGone) this.#out?.send('end')
      this.#closeIfBothEnded()
    }
    if (this.#closeWhenSent) this.destroy()
    if (!this.#needsDrain || this.destroyed) return
    this.#needsDrain = false
    queueMicrotask(() => {
      if (!this.destroyed) this.emit('drain')
    })
  }

  pause(): this {
    this.#isPaused = true
    return this
  }

  resume(): this {
    this.#isPaused = false
    this.#isFlowing = true
    queueMicrotask(() => this.#read())
    return this
  }

  end(): this {
    if (this.#isEnding || this.destroyed) return this
    this.#isEnding = true
    if (this.#unsent.length === 0 && this.#isConnected) this.#allSent()
    return this
  }

  destroySoon(): void {
    if (this.destroyed) return
    this.end()
    if (this.#isFinished) this.destroy()
    else this.#closeWhenSent = true
  }

  destroy(error?: Error): this {
    if (this.destroyed) return this
    this.#leave(error ?? null)
    this.give(false)
    return this
  }

  resetAndDestroy(): this {
    if (this.destroyed) return this
    this.#leave(null)
    this.give(true)
    return this
  }

  fail(code: string, message: string): void {
    if (this.destroyed) return
    this.#isGone = true
    this.#leave(Object.assign(new Error(message), { code }))
  }

  /** Closes the connection, as the operating system does when the process has ended. The connection is reset if
   *  `isReset` is true or there is unread data. */
  give(isReset: boolean): void {
    if (this.#isGone) return
    this.#isGone = true
    const isUnread = this.#inbox.some(each => each !== 'end')
    this.#inbox = []
    if (isReset || isUnread) this.#out?.send('reset')
    else if (!this.#isFinished) this.#out?.send('end')
  }

  /** Called when the host has lost its power. The connection ends without a segment to the peer. */
  vanish(): void {
    this.#isGone = true
    this.#inbox = []
  }

  #closeIfBothEnded(): void {
    if (!this.#isFinished || !this.#isReadEnded || this.destroyed) return
    this.#isGone = true
    this.#leave(null)
  }

  #leave(error: Error | null): void {
    this.destroyed = true
    const callbacks = this.#unsent.splice(0)
    this.writableLength = 0
    queueMicrotask(() => {
      for (const each of callbacks) each.done?.()
      if (error !== null) this.emit('error', error)
      this.emit('close')
    })
  }
}
