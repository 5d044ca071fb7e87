// The leader's side of Fetch and FetchSnapshot for the metadata log (KafkaRaftClient.java). Checks the request, tells
// the replica where to truncate or which snapshot to fetch, returns committed and uncommitted records, and reports the
// replica's progress to the quorum. An empty response is delayed until there are records, the high watermark moves, or
// the leadership ends.

import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { fetch } from '../../protocol/messages/fetch.ts'
import type { fetchSnapshot } from '../../protocol/messages/fetch-snapshot.ts'
import type { RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, Uuid } from '../../protocol/types.ts'
import type { SnapshotId } from '../../replication/metadata/batches.ts'
import { highWatermarkForFetch, type Quorum } from '../../replication/quorum/state.ts'
import type { Clock } from '../runtime/clock.ts'
import type { QuorumAddresses } from './addresses.ts'
import type { Call } from './founding.ts'
import type { HistoryCheck } from './history-check.ts'
import type { QuorumRunner } from './runner.ts'
import type { QuorumLog } from './stored/quorum-log.ts'

/** The maximum delay of a response, even if the request allows more. */
const MAX_WAIT_MS = 500

/** The maximum size of a response, even if the request allows more (KafkaRaftClient.MAX_FETCH_SIZE_BYTES). */
const MAX_BYTES = 8 << 20

/** The leader and epoch that are stored on the disk. The state of `quorum` may already be newer. */
export interface QuorumView {
  readonly epoch: LeaderEpoch
  readonly leaderId: BrokerId
  readonly isLeader: boolean
}

export interface ServedQuorum {
  readonly quorum: Quorum
  readonly runner: QuorumRunner
  readonly log: QuorumLog
  readonly addresses: QuorumAddresses
  readonly history: HistoryCheck
  readonly clock: Clock
  readonly clusterId: () => Uuid | null
  readonly view: () => QuorumView
  /** Called when a voter's request contains this cluster's id. */
  readonly onOwn: (voter: BrokerId) => void
  readonly onCall: (call: Call) => void
}

type FetchRequest = RequestOf<typeof fetch>
type FetchResponse = ResponseDraft<typeof fetch>
type FetchPartition = FetchRequest['topics'][number]['partitions'][number]
type FetchedPartition = NonNullable<NonNullable<FetchResponse['responses']>[number]['partitions']>[number]
type SnapshotRequest = RequestOf<typeof fetchSnapshot>
type SnapshotResponse = ResponseDraft<typeof fetchSnapshot>

interface Looked {
  readonly partition: FetchedPartition
  /** True if the response contains nothing new for the replica. */
  readonly mayWait: boolean
}

export class QuorumServer {
  readonly #o: ServedQuorum
  readonly #parked = new Set<() => void>()

  constructor(o: ServedQuorum) {
    this.#o = o
  }

  /** Answers each waiting fetch for which there is something new to send. */
  wake(): void {
    for (const wake of [...this.#parked]) wake()
  }

  async fetch(request: FetchRequest, signal: AbortSignal): Promise<FetchResponse> {
    this.#o.onCall({ epoch: request.topics[0]?.partitions[0]?.currentLeaderEpoch ?? 0 })
    if (this.#isForeign(request.clusterId)) return { errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID }
    const errorCode = this.#o.history.appliesTo(request) ? await this.#o.history.refusalOf(request) : ErrorCode.NONE
    if (errorCode !== ErrorCode.NONE) return { errorCode }
    const [topic, ...otherTopics] = request.topics
    const [asked, ...others] = topic?.partitions ?? []
    const isOurs = topic?.topicId === METADATA_TOPIC_ID || topic?.topic === METADATA_TOPIC
    if (!topic || !asked || !isOurs || asked.partition !== 0 || otherTopics.length > 0 || others.length > 0) {
      return { errorCode: ErrorCode.INVALID_REQUEST }
    }
    const by = request.replicaState.replicaId >= 0 ? request.replicaState.replicaId : request.replicaId
    const answer = (partition: FetchedPartition): FetchResponse => ({
      responses: [{ topic: topic.topic, topicId: topic.topicId, partitions: [partition] }],
      nodeEndpoints: partition.errorCode === ErrorCode.NONE && by >= 0 ? [] : this.#nodeEndpoints()
    })
    if (request.readsCommittedMetadata) return answer(await this.#committedFrom(asked, request.maxWaitMs, signal))
    const { currentLeaderEpoch, fetchOffset, lastFetchedEpoch } = asked
    if (request.maxWaitMs < 0 || fetchOffset < 0 || lastFetchedEpoch < 0 || lastFetchedEpoch > currentLeaderEpoch) {
      return answer(this.#refusal(ErrorCode.INVALID_REQUEST))
    }
    const { clock } = this.#o
    const deadlineMs = clock.monotonicMs() + Math.min(request.maxWaitMs, MAX_WAIT_MS)
    this.#o.onOwn(by)
    this.#note(by, asked)
    for (;;) {
      const looked = await this.#look(asked, Math.min(request.maxBytes, asked.partitionMaxBytes, MAX_BYTES))
      const waitMs = deadlineMs - clock.monotonicMs()
      if (!looked.mayWait || waitMs <= 0 || signal.aborted) return answer(looked.partition)
      await this.#moved(asked, waitMs, signal)
    }
  }

  /** Any node may answer, because committed records are the same everywhere (read-ahead.ts). */
  async #committedFrom(asked: FetchPartition, maxWaitMs: number, signal: AbortSignal): Promise<FetchedPartition> {
    const { quorum, log } = this.#o
    const { fetchOffset, partitionMaxBytes } = asked
    const hasRecords = (): boolean => quorum.highWatermark > fetchOffset
    await this.#until(hasRecords, Math.max(0, Math.min(maxWaitMs, MAX_WAIT_MS)), signal)
    if (!hasRecords()) return this.#found()
    if (fetchOffset < log.log.logStartOffset) return this.#refusal(ErrorCode.OFFSET_OUT_OF_RANGE)
    try {
      const maxBytes = Math.max(1, Math.min(partitionMaxBytes, MAX_BYTES))
      const { records } = await log.log.read(fetchOffset, { maxBytes, upto: quorum.highWatermark, minOneMessage: true })
      return { ...this.#found(), records }
    } catch (error) {
      if (!isFailure(error)) throw error
      return this.#refusal(ErrorCode.UNKNOWN_SERVER_ERROR)
    }
  }

  async fetchSnapshot(request: SnapshotRequest): Promise<SnapshotResponse> {
    if (this.#isForeign(request.clusterId)) return { errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID }
    const [topic, ...otherTopics] = request.topics
    const [asked, ...others] = topic?.partitions ?? []
    if (!topic || !asked || otherTopics.length > 0 || others.length > 0) return { errorCode: ErrorCode.INVALID_REQUEST }
    const { log, runner } = this.#o
    const { currentLeaderEpoch, position, snapshotId, replicaDirectoryId: directoryId } = asked
    const answer = (partition: object): SnapshotResponse => ({
      topics: [
        {
          name: topic.name,
          partitions: [{ index: asked.partition, snapshotId, ...partition, currentLeader: this.#currentLeader() }]
        }
      ],
      nodeEndpoints: this.#nodeEndpoints()
    })
    if (topic.name !== METADATA_TOPIC || asked.partition !== 0) {
      return answer({ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION })
    }
    const refusal = this.#leaderRefusal(currentLeaderEpoch)
    if (refusal !== ErrorCode.NONE) return answer({ errorCode: refusal })
    const size = log.snapshots.sizeOf(snapshotId)
    if (size === null) return answer({ errorCode: ErrorCode.SNAPSHOT_NOT_FOUND })
    if (position < 0 || position >= size) return answer({ errorCode: ErrorCode.POSITION_OUT_OF_RANGE })
    // While a voter fetches a snapshot, it sends no other fetches. So each request for a part of the snapshot shows
    // that the voter is alive (LeaderState.updateCheckQuorumForFollowingVoter).
    runner.take({ kind: 'fetched', by: request.replicaId, directoryId, from: -1, highWatermark: -1 })
    try {
      // The snapshot may have been damaged since it was written. A damaged snapshot must not be sent.
      if (position === 0 && !(await log.snapshots.isSound(snapshotId))) {
        return answer({ errorCode: ErrorCode.SNAPSHOT_NOT_FOUND })
      }
      const wanted = Math.max(1, Math.min(request.maxBytes, size - position, MAX_BYTES))
      const unalignedRecords = await log.snapshots.read(snapshotId, position, wanted)
      return answer({ errorCode: ErrorCode.NONE, size, position, unalignedRecords })
    } catch (error) {
      // The snapshot was deleted between two reads, because there is a newer snapshot.
      if (!isFailure(error, 'ERR_STORAGE')) throw error
      return answer({ errorCode: ErrorCode.SNAPSHOT_NOT_FOUND })
    }
  }

  #isForeign(clusterId: string | null): boolean {
    const own = this.#o.clusterId()
    return own !== null && clusterId !== null && clusterId !== own
  }

  #leaderRefusal(epoch: LeaderEpoch): number {
    return leaderRefusal(this.#o.view(), epoch)
  }

  /**
   * The endpoints of the leader and of all static voters. With these endpoints, a node that has no list of static
   * voters can detect that its node id is already taken by a voter.
   */
  #nodeEndpoints() {
    const { addresses, quorum, view } = this.#o
    const { kraftVersion, voters } = quorum.voterSet
    const ids = kraftVersion === 0 ? voters.map(each => each.nodeId) : []
    return addresses.ofNodes([...new Set([view().leaderId, ...ids])])
  }

  #currentLeader() {
    const { epoch, leaderId } = this.#o.view()
    return { leaderId, leaderEpoch: epoch }
  }

  /** Reports the replica's progress to the quorum. The fetch offset counts for the high watermark only if the replica's
   *  log agrees with the leader's log up to this offset. */
  #note(by: BrokerId, asked: FetchPartition): void {
    const { currentLeaderEpoch, fetchOffset, lastFetchedEpoch, highWatermark, replicaDirectoryId: directoryId } = asked
    const { log, runner } = this.#o
    if (by < 0 || this.#leaderRefusal(currentLeaderEpoch) !== ErrorCode.NONE) return
    const isOurs = log.validate(fetchOffset, lastFetchedEpoch).kind === 'valid'
    // A replica that does not support KIP-1166 sends the largest possible number instead of its high watermark.
    const known = highWatermark <= log.log.logEndOffset ? highWatermark : -1
    runner.take({ kind: 'fetched', by, directoryId, from: isOurs ? fetchOffset : -1, highWatermark: known })
  }

  async #look(asked: FetchPartition, maxBytes: number): Promise<Looked> {
    const { log } = this.#o
    const { currentLeaderEpoch: epoch, fetchOffset, lastFetchedEpoch } = asked
    const refusal = this.#leaderRefusal(epoch)
    if (refusal !== ErrorCode.NONE) return told(this.#refusal(refusal))
    const verdict = log.validate(fetchOffset, lastFetchedEpoch)
    if (verdict.kind === 'diverging') return told({ ...this.#found(), divergingEpoch: verdict.end })
    if (verdict.kind === 'later') return told(this.#refusal(ErrorCode.UNKNOWN_SERVER_ERROR))
    if (verdict.kind === 'snapshot') return told({ ...this.#found(), snapshotId: verdict.id })
    const end = log.log.logEndOffset
    if (fetchOffset >= end) return { partition: this.#found(), mayWait: !this.#hasNews(asked) }
    try {
      const read = log.log.read(fetchOffset, { maxBytes, upto: end, minOneMessage: true })
      const { records } = read instanceof Promise ? await read : read
      const lost = this.#leaderRefusal(epoch)
      return told(lost === ErrorCode.NONE ? { ...this.#found(), records } : this.#refusal(lost))
    } catch (error) {
      if (!isFailure(error)) throw error
      const snapshotId = isFailure(error, 'ERR_LOG_CORRUPT') ? this.#snapshotInstead(asked) : null
      return told(snapshotId ? { ...this.#found(), snapshotId } : this.#refusal(ErrorCode.UNKNOWN_SERVER_ERROR))
    }
  }

  /** The metadata in memory has what damaged records said, so a snapshot takes the replica past them. It ends beyond the
   *  replica's log, which therefore loses nothing that it has acknowledged. */
  #snapshotInstead({ currentLeaderEpoch, fetchOffset }: FetchPartition): SnapshotId | null {
    const { log, quorum } = this.#o
    const isLeader = this.#leaderRefusal(currentLeaderEpoch) === ErrorCode.NONE
    const committed = Math.max(quorum.highWatermark, log.snapshots.latest?.endOffset ?? 0)
    return isLeader && fetchOffset < committed ? log.snapshots.covering(fetchOffset) : null
  }

  /**
   * Returns true if the replica does not know the leader's current high watermark. Always false for a replica that does
   * not support KIP-1166, because that replica does not send its high watermark.
   */
  #hasNews({ highWatermark }: FetchPartition): boolean {
    return highWatermark < highWatermarkForFetch(this.#o.quorum)
  }

  #found(): FetchedPartition {
    const highWatermark = highWatermarkForFetch(this.#o.quorum)
    const { logStartOffset } = this.#o.log.log
    const currentLeader = this.#currentLeader()
    return {
      partitionIndex: 0,
      errorCode: ErrorCode.NONE,
      highWatermark,
      lastStableOffset: highWatermark,
      logStartOffset,
      currentLeader,
      abortedTransactions: null,
      records: []
    }
  }

  #refusal(errorCode: number): FetchedPartition {
    return {
      partitionIndex: 0,
      errorCode,
      highWatermark: -1,
      currentLeader: this.#currentLeader(),
      abortedTransactions: null,
      records: []
    }
  }

  /** Resolves when there is something new for the replica, after the time limit, or when the connection has ended. */
  #moved(asked: FetchPartition, waitMs: number, signal: AbortSignal): Promise<void> {
    const hasMoved = (): boolean => {
      const hasRecords = this.#o.log.log.logEndOffset !== asked.fetchOffset
      const isFenced = this.#leaderRefusal(asked.currentLeaderEpoch) !== ErrorCode.NONE
      return hasRecords || isFenced || this.#hasNews(asked)
    }
    return this.#until(hasMoved, waitMs, signal)
  }

  #until(holds: () => boolean, waitMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#o
    return new Promise(resolve => {
      const done = (): void => {
        timer.cancel()
        this.#parked.delete(wake)
        signal.removeEventListener('abort', done)
        resolve()
      }
      const wake = (): void => {
        if (holds()) done()
      }
      const timer = clock.after(waitMs, done)
      this.#parked.add(wake)
      signal.addEventListener('abort', done, { once: true })
      if (signal.aborted) done()
      else wake()
    })
  }
}

/** The checks of KafkaRaftClient.validateLeaderOnlyRequest. */
export function leaderRefusal(known: QuorumView, epoch: LeaderEpoch): number {
  if (epoch < known.epoch) return ErrorCode.FENCED_LEADER_EPOCH
  if (epoch > known.epoch) return ErrorCode.UNKNOWN_LEADER_EPOCH
  return known.isLeader ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER
}

function told(partition: FetchedPartition): Looked {
  return { partition, mayWait: false }
}
