// `net.Socket` on the simulated network, so that the client opens its connections with its own code.
import { EventEmitter } from 'node:events'
import type { Address, ByteStream } from '../../../../broker/net/network.ts'
import type { SimStream } from '../../../../clients/simulate/world/stream.ts'

export interface Sockets {
  /** Undefined if the process has ended. */
  open(address: Address, socket: SimulatedSocket): ByteStream | undefined
  noteWrite(): void
  after(ms: number, run: () => void): void
}

export abstract class SimulatedSocket extends EventEmitter {
  /** As in a socket without a descriptor. */
  readonly _handle = null
  connecting = false
  keepsAlive = true
  /** Makes the connection end as soon as it is open, with this error or with none. */
  ending: { readonly error?: Error } | undefined
  #stream: SimStream | undefined
  protected abstract get sockets(): Sockets

  get destroyed(): boolean {
    return this.#stream?.destroyed ?? false
  }

  get writableLength(): number {
    return this.#stream?.writableLength ?? 0
  }

  connect(address: Address, onConnect?: () => void): this {
    const stream = this.sockets.open(address, this) as SimStream | undefined
    this.#stream = stream
    this.connecting = true
    if (onConnect) this.once('connect', onConnect)
    for (const event of ['data', 'drain', 'end', 'error', 'close']) stream?.on(event, value => this.emit(event, value))
    stream?.on('connect', () => {
      const { ending } = this
      this.connecting = false
      if (ending?.error === undefined) this.emit('connect')
      if (ending === undefined) return
      this.sockets.after(1, () => {
        this.emit('end')
        stream.destroy(ending.error)
      })
    })
    return this
  }

  write(bytes: Uint8Array | string, ...rest: unknown[]): boolean {
    this.sockets.noteWrite()
    if (this.ending !== undefined) return true
    return this.#stream?.write(bytes, rest.find(each => typeof each === 'function') as () => void) ?? true
  }

  end(): this {
    this.#stream?.end()
    return this
  }

  destroy(error?: Error): this {
    this.#stream?.destroy(error)
    return this
  }

  resetAndDestroy(): this {
    this.#stream?.resetAndDestroy()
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

  /** A probe ends a connection that the other machine has forgotten. */
  setKeepAlive(isOn: boolean, ms: number): this {
    this.sockets.after(ms, () => {
      if (this.#stream?.peer?.isGone) this.#stream.receive('reset', null)
      else if (!this.destroyed) this.setKeepAlive(isOn, ms)
    })
    return this
  }

  setNoDelay(): this {
    return this
  }
}
