// The metadata log of this node, and its membership in the quorum. Loads the snapshot and the log, leads or follows as
// the quorum decides, and deletes records covered by a snapshot. Invariants: the cache contains only committed records,
// though it may have more than the log (read-ahead.ts). An epoch is on the disk before this node leads, follows or votes
// in that epoch. This node acknowledges only synced records.

import { MoldauError } from '../../protocol/failure.ts'
import type { fetch } from '../../protocol/messages/fetch.ts'
import { oldReleaseRefusal } from '../../protocol/previous-release.ts'
import type { RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, Offset, TimestampMs, Uuid } from '../../protocol/types.ts'
import { clusterIdOf } from '../../replication/controller/activation.ts'
import { checkFeatures } from '../../replication/controller/features/features.ts'
import { leaderChangeBatch, metadataBatch, votersBatch } from '../../replication/metadata/batches.ts'
import { MetadataImage } from '../../replication/metadata/image.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { isOfOldRelease } from '../../replication/metadata/programs.ts'
import type { MetadataRecord } from '../../replication/metadata/records.ts'
import { recoveryOffsetOf } from '../../replication/metadata/recovery-state.ts'
import { leaderHighWatermark, type Quorum, type QuorumTimeouts } from '../../replication/quorum/state.ts'
import { isOnlyVoter, type Voter, type VoterSet } from '../../replication/quorum/voters.ts'
import { withMetadataAdvice } from '../../storage/catalog/damaged-metadata.ts'
import type { LinkCounts } from '../net/exchange.ts'
import type { Network } from '../net/network.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import type { MachineLog } from '../runtime/machine.ts'
import type { Stalls } from '../runtime/stalls.ts'
import type { QuorumAddresses } from './addresses.ts'
import { QuorumCounts } from './counts.ts'
import { describeReplicas, type ReplicaView } from './describe.ts'
import { type QuorumFacts, RECOVERY_GUIDE } from './facts.ts'
import type { FetchedSnapshot } from './follower.ts'
import { KafkaJoins } from './kafka-joins.ts'
import { KnownOffsets } from './known-offsets.ts'
import { LeadersClusterId } from './leaders-cluster-id.ts'
import { type LoadedMetadata, loadBootstrap, loadMetadata } from './load.ts'
import type { LoadOptions } from './load-voters.ts'
import { Participant } from './participant.ts'
import { ReadAhead } from './read-ahead.ts'
import { CommittedEnd } from './stored/committed-end.ts'
import { MetadataSnapshots } from './stored/metadata-snapshots.ts'
import { QuorumLog } from './stored/quorum-log.ts'
import { SnapshotSchedule } from './stored/snapshot-schedule.ts'
import type { Uncommitted, UncommittedBatches } from './stored/uncommitted.ts'

const NO_LISTENER: QuorumListener = { lead() {}, resign() {}, committed() {} }

export class MetadataLog implements MachineLog<MetadataRecord> {
  readonly cache: MetadataCache
  readonly kafkaJoins: KafkaJoins
  readonly counts = new QuorumCounts()
  readonly #o: MetadataLogOptions
  readonly #log: QuorumLog
  readonly #uncommitted: UncommittedBatches
  readonly #participant: Participant
  readonly #snapshots: SnapshotSchedule
  readonly #durablyCommitted: CommittedEnd
  readonly #known: KnownOffsets
  readonly #readAhead: ReadAhead
  readonly #leadersClusterId: LeadersClusterId
  readonly #leaderListeners = new Set<() => void>()
  #caughtUpWaiters: { resolve: () => void; reject: (error: MoldauError) => void }[] = []
  #on: QuorumListener = NO_LISTENER
  /** The offset that the cache has to reach before the controller is told that this node leads. Null if this node does
   *  not lead, or if the controller has been told. */
  #leadsFrom: Offset | null = null
  #isLeading = false
  /** The end of the records in the log that are known to be committed. */
  #committedEnd: Offset
  /** True once the cache has reached the high watermark that a leader has reported to this process. */
  #isInTime = false
  #syncLag: { readonly syncedEndOffset: Offset; readonly sinceMs: number } | null = null
  #adopting: Uuid | null = null
  #ended: MoldauError | null = null

  /** Loads all metadata from the disk. The metadata becomes visible only when the quorum reports it as committed. */
  static async open(o: MetadataLogOptions): Promise<MetadataLog> {
    const snapshots = new MetadataSnapshots(o.files, o.log.directory, o.logger)
    const loaded = await loadMetadata(o, snapshots).catch(error => {
      throw withMetadataAdvice(error, o.log.directory)
    })
    return new MetadataLog(o, new QuorumLog(o.log, snapshots, loaded.voters), loaded)
  }

  private constructor(o: MetadataLogOptions, log: QuorumLog, loaded: LoadedMetadata) {
    const { cache, uncommitted, vote } = loaded
    this.#o = o
    this.#log = log
    this.cache = cache
    this.#uncommitted = uncommitted
    this.#committedEnd = cache.endOffset
    const ends = { highWatermark: () => this.highWatermark, isCacheAhead: () => cache.endOffset > this.#committedEnd }
    this.#snapshots = new SnapshotSchedule({ ...o, ...loaded, log, ...ends })
    const onFailure = (error: unknown): void => this.#failed(error)
    const parts = { files: o.files, log, cache, self: o.setup.self, onFailure }
    this.#durablyCommitted = new CommittedEnd(parts, loaded.storedCommittedEnd)
    this.#participant = new Participant({
      committed: this.#durablyCommitted,
      ...o,
      ...vote,
      hasGrown: loaded.hasGrown,
      log,
      clusterId: () => this.clusterId,
      recoveryOffset: () => recoveryOffsetOf(cache.image),
      registeredControllers: () => cache.image.controllers.values(),
      part: {
        appendVoters: voters => this.#appendVoters(voters),
        lead: (epoch, grantingVoters) => this.#lead(epoch, grantingVoters),
        resigned: () => this.#resigned(),
        committed: upto => this.#commit(upto),
        viewChanged: () => this.#leaderChanged(),
        settled: () => this.#settled()
      },
      follower: {
        committedEnd: () => this.#committedEnd,
        onFetched: batches => {
          for (const batch of batches) {
            uncommitted.push(batch)
            this.counts.fetchedRecords += batch.records.length
          }
        },
        onTruncated: logEndOffset => {
          uncommitted.truncateTo(logEndOffset)
          this.#durablyCommitted.truncated(logEndOffset)
        },
        install: snapshot => this.#install(snapshot)
      },
      onFailure
    })
    this.#known = new KnownOffsets(this.#participant.quorum, o.clock)
    this.#readAhead = new ReadAhead({
      ...o,
      participant: this.#participant,
      cache,
      awakeMs: o.stalls.awakeMs,
      clusterId: () => this.clusterId,
      committed: this.#durablyCommitted,
      apply: (records, endOffset) => this.#apply(records, endOffset),
      onLeader: () => this.#leaderChanged(),
      onFailure
    })
    this.#leadersClusterId = new LeadersClusterId(this.#participant, o.logger)
    this.kafkaJoins = new KafkaJoins({ ...o, metadata: cache, isCaughtUp: () => this.#isInTime })
  }

  get logStartOffset(): Offset {
    return this.#o.log.logStartOffset
  }

  get logEndOffset(): Offset {
    return this.#o.log.logEndOffset
  }

  /** -1 until this process knows a high watermark. */
  get highWatermark(): Offset {
    return this.#participant.quorum.highWatermark
  }

  get leaderEpoch(): LeaderEpoch {
    return this.#participant.view.epoch
  }

  /** True if this node has left the quorum. It receives no new metadata. */
  get hasEnded(): boolean {
    return this.#ended !== null
  }

  /** -1 if no leader is known. A node whose disk hangs cannot enter a new epoch, but may have heard of its leader. */
  get leaderId(): BrokerId {
    const { view } = this.#participant
    const { leader } = this.#readAhead
    return leader.leaderEpoch > view.epoch ? leader.leaderId : view.leaderId
  }

  get isLeader(): boolean {
    return this.#isLeading
  }

  get voters(): readonly BrokerId[] {
    return this.#participant.voters
  }

  /** The latest voter set in the log, committed or not. */
  get voterSet(): VoterSet {
    return this.quorum.voterSet
  }

  get isOnlyVoter(): boolean {
    return isOnlyVoter(this.voterSet, this.quorum)
  }

  /** True if this node has other nodes, but would start a new cluster on an empty disk while they are down. */
  get mayFoundCluster(): boolean {
    return this.#participant.mayFoundCluster
  }

  /** The committed level of the feature kraft.version. */
  get kraftVersion(): number {
    return this.#log.voters.at(this.cache.endOffset).kraftVersion
  }

  /** The in-memory quorum state, which may not be durable yet. */
  get quorum(): Readonly<Quorum> {
    return this.#participant.quorum
  }

  get quorumFacts(): QuorumFacts {
    return this.#participant.facts
  }

  /** The cluster id from meta.properties or committed records; null if neither contains a cluster id. */
  get clusterId(): Uuid | null {
    return this.#o.clusterId() ?? clusterIdOf(this.cache.image)
  }

  /**
   * The cluster id that a new cluster has to use, because one of the voters already has that id. Null if no voter has a
   * cluster id.
   */
  get namedClusterId(): Uuid | null {
    return this.#leadersClusterId.found ?? this.#participant.cluster.forNewCluster
  }

  /** True once the cache has reached the high watermark that a leader has reported to this process, and the cluster id
   *  is durable in this directory. */
  get isCaughtUp(): boolean {
    return this.#isInTime && this.#o.clusterId() !== null
  }

  /** The highest metadata.version that all voters support. A new cluster starts with this version. */
  get commonLevel(): number {
    return this.#participant.peers.levels.common
  }

  /** Resolves when `isCaughtUp` is true. Rejects with ERR_WRONG_DIRECTORY or ERR_CLOSED if this node leaves the quorum
   *  first. */
  whenCaughtUp(): Promise<void> {
    if (this.#ended) return Promise.reject(this.#ended)
    if (this.isCaughtUp) return Promise.resolve()
    return new Promise((resolve, reject) => this.#caughtUpWaiters.push({ resolve, reject }))
  }

  /** Called after each change of leaderId or leaderEpoch. Returns a function to unsubscribe. */
  onLeaderChange(listener: () => void): () => void {
    this.#leaderListeners.add(listener)
    return () => this.#leaderListeners.delete(listener)
  }

  /** What has passed over this node's connections to other controllers. */
  get traffic(): Readonly<LinkCounts> {
    return this.#participant.peers.traffic
  }

  get addresses(): QuorumAddresses {
    return this.#participant.addresses
  }

  /** Joins the quorum. When the promise resolves, this node has joined, and a single voter is the leader. */
  async start(on: QuorumListener): Promise<void> {
    this.#on = on
    this.#snapshots.start()
    await this.#durablyCommitted.start()
    await this.#participant.start()
    if (this.#ended) throw this.#ended
  }

  /** Appends one atomic batch. Only for the leader. */
  append(records: readonly MetadataRecord[]): Offset {
    if (!this.#isLeading) throw new MoldauError('ERR_NOT_LEADER', 'this node is not the leader of the metadata quorum')
    const nowMs = this.#o.clock.nowMs()
    this.#append(metadataBatch(records, this.leaderEpoch, nowMs), records, nowMs)
    return this.logEndOffset
  }

  /** Waits until the other nodes know that all records below `endOffset` are committed. Nodes that have not fetched
   *  within the last second are ignored. Also resolves after the time limit, or when this node is not the leader. */
  whenKnown(endOffset: Offset, limitMs: number): Promise<void> {
    return this.#known.when(endOffset, limitMs)
  }

  /** Lets another voter lead, if this node leads and the others are enough for a majority. */
  stepDown(): void {
    this.#participant.runner.take({ kind: 'stepping-down' })
  }

  /** Called repeatedly on the leader. Returns for how long its followers have had committed records that it has not synced,
   *  while none of its syncs has ended. */
  checkSyncLag(): number {
    const { syncedEndOffset, highWatermark } = this.quorum
    const nowMs = this.#o.stalls.awakeMs()
    if (syncedEndOffset >= highWatermark) this.#syncLag = null
    else if (this.#syncLag?.syncedEndOffset !== syncedEndOffset) this.#syncLag = { syncedEndOffset, sinceMs: nowMs }
    return nowMs - (this.#syncLag?.sinceMs ?? nowMs)
  }

  /** Called repeatedly while the disk of this node is late. */
  expectDelay(): void {
    this.#readAhead.expectDelay()
  }

  /** Hands over the leadership (EndQuorumEpoch) and leaves the quorum. Resolves within a second. */
  async handOver(): Promise<void> {
    if (this.#ended) return
    await this.#participant.handOver()
    this.stop()
  }

  /** Leaves the quorum at once. If this node was the leader, the listener's `resign()` is called before this function
   *  returns. */
  stop(): void {
    this.#end(new MoldauError('ERR_CLOSED', 'this node has left the metadata quorum'))
  }

  // Handlers for the requests of other nodes.

  get answers() {
    return this.#participant.answers
  }

  serveFetch(request: RequestOf<typeof fetch>, signal: AbortSignal): Promise<ResponseDraft<typeof fetch>> {
    const response = this.#participant.server.fetch(request, signal)
    this.#known.look()
    return response
  }

  get voterRequests() {
    return this.#participant.requests
  }

  get server() {
    return this.#participant.server
  }

  /** Voters and observers as the leader knows them; null if this node is not the leader. */
  describe(): { readonly currentVoters: ReplicaView[]; readonly observers: ReplicaView[] } | null {
    return this.#participant.view.isLeader
      ? describeReplicas(this.#participant.quorum, this.logEndOffset, this.#o.clock)
      : null
  }

  /** The records with which this directory was formatted, if any. */
  bootstrapRecords(): Promise<MetadataRecord[]> {
    return loadBootstrap(this.#o.files, this.#o.bootstrapFiles)
  }

  /** Writes a snapshot if enough records were added, or enough time has passed, since the last snapshot. */
  maybeSnapshot(): Promise<void> {
    return this.#snapshots.maybe()
  }

  #leaderChanged(): void {
    for (const listener of [...this.#leaderListeners]) listener()
  }

  #lead(epoch: LeaderEpoch, grantingVoters: readonly BrokerId[]): void {
    const nowMs = this.#o.clock.nowMs()
    const { nodeId } = this.#o
    this.#leadsFrom = this.logEndOffset
    const { endOffset, kraftVersion, voters } = this.voterSet
    // The first leader writes the initial voter set to the log, because nodes that join later never get the bootstrap
    // snapshot that `format` wrote.
    const firstVoters = kraftVersion === 1 && endOffset === 0 ? voters : null
    const change = { leaderId: nodeId, voters: this.voters, grantingVoters, firstVoters }
    this.#append(leaderChangeBatch(change, epoch, nowMs), [], nowMs)
    if (firstVoters) {
      this.#log.voters.append(firstVoters, this.logEndOffset)
      this.#participant.runner.run(() => [this.#log.votersRead])
    }
    this.#maybeTellLead()
  }

  #appendVoters(voters: readonly Voter[]): void {
    const nowMs = this.#o.clock.nowMs()
    this.#append(votersBatch(voters, this.voterSet.kraftVersion === 0, this.leaderEpoch, nowMs), [], nowMs)
    this.#log.voters.append(voters, this.logEndOffset)
  }

  /** Tells the controller that this node leads, once the cache contains everything before this leader epoch. A decision
   *  based on older metadata could undo an acknowledged decision. */
  #maybeTellLead(): void {
    if (this.#leadsFrom === null || this.cache.endOffset < this.#leadsFrom) return
    this.#leadsFrom = null
    this.#isLeading = true
    this.#on.lead()
  }

  #resigned(): void {
    this.#leadsFrom = null
    this.counts.resigned()
    this.#known.look()
    if (!this.#isLeading) return
    this.#isLeading = false
    this.#on.resign()
  }

  #append(batch: Buffer, records: readonly MetadataRecord[], nowMs: TimestampMs): void {
    const { log, clock } = this.#o
    const { leaderEpoch } = this
    const baseOffset = log.logEndOffset
    const result = log.appendAsLeader(batch, { leaderEpoch, origin: 'quorum', nowMs })
    if (result.kind !== 'appended') {
      const why = result.kind === 'refused' ? result.errorMessage : result.kind
      throw new MoldauError('ERR_STORAGE', `the metadata log rejected records: ${why}`)
    }
    const endOffset = log.logEndOffset
    this.counts.appended(baseOffset, endOffset, clock.monotonicMs())
    this.#uncommitted.push({ endOffset, leaderEpoch, maxTimestamp: nowMs, sizeInBytes: batch.length, records })
    this.#participant.runner.take({ kind: 'appended', ...this.#log.end })
  }

  #commit(upto: Offset): void {
    const batches = this.#uncommitted.take(upto)
    this.counts.committed(upto, this.#o.clock.monotonicMs())
    const records = batches.flatMap(batch => (batch.endOffset > this.cache.endOffset ? batch.records : []))
    this.#committedEnd = Math.max(this.#committedEnd, batches.at(-1)?.endOffset ?? upto)
    this.#log.voters.commit(this.#committedEnd)
    this.#apply(records, Math.max(this.cache.endOffset, this.#committedEnd))
    this.#durablyCommitted.advance(this.#committedEnd)
    this.#checkLeadersRelease(batches)
    this.#snapshots.committed(batches)
    this.#maybeTellLead()
    if (this.#isLeading) this.#on.committed()
  }

  /** A controller registers with the first records of its epoch. Until they are committed, its registration may be that
   *  of an earlier process, as after an upgrade with a full stop. */
  #checkLeadersRelease(committed: readonly Uncommitted[]): void {
    const { epoch, leaderId } = this.#participant.view
    if (!committed.some(batch => batch.leaderEpoch === epoch && batch.records.length > 0)) return
    const leader = this.cache.image.controllers.get(leaderId)
    if (leader && isOfOldRelease(leader))
      throw new MoldauError('ERR_UNSUPPORTED_VERSION', oldReleaseRefusal(`the active controller ${leaderId}`))
  }

  #apply(records: readonly MetadataRecord[], endOffset: Offset): void {
    this.cache.commit(records, endOffset)
    if (records.some(record => record.type === 'FeatureLevelRecord')) checkFeatures(this.cache.image)
  }

  #settled(): void {
    const { isFresh } = this.quorum
    const told = leaderHighWatermark(this.quorum)
    if (told >= 0 && this.cache.endOffset >= told && !this.#participant.isRegainingVote) this.#isInTime = true
    if (this.isCaughtUp && !this.isOnlyVoter) this.#readAhead.start()
    if (this.clusterId === null && this.cache.image.metadataVersion > 0) {
      this.#leadersClusterId.ask().catch(error => this.#failed(error))
    }
    // A node that started with an empty directory stores the cluster id only once it is allowed to vote.
    if (!isFresh) this.#maybeAdopt()
    this.#maybeTellCaughtUp()
  }

  /** Replaces the metadata with a snapshot of the leader. Called while no other work of the quorum is in progress. */
  async #install({ id, bytes, records }: FetchedSnapshot): Promise<void> {
    const image = new MetadataImage()
    for (const record of records) image.apply(record)
    checkFeatures(image)
    if (id.endOffset < this.#committedEnd) {
      throw new MoldauError(
        'ERR_LOG_CORRUPT',
        `the leader's snapshot ends at ${id.endOffset}, below what was committed`
      )
    }
    const isFormer = this.logEndOffset > 0 && this.logEndOffset < recoveryOffsetOf(image)
    await this.#snapshots.hold()
    await this.#log.replaceWith(id, bytes)
    if (isFormer) this.#leaveFormerQuorum()
    this.#uncommitted.clear()
    this.#committedEnd = id.endOffset
    if (id.endOffset >= this.cache.endOffset) this.cache.replace(image, id.endOffset)
    this.#durablyCommitted.advance(id.endOffset)
    this.#snapshots.installed(id.endOffset)
  }

  /** Called when the metadata of a recovered cluster has replaced this node's. A node that has acted on its own metadata
   *  would delete the partitions that the recovered cluster lacks, whereas a start quarantines them. */
  #leaveFormerQuorum(): void {
    const what = "the cluster was recovered with 'moldau quorum recover' on another node"
    const effect = `joins as an observer, and sets aside the records that the cluster lacks (${RECOVERY_GUIDE})`
    const { logger, nodeId, setup, onFatal } = this.#o
    if (this.#isInTime) {
      const reason = new MoldauError('ERR_CLOSED', `${what}; start this node again: it then ${effect}`)
      this.#end(reason)
      onFatal(reason)
      throw reason
    }
    const advice = setup.isController ? `to make it a voter, run 'moldau quorum add ${nodeId}'` : undefined
    logger.warn({ why: `${what}; this node ${effect}`, advice }, 'joined-recovered-cluster')
  }

  #maybeAdopt(): void {
    const committed = clusterIdOf(this.cache.image) ?? this.#leadersClusterId.found
    if (committed === null || this.#adopting === committed) return
    this.#adopting = committed
    this.#o.adoptClusterId(committed).then(
      () => this.#maybeTellCaughtUp(),
      error => this.#failed(error)
    )
  }

  #maybeTellCaughtUp(): void {
    if (!this.isCaughtUp) return
    for (const { resolve } of this.#caughtUpWaiters.splice(0)) resolve()
  }

  #failed(error: unknown): void {
    if (this.#ended) return
    const reason =
      error instanceof MoldauError
        ? error
        : new MoldauError('ERR_CLOSED', `metadata quorum: ${error}`, { cause: error })
    this.#o.logger.error({ err: error }, 'metadata-quorum-failed')
    this.#end(reason)
    this.#o.onFatal(reason)
  }

  #end(reason: MoldauError): void {
    if (this.#ended) return
    this.#ended = reason
    this.#readAhead.stop()
    this.#durablyCommitted.stop()
    this.#participant.stop()
    this.#resigned()
    this.#snapshots.stop()
    this.#known.look()
    for (const { reject } of this.#caughtUpWaiters.splice(0)) reject(reason)
  }
}

// What the metadata log needs from the rest of the node, and what it tells the controller.

/** `log` is the log of `__cluster_metadata-0`. It always uses group commit, and its syncs run before those of other
 *  logs. */
export interface MetadataLogOptions extends LoadOptions {
  readonly nodeId: BrokerId
  readonly timeouts: QuorumTimeouts
  readonly requestTimeoutMs: () => number
  readonly fetchMaxBytes: () => number
  readonly snapshotMaxBytes: () => number
  /** The cluster id in the directory; null if it has none. */
  readonly clusterId: () => Uuid | null
  /** The configured id for a new cluster (moldau.cluster.id), or null. */
  readonly configuredClusterId: Uuid | null
  /** Stores the cluster id durably. Rejects if the directory belongs to another cluster. */
  readonly adoptClusterId: (clusterId: Uuid) => Promise<void>
  readonly network: Network
  readonly clock: Clock
  readonly stalls: Stalls
  readonly random: Random
  readonly snapshotBytesMax: () => number
  readonly snapshotIntervalMs: () => number
  /** Called when this node cannot continue. */
  readonly onFatal: (reason: MoldauError) => void
}

/** The controller implements this interface, so that it learns whether this node leads the quorum. The calls are
 *  synchronous. */
export interface QuorumListener {
  /** Called when this node is the leader and the cache contains everything before its leader epoch. The listener may
   *  append during this call. */
  lead(): void
  /** Called when this node is no longer the leader or the log has failed. The listener must not append any more. */
  resign(): void
  /** Called when the high watermark has advanced while this node leads. The cache contains the committed records. */
  committed(): void
}
