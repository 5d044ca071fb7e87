// Keeps this controller's entry in the set of voters correct (KIP-853). A voter reports new addresses to the leader,
// and a node whose entry has a placeholder reports its directory id. A controller that has lost its disk removes the
// voter with its node id and the earlier directory id, and adds itself. With controller.quorum.auto.join.enable, any
// observer adds itself. A process joins only once, so that it does not rejoin after an operator has removed it.

import { METADATA_TOPIC } from '../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { ignoreFailure, isFailure } from '../../protocol/failure.ts'
import { addRaftVoter } from '../../protocol/messages/add-raft-voter.ts'
import { describeQuorum } from '../../protocol/messages/describe-quorum.ts'
import { removeRaftVoter } from '../../protocol/messages/remove-raft-voter.ts'
import { updateRaftVoter } from '../../protocol/messages/update-raft-voter.ts'
import { leaderHighWatermark, type Quorum } from '../../replication/quorum/state.ts'
import { findEntry, isSameEntry, type VoterSet } from '../../replication/quorum/voters.ts'
import type { Files } from '../../storage/files/files.ts'
import type { PeerLink } from '../net/peers.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { QuorumAddresses } from './addresses.ts'
import type { NamedCluster } from './named-cluster.ts'
import type { QuorumPeers } from './peers.ts'
import type { QuorumSetup } from './setup.ts'
import type { QuorumLog } from './stored/quorum-log.ts'
import { hasReplacementMark, removeReplacementMark, writeReplacementMark } from './stored/replacement-mark.ts'
import { CHANGE_LIMIT_MS, type VoterRequests } from './voter-requests.ts'

export interface OwnEntryOptions {
  readonly quorum: Quorum
  readonly setup: QuorumSetup
  readonly peers: QuorumPeers
  readonly addresses: QuorumAddresses
  readonly cluster: NamedCluster
  readonly requests: VoterRequests
  readonly files: Files
  readonly log: Pick<QuorumLog, 'directory'>
  readonly clock: Clock
  readonly logger: Logger
  /** Called when `isRegainingVote` has become false although this node is no voter. */
  readonly onGivenUp: () => void
  readonly onFailure: (error: unknown) => void
}

interface Answer {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

const ID_IN_USE: Answer = {
  errorCode: ErrorCode.DUPLICATE_VOTER,
  errorMessage: 'a voter with this node.id and another directory has fetched recently'
}
const PAUSE_MS = 500
/** The start of a node waits this long for its vote, so that an operator who replaces disks in turn does not stop the
 *  next voter too early. The leader may refuse for good, for example for lack of a permission. */
const REGAIN_MS = 15_000
const REQUEST_MS = 2 * CHANGE_LIMIT_MS

export class OwnEntry {
  readonly #o: OwnEntryOptions
  /** The last voter set in which this node's entry needed no change. */
  #accepted: VoterSet | null = null
  #hasJoined = false
  /** True once this node has found its id in the voter set with another directory. */
  #isReplacing = false
  #isMarked: boolean
  #patience: Timer | null = null
  /** True during a request and during the pause that follows the request. */
  #isBusy = false
  #isStopped = false
  #timer: Timer | null = null
  #link: PeerLink | null = null
  #lastRefusal = ''

  constructor(o: OwnEntryOptions) {
    this.#o = o
    this.#isMarked = hasReplacementMark(o.files, o.log.directory)
  }

  get isRegainingVote(): boolean {
    return this.#patience !== null && !this.#hasJoined
  }

  /** Called when the state of the quorum may have changed. */
  look(): void {
    const { addresses, quorum, setup, onFailure } = this.#o
    const { highWatermark, voterSet } = quorum
    if (this.#isStopped || voterSet === this.#accepted || quorum.isStopping) return
    // Wait until this node has caught up, because until then the voter set in its log may be stale.
    const told = leaderHighWatermark(quorum)
    if (told < 0 || highWatermark < Math.max(told, voterSet.endOffset)) return
    const entry = findEntry(voterSet.voters, setup.self)
    this.#hasJoined ||= entry !== undefined
    if (this.#hasJoined && this.#isMarked) this.#unmark()
    const wasVoter = this.#isMarked || voterSet.voters.some(each => each.nodeId === quorum.nodeId)
    if (wasVoter && !this.#hasJoined && setup.replacesLostVoter && setup.self.endpoints.length > 0) this.#replace()
    const isOutdated = entry !== undefined && voterSet.kraftVersion === 1 && !isSameEntry(entry, addresses.own)
    const mustJoin = (setup.isAutoJoining || this.#isReplacing) && !this.#hasJoined
    const mustAsk = setup.self.endpoints.length > 0 && (isOutdated || mustJoin)
    if (!mustAsk) this.#accepted = voterSet
    else if (!this.#isBusy) this.#ask().catch(onFailure)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#patience?.cancel()
    this.#link?.close()
  }

  #unmark(): void {
    const { files, log } = this.#o
    this.#isMarked = false
    // The log reports a failing disk.
    removeReplacementMark(files, log.directory).catch(ignoreFailure).catch(this.#o.onFailure)
  }

  #replace(): void {
    if (this.#isReplacing) return
    this.#isReplacing = true
    this.#patience = this.#o.clock.after(REGAIN_MS, () => {
      this.#patience = null
      if (!this.#hasJoined) this.#o.onGivenUp()
    })
  }

  async #ask(): Promise<void> {
    const { clock, logger } = this.#o
    this.#isBusy = true
    try {
      const { errorCode, errorMessage } = await this.#send()
      const why = errorCode === ErrorCode.NONE ? '' : (errorMessage ?? errorName(errorCode))
      if (why !== '' && why !== this.#lastRefusal) logger.warn({ why }, 'voter-change-refused')
      this.#lastRefusal = why
    } catch (error) {
      if (!isFailure(error)) throw error
      logger.debug({ err: error }, 'quorum-request-failed')
    }
    this.#link?.close()
    if (this.#isStopped) return
    this.#timer = clock.after(PAUSE_MS, () => {
      this.#isBusy = false
      this.look()
    })
  }

  async #send(): Promise<Answer> {
    const { addresses, cluster, peers, quorum, requests } = this.#o
    const { nodeId, directoryId, endpoints: listeners, kraftVersions } = addresses.own
    if (quorum.role.kind === 'leader') return requests.change({ kind: 'update', voter: addresses.own })
    // Use a separate connection, because the response may take seconds and must not delay Vote requests.
    const link = peers.newLink(addresses.of(quorum.leaderId))
    this.#link = link
    const key = { clusterId: cluster.own, voterId: nodeId, voterDirectoryId: directoryId }
    const listed = quorum.voterSet.voters.find(each => each.nodeId === nodeId)
    const add = () => link.send(addRaftVoter, 1, { ...key, listeners, timeoutMs: CHANGE_LIMIT_MS }, REQUEST_MS)
    if (!listed) return add()
    if (!findEntry([listed], quorum)) {
      if (!(await this.#isListedVoterSilent(link))) return ID_IN_USE
      await writeReplacementMark(this.#o.files, this.#o.log.directory)
      this.#isMarked = true
      const removed = await link.send(removeRaftVoter, 0, { ...key, voterDirectoryId: listed.directoryId }, REQUEST_MS)
      return removed.errorCode === ErrorCode.NONE ? add() : removed
    }
    const update = { listeners, currentLeaderEpoch: quorum.epoch, kRaftVersionFeature: kraftVersions }
    return link.send(updateRaftVoter, 0, { ...key, ...update })
  }

  /**
   * Whether the listed voter that has this node's id has stopped fetching. This check keeps a node with a duplicate
   * node.id from removing a live voter.
   */
  async #isListedVoterSilent(link: PeerLink): Promise<boolean> {
    const { nodeId, timeouts } = this.#o.quorum
    const topics = [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }]
    const voters = (await link.send(describeQuorum, 2, { topics })).topics[0]?.partitions[0]?.currentVoters ?? []
    const sinceMs = Math.max(...voters.map(each => each.lastFetchTimestamp)) - timeouts.fetchMs
    return voters.some(each => each.replicaId === nodeId && each.lastFetchTimestamp < sinceMs)
  }
}
