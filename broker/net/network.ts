// The interface to the network: all TCP operations that the broker uses. nodeNetwork is the real implementation, whose
// streams are net.Socket objects without a wrapper. The simulator has an implementation of its own.
import type { LookupAddress } from 'node:dns'
import net from 'node:net'
import type { MoldauError } from '../../protocol/failure.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { lookupOption } from '../../storage/files/name-look-ups.ts'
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
  /** Sends TCP's ACK for the received bytes now. Returns false if the system cannot. */
  quickAck?(): boolean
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

/** Rejects with the system's error (`code`: ENOTFOUND, EAI_AGAIN, ...). */
export type FindAddresses = (name: string) => Promise<readonly LookupAddress[]>

export interface NodeHost {
  readonly nodeId: BrokerId
  readonly host: string
  readonly port: number
}

export interface NameTrouble {
  readonly host: string
  /** -1 if the name is not that of a node. */
  readonly nodeId: BrokerId
  /** "the look-up of kafka-2 takes 5.0 s" */
  readonly text: string
  /** Whether new connections have addresses to use meanwhile. */
  readonly hasAddress: boolean
}

/** The addresses of host names (host-names.ts). */
export interface Names {
  /** The names of nodes, and those with connections, whose look-ups are slow or fail. */
  readonly troubles: readonly NameTrouble[]
  /** Keeps the addresses of these nodes ready, also of those to which there is no connection yet. */
  follow(nodes: () => readonly NodeHost[]): void
  stop(): void
  /** `open` must open a connection to `host` that takes its addresses from the given function. */
  connect(host: string, open: (find: FindAddresses) => ByteStream): ByteStream
  /** Null unless the look-ups of the name are slow or fail. */
  troubleOf(host: string): string | null
  /** Looks up the names of all nodes. Resolves when `troubles` is current. */
  check(): Promise<void>
}

export interface Network {
  /** Present if the connections are real sockets that take their addresses from there. */
  readonly names?: Names | undefined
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
  /** Who logs in, if a client's settings name a user. */
  readonly user?: { readonly name: string; readonly mechanism: string } | undefined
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

/** The system probes a connection that has been idle for this long. That keeps it in the tables of firewalls, and ends
 *  it if the peer has vanished. */
const KEEP_ALIVE_MS = 30_000

/** Prepares a socket that is still connecting. */
export function opened<S extends net.Socket>(socket: S): S {
  // Where the system lacks the option, as Wine does, setting it before the connection exists makes connecting fail.
  socket.once('connect', () => socket.setKeepAlive(true, KEEP_ALIVE_MS))
  return socket.on('error', error => {
    // Node gives the failure of several addresses the code of the first. The process may run at one that was silent.
    if (!(error instanceof AggregateError) || systemCode(error) !== 'ECONNREFUSED') return
    const silent = error.errors.find(each => ['ETIMEDOUT', 'EHOSTUNREACH'].includes(each.code))
    if (silent !== undefined) Object.assign(error, { code: silent.code, message: silent.message })
  })
}

export function connectPlain(host: string, port: number, find?: FindAddresses): ByteStream {
  return opened(plainSocket({ noDelay: true })).connect({ host, port, lookup: lookupOption(find) })
}

export const nodeNetwork: Network & Required<Pick<Network, 'isFree'>> = {
  isFree,
  listen(options, onStream, onError) {
    // Half-open connections are allowed: a client that has ended its side still gets the responses.
    const server = net.createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, accepted =>
      onStream(adopt(accepted).setKeepAlive(true, KEEP_ALIVE_MS))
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
  connect: (host, port) => connectPlain(host, port)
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
