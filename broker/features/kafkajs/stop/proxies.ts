// Guesses whether a client reaches this broker through a proxy, such as Docker's for a published port. A proxy still
// accepts connections when the broker's port is closed, so kafkajs would notice the stop only in the middle of a send.
// With TLS or a login, the connection fails in time.
import { isLoopback } from '../../../net/network.ts'
import type { Client } from '../clients/client.ts'

export interface Route {
  readonly protocol: string | undefined
  readonly advertised: { readonly host: string; readonly port: number } | undefined
  /** If this broker runs in a container: the address from which connections from the host machine arrive. */
  readonly hostGateway: string | null
  readonly remoteAddress: string
  readonly localAddress: string
  readonly localPort: number
}

const IPV4 = /^[\d.]+$/

export function mayHaveProxy(route: Route): boolean {
  const { protocol, advertised, remoteAddress, localAddress } = route
  if (protocol !== 'PLAINTEXT' || advertised === undefined) return false
  const { host, port } = advertised
  if (remoteAddress === route.hostGateway || port !== route.localPort) return true
  // The sidecar of a service mesh connects from a loopback address to the address of the pod.
  if (isLoopback(remoteAddress) && !isLoopback(localAddress)) return true
  if (isLoopback(host)) return !isLoopback(localAddress)
  return IPV4.test(host) && host !== localAddress
}

export function isProxied({ connection, broker: { config, metadata, nodeId, hostGateway } }: Client): boolean {
  const { listenerName, remoteAddress, localAddress, localPort } = connection
  const protocol = config.listeners.find(each => each.name === listenerName)?.protocol
  const advertised = metadata.image.brokers.get(nodeId)?.endPoints.find(each => each.name === listenerName)
  return mayHaveProxy({ protocol, advertised, hostGateway, remoteAddress, localAddress, localPort })
}
