// The interface to the network: all TCP operations that the broker uses. nodeNetwork is the real implementation, whose
// streams are net.Socket objects without a wrapper. The simulator has an implementation of its own.
import net from 'node:net'
import type { MoldauError } from '../../protocol/failure.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import { plainSocket } from './plain-socket.ts'

/** An address to connect to. */
export interface Address {
  readonly host: string
  readonly port: number
}

/** The part of net.Socket that the broker uses. Every implementation behaves as Node's documentation of net.Socket
 *  says. */
export interface ByteStream {
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
  readonly localAddress?: string | undefined
  readonly localPort?: number | undefined
  readonly destroyed: boolean
  /** Written bytes that the operating system has not accepted yet. */
  readonly writableLength: number
  setNoDelay(noDelay?: boolean): unknown
  /** `done` is called when the operating system has accepted the bytes, or with the error that ended the stream. */
  write(bytes: Uint8Array | string, done?: (error?: Error | null) => void): boolean
  /** The file descriptor; only plain TCP sockets have one. It is -1 after the socket closes. Do not cache it, because
   *  the operating system reuses the number. */
  readonly descriptor?: number
  /** If set to true, later chunks are small. A stream may ignore this. */
  readsLittle?: boolean
  cork(): void
  uncork(): void
  pause(): unknown
  resume(): unknown
  /** Ends the writing side after everything written is sent. */
  end(): unknown
  destroy(error?: Error): unknown
  /** Closes the stream when the operating system has accepted everything written. */
  destroySoon(): unknown
  /** Closes with a reset. */
  resetAndDestroy(): unknown
  on(event: 'connect' | 'drain' | 'end' | 'close', listener: () => void): this
  /** The chunk's memory is reused after the listener returns. */
  on(event: 'data', listener: (chunk: Buffer) => void): this
  on(event: 'error', listener: (error: Error) => void): this
  once(event: 'connect' | 'drain' | 'end' | 'close', listener: () => void): this
  once(event: 'error', listener: (error: Error) => void): this
  off(event: 'connect' | 'drain' | 'end' | 'close', listener: () => void): this
  off(event: 'data', listener: (chunk: Buffer) => void): this
  off(event: 'error', listener: (error: Error) => void): this
}

export interface ListenOptions {
  readonly host: string
  /** 0 means a port chosen by the system. */
  readonly port: number
  readonly backlog: number
  readonly ipv6Only?: boolean
}

export interface Listening {
  readonly port: number
  /** Accepts no more connections; existing ones stay. */
  close(): void
}

export type Send = <A extends Api>(api: A, version: number, request: RequestDraft<A>) => Promise<ResponseOf<A>>

/** The client side of the authentication of one connection. */
export interface Login {
  /** All other requests of the connection wait until the returned promise has resolved. */
  run(send: Send): Promise<void>
  /** True if the session ends soon, so that `run` must be repeated before the next request (KIP-368). */
  isDue(): boolean
  /** Converts a failure during `run` into the failure that the waiting requests get. */
  explain(failure: MoldauError): MoldauError
}

export interface Network {
  /** Whether `listen` would succeed, found out without accepting a connection. False if that is not certain. */
  isFree?(address: Address): Promise<boolean>
  /** Rejects with the system's error (`code`: EADDRINUSE, EACCES, ...). `onError` is called if one connection could not
   *  be accepted; the listener stays open. */
  listen(
    options: ListenOptions,
    onStream: (stream: ByteStream) => void,
    onError: (error: Error) => void
  ): Promise<Listening>
  /** The stream emits 'connect', or 'error' (`code`: ECONNREFUSED, ETIMEDOUT, ...) and 'close'. Data written while
   *  connecting is sent once the connection is established. */
  connect(host: string, port: number): ByteStream
  /** Present if the connections use TLS or SASL. */
  loginAt?(address: Address): Login
}

/** Moves an accepted connection to a new socket that receives into the shared buffer. A net.Server cannot create
 *  sockets with the `onread` option. */
function adopt(accepted: net.Socket): net.Socket {
  const own = accepted as net.Socket & { _handle: object | null }
  const handle = own._handle
  if (handle === null || !('useUserBuffer' in handle)) {
    accepted.resume()
    return accepted
  }
  own._handle = null
  accepted.destroy()
  return plainSocket({ handle, allowHalfOpen: true, readable: true, writable: true })
}

/** Node.js has no documented way to bind a socket without listening. Its cluster module uses this function, which
 *  returns a number for an error. The handle reports a port in use only when it is asked for its address. */
interface WithServerHandle {
  _createServerHandle?(
    host: string,
    port: number,
    family: number
  ): number | { getsockname(into: object): number; close(done: () => void): void }
}

async function isFree({ host, port }: Address): Promise<boolean> {
  try {
    const address =
      net.isIP(host) === 0 ? (await process.getBuiltinModule('node:dns').promises.lookup(host)).address : host
    const handle = (net as WithServerHandle)._createServerHandle?.(address, port, net.isIP(address))
    if (typeof handle !== 'object') return false
    const isBound = handle.getsockname({}) === 0
    await new Promise<void>(resolve => handle.close(resolve))
    return isBound
  } catch {
    return false
  }
}

export const nodeNetwork: Network = {
  isFree,
  listen(options, onStream, onError) {
    // Half-open connections are allowed: a client that has ended its side still gets the responses.
    const server = net.createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, accepted =>
      onStream(adopt(accepted))
    )
    return new Promise((resolve, reject) => {
      server.once('error', reject)
      server.listen(options, () => {
        server.off('error', reject)
        server.on('error', onError)
        resolve({ port: (server.address() as net.AddressInfo).port, close: () => void server.close() })
      })
    })
  },
  connect: (host, port) => plainSocket({ noDelay: true }).connect({ host, port, noDelay: true })
}

/** The code of a system error: ECONNREFUSED, EADDRINUSE, ... */
export function systemCode(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException | null)?.code
}

/** Converts an IPv4-mapped IPv6 address (::ffff:a.b.c.d) to plain IPv4. */
export function plainAddress(address: string | undefined): string {
  return (address ?? '').replace(/^::ffff:/, '')
}

/** Whether a host name or an IP address refers to the loopback interface. */
export function isLoopback(host: string): boolean {
  return /^(localhost|(.+\.)?localhost|127(\.\d{1,3}){3}|::1)$/i.test(host)
}

/** Whether both ends of a connection are on this machine. */
export function isLocal({ localAddress, remoteAddress }: Pick<ByteStream, 'localAddress' | 'remoteAddress'>): boolean {
  return remoteAddress !== undefined && (remoteAddress === localAddress || isLoopback(plainAddress(remoteAddress)))
}
