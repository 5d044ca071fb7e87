// The sockets and logins of the commands and the queue: a `Network`, with the security settings of Kafka's Java client.
import { type Network, nodeNetwork } from '../../../broker/net/network.ts'
import { ProviderOutage } from '../../../broker/security/oauth/provider-outage.ts'
import { VERSION } from '../../../broker/version.ts'
import { type Address, ConnectionFailure, type Login, type Transport } from '../../cluster/transport.ts'
import { expectResponse } from './what-answers.ts'

export interface TransportOptions {
  readonly clientId?: string
  /** The timeout for one response. */
  readonly requestTimeoutMs?: number
  readonly network?: Network
  /** While connecting, an address that has sent nothing for this long is given up. */
  readonly silenceMs?: number
}

const REQUEST_TIMEOUT_MS = 30_000
const HANDSHAKE_MS = 5000

export function transportOf(options: TransportOptions): Transport {
  const { network = nodeNetwork, clientId = 'moldau', requestTimeoutMs = REQUEST_TIMEOUT_MS } = options
  return {
    clientId,
    software: { name: 'moldau', version: VERSION },
    requestTimeoutMs,
    connectTimeoutMs: Number.POSITIVE_INFINITY,
    connect({ host, port }, onConnect) {
      const stream = network.connect(host, port)
      expectResponse(stream, host, options.silenceMs ?? Math.min(HANDSHAKE_MS, requestTimeoutMs))
      stream.once('connect', onConnect)
      return stream
    },
    loginAt: address => loginAt(network, address)
  }
}

function loginAt(network: Network, address: Address): Login | undefined {
  const login = network.loginAt?.(address)
  if (login === undefined) return undefined
  return {
    ...login,
    explain: cause =>
      cause instanceof ProviderOutage
        ? new ConnectionFailure('ERR_DISCONNECTED', cause.message, address, { stage: 'login', cause })
        : login.explain(cause)
  }
}

/** True if a login has failed only because the identity provider is not available. */
export function lacksToken(error: unknown): error is ConnectionFailure {
  return error instanceof ConnectionFailure && error.cause instanceof ProviderOutage
}
