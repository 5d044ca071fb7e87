// What an interface of the client provides for its connections: sockets, logins, limits, and an observer.
import { type FailureCode, MoldauError } from '../../protocol/failure.ts'
import type { Offers } from '../../protocol/offers.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'

export interface Address {
  readonly host: string
  readonly port: number
}

export interface Node extends Address {
  readonly nodeId: number
}

/** The part of net.Socket that is used. The sockets of applications and tests may lack the optional members. */
export interface Stream {
  readonly writableLength?: number
  readonly writableNeedDrain?: boolean
  write(bytes: Buffer): unknown
  end(): unknown
  destroy?(): unknown
  unref?(): unknown
  on(event: 'drain' | 'end' | 'close', listener: () => void): unknown
  /** The chunk's memory may be reused after the listener returns. */
  on(event: 'data', listener: (chunk: Buffer) => void): unknown
  on(event: 'error', listener: (error: Error) => void): unknown
}

export type Send = <A extends Api>(api: A, version: number, request: RequestDraft<A>) => Promise<ResponseOf<A>>

export interface LoginChannel {
  readonly offers: Offers
  /** Exchanges SASL tokens without request headers, for brokers before KIP-152. */
  exchangeRaw(token: Buffer): Promise<Buffer>
}

/** The authentication of one connection. */
export interface Login {
  /** Rejects with ERR_AUTHENTICATION if the broker refuses. An error that is no MoldauError is retried. */
  run(send: Send, channel: LoginChannel): Promise<void>
  /** True if the session ends soon, so that `run` must be repeated before the next request (KIP-368). */
  isDue(): boolean
  /** May replace a failure that occurs before the first login has succeeded. */
  explain?(failure: MoldauError): MoldauError
}

/** The times are milliseconds since 1970. */
export interface SentRequest {
  readonly api: Api
  readonly version: number
  readonly correlationId: number
  readonly createdMs: number
  readonly sentMs: number
}

export interface Observer {
  onResponse(address: Address, request: SentRequest, bytes: number): void
  /** The number of requests that wait to be written has changed. */
  onQueue(address: Address, length: number): void
  /** Not called for a connection that the client itself has closed. */
  onFailure(address: Address, failure: MoldauError, state: { isIdle: boolean; hasServed: boolean }): void
}

export interface Transport {
  readonly clientId: string | null
  /** Sent to the broker (KIP-511). */
  readonly software: { readonly name: string; readonly version: string }
  readonly connectTimeoutMs: number
  readonly requestTimeoutMs: number
  /** For a whole login, including the wait for a token. Default: `requestTimeoutMs`. */
  readonly loginTimeoutMs?: number
  /** For each connection. Default: no limit. */
  readonly maxInFlight?: number | undefined
  readonly observer?: Observer
  connect(address: Address, onConnect: () => void): Stream
  loginAt?(address: Address): Login | undefined
}

/** Where a connection has failed. 'closed' is by the broker, and 'abandoned' by the client. */
export type Stage = 'create' | 'socket' | 'login' | 'request' | 'closed' | 'abandoned'

export interface FailureDetails {
  readonly stage: Stage
  readonly cause?: unknown
  /** The request that has timed out. */
  readonly request?: SentRequest
}

export class ConnectionFailure extends MoldauError {
  readonly address: Address
  readonly stage: Stage
  readonly request: SentRequest | undefined

  constructor(code: FailureCode, message: string, address: Address, { stage, cause, request }: FailureDetails) {
    super(code, message, { cause })
    this.address = address
    this.stage = stage
    this.request = request
  }
}

export const nameOf = ({ host, port }: Address): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`

/** An application can throw any value. */
export const messageOf = (thrown: unknown): string => String((thrown as Error | undefined)?.message ?? thrown)
