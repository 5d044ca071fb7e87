// `net.Socket` on the simulated network, so that the client opens its connections with its own code. Between the two are the
// process's link and, in some plans, Apache Kafka's quota.
import { EventEmitter } from 'node:events'
import type { Address, ByteStream } from '../../../../broker/net/network.ts'
import type { SimStream } from '../../../../clients/simulate/world/stream.ts'
import { Exchanges, type OnFrame } from './exchanges.ts'
import { type FetchRate, KafkaQuota } from './kafka-quota.ts'
import { Lane, type Link } from './link.ts'

/** The operating system accepts this much before the link has carried it. */
const SEND_BUFFER_BYTES = 64 * 1024
const HIGH_WATER_BYTES = 16 * 1024

export interface Sockets {
  readonly uplink: Link
  readonly downlink: Link
  /** Undefined if the process has ended. */
  open(address: Address, socket: SimulatedSocket): ByteStream | undefined
  fetchRateAt(host: string): FetchRate | undefined
  readonly onFrame: OnFrame
  after(ms: number, run: () => void): void
}

export abstract class SimulatedSocket extends EventEmitter {
  /** As in a socket without a descriptor. */
  readonly _handle = null
  connecting = false
  keepsAlive = true
  destroyed = false
  writableNeedDrain = false
  /** Makes the connection end as soon as it is open, with this error or with none. */
  ending: { readonly error?: Error } | undefined
  #stream: SimStream | undefined
  #quota: KafkaQuota | undefined
  readonly #exchanges = new Exchanges()
  readonly #up = new Lane(this.sockets().uplink, bytes => this.#send(bytes))
  readonly #down = new Lane(this.sockets().downlink, bytes => this.#deliver(bytes))
  /** The writes that the operating system has not accepted in full. */
  readonly #writes: { readonly length: number; readonly done: (() => void) | undefined }[] = []
  #writesBytes = 0
  #isClosing = false
  protected abstract sockets(): Sockets

  get writableLength(): number {
    return this.#writesBytes
  }

  connect(address: Address, onConnect?: () => void): this {
    const sockets = this.sockets()
    const stream = sockets.open(address, this) as SimStream | undefined
    const rate = sockets.fetchRateAt(address.host)
    this.#stream = stream
    this.#quota = rate && new KafkaQuota(rate, ms => this.#up.hold(ms))
    this.connecting = true
    if (onConnect) this.once('connect', onConnect)
    stream?.on('data', (bytes: Buffer) => this.#receive(this.#quota?.toClient(bytes) ?? bytes))
    stream?.on('drain', () => this.#accept())
    stream?.on('end', () => this.#down.push(() => this.emit('end')))
    stream?.on('error', error => {
      this.#drop()
      this.emit('error', error)
    })
    stream?.on('close', () =>
      this.#down.push(() => {
        this.#drop()
        this.emit('close')
      })
    )
    stream?.on('connect', () => this.#connected())
    return this
  }

  #connected(): void {
    const { ending } = this
    this.connecting = false
    if (ending?.error === undefined) this.emit('connect')
    if (ending === undefined) return
    this.sockets().after(1, () => {
      this.emit('end')
      this.destroy(ending.error)
    })
  }

  #receive(bytes: Buffer): void {
    if (bytes.length === 0) return
    this.#down.hold(this.#exchanges.received(bytes, this.sockets().onFrame))
    this.#down.push(bytes)
    // The broker then waits for the link too.
    if (!this.#down.isEmpty) this.#stream!.pause()
  }

  #deliver(bytes: Buffer): void {
    if (this.#down.isEmpty) this.#stream!.resume()
    this.emit('data', bytes)
  }

  write(data: Uint8Array | string, ...rest: unknown[]): boolean {
    const given = data instanceof Buffer ? data : Buffer.from(data)
    const done = rest.find(each => typeof each === 'function') as (() => void) | undefined
    this.#up.hold(this.#exchanges.written(given, this.sockets().onFrame))
    if (this.ending !== undefined || this.destroyed || this.#isClosing) return true
    this.#writes.push({ length: given.length, done })
    this.#writesBytes += given.length
    // The writer may reuse its buffer after `done`.
    if (given.length > 0) this.#up.push(this.#up.isFree ? given : Buffer.from(given))
    this.#accept()
    this.writableNeedDrain ||= this.#writesBytes >= HIGH_WATER_BYTES
    return !this.writableNeedDrain
  }

  #send(bytes: Buffer): void {
    this.#stream?.write(this.#quota?.toBroker(bytes) ?? bytes)
    this.#accept()
  }

  /** Completes the writes whose last bytes are in the send buffer. */
  #accept(): void {
    const unsentBytes = this.#up.bytes + (this.#stream?.writableLength ?? 0)
    while (
      this.#writes.length > 0 &&
      unsentBytes - (this.#writesBytes - this.#writes[0]!.length) <= SEND_BUFFER_BYTES
    ) {
      const { length, done } = this.#writes.shift()!
      this.#writesBytes -= length
      if (done) queueMicrotask(done)
    }
    if (!this.writableNeedDrain || this.#writes.length > 0) return
    this.writableNeedDrain = false
    queueMicrotask(() => this.emit('drain'))
  }

  #drop(): void {
    this.destroyed = true
    this.#up.clear()
    this.#down.clear()
  }

  end(): this {
    this.#isClosing = true
    this.#up.push(() => this.#stream?.end())
    return this
  }

  destroy(error?: Error): this {
    return this.#close(stream => {
      // The operating system still sends what it has accepted.
      this.#up.release(SEND_BUFFER_BYTES)
      stream.destroy(error)
    })
  }

  resetAndDestroy(): this {
    return this.#close(stream => stream.resetAndDestroy())
  }

  #close(close: (stream: SimStream) => void): this {
    const stream = this.#stream
    if (this.destroyed || stream === undefined) return this
    // The stream's own event was behind bytes that the link has yet to carry.
    if (stream.destroyed && !this.#down.isEmpty) queueMicrotask(() => this.emit('close'))
    close(stream)
    this.#drop()
    return this
  }

  ref(): this {
    this.keepsAlive = true
    return this
  }

  unref(): this {
    this.keepsAlive = false
    return this
  }

  /** A probe ends a connection that the other machine has forgotten. None is sent while bytes arrive. */
  setKeepAlive(isOn: boolean, ms: number): this {
    this.sockets().after(ms, () => {
      if (this.#stream?.peer?.isGone && this.#down.isEmpty) this.#stream.receive('reset', null)
      else if (!this.destroyed) this.setKeepAlive(isOn, ms)
    })
    return this
  }

  cork(): void {}

  uncork(): void {}

  setNoDelay(): this {
    return this
  }
}
