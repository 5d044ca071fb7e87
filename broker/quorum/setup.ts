// This node's configuration for the metadata quorum, derived from its settings.
import { type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { findEntry, type Voter, type VoterEndpoint, voterOf } from '../../replication/quorum/voters.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Address } from '../net/network.ts'

const AUTO_JOIN = 'controller.quorum.auto.join.enable'

export interface QuorumSetup {
  /** The entry that this node has, or would have, in a set of voters. */
  readonly self: Voter
  /** The listeners without a configured host. In `self`, these listeners have this machine's host name. */
  readonly hostlessListeners: readonly string[]
  readonly isController: boolean
  /** The name of the listener on which this node connects to other controllers. */
  readonly listenerName: string
  /** The voters at kraft.version 0. Empty if the settings have only bootstrap servers. */
  readonly configuredVoters: readonly Voter[]
  readonly bootstrapServers: readonly Address[]
  /** controller.quorum.auto.join.enable */
  readonly isAutoJoining: boolean
  /** True unless that setting is explicitly false: this node replaces a voter that has its node id and a lost disk. */
  readonly replacesLostVoter: boolean
  readonly awaitsCalls: boolean
  /** True if a directory with initial voters may have been formatted at the start, and not by an operator. */
  readonly formatsItself: boolean
}

/** Whether this node, if it is empty, listens for an existing cluster before it starts a new one (founding.ts). A node
 *  whose settings name it as the only controller does not, because that is the usual single broker in a container. */
export function awaitsCalls(config: BrokerConfig): boolean {
  const { bootstrapServers, listeners, voters } = config
  const namesControllers = voters.length + bootstrapServers.length > 0
  return !namesControllers && listeners.some(each => each.controller && each.port !== 0)
}

/** Whether this node is a controller whose settings leave it to moldau to add voters. */
export function allowsJoining(config: BrokerConfig): boolean {
  return config.isController && (config.get(AUTO_JOIN) || !config.isGiven(AUTO_JOIN))
}

/** The entry that this node should have in the voter set. A listener without a configured host keeps its address from
 *  `voters`, because other nodes may be unable to resolve this machine's host name. */
export function ownEntryOf({ hostlessListeners, self }: QuorumSetup, voters: readonly Voter[]): Voter {
  const listed = findEntry(voters, self)?.endpoints ?? []
  const kept = listed.filter(each => hostlessListeners.includes(each.name) && each.port !== 0)
  return { ...self, endpoints: self.endpoints.map(own => kept.find(each => each.name === own.name) ?? own) }
}

/** `advertised` contains the controller listeners of this node. */
export function quorumSetupOf(
  config: BrokerConfig,
  directoryId: Uuid,
  advertised: readonly VoterEndpoint[]
): QuorumSetup {
  const { bootstrapServers, controllerListener: name, hasOtherNodes, isController, nodeId, voters } = config
  // Prefer this node's address in controller.quorum.voters: the other voters use that address, and its port may be a
  // forwarded port.
  const listed = hasOtherNodes ? voters.find(each => each.nodeId === nodeId) : undefined
  const endpoints = advertised.map(each => (listed && each.name === name ? { ...listed, name } : each))
  return {
    self: voterOf(nodeId, directoryId, endpoints),
    hostlessListeners: listed
      ? []
      : config.advertisedControllers.filter(each => each.host === null).map(each => each.name),
    isController,
    listenerName: name,
    configuredVoters: hasOtherNodes
      ? voters.map(each => voterOf(each.nodeId, ZERO_UUID, [{ ...each, name }]))
      : [voterOf(nodeId, ZERO_UUID, endpoints)],
    bootstrapServers,
    isAutoJoining: isController && config.get(AUTO_JOIN),
    replacesLostVoter: allowsJoining(config),
    awaitsCalls: awaitsCalls(config),
    formatsItself: config.get('moldau.initial.controllers').length > 1
  }
}
