// Connects with the certificate and the login that a node uses towards other nodes.
import type { BrokerConfig, Listener } from '../../../broker/config/config.ts'
import type { Network } from '../../../broker/net/network.ts'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import { DOCTOR_CLIENT_ID } from '../../../protocol/constants.ts'

export function networkOfNode(
  config: BrokerConfig,
  { name, protocol, controller }: Listener,
  isLocal: boolean
): Promise<Network> {
  const mechanism = config.get(
    controller ? 'sasl.mechanism.controller.protocol' : 'sasl.mechanism.inter.broker.protocol'
  )
  const properties = config.propertiesOf(name, mechanism)
  properties.set('security.protocol', protocol)
  properties.set('sasl.mechanism', mechanism)
  if (!isLocal) return clientNetwork(properties)
  properties.set('client.id', DOCTOR_CLIENT_ID)
  // Disables host name verification: the certificate names the advertised host, but a health check connects to the local
  // address.
  properties.set('ssl.endpoint.identification.algorithm', '')
  return clientNetwork(properties)
}
