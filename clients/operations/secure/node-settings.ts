// The changes that turn the settings of an unsecured node into those of a secured node. Clients keep their ports and
// log in with SCRAM over TLS. Nodes use mutual TLS, because they must reach each other before any SCRAM user exists.
import type { BrokerConfig, Listener } from '../../../broker/config/config.ts'
import { isLoopback } from '../../../broker/net/network.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { addressText } from '../requests/addresses.ts'
import { MECHANISM } from './client-settings.ts'
import type { Changes } from './properties-edit.ts'
import { type Administrator, NODE_SUBJECT } from './secrets.ts'

export interface NodeSecurity {
  readonly nodeFile: string
  readonly authorityFile: string
  readonly administrator: Pick<Administrator, 'name' | 'firstUser'>
  /** The port for a new inter-broker listener, used if the node does not have a separate inter-broker listener yet. */
  readonly brokerPort: number
  /** True if the settings of any node name another node. This node's own settings are not enough to decide this,
   *  because the first node of a cluster need not name the other nodes. */
  readonly hasOtherNodes: boolean
}

/** The offset from the client port to the port of a new inter-broker listener. */
export const BROKER_STEP = 300
export const HEADING = 'TLS, SCRAM and ACLs, added by moldau. This file now contains a secret.'

type Entry = readonly [key: string, value: string | null]

export function securedSettings(config: BrokerConfig, security: NodeSecurity): Changes {
  const { nodeFile, authorityFile, administrator } = security
  const extended = (key: string, separator: string, ...added: string[]): Entry => {
    const given = config.isGiven(key) ? (config.textOf(key) ?? '').split(separator) : []
    return [key, [...new Set([...given, ...added])].filter(each => each.trim() !== '').join(separator)]
  }
  return new Map([
    ...(config.isBroker ? listenerSettings(config, security) : controllerSettings(config)),
    ...storeSettings(nodeFile, authorityFile),
    extended('sasl.enabled.mechanisms', ',', MECHANISM),
    ['authorizer.class.name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'],
    extended('super.users', ';', `User:${NODE_SUBJECT}`, `User:${administrator.name}`),
    extended('moldau.first.users', ';', administrator.firstUser)
  ])
}

export function storeSettings(nodeFile: string, authorityFile: string): [string, string][] {
  return [
    ['ssl.keystore.type', 'PEM'],
    ['ssl.keystore.location', nodeFile],
    ['ssl.truststore.type', 'PEM'],
    ['ssl.truststore.location', authorityFile]
  ]
}

/** Returns a port for other brokers that is not in `taken`. */
export function brokerPortOf(config: BrokerConfig, taken: ReadonlySet<number>): number {
  if (!config.isBroker) return 0
  const { port } = interBrokerListenerOf(config)
  if (port === 0) return 0
  let candidate = port < 65_000 ? port + BROKER_STEP : port - BROKER_STEP
  while (taken.has(candidate)) candidate++
  return candidate
}

/** For a node that is only a controller. */
function controllerSettings(config: BrokerConfig): Entry[] {
  const names = config.listeners.map(each => each.name)
  return [
    ['listener.security.protocol.map', names.map(name => `${name}:SSL`).join(',')],
    ...names.map((name): Entry => [`${prefixOf(name)}ssl.client.auth`, 'required']),
    ...(servesHttpToOthers(config) ? [['moldau.http.tls.listener', config.controllerListener] as const] : [])
  ]
}

function listenerSettings(config: BrokerConfig, { brokerPort, hasOtherNodes }: NodeSecurity): Entry[] {
  const shared = interBrokerListenerOf(config)
  const isDedicated = config.isGiven('inter.broker.listener.name') && config.advertisedListeners.length > 1
  const isForNodes = (each: Listener): boolean => each.controller || (isDedicated && each === shared)
  const protocolOf = (each: Listener): string => (isForNodes(each) ? 'SSL' : 'SASL_SSL')
  const plain = config.listeners.find(each => each.name === 'PLAINTEXT' && !each.controller)
  const renamed = (name: string): string => (name === plain?.name ? protocolOf(plain) : name)
  const listeners = config.listeners.map(each => ({ ...each, name: renamed(each.name), protocol: protocolOf(each) }))
  const advertised = (config.get('advertised.listeners') ?? []).map(text =>
    text.replace(/^[^:]+/, name => renamed(name.toUpperCase()))
  )
  const addedName = listeners.some(each => each.name === 'BROKER') ? 'REPLICATION' : 'BROKER'
  if (!isDedicated) {
    // In a single-node cluster, only the node's own console and health check use the inter-broker listener.
    const isAlone = !hasOtherNodes
    const added = {
      ...shared,
      name: addedName,
      protocol: 'SSL',
      host: isAlone ? 'localhost' : shared.host,
      port: brokerPort
    }
    const host = isAlone ? added.host : (config.advertisedListeners.find(each => each.name === shared.name)?.host ?? '')
    listeners.push(added)
    if (advertised.length > 0) advertised.push(endpointText({ ...added, host }))
  }
  const outgoing = config.outgoingListener ? [`${config.outgoingListener.name}:SSL`] : []
  const forNodes = listeners.filter(each => each.protocol === 'SSL')
  const forClients = listeners.find(each => each.protocol === 'SASL_SSL')
  if (forClients === undefined) throw new MoldauError('ERR_CONFIG', 'listeners: there is no listener for clients')
  return [
    ['listeners', listeners.map(endpointText).join(',')],
    ['advertised.listeners', advertised.length === 0 ? null : advertised.join(',')],
    [
      'listener.security.protocol.map',
      [...listeners.map(each => `${each.name}:${each.protocol}`), ...outgoing].join(',')
    ],
    ['inter.broker.listener.name', isDedicated ? renamed(shared.name) : addedName],
    ['security.inter.broker.protocol', null],
    ...movedSettings(config, renamed('PLAINTEXT')),
    ...forNodes.map(({ name }): Entry => [`${prefixOf(name)}ssl.client.auth`, 'required']),
    ...(servesHttpToOthers(config) ? [['moldau.http.tls.listener', forClients.name] as const] : [])
  ]
}

/** Renames the settings that have the PLAINTEXT listener's prefix, so that they still apply after that listener is
 *  renamed. */
function movedSettings(config: BrokerConfig, name: string): Entry[] {
  const old = prefixOf('PLAINTEXT')
  return config.prefixedKeys
    .filter(key => key.startsWith(old))
    .flatMap((key): Entry[] => [
      [key, null],
      [key.replace(old, prefixOf(name)), config.textOf(key)]
    ])
}

/** True if other machines can reach the HTTP listener. The listener then needs HTTPS, because it receives passwords. */
function servesHttpToOthers(config: BrokerConfig): boolean {
  const address = config.get('moldau.http.listener')
  return address !== 'off' && !isLoopback(address.replace(/^\[|\]?:\d+$/g, ''))
}

function interBrokerListenerOf(config: BrokerConfig): Listener {
  return config.listeners.find(each => each.name === config.interBrokerListener) as Listener
}

function prefixOf(listener: string): string {
  return `listener.name.${listener.toLowerCase()}.`
}

export function endpointText(listener: Pick<Listener, 'name' | 'host' | 'port'>): string {
  return `${listener.name}://${addressText(listener)}`
}
