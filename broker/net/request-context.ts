// What a handler knows about the request besides its body.
import type { Holds } from '../../protocol/memory-pool.ts'
import type { Listener } from '../../protocol/schema.ts'
import type { ResponseMemory } from './memory/responses.ts'

/** The principal of a connection without a login and without a client certificate. */
export const ANONYMOUS = 'User:ANONYMOUS'

/** The client id of the schema registry, whose writes have a condition (../partitions/conditional-appends.ts). */
export const CONDITIONAL_CLIENT_ID = 'moldau-schema-registry'

/** The client to which ACLs and quotas are applied. */
export interface Caller {
  /** For example `User:alice`. */
  readonly principal: string
  /** The client's address without the port. */
  readonly clientHost: string
  /** True if the client has logged in with a delegation token of the principal (KIP-48). */
  readonly isDelegated?: boolean | undefined
}

/** A connection that acts for a user (handlers/act-for.ts). */
export interface ProxyCallers {
  readonly user: Caller
  /** The login and the address of the connection itself. */
  readonly own: Caller
}

/** Properties of the current request. */
export interface RequestContext extends Caller {
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
  /** Name of the listener (PLAINTEXT, ...), which determines the advertised addresses. */
  readonly listenerName: string
  /** Whether the listener serves clients or controllers. */
  readonly listener: Listener
  /** The address of this broker that the client connected to. A single broker without a configured host advertises this
   *  address. */
  readonly localAddress: string
  readonly localPort: number
  /** True if the request came in an envelope from another broker (KIP-590). */
  readonly isForwarded: boolean
  readonly proxy?: ProxyCallers | null
  /** Set when this broker sends the request to the controller again, after an attempt that may have had an effect. */
  isRepeated?: boolean
  /** Identifies the connection within this process. */
  readonly connectionId: number
  /** The monotonic time at which the request was received. */
  readonly arrivedMs?: number
  /** The monotonic time at which its connection was accepted. */
  readonly connectedMs?: number
  /** Aborted when the connection has ended or the broker stops. A waiting request can then be dropped. */
  readonly signal: AbortSignal
  readonly connection?: {
    readonly isClosing: boolean
    readonly hasQueuedFetch?: boolean
    onNextRequest?: (() => void) | null
  }
  /** Keeps the pooled memory of the response's records from being reused until the records are sent. */
  readonly holds?: Holds | undefined
  /** True if records can go from a file directly to the socket, which is not possible with TLS. */
  readonly canSendFiles?: boolean
  /** Reserves memory for a large response, before its records are read. */
  responseMemory?: ResponseMemory | undefined
}

/** True if the connection of the request has ended. A graceful shutdown aborts the signal too, but still responds. */
export function hasLeft({ connection, signal }: Pick<RequestContext, 'connection' | 'signal'>): boolean {
  return connection?.isClosing === true && signal.aborted
}

/** `User:alice` has the type `User` and the name `alice`. The name may contain further colons. */
export function splitPrincipal(principal: string): { principalType: string; principalName: string } {
  const at = principal.indexOf(':')
  return { principalType: principal.slice(0, at), principalName: principal.slice(at + 1) }
}
