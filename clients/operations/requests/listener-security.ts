// Asks a listener about its security: whether it requires a login, and which certificates it presents.
import { X509Certificate } from 'node:crypto'
import { type DetailedPeerCertificate, TLSSocket } from 'node:tls'
import type { Address, Network } from '../../../broker/net/network.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import { Connection } from '../../cluster/connection.ts'
import { transportOf } from './transport.ts'

const LIMIT_MS = 2000

/** Returns the listener's SASL mechanisms if it requires a login and `network` does not log in. Otherwise returns null.
 *  If the login is missing, the listener answers ApiVersions, and then closes the connection at the next request
 *  without giving a reason. */
export async function missingLogin(network: Network, address: Address): Promise<readonly string[] | null> {
  const connection = new Connection(address, transportOf({ network, requestTimeoutMs: LIMIT_MS }))
  try {
    await connection.ready()
    const { errorCode, mechanisms } = await connection.send(saslHandshake, { mechanism: 'NONE' })
    return errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM ? mechanisms : null
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  } finally {
    connection.abandon()
  }
}

/** Returns the listener's certificate and its issuers. The list is empty without TLS, and if the handshake fails. */
export function certificatesAt(network: Network, { host, port }: Address): Promise<X509Certificate[]> {
  return new Promise(resolve => {
    const stream = network.connect(host, port)
    const finish = (chain: X509Certificate[]): void => {
      clearTimeout(timer)
      resolve(chain)
      stream.destroy()
    }
    const timer = setTimeout(() => finish([]), LIMIT_MS)
    stream.on('error', () => finish([]))
    if (stream instanceof TLSSocket)
      stream.once('secureConnect', () => finish(chainOf(stream.getPeerCertificate(true))))
    else finish([])
  })
}

function chainOf(leaf: DetailedPeerCertificate): X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>()
  // The last certificate has no issuer, or is its own issuer.
  for (let each = leaf; each?.raw !== undefined && !chain.has(each); each = each.issuerCertificate) chain.add(each)
  return Array.from(chain, each => new X509Certificate(each.raw))
}
