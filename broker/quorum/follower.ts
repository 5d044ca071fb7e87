// Follows the leader of the metadata quorum: fetches from the synced end of this node's log, truncates this log where
// it diverges from the leader's log, and fetches a snapshot if the leader's log begins after the end of this log. Only
// one request is in flight at a time.
// Invariant: the log changes only in a job of the quorum's runner, and only while the quorum follows this leader in
// this epoch. Otherwise this node could append records of its earlier leader after it has voted for another node.

import { backoffMs } from '../../protocol/backoff.ts'
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { fetchSnapshot } from '../../protocol/messages/fetch-snapshot.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, Offset, Uuid } from '../../protocol/types.ts'
import { metadataBatches, type SnapshotId, snapshotName, snapshotRecords } from '../../replication/metadata/batches.ts'
import type { MetadataRecord } from '../../replication/metadata/records.ts'
import { epochEnded, type Input } from '../../replication/quorum/inputs.ts'
import { fetchingDirectory, isSelfVoter, type Quorum } from '../../replication/quorum/state.ts'
import { pause } from '../../storage/files/pause.ts'
import type { PeerLink } from '../net/peers.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { PeerDenials } from '../security/acls/peer-denials.ts'
import type { QuorumAddresses } from './addresses.ts'
import type { HistoryCheck } from './history-check.ts'
import type { QuorumPeers } from './peers.ts'
import type { QuorumRunner } from './runner.ts'
import type { CommittedEnd } from './stored/committed-end.ts'
import type { QuorumLog } from './stored/quorum-log.ts'
import type { Uncommitted } from './stored/uncommitted.ts'

// Fetches a snapshot from the leader in parts (KIP-630), until all bytes that the leader announced have arrived. The
// caller checks the whole snapshot before creating the file.

const FETCH_SNAPSHOT_VERSION = 1

export interface SnapshotDownload {
  readonly peers: QuorumPeers
  readonly quorum: Quorum
  readonly logger: Logger
  readonly clusterId: () => Uuid | null
  readonly snapshotMaxBytes: () => number
}

/** Returns null if the leader does not have the snapshot, or is not the leader any more. In both cases the response to
 *  the next fetch tells this node what to do. Rejects with the errors of the link. `onPiece` returns false to stop the
 *  download. */
export async function downloadSnapshot(
  snapshotId: SnapshotId,
  { leaderId, epoch }: { readonly leaderId: number; readonly epoch: number },
  { peers, quorum, logger, clusterId, snapshotMaxBytes }: SnapshotDownload,
  onPiece: () => boolean
): Promise<Buffer | null> {
  const link = peers.fetching(leaderId)
  const pieces: Buffer[] = []
  let position = 0
  for (;;) {
    const partition = {
      partition: 0,
      currentLeaderEpoch: epoch,
      snapshotId,
      position,
      replicaDirectoryId: fetchingDirectory(quorum)
    }
    const topics = [{ name: METADATA_TOPIC, partitions: [partition] }]
    const request = { clusterId: clusterId(), replicaId: quorum.nodeId, maxBytes: snapshotMaxBytes(), topics }
    const response = await link?.send(fetchSnapshot, FETCH_SNAPSHOT_VERSION, request)
    const answer = response?.topics[0]?.partitions[0]
    const errorCode = response?.errorCode || answer?.errorCode
    const piece = answer?.unalignedRecords
    if (errorCode !== ErrorCode.NONE || answer?.position !== position || !piece?.length) {
      logger.warn({ leader: leaderId, ...snapshotId, error: errorName(errorCode ?? -1) }, 'metadata-snapshot-refused')
      return null
    }
    if (!onPiece()) return null
    pieces.push(Buffer.from(piece))
    position += piece.length
    if (position >= answer.size) return position === answer.size ? Buffer.concat(pieces) : null
  }
}

export const FETCH_VERSION = 18
/** How long the leader may delay an empty response. */
const MAX_WAIT_MS = 500
/** The pause after the first failure. The pause doubles with each further failure, up to LONGEST_BACKOFF_MS. */
const SHORTEST_BACKOFF_MS = 20
const LONGEST_BACKOFF_MS = 500

export interface FollowerOptions {
  readonly quorum: Quorum
  readonly runner: QuorumRunner
  readonly history: HistoryCheck
  readonly committed: CommittedEnd
  readonly log: QuorumLog
  readonly peers: QuorumPeers
  readonly clock: Clock
  readonly logger: Logger
  readonly addresses: QuorumAddresses
  readonly clusterId: () => Uuid | null
  readonly requestTimeoutMs: () => number
  readonly fetchMaxBytes: () => number
  readonly snapshotMaxBytes: () => number
  /** The end of the records in this node's log that are known to be committed. */
  readonly committedEnd: () => Offset
  readonly recoveryOffset: () => Offset
  /** Called with the batches that the log has appended. */
  readonly onFetched: (batches: readonly Uncommitted[]) => void
  readonly onTruncated: (logEndOffset: Offset) => void
  /** Replaces the log and the metadata with the snapshot. When the promise resolves, the log begins at the end of the
   *  snapshot. */
  readonly install: (snapshot: FetchedSnapshot) => Promise<void>
  readonly onForeign: (leaderId: BrokerId) => void
  /** Called when the leader has accepted this node as a member of its cluster. */
  readonly onAccepted: () => void
  readonly onFailure: (error: unknown) => void
}

export interface FetchedSnapshot {
  readonly id: SnapshotId
  readonly bytes: Buffer
  readonly records: readonly MetadataRecord[]
}

type Partition = ResponseOf<typeof fetch>['responses'][number]['partitions'][number]

/** The leader and its epoch. */
export interface Following {
  readonly leaderId: BrokerId
  readonly epoch: LeaderEpoch
}

export class QuorumFollower {
  /** How many fetches a leader has answered, apart from those that only show that this node is alive. */
  fetches = 0
  readonly #o: FollowerOptions
  readonly #denials: PeerDenials
  #following: Following | null = null

  constructor(o: FollowerOptions) {
    this.#o = o
    this.#denials = new PeerDenials(o)
  }

  follow(following: Following): void {
    this.#following = following
    this.#loop(following).catch(error => {
      // ERR_LOG_OFFLINE is not reported here, because the storage layer has already reported the failed log.
      if (!isFailure(error, 'ERR_LOG_OFFLINE') && !isFailure(error, 'ERR_CLOSED')) this.#o.onFailure(error)
    })
  }

  stop(): void {
    this.#following = null
  }

  async #loop(following: Following): Promise<void> {
    let failures = 0
    while (this.#following === following) {
      failures = (await this.#fetch(following)) ? 0 : failures + 1
      if (failures > 0 && this.#following === following) await this.#pause(failures)
    }
  }

  /** Fetches once and applies the response. Returns true if the next fetch may be sent at once. */
  async #fetch(following: Following): Promise<boolean> {
    const { peers, quorum, requestTimeoutMs } = this.#o
    const link = peers.fetching(following.leaderId)
    if (link === null) {
      // The leader's address is unknown. Report the leader as gone, so that the quorum searches for a leader, and
      // learns the leader's address in that search.
      this.#o.runner.take({ kind: 'hinted', leaderId: following.leaderId })
      return false
    }
    // The leader assumes that all records below the fetch offset are durable on this node, so flush the log before
    // fetching.
    await this.#flush(following, link)
    if (this.#following !== following) return false
    let response: ResponseOf<typeof fetch>
    try {
      const limitMs = MAX_WAIT_MS + requestTimeoutMs()
      response = await link.send(fetch, FETCH_VERSION, this.#request(following, quorum.highWatermark), limitMs)
    } catch (error) {
      await this.#unanswered(error, following)
      return false
    }
    peers.answered(following.leaderId)
    if (this.#following !== following) return false
    if (response.errorCode === ErrorCode.INCONSISTENT_CLUSTER_ID) this.#o.onForeign(following.leaderId)
    this.#o.history.noteResponse(response.errorCode)
    if (this.#denials.note(fetch.name, response.errorCode, following.leaderId)) return false
    const partition = response.responses[0]?.partitions[0]
    if (response.errorCode !== ErrorCode.NONE || !partition) {
      this.#o.logger.warn({ leader: following.leaderId, error: errorName(response.errorCode) }, 'quorum-fetch-refused')
      return false
    }
    if (partition.errorCode === ErrorCode.NONE) this.fetches++
    this.#o.onAccepted()
    this.#o.addresses.reportedIn(response.nodeEndpoints, partition.currentLeader)
    return await this.#answered(partition, following)
  }

  /** During a slow sync, this node keeps fetching and drops the records. Otherwise slow disks would make the leader
   *  resign and its followers elect another, which needs further syncs. */
  async #flush(following: Following, link: PeerLink): Promise<void> {
    const { log, clock, onFailure } = this.#o
    let isFlushed = false
    const repeat = async (): Promise<void> => {
      await this.#keepContact(following, link)
      if (!isFlushed && this.#following === following) timer = later()
    }
    const later = (): Timer => clock.after(MAX_WAIT_MS, () => void repeat().catch(onFailure))
    let timer = later()
    try {
      await log.log.flush()
    } finally {
      isFlushed = true
      timer.cancel()
    }
  }

  async #keepContact(following: Following, link: PeerLink): Promise<void> {
    const { quorum, runner } = this.#o
    if (!this.#isFollowed(following)) return
    const request = { ...this.#request(following, quorum.highWatermark), maxWaitMs: 0, maxBytes: 1 }
    try {
      const { errorCode, responses } = await link.send(fetch, FETCH_VERSION, request)
      if (errorCode !== ErrorCode.NONE || responses[0]?.partitions[0]?.errorCode !== ErrorCode.NONE) return
      runner.take({ kind: 'fetch-answered', from: following.leaderId, epoch: following.epoch, highWatermark: -1 })
    } catch (error) {
      await this.#unanswered(error, following)
    }
  }

  #request({ epoch }: Following, highWatermark: Offset) {
    const { log, quorum, clusterId, fetchMaxBytes } = this.#o
    const partition = {
      partition: 0,
      currentLeaderEpoch: epoch,
      fetchOffset: log.log.syncedEndOffset,
      lastFetchedEpoch: log.lastSyncedEpoch,
      logStartOffset: log.log.logStartOffset,
      partitionMaxBytes: fetchMaxBytes(),
      replicaDirectoryId: fetchingDirectory(quorum),
      highWatermark
    }
    return {
      clusterId: clusterId(),
      committedMetadata: this.#o.committed.announced,
      replicaState: { replicaId: quorum.nodeId, replicaEpoch: -1 },
      maxWaitMs: MAX_WAIT_MS,
      minBytes: 0,
      maxBytes: fetchMaxBytes(),
      isolationLevel: 0,
      sessionId: 0,
      sessionEpoch: -1,
      topics: [{ topicId: METADATA_TOPIC_ID, partitions: [partition] }],
      forgottenTopicsData: [],
      rackId: ''
    }
  }

  /** Called when the leader did not respond. If the leader's address refuses connections, reports to the quorum that
   *  the leader's process is dead. A broken connection alone does not prove that the process is dead. */
  async #unanswered(error: unknown, { leaderId }: Following): Promise<void> {
    if (!isFailure(error)) throw error
    const { logger, peers, runner } = this.#o
    peers.failed(leaderId, error)
    logger.debug({ leader: leaderId, err: error }, 'quorum-fetch-failed')
    const isGone = error.code === 'ERR_REFUSED' || (error.code === 'ERR_DISCONNECTED' && (await peers.isGone(leaderId)))
    if (isGone) runner.take({ kind: 'hinted', leaderId })
  }

  async #answered(partition: Partition, following: Following): Promise<boolean> {
    const { runner, logger } = this.#o
    const { errorCode, currentLeader, divergingEpoch, snapshotId, highWatermark } = partition
    const { leaderId: from, epoch } = following
    if (errorCode !== ErrorCode.NONE) {
      logger.debug({ leader: from, epoch, error: errorName(errorCode) }, 'quorum-fetch-refused')
      const { leaderEpoch, leaderId } = currentLeader
      if (leaderEpoch >= 0) runner.take({ kind: 'leader-told', from, epoch: leaderEpoch, leaderId })
      return false
    }
    const offered = divergingEpoch.epoch >= 0 ? divergingEpoch : snapshotId
    if (offered.epoch >= 0 && offered.endOffset >= 0 && offered.endOffset < this.#o.recoveryOffset()) {
      // The voters from before a recovery have elected this leader. They join the recovered quorum in a later epoch.
      logger.warn({ leader: from, epoch }, 'leader-of-former-quorum')
      runner.take(isSelfVoter(this.#o.quorum) ? epochEnded(epoch) : { kind: 'hinted', leaderId: from })
      return false
    }
    if (divergingEpoch.epoch >= 0) {
      await this.#job(following, () => this.#truncate(divergingEpoch, following))
      return true
    }
    if (snapshotId.epoch >= 0 && snapshotId.endOffset >= 0) {
      runner.take({ kind: 'fetch-answered', from, epoch, highWatermark: -1 })
      return await this.#takeSnapshot(snapshotId, following)
    }
    let isUsable = true
    await this.#job(following, () => {
      const inputs = this.#append(partition.records, highWatermark, following)
      isUsable = inputs.length > 0
      return inputs
    })
    return isUsable
  }

  /** Runs `work` while no other work of the quorum is in progress, and only if this node still follows the same leader.
   *  Resolves when `work` is done. */
  #job(following: Following, work: () => readonly Input[] | Promise<readonly Input[]>): Promise<void> {
    const { runner } = this.#o
    runner.run(() => (this.#isFollowed(following) ? work() : []))
    return runner.settled()
  }

  /** Returns true if the quorum still follows this leader. `#following` alone may be outdated: this node may already
   *  have voted for another candidate, and may still be writing that vote to the disk. */
  #isFollowed(following: Following): boolean {
    const { quorum } = this.#o
    const { epoch, leaderId, role } = quorum
    const isSame = epoch === following.epoch && leaderId === following.leaderId && role.kind === 'follower'
    return isSame && this.#following === following
  }

  #append(records: Buffer | null, highWatermark: Offset, { leaderId: from, epoch }: Following): readonly Input[] {
    const { log, logger, onFetched } = this.#o
    const answered = { kind: 'fetch-answered', from, epoch, highWatermark } as const
    if (records === null || records.length === 0) return [answered]
    // Copy the records: the log caches them in memory, and a slice would keep the whole response buffer alive.
    const bytes = Buffer.from(records)
    try {
      const batches = [...metadataBatches(bytes)]
      checkOrder(batches, log.log.logEndOffset, epoch)
      log.log.appendAsFollower(bytes.subarray(0, sizeOf(batches)), epoch)
      onFetched(batches)
      for (const { voters, endOffset } of batches) if (voters) log.voters.append(voters, endOffset)
      return [{ kind: 'appended', ...log.end }, log.votersRead, answered]
    } catch (error) {
      if (!isFailure(error, 'ERR_CORRUPT_BATCH') && !isFailure(error, 'ERR_OUT_OF_RANGE')) throw error
      // The records are fetched again. If they were damaged on the network, the next response may be intact.
      logger.warn({ leader: from, err: error }, 'quorum-fetch-unusable')
      return []
    }
  }

  async #truncate(end: { epoch: number; endOffset: number }, { leaderId: from, epoch }: Following) {
    const { log, logger, committedEnd, quorum, onTruncated } = this.#o
    const before = log.log.logEndOffset
    const to = log.truncateFor(end)
    if (to >= before)
      throw new MoldauError('ERR_LOG_CORRUPT', `${log.directory}: this log and the leader's have no epoch in common`)
    await log.truncateTo(to, Math.max(committedEnd(), quorum.highWatermark))
    logger.info({ leader: from, epoch, from: before, to: log.log.logEndOffset }, 'metadata-log-truncated')
    onTruncated(log.log.logEndOffset)
    const answered: Input = { kind: 'fetch-answered', from, epoch, highWatermark: -1 }
    return [truncated(log), log.votersRead, answered]
  }

  async #takeSnapshot(id: SnapshotId, following: Following): Promise<boolean> {
    const { leaderId: from, epoch } = following
    const { clock, install, log, logger, runner } = this.#o
    const began = clock.monotonicMs()
    const bytes = await downloadSnapshot(id, following, this.#o, () => {
      if (this.#following !== following) return false
      runner.take({ kind: 'fetch-answered', from, epoch, highWatermark: -1 })
      return true
    }).catch(async error => {
      await this.#unanswered(error, following)
      return null
    })
    const records = bytes && this.#recordsIn(bytes, id, from)
    if (bytes === null || records === null) return false
    await this.#job(following, async () => {
      await install({ id, bytes, records })
      const ms = Math.round(clock.monotonicMs() - began)
      logger.info({ leader: from, ...id, bytes: bytes.length, ms }, 'metadata-snapshot-fetched')
      return [truncated(log), log.votersRead]
    })
    return true
  }

  /** Returns null if the snapshot is damaged. The snapshot is then fetched again, because the leader may have a valid
   *  snapshot by that time. */
  #recordsIn(bytes: Buffer, id: SnapshotId, leader: BrokerId): MetadataRecord[] | null {
    try {
      return snapshotRecords(bytes, snapshotName(id))
    } catch (error) {
      if (!isFailure(error) || isFailure(error, 'ERR_WRONG_DIRECTORY')) throw error
      this.#o.logger.warn({ leader, ...id, err: error }, 'metadata-snapshot-unusable')
      return null
    }
  }

  #pause(failures: number): Promise<void> {
    const ms = backoffMs(failures, SHORTEST_BACKOFF_MS, LONGEST_BACKOFF_MS)
    return pause(this.#o.clock, ms)
  }
}

function truncated(log: QuorumLog): Input {
  return { kind: 'truncated', ...log.end, syncedEndOffset: log.log.syncedEndOffset }
}

interface Fetched extends Uncommitted {
  readonly baseOffset: Offset
}

/** Throws if there is a gap between the batches, or if a batch has a later epoch than the leader's. */
function checkOrder(batches: readonly Fetched[], logEndOffset: Offset, epoch: LeaderEpoch): void {
  let end = logEndOffset
  for (const { baseOffset, endOffset, leaderEpoch } of batches) {
    if (baseOffset !== end || leaderEpoch > epoch) {
      const found = `a fetched batch has offset ${baseOffset} and epoch ${leaderEpoch}`
      throw new MoldauError('ERR_OUT_OF_RANGE', `${found}; expected offset ${end} and an epoch up to ${epoch}`)
    }
    end = endOffset
  }
}

function sizeOf(batches: readonly Fetched[]): number {
  return batches.reduce((sum, batch) => sum + batch.sizeInBytes, 0)
}
