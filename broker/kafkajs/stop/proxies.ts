// Guesses whether a client reaches this broker through a proxy, such as Docker's for a published port. A proxy still
// accepts connections when the broker's port is closed, so kafkajs would notice the stop only in the middle of a send.
// With TLS or a login, the connection fails in time.

export interface Route {
  readonly protocol: string | undefined
  readonly advertised: { readonly host: string; readonly port: number } | undefined
  /** If this broker runs in a container: the address from which connections from the host machine arrive. */
  readonly hostGateway: string | null
  readonly remoteAddress: string
  readonly localAddress: string
  readonly localPort: number
}

const LOOPBACK = /^(localhost|127\.[\d.]+|::1)$/
const IPV4 = /^[\d.]+$/

export function mayHaveProxy({
  protocol,
  advertised,
  hostGateway,
  remoteAddress,
  localAddress,
  localPort
}: Route): boolean {
  if (protocol !== 'PLAINTEXT' || advertised === undefined) return false
  const { host } = advertised
  if (remoteAddress === hostGateway || advertised.port !== localPort) return true
  return LOOPBACK.test(host) ? !LOOPBACK.test(localAddress) : IPV4.test(host) && host !== localAddress
}
