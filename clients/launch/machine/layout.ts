// Derives the settings of each broker of a machine from one settings file. The first broker keeps the node id, ports,
// directories and roles. The others have only the broker role. A broker's id, ports and directories do not depend on
// the number of brokers, so brokers can be added.
import type { BrokerConfig, Listener } from '../../../broker/config/config.ts'
import { httpAddress, isEveryAddress } from '../../../broker/config/endpoints.ts'
import { isRegistryOn } from '../../../broker/features/schemas/registry-thread.ts'
import { MoldauError } from '../../../protocol/failure.ts'

export const BROKERS_MAX = 32
/** The id step between the brokers of a machine. Node 2 has the brokers 2, 1002, 2002 and so on, so the broker ids of
 *  different machines never collide. */
const ID_STEP = 1000
const ADDED_CONTROLLER = 'CONTROLLER'

export interface PlannedBroker {
  readonly nodeId: number
  /** The first listener for clients. */
  readonly listener: Listener
  readonly ports: readonly number[]
  readonly directories: readonly string[]
  /** Settings of this broker that override the machine's settings. */
  readonly settings: Readonly<Record<string, string>>
}

export interface Host {
  directoryOf(first: string, nodeId: number): string
  /** Returns a fixed port for a listener with port 0, so that a broker keeps its address across restarts. */
  freePort(): number
}

export function brokerIdOf({ nodeId }: BrokerConfig, index: number): number {
  return nodeId + index * ID_STEP
}

export function layoutOf(config: BrokerConfig, count: number, host: Host): PlannedBroker[] {
  if (!config.isBroker) fail('a node with process.roles=controller has no brokers')
  if (config.nodeId >= ID_STEP) fail(`node.id must be below ${ID_STEP}, because the additional brokers get higher ids`)
  const added = config.controllerListener === '' ? addedController(config) : null
  const given = added ? [...config.listeners, added] : config.listeners
  const ofFirst = given.map(each => ({ ...each, port: each.port || host.freePort() }))
  const http = [config.get('moldau.http.listener'), config.get('moldau.schema.registry.listener')]
  const taken = new Set([...ofFirst.map(each => each.port), ...http.map(each => httpAddress(each).port)])
  const nextPort = (first: number): number => {
    let port = first || host.freePort()
    while (taken.has(port)) port++
    taken.add(port)
    return port
  }
  const common = {
    'moldau.machine': config.get('moldau.machine') ?? `node-${config.nodeId}`,
    ...(added && controllerSettings(config))
  }
  return Array.from({ length: count }, (_, index) => {
    const nodeId = brokerIdOf(config, index)
    const listeners =
      index === 0
        ? ofFirst
        : given.filter(each => !each.controller).map(each => ({ ...each, port: nextPort(each.port) }))
    const placed = (first: string): string => (index === 0 ? first : host.directoryOf(first, nodeId))
    const directories = config.logDirectories.map(placed)
    const settings = {
      ...common,
      listeners: listeners.map(endpointText).join(),
      ...(index > 0 && {
        ...identityOf(nodeId),
        'moldau.schema.registry': isRegistryOn(config) ? 'on' : 'off',
        ...joining(config, ofFirst),
        'advertised.listeners': advertised(config, listeners),
        'log.dirs': directories.join(),
        'metadata.log.dir': placed(config.dataDirectory)
      }),
      // Only the last broker creates the topics of moldau.topics, so that all brokers get partitions of these topics.
      ...(index < count - 1 && { 'moldau.topics': '', 'moldau.topics.file': '' })
    }
    return {
      nodeId,
      listener: listeners.find(each => !each.controller) as Listener,
      ports: listeners.map(each => each.port),
      directories,
      settings
    }
  })
}

/** Adds the controller listener that additional brokers need to reach the first broker's controller. */
function addedController(config: BrokerConfig): Listener {
  if (config.get('authorizer.class.name') !== '' || config.listeners.some(each => each.protocol !== 'PLAINTEXT')) {
    fail('the brokers need a secured controller listener; add it to listeners and to controller.listener.names')
  }
  return { name: ADDED_CONTROLLER, protocol: 'PLAINTEXT', host: '127.0.0.1', port: 0, controller: true }
}

function controllerSettings(config: BrokerConfig): Record<string, string> {
  return {
    'controller.listener.names': ADDED_CONTROLLER,
    'listener.security.protocol.map': `${config.get('listener.security.protocol.map')},${ADDED_CONTROLLER}:PLAINTEXT`
  }
}

function identityOf(nodeId: number): Record<string, string> {
  return {
    'node.id': String(nodeId),
    'broker.id': String(nodeId),
    'process.roles': 'broker',
    'controller.quorum.auto.join.enable': 'false',
    'moldau.http.listener': 'off',
    'moldau.schema.registry.listener': 'off'
  }
}

/** If the settings name no other nodes, the additional brokers find the quorum through the first broker. */
function joining(config: BrokerConfig, ofFirst: readonly Listener[]): Record<string, string> {
  const own = ofFirst.find(each => each.name === (config.controllerListener || ADDED_CONTROLLER))
  if (own === undefined || config.hasOtherNodes) return {}
  // Prefers the advertised host, because that is usually the name in the certificate.
  const named = config.advertisedControllers.find(each => each.name === own.name)?.host ?? 'localhost'
  const host = isEveryAddress(own.host) ? named : own.host
  return { 'controller.quorum.voters': '', 'controller.quorum.bootstrap.servers': addressText(host, own.port) }
}

/** Each advertised port is shifted by the same amount as its listener's port, so that forwarding a port range works. */
function advertised(config: BrokerConfig, listeners: readonly Listener[]): string {
  const portIn = (list: readonly Listener[], name: string): number => list.find(each => each.name === name)?.port ?? 0
  const moved = config.advertisedListeners.map(({ name, host, port }) => {
    const step = portIn(listeners, name) - portIn(config.listeners, name)
    return { name, host: host ?? '', port: port && port + step }
  })
  return moved.map(endpointText).join()
}

function endpointText({ name, host, port }: Pick<Listener, 'name' | 'host' | 'port'>): string {
  return `${name}://${addressText(host, port)}`
}

function addressText(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

function fail(message: string): never {
  throw new MoldauError('ERR_CONFIG', `moldau.brokers: ${message}`)
}
