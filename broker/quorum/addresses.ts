// The addresses of the controllers. Most addresses come from the voter set. But a node whose log is behind may not know
// the leader or may have an outdated address for the leader, so requests and responses also carry the leader's address
// (KIP-853).

import type { BrokerId, LeaderEpoch } from '../../protocol/types.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import { findEntry, type Voter, type VoterEndpoint } from '../../replication/quorum/voters.ts'
import type { VoterAddress } from '../config/config.ts'
import { addressText } from '../config/endpoints.ts'
import type { Address } from '../net/network.ts'
import type { QuorumSetup } from './setup.ts'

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
  #leader: (Leadership & { readonly address: Address; readonly isConfirmed: boolean }) | null = null

  constructor(quorum: Quorum, setup: QuorumSetup, registered: RegisteredControllers) {
    this.#quorum = quorum
    this.#setup = setup
    this.#registered = registered
  }

  /** The entry that this node should have in the voter set. A listener without a configured host keeps its address from
   *  the voter set, because other nodes may be unable to resolve this machine's host name. */
  get own(): Voter {
    const { hostlessListeners, self } = this.#setup
    const listed = findEntry(this.#quorum.voterSet.voters, self)?.endpoints ?? []
    const kept = listed.filter(each => hostlessListeners.includes(each.name) && each.port !== 0)
    return { ...self, endpoints: self.endpoints.map(own => kept.find(each => each.name === own.name) ?? own) }
  }

  /** The address of a voter or of the leader. Null for any other node. */
  of(nodeId: BrokerId): Address | null {
    const { epoch, voterSet } = this.#quorum
    const listed = this.among(voterSet.voters.find(each => each.nodeId === nodeId)?.endpoints ?? [])
    const leader = this.#leader
    if (leader?.leaderId !== nodeId) return listed
    // With static voters, prefer the configured address to an unconfirmed address that another node has reported,
    // because the configured address may be the only address that this node can reach.
    const isBetter = leader.leaderEpoch >= epoch && (leader.isConfirmed || voterSet.kraftVersion === 1)
    return isBetter ? leader.address : (listed ?? leader.address)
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
    for (const own of this.own.endpoints) byText.delete(addressText(own))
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
