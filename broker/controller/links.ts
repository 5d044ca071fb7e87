// Opens connections of this broker to the active controller and to other brokers. Also checks whether
// enough other voters are running for a quorum.

import type { BrokerId } from '../../protocol/types.ts'
import { combinedVoters } from '../../replication/controller/activation.ts'
import { isActive } from '../../replication/controller/decision.ts'
import { mayHaveOlderNodes } from '../../replication/controller/features/features.ts'
import { machineCount } from '../../replication/controller/partitions/placement.ts'
import {
  type AutoCreation,
  internalReplication,
  type Replication
} from '../../replication/controller/topics/auto-create.ts'
import { provenMachines } from '../../replication/controller/topics/default-machines.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig, BrokerKey } from '../config/config.ts'
import type { Address, Network, NodeHost } from '../net/network.ts'
import { PeerLink, probe } from '../net/peers.ts'
import type { Clock } from '../runtime/clock.ts'
import { interBrokerAddress } from './broker-sessions.ts'
import { Channel } from './channel.ts'
import type { Controller } from './controller.ts'

interface Surroundings {
  readonly network: Network
  readonly clock: Clock
  readonly config: BrokerConfig
}

/** Time limit for a node to accept a connection. */
const PROBE_MS = 500

export function openChannel(
  o: Surroundings & { readonly controller: Controller; readonly settled: () => Promise<void> }
): Channel {
  const { config, ...rest } = o
  return new Channel({
    ...rest,
    nodeId: config.nodeId,
    autoCreation: () => autoCreation(o.controller, config),
    requestTimeoutMs: () => config.get('request.timeout.ms'),
    sessionTimeoutMs: () => config.get('broker.session.timeout.ms')
  })
}

/**
 * The number of machines that will run brokers once all nodes have started. Voters with the broker role count even
 * before they register. If no voter has the broker role, an explicit offsets.topic.replication.factor is used as the
 * estimate.
 */
function expectedMachines({ metadata, metadataLog }: Controller, config: BrokerConfig): number {
  const { image } = metadata
  const controllers = metadataLog.voters.length > 0 ? metadataLog.voters : [...image.controllers.keys()]
  const combined = combinedVoters(image, controllers, config.isController)
  const key = 'offsets.topic.replication.factor'
  if (combined.length === 0 && config.isGiven(key)) return config.get(key)
  return machineCount(image.brokers, [...combined, ...image.brokers.keys()])
}

/** By default, that of the topic of the groups' offsets. */
export function replicationOfInternal(
  controller: Controller,
  config: BrokerConfig,
  key: Extract<BrokerKey, `${string}.replication.factor`> = 'offsets.topic.replication.factor'
): Replication {
  const { image } = controller.metadata
  const { brokers } = image
  const machines = Math.max(1, machineCount(brokers, brokers.keys()), expectedMachines(controller, config))
  if (config.isGiven(key)) return internalReplication(config.get(key), true, machines)
  // The topic's own min.insync.replicas depends on this number, so it must not exceed what the controller will place.
  const quorum = { voters: controller.metadataLog.voters, isCombined: config.isController }
  const proven = provenMachines(image, machines, quorum, id => isActive(brokers.get(id)))
  return internalReplication(config.get(key), false, proven)
}

function autoCreation(controller: Controller, config: BrokerConfig): AutoCreation {
  const stateTopic = (prefix: 'transaction.state.log' | 'share.coordinator.state.topic') => ({
    ...replicationOfInternal(controller, config, `${prefix}.replication.factor`),
    numPartitions: config.get(`${prefix}.num.partitions`),
    segmentBytes: config.get(`${prefix}.segment.bytes`),
    minIsr: config.isGiven(`${prefix}.min.isr`) ? config.get(`${prefix}.min.isr`) : null
  })
  return {
    offsets: {
      ...replicationOfInternal(controller, config),
      numPartitions: config.get('offsets.topic.num.partitions'),
      segmentBytes: config.get('offsets.topic.segment.bytes')
    },
    transactions: stateTopic('transaction.state.log'),
    shares: stateTopic('share.coordinator.state.topic')
  }
}

/** The address of a broker's inter-broker listener in the current metadata. */
export function addressOfBroker(
  brokerId: BrokerId,
  { metadata, config }: { readonly metadata: MetadataCache; readonly config: BrokerConfig }
): Address | null {
  return interBrokerAddress(metadata.image.brokers.get(brokerId)?.endPoints ?? [], config.interBrokerListener)
}

/** The hosts of the other nodes to which this node may have to connect. */
export function hostsOfNodes(o: { readonly controller: Controller; readonly config: BrokerConfig }): NodeHost[] {
  const { config } = o
  const { metadata, metadataLog } = o.controller
  const brokers = [...metadata.image.brokers.keys()].flatMap(nodeId => {
    const address = addressOfBroker(nodeId, { metadata, config })
    return address === null ? [] : [{ nodeId, host: address.host, port: address.port }]
  })
  return [...metadataLog.addresses.ofNodes(metadataLog.voters), ...brokers].filter(
    each => each.nodeId !== config.nodeId
  )
}

/** Creates a link to the inter-broker listener of another broker. Each new connection uses the address that the
 *  metadata contains at that time. */
export function linkTo(
  brokerId: BrokerId,
  o: Surroundings & { readonly metadata: MetadataCache },
  purpose = 'fetcher',
  timeoutMs = (): number => o.config.get('replica.socket.timeout.ms')
): PeerLink {
  const { metadata, network, clock, config } = o
  return new PeerLink({
    network,
    clock,
    clientId: `broker-${config.nodeId}-${purpose}-${brokerId}`,
    address: () => addressOfBroker(brokerId, o),
    timeoutMs,
    mayBeOlder: () => mayHaveOlderNodes(metadata.image),
    checksIdle: true
  })
}

/** Unlike `linkTo`, it does not ask for the broker's versions, which would not list the ping. */
export function pingLinkTo(brokerId: BrokerId, o: Surroundings & { readonly metadata: MetadataCache }): PeerLink {
  const { network, clock, config } = o
  const clientId = `broker-${config.nodeId}-ping-${brokerId}`
  return new PeerLink({
    network,
    clock,
    clientId,
    address: () => addressOfBroker(brokerId, o),
    timeoutMs: () => PROBE_MS
  })
}

/** Returns true if too few voters are running to elect a controller. A voter counts as running unless its address
 *  refuses connections. */
export async function isWithoutQuorum(o: Surroundings & { readonly controller: Controller }): Promise<boolean> {
  const { network, clock, config, controller } = o
  const { addresses, isOnlyVoter, voters } = controller.metadataLog
  if (isOnlyVoter) return !controller.isActive
  const others = voters.length > 0 ? addresses.ofNodes(voters.filter(id => id !== config.nodeId)) : addresses.all
  const found = await Promise.all(others.map(address => probe(network, clock, address, PROBE_MS)))
  const dead = found.filter(each => each === 'refused').length
  return dead >= (voters.length > 0 ? voters.length / 2 : others.length)
}
