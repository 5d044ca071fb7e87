// The options `ssl` and `sasl`, with the sockets and the mechanisms of moldau/kafkajs. They load no code of kafkajs.
import { type ConnectionOptions, createSecureContext } from 'node:tls'
import type { Logger } from 'kafkajs'
import { type Address, type ByteStream, type Network, nodeNetwork } from '../../broker/net/network.ts'
import { systemClock } from '../../broker/runtime/clock.ts'
import { type Credentials, securedNetwork } from '../../broker/security/client-network.ts'
import { ProviderOutage } from '../../broker/security/oauth/provider-outage.ts'
import { LoginFailure, type SaslClient } from '../../broker/security/sasl/mechanism.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { messageOf } from '../cluster/transport.ts'
import { ignore } from '../cluster/waiting.ts'
import { type Sasl, saslClientOf } from '../kafkajs/transport/mechanisms.ts'
import { openSocket } from '../kafkajs/transport/socket.ts'
import type { QueueOptions } from './options.ts'

/** For plug-ins. A queue has no log, and reports the error that they throw. */
const NO_LOG: Logger = {
  debug: ignore,
  info: ignore,
  warn: ignore,
  error: ignore,
  setLogLevel: ignore,
  namespace: () => NO_LOG
}

/** Throws ERR_CONFIG. */
export function networkOf({ ssl, sasl }: QueueOptions): Network {
  const credentials = sasl ? (address: Address) => credentialsOf(sasl as Sasl, address) : null
  const network = ssl ? tlsNetwork(ssl === true ? {} : ssl) : nodeNetwork
  return securedNetwork(network, { tls: null, credentials, trustSetting: 'ssl.ca' }, systemClock)
}

function tlsNetwork(ssl: ConnectionOptions): Network {
  try {
    // In a connection, an unreadable key would look like a broker that does not respond.
    createSecureContext(ssl)
  } catch (cause) {
    throw new MoldauError('ERR_CONFIG', `queue: the option 'ssl' cannot be used: ${messageOf(cause)}`, { cause })
  }
  return { ...nodeNetwork, connect: (host, port) => openSocket({ host, port, ssl, onConnect: ignore }) as ByteStream }
}

function credentialsOf(sasl: Sasl, address: Address): Credentials {
  const mechanism = sasl.mechanism.toUpperCase()
  const client: SaslClient = async exchange => {
    // Plug-ins wrap the errors of the connection and of the broker.
    let ofExchange: unknown
    const noteFailure = (error: unknown): never => {
      ofExchange = error
      throw error
    }
    try {
      await saslClientOf(sasl, mechanism, address, NO_LOG, LoginFailure)(bytes => exchange(bytes).catch(noteFailure))
    } catch (error) {
      throw ofExchange ?? (isFailure(error) ? error : new ProviderOutage(messageOf(error)))
    }
  }
  return { mechanism, client }
}
