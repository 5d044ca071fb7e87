// Chooses which address of a broker a client gets. The address belongs to the listener to which the client is
// connected. If the cluster spans several machines, the client gets the registered address. If all brokers run on one
// machine and have no advertised host, the client gets the local address of the client's connection. There is one
// exception: clients on the machine that runs the broker's container cannot use this address, so they get localhost.
import type { BrokerId } from '../../../protocol/types.ts'
import { isDirectoryOnline, type Partition } from '../../../replication/metadata/partition.ts'
import type { AdvertisedListener } from '../../config/config.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from './services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'nodeId' | 'config' | 'metadata' | 'hostGateway'>

type Client = Pick<RequestContext, 'listenerName' | 'clientHost' | 'localAddress' | 'localPort'>

export interface NodeEndpoint {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/** Returns null if the broker is not alive or has no listener with this name. */
export function endpointOf(brokerId: number, context: Client, services: Needs): NodeEndpoint | null {
  return services.metadata.image.brokers.get(brokerId)?.fenced ? null : registeredEndpoint(brokerId, context, services)
}

/** Like `endpointOf`, also for a broker that is fenced. */
export function registeredEndpoint(brokerId: number, context: Client, services: Needs): NodeEndpoint | null {
  const broker = services.metadata.image.brokers.get(brokerId)
  if (broker === undefined) return null
  const registered = broker.endPoints.find(each => each.name === context.listenerName)
  if (registered === undefined) return null
  const { rack } = broker
  const withoutHost = listenerWithoutHost(context.listenerName, services)
  if (withoutHost !== undefined) {
    const { clientHost, localAddress, localPort } = context
    const isOnContainerHost = services.hostGateway !== null && clientHost === services.hostGateway
    const host = isOnContainerHost ? 'localhost' : localAddress
    // A client on the container's host needs the advertised port, which is the port that the container publishes.
    const ownPort = (isOnContainerHost && withoutHost.port) || localPort
    if (isAlone(brokerId, services)) return { nodeId: brokerId, host, port: ownPort, rack }
    if (isOnlyMachine(services)) return { nodeId: brokerId, host, port: registered.port, rack }
  }
  return { nodeId: brokerId, host: registered.host, port: registered.port, rack }
}

/** Returns all live brokers that the client can reach through its listener. */
export function liveEndpoints(context: Client, services: Needs): NodeEndpoint[] {
  const live: NodeEndpoint[] = []
  for (const id of services.metadata.image.brokers.keys()) {
    const endpoint = endpointOf(id, context, services)
    if (endpoint !== null) live.push(endpoint)
  }
  return live
}

const NONE: BrokerId[] = []

/** Returns the replicas that this client cannot use. A replica is unusable if its broker is not alive, if its broker
 *  lacks the client's listener, or if its directory is offline. */
export function offlineReplicas(
  partition: Partition,
  { listenerName }: Pick<RequestContext, 'listenerName'>,
  { metadata }: Pick<Services, 'metadata'>
): BrokerId[] {
  const { brokers } = metadata.image
  let offline = NONE
  for (const id of partition.replicas) {
    const broker = brokers.get(id)
    const isListening = broker?.fenced === false && broker.endPoints.some(each => each.name === listenerName)
    if (isListening && isDirectoryOnline(partition, id, broker.logDirs)) continue
    if (offline === NONE) offline = [id]
    else offline.push(id)
  }
  return offline
}

/** Returns all controllers that can be reached through the connection's listener. */
export function controllerEndpoints(context: Client, services: Needs): NodeEndpoint[] {
  const { controllers } = services.metadata.image
  const { advertisedControllers, hasOtherNodes } = services.config
  const own = advertisedControllers.find(each => each.name === context.listenerName)
  const isSole = !hasOtherNodes && controllers.size === 1 && own?.host === null
  return [...controllers.values()].flatMap(({ controllerId, endPoints }) => {
    const registered = endPoints.find(each => each.name === context.listenerName)
    if (registered === undefined) return []
    const { host, port } = isSole ? { host: context.localAddress, port: context.localPort } : registered
    return { nodeId: controllerId, host, port, rack: null }
  })
}

/** Whether this broker is the only one in its cluster. The settings are checked too, because other nodes may
 *  not be registered yet. */
function isAlone(brokerId: BrokerId, { config, metadata, nodeId }: Needs): boolean {
  return !config.hasOtherNodes && metadata.image.brokers.size === 1 && brokerId === nodeId
}

/** Whether all brokers of the cluster are children of the same parent process as this broker (moldau.brokers). */
function isOnlyMachine({ config, metadata }: Needs): boolean {
  if (config.get('moldau.brokers') === '1') return false
  const machine = config.get('moldau.machine')
  return machine !== null && [...metadata.image.brokers.values()].every(each => each.machine === machine)
}

/** Returns the listener if it is bound to every address and has no advertised host. */
function listenerWithoutHost(listenerName: string, { config }: Needs): AdvertisedListener | undefined {
  return config.advertisedListeners.find(each => each.name === listenerName && each.host === null)
}
