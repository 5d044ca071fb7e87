// The machines that a cluster has had so far, and the cluster's state as its running nodes know it.

import type { MetadataLog } from '../../../broker/quorum/metadata-log.ts'
import { DEFAULT_REPLICAS } from '../../../protocol/constants.ts'
import { type BrokerId, ZERO_UUID } from '../../../protocol/types.ts'
import type { Membership, PlacedPartition } from '../checkers/lifecycle/growth.ts'
import type { SimulatedCluster } from '../world/world.ts'
import { Machine } from './machine.ts'

export interface NamedPartition extends PlacedPartition {
  readonly leader: BrokerId
  readonly topic: string
  readonly index: number
}

/** The scaling guide's settings file names this many nodes before they exist. */
const NAMED_AT_FIRST = 3

export class Fleet {
  readonly #world: SimulatedCluster
  /** By id, including those that have left. */
  readonly #all: Machine[] = []
  /** The machines that have joined and not left, whether they run or not. */
  present: readonly Machine[] = []
  #hadThree = false
  /** False while node 1 has the settings file of release 0.8.0's guide, which names no other node. */
  firstNamesPeers: boolean
  /** The machine whose disk was wiped or restored, until the cluster is whole again. */
  damaged: Machine | null = null
  /** The id with which node 1 has first started. */
  clusterId = ''

  constructor(world: SimulatedCluster, firstNamesPeers: boolean) {
    this.#world = world
    this.firstNamesPeers = firstNamesPeers
  }

  get canGrow(): boolean {
    return this.#all.length < this.#world.nodes.length
  }

  get nextId(): BrokerId {
    return this.#all.length + 1
  }

  get membership(): Membership {
    return { present: this.present.map(each => each.id), hadThree: this.#hadThree }
  }

  get intact(): Machine[] {
    return this.present.filter(each => each !== this.damaged)
  }

  /** The machines that have left, but that the cluster still lists. */
  get departed(): Machine[] {
    return this.#all.filter(each => !this.present.includes(each) && this.image?.brokers.has(each.id) === true)
  }

  machine(id: BrokerId): Machine {
    return this.#all[id - 1]!
  }

  /** The new machine is off. */
  add(diskBytes: number): Machine {
    const world = this.#world
    const node = world.node(this.nextId)
    const machine = new Machine(node, diskBytes, world.agenda, world.dice.of(`machine ${node.id}`))
    this.#all.push(machine)
    this.present = [...this.present, machine]
    this.#hadThree ||= this.present.length >= DEFAULT_REPLICAS
    this.updateFiles()
    return machine
  }

  /** Turns a machine off for good. */
  remove(machine: Machine): void {
    machine.losePower()
    this.present = this.present.filter(each => each !== machine)
  }

  /** Names all machines so far in the settings files. A running node reads its file at its next start. */
  updateFiles(): void {
    const peers = Array.from({ length: Math.max(NAMED_AT_FIRST, this.#all.length) }, (_, index) => index + 1)
    for (const each of this.present) each.peers = each.id > 1 || this.firstNamesPeers ? peers : []
  }

  /** Whether these machines are a majority of each voter set that a present machine knows. The sets differ during a change. */
  isMajority(machines: readonly Machine[]): boolean {
    return this.present.every(({ voters }) => {
      const among = machines.filter(each => voters.includes(each.id))
      return voters.length === 0 || among.length > voters.length / 2
    })
  }

  /** The metadata log of the active controller with the highest epoch. */
  get quorum(): MetadataLog | null {
    const logs = this.present.flatMap(each => each.node.services?.controller.metadataLog ?? [])
    const leaders = logs.filter(each => each.isLeader && each.clusterId === this.clusterId)
    return leaders.sort((one, other) => other.leaderEpoch - one.leaderEpoch)[0] ?? null
  }

  get image(): MetadataLog['cache']['image'] | null {
    return this.quorum?.cache.image ?? null
  }

  get partitions(): NamedPartition[] {
    return [...(this.image?.topicsById.values() ?? [])].flatMap(({ name: topic, partitions }) =>
      partitions.map((each, index) => ({ ...each, name: `${topic}-${index}`, topic, index }))
    )
  }

  /** Why the present machines are not yet one running cluster. Null if they are. */
  get lackOfNodes(): string | null {
    const { quorum } = this
    for (const { id, node } of this.present) {
      if (node.status !== 'up') return `node ${id} is ${node.status}${node.failure ? `: ${node.failure.message}` : ''}`
      if (quorum === null) return 'there is no active controller'
      const { clusterId, controller, metadata } = node.services!
      const own = controller.metadataLog
      if (clusterId !== this.clusterId) return `node ${id} belongs to another cluster`
      if (own.leaderId !== quorum.leaderId || metadata.endOffset < quorum.logEndOffset)
        return `node ${id} lacks the metadata of node ${quorum.leaderId}`
      // A node that has not noticed a restart of the leader may have a longer log than the leader's restored one.
      if (!hasFetchedFrom(quorum, id)) return `node ${id} has not fetched from node ${quorum.leaderId}`
      if (metadata.image.brokers.get(id)?.fenced !== false) return `node ${id} is fenced`
    }
    const unnoticed = this.departed.find(each => !this.image!.brokers.get(each.id)!.fenced)
    return unnoticed ? `node ${unnoticed.id} has left, but is not fenced` : null
  }

  /** Like `lackOfNodes`, but the cluster must also have recovered all the redundancy that its machines allow. */
  get lack(): string | null {
    return this.lackOfNodes ?? this.#lackOfVoters() ?? this.#lackOfReplicas()
  }

  #lackOfVoters(): string | null {
    const { voters } = this.quorum!.voterSet
    const outdated = this.present.find(({ id, node }) => {
      const { directoryId } = node.services!.controller.metadataLog.quorum
      return voters.some(each => each.nodeId === id && ![ZERO_UUID, directoryId].includes(each.directoryId))
    })
    return outdated ? `node ${outdated.id} is a voter with a directory that it has lost` : null
  }

  #lackOfReplicas(): string | null {
    const { present } = this.membership
    const possible = Math.min(DEFAULT_REPLICAS, this.present.filter(each => each.hasLargeDisk).length)
    for (const { name, leader, replicas, isr } of this.partitions) {
      if (!present.includes(leader)) return `${name} has no leader; its replicas are [${replicas}]`
      if (replicas.some(id => present.includes(id) !== isr.includes(id)))
        return `${name} has [${isr}] of [${replicas}] in sync`
      if (replicas.length < possible) return `${name} has only the replicas [${replicas}]`
    }
    return null
  }
}

function hasFetchedFrom(leader: MetadataLog, id: BrokerId): boolean {
  const { currentVoters = [], observers = [] } = leader.describe() ?? {}
  return [...currentVoters, ...observers].some(each => each.replicaId === id && each.logEndOffset >= 0)
}
