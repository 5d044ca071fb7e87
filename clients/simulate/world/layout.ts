// The nodes of a simulated cluster: their roles, machines, racks and log directories, and the first voters.
import { SYSTEMS, type System } from '../../../storage/files/files-memory.ts'

/** The optional features of a run. Without them, the cluster has fixed voters, one log directory per node, and no
 *  object store. */
export const FEATURES = ['voters', 'directories', 'throttles', 'racks', 'tiering', 'cpu-limits'] as const
export type Feature = (typeof FEATURES)[number]

export const BROKER_PORT = 9092
export const CONTROLLER_PORT = 9093
/** The first log directory of each node. It contains the metadata log. */
export const DATA_DIRECTORY = '/disk/data'
const FURTHER_DIRECTORIES = ['/disk/second', '/disk/third']
export const RACKS = ['north', 'south', 'west']

/** In a fixed cluster of at most this size, every node votes and has a replica of every partition. */
const SMALL = 5
/** In all clusters that SMALL does not cover, this is the replication factor and the number of initial voters. */
const USUAL_COPIES = 3
/** In a run whose voters change: the number of controller-only nodes, and the number of brokers that can become
 *  controllers too. */
const CANDIDATES = { controllers: 2, brokers: 4 }

export interface NodePlan {
  readonly id: number
  readonly isBroker: boolean
  readonly isController: boolean
  /** True if the node's settings list the voters. Otherwise they list bootstrap servers from which the node learns the
   *  voters. */
  readonly listsVoters: boolean
  /** Only with two clusters: the voters of this node's one. */
  readonly voters?: readonly number[]
  /** The same number for all nodes of a machine. */
  readonly machine: number
  readonly directories: readonly string[]
  /** Replace the settings that follow from the layout. */
  readonly settings?: Readonly<Record<string, string>>
  /** If set, these are all of the node's settings, and none follows from the layout. */
  readonly file?: Readonly<Record<string, string | number>>
}

export interface LayoutOptions {
  readonly brokers: number
  readonly machines?: number
  readonly features?: readonly Feature[]
  /** Two clusters with `brokers` nodes each. The second one mirrors the first. */
  readonly hasMirror?: boolean
  /** Clusters that follow each other on one object store. */
  readonly hasDisasters?: boolean
  /** One cluster that begins with one node, and whose machines come and go. */
  readonly hasLifecycle?: boolean
  /** No setting and no topic names a replication factor or min.insync.replicas. */
  readonly usesDefaults?: boolean
  /** Whose rules the disks follow. By default the seed decides. */
  readonly system?: System
}

export interface Layout {
  /** The brokers come first. Ids begin at 1. */
  readonly nodes: readonly NodePlan[]
  readonly features: readonly Feature[]
  readonly system: System
  readonly sharesMachines: boolean
  readonly usesDefaults: boolean
  /** Node 1 starts alone, and the others join during the faults. */
  readonly grows: boolean
  readonly firstVoters: readonly number[]
  /** The nodes that can be voters at some time. */
  readonly candidates: readonly number[]
  readonly replicationFactor: number
  /** The number of partitions that the basic producers write to. Every broker of a large cluster gets some load. */
  readonly partitions: number
}

/** Returns the layout for a run. With the feature 'voters' and an odd seed, the quorum starts with a single voter. */
export function layoutOf({ brokers, machines = brokers, features = [], ...o }: LayoutOptions, seed = 0): Layout {
  const system = o.system ?? SYSTEMS[seed % SYSTEMS.length]!
  const sharesMachines = machines < brokers
  const { usesDefaults = false } = o
  const isPlain = brokers <= SMALL && !sharesMachines && features.length === 0 && !usesDefaults
  const replicationFactor = isPlain ? brokers : Math.min(USUAL_COPIES, machines)
  const changesVoters = features.includes('voters')
  const ids = Array.from({ length: brokers + (changesVoters ? CANDIDATES.controllers : 0) }, (_, index) => index + 1)
  const machineOf = (id: number): number => (id > brokers ? id : Math.floor(((id - 1) * machines) / brokers))
  const firstOfMachines = ids.filter(id => id <= brokers && machineOf(id) !== machineOf(id - 1))
  const candidates = changesVoters
    ? [...firstOfMachines.slice(0, CANDIDATES.brokers), ...ids.slice(brokers)]
    : firstOfMachines.slice(0, replicationFactor)
  const firstVoters = !changesVoters ? candidates : seed % 2 === 1 ? [1] : candidates.slice(-USUAL_COPIES)
  const nodes = ids.map(id => ({
    id,
    isBroker: id <= brokers,
    isController: id > brokers || firstVoters.includes(id),
    listsVoters: !changesVoters || firstVoters.includes(id),
    machine: machineOf(id),
    directories: [DATA_DIRECTORY, ...(id <= brokers && features.includes('directories') ? FURTHER_DIRECTORIES : [])]
  }))
  const partitions = brokers <= SMALL ? USUAL_COPIES : brokers
  return {
    nodes: o.hasMirror ? twice(nodes, firstVoters) : nodes,
    features,
    system,
    sharesMachines,
    usesDefaults,
    grows: usesDefaults && changesVoters && firstVoters.length === 1,
    firstVoters,
    candidates,
    replicationFactor,
    partitions
  }
}

function twice(nodes: readonly NodePlan[], voters: readonly number[]): NodePlan[] {
  return [0, nodes.length].flatMap(shift =>
    nodes.map(each => ({
      ...each,
      id: each.id + shift,
      machine: each.machine + shift,
      voters: voters.map(id => id + shift)
    }))
  )
}

export function hostOf(id: number): string {
  return `broker-${id}`
}

/** Returns the settings that differ between the nodes of the cluster. */
export function placeOf(layout: Layout, node: NodePlan): Record<string, string | number> {
  if (node.file !== undefined) return node.file
  const { features, firstVoters, candidates, sharesMachines } = layout
  const host = hostOf(node.id)
  const ofRoles = (broker: string, controller: string): string =>
    [...(node.isBroker ? [broker] : []), ...(node.isController ? [controller] : [])].join()
  const addressOf = (id: number): string => `${hostOf(id)}:${CONTROLLER_PORT}`
  return {
    'node.id': node.id,
    'process.roles': ofRoles('broker', 'controller'),
    listeners: ofRoles(`PLAINTEXT://${host}:${BROKER_PORT}`, `CONTROLLER://${host}:${CONTROLLER_PORT}`),
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': node.directories.join(),
    'moldau.http.listener': 'off',
    ...(node.isBroker ? { 'inter.broker.listener.name': 'PLAINTEXT' } : {}),
    ...(node.listsVoters
      ? { 'controller.quorum.voters': (node.voters ?? firstVoters).map(id => `${id}@${addressOf(id)}`).join() }
      : { 'controller.quorum.bootstrap.servers': candidates.map(addressOf).join() }),
    ...(features.includes('racks') ? { 'broker.rack': RACKS[node.machine % RACKS.length]! } : {}),
    ...(sharesMachines ? { 'moldau.machine': `machine-${node.machine}` } : {}),
    ...node.settings
  }
}
