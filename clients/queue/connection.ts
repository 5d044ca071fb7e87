// Converts the options of queue() to those of a client: addresses, TLS, SASL and timeouts.
import type { Address } from '../../broker/net/network.ts'
import { clientNetwork } from '../../broker/security/client-network.ts'
import { BOOTSTRAP_VARIABLE, DEFAULT_BOOTSTRAP, parseAddresses } from '../operations/requests/addresses.ts'
import type { RemoteOptions } from '../operations/requests/remote.ts'
import { timeLimits } from '../operations/requests/time-limits.ts'
import { type QueueOptions, usageError } from './options.ts'

export type Connection = RemoteOptions & Required<Pick<RemoteOptions, 'network' | 'clientId' | 'requestTimeoutMs'>>

/** This timeout is shorter than the lock duration and the session timeout, so that the worker can try another broker
 *  before it loses its locks or its membership. */
const REQUEST_TIMEOUT_MS = 10_000

export async function connectionOf(options: QueueOptions): Promise<Connection> {
  const { brokers, ssl, sasl } = options
  const properties = new Map(Object.entries(options.properties ?? {}).map(([name, value]) => [name, String(value)]))
  const bootstrap =
    options.bootstrap ?? properties.get('bootstrap.servers') ?? (process.env[BOOTSTRAP_VARIABLE] || DEFAULT_BOOTSTRAP)
  return {
    addresses: brokers ? await addressesOf(brokers) : parseAddresses([bootstrap].flat().join(), 'queue: bootstrap'),
    ...(typeof brokers === 'function' && { findAddresses: () => addressesOf(brokers) }),
    network: ssl || sasl ? (await import('./ssl-and-sasl.ts')).networkOf(options) : await clientNetwork(properties),
    clientId: properties.get('client.id') ?? 'moldau-queue',
    securityOrigin: "the options 'ssl' and 'sasl', or 'properties'",
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    ...timeLimits(properties, 'queue: properties')
  }
}

async function addressesOf(brokers: NonNullable<QueueOptions['brokers']>): Promise<readonly Address[]> {
  const list = typeof brokers === 'function' ? await brokers() : brokers
  if (!Array.isArray(list)) throw usageError("the function 'brokers' must return a list such as ['HOST:PORT']")
  return parseAddresses(list.join(), 'queue: brokers')
}
