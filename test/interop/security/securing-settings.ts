// The changes to a node's settings file in each of the three rolling restarts that secure a running cluster. They are
// those of docs/running/secure-running-cluster.md.
import { join } from 'node:path'
import type { NodeLayout } from '../../../clients/launch/processes/layout.ts'
import { storeSettings } from '../../../clients/operations/secure/node-settings.ts'
import type { Changes } from '../../../clients/operations/secure/properties-edit.ts'

/** A node with the ports of its secured listeners. */
export interface SecuringNode extends NodeLayout {
  readonly loginPort: number
  readonly brokerTlsPort: number
  readonly controllerTlsPort: number
}

const SUPER_USERS = 'User:CN=moldau-node;User:admin'
const PROTOCOLS = 'SASL_SSL:SASL_SSL,BROKER:SSL,CONTROLLER_TLS:SSL'

export function addSecuredListeners(node: SecuringNode, secrets: string): Changes {
  const { nodeId, host, port, controllerPort } = node
  return new Map([
    ['listeners', `PLAINTEXT://${host}:${port},CONTROLLER://${host}:${controllerPort},${securedListeners(node)}`],
    ['advertised.listeners', `PLAINTEXT://${host}:${port},${advertisedListeners(node)}`],
    ['listener.security.protocol.map', `PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,${PROTOCOLS}`],
    ['inter.broker.listener.name', 'PLAINTEXT'],
    ['controller.listener.names', 'CONTROLLER,CONTROLLER_TLS'],
    ...storeSettings(join(secrets, `node-${nodeId}.pem`), join(secrets, 'ca.pem')),
    ['listener.name.broker.ssl.client.auth', 'required'],
    ['listener.name.controller_tls.ssl.client.auth', 'required'],
    ['sasl.enabled.mechanisms', 'SCRAM-SHA-512'],
    ['authorizer.class.name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'],
    ['super.users', `${SUPER_USERS};User:ANONYMOUS`]
  ])
}

export function useSecuredListeners(nodes: readonly SecuringNode[]): Changes {
  return new Map([
    ['inter.broker.listener.name', 'BROKER'],
    ['controller.listener.names', 'CONTROLLER_TLS,CONTROLLER'],
    ['controller.quorum.voters', nodes.map(each => `${each.nodeId}@${each.host}:${each.controllerTlsPort}`).join(',')]
  ])
}

export function removeOpenListeners(node: SecuringNode): Changes {
  return new Map([
    ['listeners', securedListeners(node)],
    ['advertised.listeners', advertisedListeners(node)],
    ['listener.security.protocol.map', PROTOCOLS],
    ['controller.listener.names', 'CONTROLLER_TLS'],
    ['super.users', SUPER_USERS]
  ])
}

function advertisedListeners({ host, loginPort, brokerTlsPort }: SecuringNode): string {
  return `SASL_SSL://${host}:${loginPort},BROKER://${host}:${brokerTlsPort}`
}

function securedListeners(node: SecuringNode): string {
  return `${advertisedListeners(node)},CONTROLLER_TLS://${node.host}:${node.controllerTlsPort}`
}
