// This node's membership in the metadata quorum. Combines the pure quorum logic and its runner with what the decisions
// need: the quorum-state file, connections to the other voters, fetching from a leader, and serving followers. Notifies
// the metadata log of the results. Invariant: other nodes are told only of a leader and an epoch (`view`) that are
// already on the disk.

import path from 'node:path'
import { MoldauError } from '../../protocol/failure.ts'
import type { BrokerId, LeaderEpoch, Offset, Uuid } from '../../protocol/types.ts'
import type { Effect } from '../../replication/quorum/inputs.ts'
import {
  createQuorum,
  isSelfVoter,
  type Quorum,
  type QuorumTimeouts,
  type StoredVote
} from '../../replication/quorum/state.ts'
import { isOnlyVoter, staticVoters, type Voter, type VoterSet } from '../../replication/quorum/voters.ts'
import { markSuperseded } from '../../storage/catalog/superseded.ts'
import type { Files } from '../../storage/files/files.ts'
import type { Network } from '../net/network.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Stalls } from '../runtime/stalls.ts'
import { QuorumAddresses, type RegisteredControllers } from './addresses.ts'
import { QuorumAnswers } from './answers.ts'
import type { QuorumFacts } from './facts.ts'
import { type FollowerOptions, QuorumFollower } from './follower.ts'
import { type Call, Founding } from './founding.ts'
import { HistoryCheck, supersededNode } from './history-check.ts'
import { LeaderSearch } from './leader-search.ts'
import { NamedCluster } from './named-cluster.ts'
import { OwnEntry } from './own-entry.ts'
import { QuorumPeers } from './peers.ts'
import { QuorumRunner } from './runner.ts'
import { QuorumServer, type QuorumView } from './serve-fetch.ts'
import type { QuorumSetup } from './setup.ts'
import type { CommittedEnd } from './stored/committed-end.ts'
import { growthMarkFile, writeGrowthMark } from './stored/growth-mark.ts'
import type { QuorumLog } from './stored/quorum-log.ts'
import { markSecondCluster } from './stored/second-cluster-mark.ts'
import { writeQuorumState } from './stored/state-file.ts'
import { VoterRequests } from './voter-requests.ts'

/** The callbacks through which the metadata log is notified of quorum events, in order. */
export interface Part {
  /** Called when this node is elected. The metadata log then appends a LeaderChange record, with which the epoch
   *  begins. */
  lead(epoch: LeaderEpoch, grantingVoters: readonly BrokerId[]): void
  /** Appends a new set of voters. Called only on the leader. */
  appendVoters(voters: readonly Voter[]): void
  resigned(): void
  committed(upto: Offset): void
  /** Called when the leader or the epoch that is stored on the disk has changed. */
  viewChanged(): void
  /** Called when the runner is idle. All decisions of the quorum are then on the disk. */
  settled(): void
}

export interface ParticipantOptions {
  readonly nodeId: BrokerId
  readonly setup: QuorumSetup
  readonly registeredControllers: RegisteredControllers
  readonly stored: StoredVote | null
  readonly isFormatted: boolean
  readonly hadMetadata?: boolean
  readonly hasGrown: boolean
  readonly committed: CommittedEnd
  readonly timeouts: QuorumTimeouts
  readonly requestTimeoutMs: () => number
  readonly fetchMaxBytes: () => number
  readonly snapshotMaxBytes: () => number
  readonly clusterId: () => Uuid | null
  /** The id for a new cluster (moldau.cluster.id). */
  readonly configuredClusterId: Uuid | null
  /** 0 unless the cluster was recovered from a lost majority. */
  readonly recoveryOffset: () => Offset
  readonly log: QuorumLog
  readonly files: Files
  readonly network: Network
  readonly clock: Clock
  readonly stalls: Stalls
  readonly random: Random
  readonly logger: Logger
  readonly part: Part
  readonly follower: Pick<FollowerOptions, 'committedEnd' | 'onFetched' | 'onTruncated' | 'install'>
  readonly onFailure: (error: unknown) => void
}

/** Time limit for telling the other voters that this node's leader epoch has ended. */
const HAND_OVER_MS = 500

export class Participant {
  readonly quorum: Quorum
  readonly runner: QuorumRunner
  readonly server: QuorumServer
  readonly answers: QuorumAnswers
  readonly peers: QuorumPeers
  readonly cluster: NamedCluster
  readonly addresses: QuorumAddresses
  readonly requests: VoterRequests
  readonly #search: LeaderSearch
  readonly #founding: Founding
  readonly #history: HistoryCheck
  readonly #ownEntry: OwnEntry
  readonly #o: ParticipantOptions
  readonly #follower: QuorumFollower
  /** The voters whose latest report had a different cluster id. Cleared when this node is elected or a leader accepts
   *  its fetch, because a majority of the voters then belongs to this node's cluster. Otherwise a report would still
   *  count after weeks, although the voter's directory may have been corrected since then. */
  readonly #foreign = new Set<BrokerId>()
  #view: QuorumView
  #loggedVoters: VoterSet
  /** The leader whose loss was logged last. Without a majority, this node follows it again after each failed election,
   *  which is not logged until the leader responds. */
  #lost: Pick<QuorumView, 'epoch' | 'leaderId'> | null = null
  #isGrowthMarked = false
  #ending: Promise<void>[] = []

  constructor(o: ParticipantOptions) {
    const { clusterId, log, logger, setup } = o
    const quorum = createQuorum({ ...o, ...setup.self, isController: setup.isController, voterSet: log.voters.latest })
    this.#o = o
    this.quorum = quorum
    this.#loggedVoters = quorum.voterSet
    this.#view = { epoch: quorum.epoch, leaderId: -1, isLeader: false }
    this.runner = new QuorumRunner({
      ...o,
      quorum,
      perform: effect => this.#perform(effect),
      onSettled: () => this.#settled()
    })
    this.addresses = new QuorumAddresses(quorum, setup, o.registeredControllers)
    this.cluster = new NamedCluster({ own: () => clusterId() ?? o.configuredClusterId, logger, voters: this.voters })
    const { addresses, cluster, runner } = this
    const onForeign = (voter: BrokerId) => this.#isForeignTo(voter)
    const onOwn = (voter: BrokerId) => this.#foreign.delete(voter)
    const onSuperseded = () => this.#superseded()
    const hasGrown = () => o.hasGrown || this.#isGrowthMarked
    const history = new HistoryCheck({
      ...o,
      quorum,
      hasGrown,
      onSuperseded,
      namedControllers: setup.configuredVoters.length === 0 ? setup.bootstrapServers : [],
      linkTo: address => this.peers.newLink(address)
    })
    this.#history = history
    const base = { ...o, quorum, addresses, cluster, history, runner, onForeign, onOwn, view: () => this.#view }
    this.peers = new QuorumPeers({ ...base, isNewCluster: () => o.follower.committedEnd() === 0 })
    this.#founding = new Founding({
      ...base,
      isEmpty: o.stored === null && log.end.logEndOffset === 0,
      awaitsCalls: setup.awaitsCalls,
      onSecondCluster: hasLeft =>
        hasLeft ? onSuperseded() : runner.run(() => markSecondCluster(o.files, log.directory))
    })
    const parts = { ...base, peers: this.peers, onCall: (call: Call) => this.#founding.hear(call) }
    this.server = new QuorumServer(parts)
    this.answers = new QuorumAnswers({
      ...parts,
      take: input => runner.take(input),
      mayFoundCluster: () => this.mayFoundCluster
    })
    this.requests = new VoterRequests({ ...parts, append: voters => o.part.appendVoters(voters) })
    this.#ownEntry = new OwnEntry({ ...parts, requests: this.requests, onGivenUp: () => o.part.settled() })
    this.#search = new LeaderSearch({
      ...parts,
      // If most controllers report another cluster id, this callback stops the node only if it is an observer. A voter
      // detects a wrong cluster id from its Vote responses.
      onForeign: address => isSelfVoter(quorum) || this.#fail(this.#foreignTo(`the controller at ${address}`))
    })
    this.#follower = new QuorumFollower({
      ...parts,
      ...o.follower,
      onAccepted: () => {
        this.#foreign.clear()
        this.#search.forget()
        this.answers.logEnds.clear()
        if (this.#lost !== null && this.#view.leaderId !== -1) this.#logLeader(this.#view)
      }
    })
  }

  get voters(): BrokerId[] {
    return this.quorum.voterSet.voters.map(voter => voter.nodeId)
  }

  /** How many fetches of this node a leader has answered. */
  get fetches(): number {
    return this.#follower.fetches
  }

  get view(): QuorumView {
    return this.#view
  }

  get facts(): QuorumFacts {
    const { addresses, peers, quorum } = this
    const logEnds = [...this.answers.logEnds]
    return {
      voters: addresses.ofNodes(this.voters),
      isOnlyVoter: isOnlyVoter(quorum.voterSet, quorum),
      hasRun: quorum.logEndOffset > 0 || logEnds.some(([, end]) => end > 0),
      emptyVoters: logEnds.filter(([, end]) => end === 0).map(([id]) => id),
      isFresh: quorum.isFresh,
      hasLostMetadata: quorum.isFresh && quorum.hadMetadata,
      leader: addresses.ofNodes([this.#view.leaderId])[0] ?? null,
      searched: isSelfVoter(quorum) ? null : this.#search.results,
      troubles: peers.troubles
    }
  }

  /** Resolves when this node has joined the quorum. A single voter is the leader by then. */
  async start(): Promise<void> {
    const { log } = this.#o
    if (this.#founding.mustListen && (await this.#founding.isCalled())) await this.#joinCallers()
    if (!(await this.#history.start())) {
      await this.runner.settled()
      return
    }
    // Read `syncedEndOffset` when the job runs, not when the sync completes, because the log may be truncated in
    // between.
    log.log.onSynced(() => this.runner.run(() => [{ kind: 'synced', syncedEndOffset: log.log.syncedEndOffset }]))
    this.runner.take({ kind: 'started', ...log.end })
    await this.runner.settled()
  }

  /** Makes this node an observer, which learns the leader's address from the leader's next request. */
  async #joinCallers(): Promise<void> {
    const { files, log, logger } = this.#o
    await writeGrowthMark(files, log.directory)
    logger.warn({ marker: growthMarkFile(log.directory) }, 'joining-existing-cluster')
    log.voters.forgetConfigured()
    this.runner.take(log.votersRead)
  }

  /** Ends this node. Its next start quarantines its data. */
  #superseded(): void {
    const { files, log } = this.#o
    const directory = path.dirname(log.directory)
    this.runner.run(async () => {
      await markSuperseded(files, directory)
      throw supersededNode(directory)
    })
  }

  get mayFoundCluster(): boolean {
    const { registeredControllers, setup } = this.#o
    if (!isOnlyVoter(staticVoters(setup.configuredVoters), setup.self)) return false
    return this.voters.length > 1 || (setup.awaitsCalls && [...registeredControllers()].length > 1)
  }

  /** True while this node is replacing the voter that had its node id and another directory. */
  get isRegainingVote(): boolean {
    return this.#ownEntry.isRegainingVote
  }

  /** If this node leads, tells the other voters that its epoch has ended. Then leaves the quorum. */
  async handOver(): Promise<void> {
    this.runner.take({ kind: 'stopping' })
    await this.runner.settled()
    await this.#ended()
    this.stop()
  }

  /** Resolves when the other voters know that the epoch has ended, or after the time limit. */
  #ended(): Promise<void> {
    return new Promise(resolve => {
      const limit = this.#o.clock.after(HAND_OVER_MS, resolve)
      void Promise.all(this.#ending).then(() => {
        limit.cancel()
        resolve()
      })
    })
  }

  stop(): void {
    if (this.#view.isLeader) this.#resigned()
    this.#follower.stop()
    this.runner.stop()
    this.answers.close()
    this.server.wake()
    this.requests.wake()
    this.#ownEntry.stop()
    this.#founding.end()
    this.#history.stop()
    this.peers.close()
  }

  #settled(): void {
    const { logger, part } = this.#o
    if (this.quorum.voterSet !== this.#loggedVoters) {
      this.#loggedVoters = this.quorum.voterSet
      this.#foreign.clear()
      logger.info({ voters: this.voters, isVoter: isSelfVoter(this.quorum) }, 'metadata-quorum-voters')
    }
    this.server.wake()
    this.requests.wake()
    // This comes first, because `isRegainingVote` decides whether the start of the node may go on.
    this.#ownEntry.look()
    part.settled()
    this.#markGrowth()
  }

  #markGrowth(): void {
    const { files, log } = this.#o
    const { isController, voterSet } = this.quorum
    // End offset 0 means that the voter set comes from the settings or from `format`, not from the log. That voter set
    // needs no marker file (stored/growth-mark.ts).
    if (this.#isGrowthMarked || !isController || voterSet.endOffset === 0 || isOnlyVoter(voterSet, this.quorum)) return
    this.#isGrowthMarked = true
    this.#founding.end()
    this.runner.run(() => writeGrowthMark(files, log.directory).then(() => []))
  }

  #perform(effect: Effect): Promise<undefined> | undefined {
    const { logger, part } = this.#o
    switch (effect.kind) {
      case 'store':
        return this.#store(effect)
      case 'response':
        this.answers.response(effect)
        return
      case 'send-vote':
        this.#ask(this.peers.vote(effect))
        return
      case 'send-begin':
        this.#ask(this.peers.begin(effect))
        return
      case 'send-end':
        this.#ending.push(this.peers.end(effect).catch(error => this.#fail(error)))
        return
      case 'search':
        this.#search.search(effect.epoch).catch(error => this.#fail(error))
        return
      case 'lead': {
        const { epoch, grantingVoters } = effect
        logger.info({ epoch }, 'metadata-quorum-leader')
        this.#lost = null
        this.#follower.stop()
        this.#foreign.clear()
        this.answers.logEnds.clear()
        this.#see({ epoch, leaderId: this.quorum.nodeId, isLeader: true })
        part.lead(epoch, grantingVoters)
        return
      }
      case 'follow': {
        const { epoch, leaderId } = effect
        if (this.#lost?.epoch !== epoch || this.#lost.leaderId !== leaderId) this.#logLeader(effect)
        this.#see({ epoch, leaderId, isLeader: false })
        this.#follower.follow({ leaderId, epoch })
        return
      }
      case 'unattached': {
        const { leaderId: lost } = this.#view
        if (lost !== -1 && this.#lost === null) {
          this.#lost = this.#view
          logger.info({ epoch: effect.epoch, lost }, 'metadata-quorum-without-leader')
        }
        this.#follower.stop()
        this.#see({ epoch: effect.epoch, leaderId: -1, isLeader: false })
        return
      }
      case 'resigned':
        logger.info({ epoch: effect.epoch }, 'metadata-quorum-resigned')
        this.#resigned()
        return
      case 'advance-high-watermark':
        part.committed(effect.to)
        return
      default:
        effect satisfies never
    }
  }

  #logLeader({ epoch, leaderId }: Pick<QuorumView, 'epoch' | 'leaderId'>): void {
    this.#lost = null
    this.#o.logger.info({ epoch, leaderId }, 'metadata-quorum-follower')
  }

  #resigned(): void {
    const { epoch } = this.#view
    this.#see({ epoch, leaderId: -1, isLeader: false })
    this.#o.part.resigned()
  }

  #see(view: QuorumView): void {
    const { epoch, leaderId } = this.#view
    this.#view = view
    if (view.epoch !== epoch || view.leaderId !== leaderId) this.#o.part.viewChanged()
  }

  async #store({ epoch, leaderId, votedId, votedDirectoryId }: Extract<Effect, { kind: 'store' }>): Promise<undefined> {
    const { files, log } = this.#o
    const state = { leaderEpoch: epoch, leaderId, votedId, votedDirectoryId }
    // Use the voter set at the synced end of the log, so that quorum-state keeps the static voters until a voter set in
    // the log is durable.
    await writeQuorumState(files, log.directory, log.voters.at(log.log.syncedEndOffset), state)
  }

  #ask(answer: ReturnType<QuorumPeers['vote']>): void {
    answer.then(
      input => {
        if (input) this.runner.take(input)
      },
      error => this.#fail(error)
    )
  }

  #fail(error: unknown): void {
    this.#o.onFailure(error)
  }

  /**
   * Called when a voter has reported another cluster id. If most voters have reported another id, this node has the
   * wrong directory and stops. A report by a single voter proves nothing, because the voter itself may have the wrong
   * directory. A single report is not enough even if the reporting voter was the last leader.
   */
  #isForeignTo(voter: BrokerId): void {
    const { logger } = this.#o
    if (this.#foreign.has(voter)) return
    this.#foreign.add(voter)
    logger.warn({ voter, clusterId: this.cluster.clusterId }, 'voter-of-another-cluster')
    // A new node has no cluster id of its own (`own` is null). The node does not fail, but adopts the cluster id of the
    // other voters.
    const isAlone = isSelfVoter(this.quorum) && this.#foreign.size > this.voters.length / 2
    if (isAlone && this.cluster.own !== null) this.#fail(this.#foreignTo(`voter ${voter}`))
  }

  #foreignTo(reporter: string): MoldauError {
    const { log } = this.#o
    return new MoldauError(
      'ERR_WRONG_DIRECTORY',
      `${log.directory}: it belongs to cluster ${this.cluster.own}, but ${reporter} reports another one`
    )
  }
}
