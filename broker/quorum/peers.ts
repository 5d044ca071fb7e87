// Connections to the other controllers. Each address has one connection for fetches, whose responses may be delayed,
// and another connection for requests that must not wait for fetches. Responses become inputs of the quorum. If a
// request gets no response, the quorum decides whether to repeat the request.

import { METADATA_TOPIC } from '../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { isFailure, type MoldauError } from '../../protocol/failure.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { beginQuorumEpoch } from '../../protocol/messages/begin-quorum-epoch.ts'
import { endQuorumEpoch } from '../../protocol/messages/end-quorum-epoch.ts'
import { vote } from '../../protocol/messages/vote.ts'
import { type BrokerId, type LeaderEpoch, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { type Outcome, refused } from '../../replication/controller/decision.ts'
import { METADATA_VERSION } from '../../replication/controller/features/features.ts'
import type { Effect, Input } from '../../replication/quorum/inputs.ts'
import { others } from '../../replication/quorum/roles.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import type { ReplicaKey, Voter } from '../../replication/quorum/voters.ts'
import { addressText } from '../config/endpoints.ts'
import { LinkCounts } from '../net/exchange.ts'
import { type Address, type Network, systemCode } from '../net/network.ts'
import { PeerLink, probe } from '../net/peers.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { VERSION } from '../version.ts'
import type { QuorumAddresses } from './addresses.ts'
import { identify } from './identify.ts'
import type { NamedCluster } from './named-cluster.ts'
import { askForPreVote } from './pre-vote.ts'
import type { CommittedEnd } from './stored/committed-end.ts'

// Asks the other voters for the highest metadata.version that each of them supports. A new cluster needs these versions
// before it writes its first record, because a voter that runs Apache Kafka may not be able to read a higher version.

const API_VERSIONS_VERSION = 3
const SELF = { clientSoftwareName: 'moldau', clientSoftwareVersion: VERSION }

export class VoterLevels {
  readonly #levels = new Map<BrokerId, number>()

  /** The highest version that this node and all voters support. Voters that have not responded yet are ignored. */
  get common(): number {
    return Math.min(METADATA_VERSION, ...this.#levels.values())
  }

  /** Asks each voter once. If a voter does not respond, it is asked again when the next vote is requested. */
  async ask(voter: BrokerId, link: Pick<PeerLink, 'send'>): Promise<void> {
    if (this.#levels.has(voter)) return
    try {
      const { supportedFeatures } = await link.send(apiVersions, API_VERSIONS_VERSION, SELF)
      const found = supportedFeatures.find(({ name }) => name === 'metadata.version')
      if (found) this.#levels.set(voter, found.maxVersion)
    } catch (error) {
      if (!isFailure(error)) throw error
    }
  }
}

const VOTE_VERSION = 2
const BEGIN_QUORUM_EPOCH_VERSION = 1
const END_QUORUM_EPOCH_VERSION = 1
/** Time limit of a probe. A live process accepts a connection immediately. */
const PROBE_MS = 500
/** The pause between two questions to one address about who runs there. */
const LOCATE_MS = 500

export interface QuorumPeersOptions {
  readonly nodeId: BrokerId
  readonly quorum: Quorum
  readonly addresses: QuorumAddresses
  readonly network: Network
  readonly clock: Clock
  readonly logger: Logger
  readonly cluster: NamedCluster
  readonly committed: CommittedEnd
  readonly requestTimeoutMs: () => number
  /** Returns true if no metadata is committed yet. */
  readonly isNewCluster: () => boolean
  /** Called when a voter reports another cluster id. */
  readonly onForeign: (voter: BrokerId) => void
  /** Called when a voter reports this cluster's id. */
  readonly onOwn: (voter: BrokerId) => void
}

interface Links {
  readonly fetching: PeerLink
  readonly talking: PeerLink
}

type Send<K extends Effect['kind']> = Extract<Effect, { kind: K }>

export class QuorumPeers {
  readonly #o: QuorumPeersOptions
  readonly #links = new Map<string, Links>()
  /** The error with which each voter refused the last request, so that a repeated error is logged only once. */
  readonly #refusals = new Map<BrokerId, string>()
  readonly #troubles = new Map<BrokerId, string>()
  /** For each address, the time from which it may be asked again. */
  readonly #locateFromMs = new Map<string, number>()
  readonly levels = new VoterLevels()
  readonly traffic = new LinkCounts()
  #isClosed = false

  constructor(o: QuorumPeersOptions) {
    this.#o = o
    for (const id of others(o.quorum)) this.#troubles.set(id, 'no response yet')
  }

  /** For each unreachable voter, the reason as text. Voters that responded to the last request are not included. */
  get troubles(): ReadonlyMap<BrokerId, string> {
    return this.#troubles
  }

  answered(voter: BrokerId): void {
    this.#troubles.delete(voter)
  }

  failed(voter: BrokerId, failure: MoldauError): void {
    this.#troubles.set(voter, troubleOf(failure))
  }

  /** The connection for fetches from a node. Null if its address is unknown. */
  fetching(nodeId: BrokerId): PeerLink | null {
    return this.#linksOf(nodeId)?.fetching ?? null
  }

  talkingTo(address: Address): PeerLink {
    return this.#linksAt(address).talking
  }

  /** A connection that the caller has to close. */
  newLink(address: Address | null): PeerLink {
    const { network, clock, requestTimeoutMs: timeoutMs, nodeId } = this.#o
    const clientId = `quorum-${nodeId}`
    // The quorum runs before the metadata can tell how old the other nodes may be.
    const link = new PeerLink({
      network,
      clock,
      clientId,
      address: () => address,
      timeoutMs,
      mayBeOlder: () => true,
      checksIdle: true,
      counts: this.traffic
    })
    if (this.#isClosed) link.close()
    return link
  }

  /** Returns true if the voter's process is certainly dead, because its address refuses connections. A missing response
   *  does not prove that the process is dead. */
  async isGone(nodeId: BrokerId): Promise<boolean> {
    const address = this.#o.addresses.of(nodeId)
    return address !== null && (await probe(this.#o.network, this.#o.clock, address, PROBE_MS)) === 'refused'
  }

  async vote({ to, epoch, lastOffset, lastOffsetEpoch, isPreVote }: Send<'send-vote'>): Promise<Input | null> {
    const { addresses, nodeId, cluster, quorum } = this.#o
    const directories = { replicaDirectoryId: quorum.directoryId, voterDirectoryId: this.#directoryOf(to) }
    const partition = { partitionIndex: 0, replicaEpoch: epoch, replicaId: nodeId, lastOffset, lastOffsetEpoch }
    const topics = [{ topicName: METADATA_TOPIC, partitions: [{ ...partition, ...directories, preVote: isPreVote }] }]
    const request = {
      clusterId: cluster.clusterId,
      voterId: to,
      committedMetadata: this.#o.committed.announced,
      topics
    }
    const response = await this.#ask(to, link =>
      isPreVote ? askForPreVote(link, request, quorum.isFresh) : link.send(vote, VOTE_VERSION, request)
    )
    const answer = this.#sound(to, response)
    const identity = response?.identity[0]
    if (answer === null) {
      await this.#locateVoters(to, identity !== undefined && identity.nodeId !== to)
      return null
    }
    addresses.reportedIn(response?.nodeEndpoints ?? [], answer)
    const link = this.#linksOf(to)?.talking
    if (link && this.#o.isNewCluster()) await this.levels.ask(to, link)
    const { leaderEpoch, leaderId, voteGranted } = answer
    const about = { kind: 'vote-answered', from: to, requestEpoch: epoch, isPreVote } as const
    return {
      ...about,
      epoch: leaderEpoch,
      leaderId,
      isGranted: voteGranted,
      isRecovered: identity?.isRecovered === true
    }
  }

  async begin({ to, epoch }: Send<'send-begin'>): Promise<Input | null> {
    const voter = { nodeId: to, directoryId: this.#directoryOf(to) }
    const response = await this.#ask(to, link => this.#announce(link, voter, epoch))
    const answer = this.#sound(to, response)
    if (answer) this.#o.addresses.reportedIn(response?.nodeEndpoints ?? [], answer)
    else await this.#locateVoters(to, false)
    return answer && { kind: 'begin-answered', from: to, epoch: answer.leaderEpoch, leaderId: answer.leaderId }
  }

  /** Called when a request has not reached a voter. Asks who runs at each address in the settings. */
  async #locateVoters(missed: BrokerId, hasOtherResponded: boolean): Promise<void> {
    const { addresses, clock, cluster, logger, quorum } = this.#o
    if (quorum.voterSet.kraftVersion === 0 || !(hasOtherResponded || addresses.mayHaveMoved(missed))) return
    const ask = async (address: Address): Promise<void> => {
      const text = addressText(address)
      if (clock.monotonicMs() < (this.#locateFromMs.get(text) ?? 0)) return
      this.#locateFromMs.set(text, Number.POSITIVE_INFINITY)
      const identity = (await identify(this.talkingTo(address), cluster.own))?.identity
      this.#locateFromMs.set(text, clock.monotonicMs() + LOCATE_MS)
      if (!identity || !(this.#troubles.has(identity.nodeId) || hasOtherResponded)) return
      // A voter that responds keeps its address, because a bootstrap server may be one name for several nodes.
      const listed = addresses.listed(identity.nodeId)
      if (listed !== null && addressText(listed) !== text) {
        const there = await identify(this.talkingTo(listed), cluster.own)
        if (there?.identity?.directoryId === identity.directoryId) return
      }
      if (addresses.foundAt(identity, address)) logger.info({ voter: identity.nodeId, address: text }, 'voter-found')
    }
    await Promise.all([...addresses.configured, ...addresses.all].map(ask))
  }

  /**
   * Checks that a controller with the voter's node id and directory id responds at the voter's address, and returns a
   * refusal if not. Without this check, a voter that fetches but accepts no connections would go unnoticed until the
   * next election.
   */
  async checkAddress(voter: Voter, epoch: LeaderEpoch): Promise<Outcome | null> {
    const address = this.#o.addresses.among(voter.endpoints) as Address
    const link = this.newLink(address)
    const what = `the leader cannot reach node ${voter.nodeId} at ${addressText(address)}`
    try {
      const { errorCode, topics } = await this.#announce(link, voter, epoch)
      const code = errorCode || (topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR)
      if (code === ErrorCode.INVALID_VOTER_KEY)
        return refused(ErrorCode.INVALID_REQUEST, `${what}: another node responds there`)
      return code === ErrorCode.NONE ? null : refused(ErrorCode.REQUEST_TIMED_OUT, `${what}: ${errorName(code)}`)
    } catch (error) {
      if (!isFailure(error)) throw error
      return refused(ErrorCode.REQUEST_TIMED_OUT, `${what}: ${troubleOf(error)}`)
    } finally {
      link.close()
    }
  }

  /** Resolves when the request has been answered or has failed. */
  async end({ to, epoch, preferredSuccessors }: Send<'send-end'>): Promise<void> {
    const { nodeId, cluster } = this.#o
    const preferredCandidates = preferredSuccessors.map(candidateId => ({
      candidateId,
      candidateDirectoryId: this.#directoryOf(candidateId)
    }))
    const partition = { partitionIndex: 0, leaderId: nodeId, leaderEpoch: epoch, preferredCandidates }
    const topics = [{ topicName: METADATA_TOPIC, partitions: [partition] }]
    const request = { clusterId: cluster.clusterId, topics, leaderEndpoints: this.#o.addresses.own.endpoints }
    await this.#ask(to, link => link.send(endQuorumEpoch, END_QUORUM_EPOCH_VERSION, request))
  }

  close(): void {
    this.#isClosed = true
    this.#closeAllBut([])
  }

  #closeAllBut(addresses: readonly Address[]): void {
    const kept = addresses.map(addressText)
    for (const [text, { fetching, talking }] of this.#links) {
      if (kept.includes(text)) continue
      fetching.close()
      talking.close()
      this.#links.delete(text)
    }
  }

  #linksOf(nodeId: BrokerId): Links | null {
    const address = nodeId === this.#o.nodeId ? null : this.#o.addresses.of(nodeId)
    return address && this.#linksAt(address)
  }

  #linksAt(address: Address): Links {
    const known = this.#links.get(addressText(address))
    if (known) return known
    this.#closeAllBut([...this.#o.addresses.all, ...this.#o.addresses.configured])
    const links = { fetching: this.newLink(address), talking: this.newLink(address) }
    this.#links.set(addressText(address), links)
    return links
  }

  #directoryOf(nodeId: BrokerId): Uuid {
    return this.#o.quorum.voterSet.voters.find(each => each.nodeId === nodeId)?.directoryId ?? ZERO_UUID
  }

  #announce(link: PeerLink, to: ReplicaKey, leaderEpoch: LeaderEpoch) {
    const { addresses, nodeId, cluster } = this.#o
    const partition = { partitionIndex: 0, leaderId: nodeId, leaderEpoch, voterDirectoryId: to.directoryId }
    const topics = [{ topicName: METADATA_TOPIC, partitions: [partition] }]
    const request = {
      clusterId: cluster.clusterId,
      voterId: to.nodeId,
      committedMetadata: this.#o.committed.announced,
      topics,
      leaderEndpoints: addresses.own.endpoints
    }
    return link.send(beginQuorumEpoch, BEGIN_QUORUM_EPOCH_VERSION, request)
  }

  /** Returns null if there is no response. A missing response is logged only at the level debug, because a voter may be
   *  stopped on purpose. */
  async #ask<T>(to: BrokerId, send: (link: PeerLink) => Promise<T>): Promise<T | null> {
    const link = this.#linksOf(to)?.talking
    if (!link) return null
    try {
      return await send(link)
    } catch (error) {
      if (!isFailure(error)) throw error
      this.failed(to, error)
      this.#o.logger.debug({ voter: to, err: error }, 'quorum-request-failed')
      return null
    }
  }

  /**
   * Returns the result for the only partition in the response. A rejected vote is a valid result. Returns null if the
   * response has no usable result, for example because the voter is starting.
   */
  #sound<P extends { readonly errorCode: number }>(
    from: BrokerId,
    response: { readonly errorCode: number; readonly topics: readonly { readonly partitions: readonly P[] }[] } | null
  ): P | null {
    if (response === null) return null
    const answer = response.topics[0]?.partitions[0]
    if (response.errorCode === ErrorCode.INCONSISTENT_CLUSTER_ID) this.#o.onForeign(from)
    const errorCode = response.errorCode || answer?.errorCode
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.FENCED_LEADER_EPOCH) {
      this.#refusals.delete(from)
      this.answered(from)
      this.#o.onOwn(from)
      return answer ?? null
    }
    const error = errorName(errorCode ?? -1)
    if (errorCode === ErrorCode.BROKER_NOT_AVAILABLE) {
      // The voter is starting or stopping, as happens when several nodes start together.
      this.#troubles.set(from, 'it has not joined the quorum')
      return null
    }
    if (this.#refusals.get(from) !== error) this.#o.logger.warn({ voter: from, error }, 'quorum-request-refused')
    this.#refusals.set(from, error)
    const isOther = errorCode === ErrorCode.INVALID_VOTER_KEY
    this.#troubles.set(
      from,
      isOther ? 'it has a new disk, or another node has its address' : `it responds with ${error}`
    )
    return null
  }
}

/** Readable descriptions of the operating system's error codes. */
const TROUBLES: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset',
  ETIMEDOUT: 'connection timed out',
  ENOTFOUND: 'host not found',
  EAI_AGAIN: 'host name not resolved',
  EHOSTUNREACH: 'host unreachable',
  ENETUNREACH: 'network unreachable'
}

export function troubleOf({ message, cause }: MoldauError): string {
  // If the connection was closed because another request timed out, report that timeout.
  if (isFailure(cause, 'ERR_TIMEOUT')) return cause.message
  return TROUBLES[systemCode(cause) ?? ''] ?? message
}
