// A net.Socket without TLS that reads and writes with little work for each call.
import fs from 'node:fs'
import net from 'node:net'
import { quickAck } from './quick-ack.ts'

/** All sockets receive into this one buffer. Sharing is safe, because each chunk is handled before the next read.
 *  Without a shared buffer, Node would allocate 64 KiB for each read, which keeps the garbage collector busy. */
const received = Buffer.allocUnsafeSlow(256 * 1024)
/** For the first read of a socket, and while memory is short: what was read has to be kept until it can be handled. */
const receivedLittle = received.subarray(0, 48 * 1024)
/** Larger writes often fill the socket, and the stream's own work is small beside theirs. */
const DIRECT_BYTES_MAX = 64 * 1024

type Written = (error?: Error | null) => void

class PlainSocket extends net.Socket {
  readsLittle = false
  declare _handle: { readonly fd: number } | null
  /** Valid while the socket is writable. -1 on Windows, where a socket has no descriptor. */
  #writableFd: number | null = null

  get descriptor(): number {
    return this._handle?.fd ?? -1
  }

  quickAck(): boolean {
    return quickAck(this)
  }

  /** Passes a small write straight to the system if no earlier bytes wait in the stream. The stream takes the rest, and
   *  every write that has failed, so that it reports errors as always. */
  override write(bytes: Uint8Array | string, encoding?: BufferEncoding | Written, done?: Written): boolean {
    if (typeof bytes === 'string' || encoding !== undefined || done !== undefined || !this.#takesDirectly(bytes)) {
      return super.write(bytes, encoding as BufferEncoding, done)
    }
    let count = 0
    try {
      count = fs.writeSync(this.#writableFd as number, bytes, 0, bytes.length, null)
    } catch {
      // The socket is full or broken.
    }
    return count === bytes.length || super.write(bytes.subarray(count))
  }

  /** libuv refuses a reset while it ends the writing side. Node.js then leaves the handle open, and the process running. */
  override resetAndDestroy(): this {
    const isEnding = this.writableEnded && !this.writableFinished && (this.connecting || this.writableLength === 0)
    return isEnding ? this.destroy() : super.resetAndDestroy()
  }

  #takesDirectly(bytes: Uint8Array): boolean {
    if (bytes.length > DIRECT_BYTES_MAX || this.connecting || this._handle === null) return false
    if (!this.writable || this.writableLength > 0 || this.writableCorked > 0) return false
    this.#writableFd ??= this.descriptor
    return this.#writableFd >= 0
  }
}

/** A net.Socket that receives into the shared buffer (`onread`), and emits 'data' as usual. */
export function plainSocket(options: object): net.Socket {
  let hasRead = false
  const socket: PlainSocket = new PlainSocket({
    ...options,
    onread: {
      buffer: () => (hasRead && !socket.readsLittle ? received : receivedLittle),
      callback: (count: number) => {
        hasRead = true
        socket.emit('data', received.subarray(0, count))
        return true
      }
    }
  } as net.SocketConstructorOpts)
  return socket
}
