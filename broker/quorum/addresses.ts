// The addresses of the controllers. Most addresses come from the voter set. But a node whose log is behind may not know
// the leader or may have an outdated address for the leader, so requests and responses also carry the leader's address
// (KIP-853). Only a leader can change the voter set, so voters that have moved together are found at the addresses in
// the settings.

import type { BrokerId, LeaderEpoch } from '../../protocol/types.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import { findEntry, type ReplicaKey, type Voter, type VoterEndpoint } from '../../replication/quorum/voters.ts'
import type { VoterAddress } from '../config/config.ts'
import { addressText } from '../config/endpoints.ts'
import type { Address } from '../net/network.ts'
import { ownEntryOf, type QuorumSetup } from './setup.ts'

/** The controllers that are registered in the committed metadata. */
export type RegisteredControllers = () => Iterable<{ readonly endPoints: readonly VoterEndpoint[] }>

interface Leadership {
  readonly leaderId: BrokerId
  readonly leaderEpoch: LeaderEpoch
}

export class QuorumAddresses {
  readonly #quorum: Quorum
  readonly #setup: QuorumSetup
  readonly #registered: RegisteredControllers
  /** Where voters have identified themselves. An entry holds while the voter set has the address `listed`. */
  readonly #moved = new Map<BrokerId, { readonly listed: string; readonly address: Address }>()
  #leader: (Leadership & { readonly address: Address; readonly isConfirmed: boolean }) | null = null

  constructor(quorum: Quorum, setup: QuorumSetup, registered: RegisteredControllers) {
    this.#quorum = quorum
    this.#setup = setup
    this.#registered = registered
  }

  /** The entry that this node should have in the voter set. */
  get own(): Voter {
    return ownEntryOf(this.#setup, this.#quorum.voterSet.voters)
  }

  /** The address of a voter or of the leader. Null for any other node. */
  of(nodeId: BrokerId): Address | null {
    const { epoch, voterSet } = this.#quorum
    const listed = this.listed(nodeId)
    const leader = this.#leader
    const moved = this.#moved.get(nodeId)
    const isConfirmed = leader?.leaderId === nodeId && leader.leaderEpoch >= epoch && leader.isConfirmed
    if (moved && listed && moved.listed === addressText(listed) && !isConfirmed) return moved.address
    if (leader?.leaderId !== nodeId) return listed
    // With static voters, prefer the configured address to an unconfirmed address that another node has reported,
    // because the configured address may be the only address that this node can reach.
    const isBetter = leader.leaderEpoch >= epoch && (leader.isConfirmed || voterSet.kraftVersion === 1)
    return isBetter ? leader.address : (listed ?? leader.address)
  }

  /** The address in the voter set. */
  listed(nodeId: BrokerId): Address | null {
    const { voterSet } = this.#quorum
    return this.among(voterSet.voters.find(each => each.nodeId === nodeId)?.endpoints ?? [])
  }

  /** The addresses of controllers in this node's settings. */
  get configured(): Address[] {
    const { bootstrapServers, configuredVoters } = this.#setup
    return [...configuredVoters.flatMap(each => this.among(each.endpoints) ?? []), ...bootstrapServers]
  }

  /** Whether the settings suggest that the voter set has an outdated address of this voter. */
  mayHaveMoved(nodeId: BrokerId): boolean {
    const textsOf = (ids: readonly BrokerId[]) => ids.flatMap(id => this.listed(id) ?? []).map(addressText)
    const listed = textsOf(this.#quorum.voterSet.voters.map(each => each.nodeId))
    const configured = this.configured.map(addressText)
    const isDropped = textsOf([nodeId]).some(each => !configured.includes(each))
    const own = this.among(this.own.endpoints)
    const hasSelfMoved = own !== null && textsOf([this.#quorum.nodeId]).some(each => each !== addressText(own))
    return hasSelfMoved || this.#moved.size > 0 || (isDropped && configured.some(each => !listed.includes(each)))
  }

  /** Called when a node has identified itself at this address. Returns true if that is a voter's new address. */
  foundAt(node: ReplicaKey, address: Address): boolean {
    const listed = this.among(findEntry(this.#quorum.voterSet.voters, node)?.endpoints ?? [])
    const known = this.of(node.nodeId)
    if (listed === null || (known && addressText(known) === addressText(address))) return false
    this.#moved.set(node.nodeId, { listed: addressText(listed), address })
    if (this.#leader?.leaderId === node.nodeId) this.#leader = null
    return true
  }

  /** Chooses which endpoint of a controller this node connects to. */
  among(endpoints: readonly VoterEndpoint[]): Address | null {
    const found = endpoints.find(each => each.name === this.#setup.listenerName) ?? endpoints[0]
    return found ? { host: found.host, port: found.port } : null
  }

  /** The addresses of these nodes. Nodes without a known address are omitted. */
  ofNodes(nodeIds: readonly BrokerId[]): VoterAddress[] {
    return nodeIds.flatMap(nodeId => {
      const address = this.of(nodeId)
      return address ? [{ nodeId, ...address }] : []
    })
  }

  /** All addresses at which another controller may be running, without duplicates. */
  get all(): Address[] {
    const { voters } = this.#quorum.voterSet
    const { bootstrapServers, configuredVoters } = this.#setup
    const lists = [...voters, ...configuredVoters].map(each => each.endpoints)
    // At kraft.version 0 the log does not name the voters, and the bootstrap servers may be only some of the voters.
    if (voters.length === 0) for (const { endPoints } of this.#registered()) lists.push(endPoints)
    const found = [...lists.map(each => this.among(each)), ...bootstrapServers, this.#leader?.address]
    const byText = new Map(found.flatMap(each => (each ? [[addressText(each), each] as const] : [])))
    // The voter set's address of this node may belong to another one by now.
    const moved = this.#moved.get(this.#quorum.nodeId)
    for (const own of moved ? [moved.address] : this.own.endpoints) byText.delete(addressText(own))
    return [...byText.values()]
  }

  /** Records the leader's address if another node's response contains that address. */
  reportedIn(nodeEndpoints: readonly VoterAddress[], leadership: Leadership): void {
    this.note(leadership, nodeEndpoints.find(each => each.nodeId === leadership.leaderId) ?? null, false)
  }

  /** Records the leader's address. `isConfirmed` means that the leader has responded at this address. */
  note({ leaderId, leaderEpoch }: Leadership, address: Address | null, isConfirmed: boolean): void {
    const known = this.#leader
    if (address === null || leaderEpoch < (known?.leaderEpoch ?? 0)) return
    if (known?.leaderEpoch === leaderEpoch && known.isConfirmed && !isConfirmed) return
    this.#leader = { leaderId, leaderEpoch, address: { host: address.host, port: address.port }, isConfirmed }
  }
}
