// Reads committed metadata from the other controllers while this node's own log does not advance, because its disk hangs
// or the leader is out of reach. A broker that has lost its leaderships must learn of it, to send its clients on. Nothing
// read here is stored, or counts for a commit or a vote.

import { METADATA_TOPIC_ID } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ignoreFailure } from '../../protocol/failure.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import type { BrokerId, LeaderEpoch, Offset, Uuid } from '../../protocol/types.ts'
import { metadataBatches } from '../../replication/metadata/batches.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { hasMark, KNOWS_HEALTH } from '../../replication/metadata/programs.ts'
import type { MetadataRecord } from '../../replication/metadata/records.ts'
import type { Address } from '../net/network.ts'
import type { PeerLink } from '../net/peers.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import { FETCH_VERSION } from './follower.ts'
import type { Participant } from './participant.ts'
import type { CommittedEnd } from './stored/committed-end.ts'

const TICK_MS = 250
/** The leader answers a fetch within half a second. */
const STUCK_MS = 1000
const MAX_WAIT_MS = 500
const RESPONSE_MS = 2000
const MAX_BYTES = 1 << 20
/** After a failure, and after an empty response that came at once. */
const PAUSE_MS = 1000

export interface ReadAheadOptions {
  readonly nodeId: BrokerId
  readonly committed: CommittedEnd
  readonly participant: Participant
  readonly cache: MetadataCache
  readonly clock: Clock
  /** Monotonic time without the pauses of this process. */
  readonly awakeMs: () => number
  readonly clusterId: () => Uuid | null
  /** Called with the records that follow the end of the cache. */
  readonly apply: (records: readonly MetadataRecord[], endOffset: Offset) => void
  readonly onLeader: () => void
  readonly onFailure: (error: unknown) => void
}

export class ReadAhead {
  /** The newest leader that another controller has named. */
  leader: { readonly leaderId: BrokerId; readonly leaderEpoch: LeaderEpoch } = { leaderId: -1, leaderEpoch: -1 }
  readonly #o: ReadAheadOptions
  readonly #links = new Map<BrokerId, PeerLink>()
  readonly #failedMs = new Map<BrokerId, number>()
  #timer: Timer | null = null
  #fetches = -1
  #advancedMs = 0
  #expectedMs = Number.NEGATIVE_INFINITY

  constructor(o: ReadAheadOptions) {
    this.#o = o
  }

  /** Called when this node has caught up with the leader. Until then it serves no clients. */
  start(): void {
    if (this.#timer === null) this.#tick()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
    for (const link of this.#links.values()) link.close()
  }

  /** Called repeatedly while the disk is late. The log would then stop at the next records. */
  expectDelay(): void {
    this.#expectedMs = this.#o.awakeMs()
  }

  get #isNeeded(): boolean {
    const { participant, awakeMs } = this.#o
    if (this.#timer === null || participant.quorum.role.kind === 'leader') return false
    return awakeMs() - this.#advancedMs > STUCK_MS || awakeMs() - this.#expectedMs < STUCK_MS
  }

  #tick(): void {
    const { clock, participant, awakeMs, cache, nodeId, onFailure } = this.#o
    const { fetches, quorum, voters, addresses } = participant
    this.#timer = clock.after(TICK_MS, () => this.#tick())
    if (fetches !== this.#fetches || quorum.role.kind === 'leader') this.#advancedMs = awakeMs()
    this.#fetches = fetches
    if (!this.#isNeeded) return
    for (const [id, controller] of cache.image.controllers) {
      const isAsked = id !== nodeId && hasMark(controller, KNOWS_HEALTH) && (voters.length === 0 || voters.includes(id))
      const address = addresses.of(id) ?? addresses.among(controller.endPoints)
      const isPaused = awakeMs() - (this.#failedMs.get(id) ?? Number.NEGATIVE_INFINITY) < PAUSE_MS
      if (isAsked && address !== null && !isPaused && !this.#links.has(id)) this.#readFrom(id, address).catch(onFailure)
    }
  }

  async #readFrom(id: BrokerId, address: Address): Promise<void> {
    const link = this.#o.participant.peers.newLink(address)
    this.#links.set(id, link)
    try {
      let isUseful = true
      while (isUseful && this.#isNeeded) isUseful = await this.#readOnce(link)
    } finally {
      this.#failedMs.set(id, this.#o.awakeMs())
      this.#links.delete(id)
      link.close()
    }
  }

  /** Returns false if the next request should wait. */
  async #readOnce(link: PeerLink): Promise<boolean> {
    const { cache, clock, participant, onLeader } = this.#o
    const partitions = [{ partition: 0, fetchOffset: cache.endOffset, partitionMaxBytes: MAX_BYTES }]
    const limits = { maxWaitMs: MAX_WAIT_MS, minBytes: 0, maxBytes: MAX_BYTES }
    const topics = [{ topicId: METADATA_TOPIC_ID, partitions }]
    const sender = { clusterId: this.#o.clusterId(), committedMetadata: this.#o.committed.announced }
    const request = { ...sender, readsCommittedMetadata: true, ...limits, topics }
    const sentMs = clock.monotonicMs()
    const response = await link.send(fetch, FETCH_VERSION, request, RESPONSE_MS).catch(ignoreFailure)
    const partition = response?.responses[0]?.partitions[0]
    if (!response || !partition || !this.#isNeeded) return false
    const { currentLeader, errorCode, records } = partition
    if (currentLeader.leaderId >= 0 && currentLeader.leaderEpoch > this.leader.leaderEpoch) {
      this.leader = currentLeader
      participant.addresses.reportedIn(response.nodeEndpoints, currentLeader)
      onLeader()
    }
    if (errorCode !== ErrorCode.NONE) return false
    if (!records?.length) return clock.monotonicMs() - sentMs >= MAX_WAIT_MS / 2
    return this.#apply(records)
  }

  #apply(bytes: Buffer): boolean {
    const { cache, apply } = this.#o
    const batches = decoded(bytes)?.filter(each => each.endOffset > cache.endOffset)
    if (batches === undefined) return false
    const hasGap = batches.some((each, at) => each.baseOffset !== (batches[at - 1]?.endOffset ?? cache.endOffset))
    const last = batches.at(-1)
    if (last !== undefined && !hasGap) {
      apply(
        batches.flatMap(each => each.records),
        last.endOffset
      )
    }
    return !hasGap
  }
}

/** Null if the bytes are damaged. They are copied, because records may refer to them. */
function decoded(bytes: Buffer) {
  try {
    return [...metadataBatches(Buffer.from(bytes))]
  } catch (error) {
    return ignoreFailure(error)
  }
}
