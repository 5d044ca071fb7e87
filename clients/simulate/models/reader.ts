// A consumer without a group. It reads a partition from the beginning, and compares every batch with the committed
// batches. At the end of the log, it sometimes reads old records again. This class also reads all records back at the
// end of a run.

import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { checkFetched } from '../checkers/answers.ts'
import type { Ledger } from '../checkers/replicas/ledger.ts'
import type { Courier } from '../world/courier.ts'
import { Violation } from '../world/violation.ts'
import { Stoppable } from './stoppable.ts'

const FETCH_VERSION = 12
const MAX_WAIT_MS = 2000
const RESPONSE_TIMEOUT_MS = 4000
/** When a fetch has reached the end of the log, the next fetch begins at an earlier offset with a probability of 1 /
 *  FETCHES_AT_THE_END. */
const FETCHES_AT_THE_END = 4

/** The state of a consumer that reads from a replica in its own rack (KIP-392). */
export interface Nearest {
  readonly rackId: string
  /** The replica that the leader has named, or null. */
  replicaId: number | null
  readonly counts: { followerReads: number }
}

/** Sends one fetch to the leader, or to the nearest replica. Returns the next offset, or null after a failure. */
export async function fetchOnce(
  courier: Courier,
  name: string,
  ledger: Ledger,
  at: { readonly topic: string; readonly partition: number; readonly from: Offset; readonly maxBytes: number },
  nearest?: Nearest
): Promise<Offset | null> {
  const leader = courier.leaderOf(at.topic, at.partition)
  if (leader === null) return null
  const { partition, from: fetchOffset, maxBytes: partitionMaxBytes } = at
  const partitions = [{ partition, currentLeaderEpoch: leader.leaderEpoch, fetchOffset, partitionMaxBytes }]
  const request = {
    maxWaitMs: MAX_WAIT_MS,
    minBytes: 1,
    maxBytes: at.maxBytes,
    isolationLevel: at.partition % 2,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic: at.topic, partitions }],
    forgottenTopicsData: [],
    rackId: nearest?.rackId ?? ''
  }
  const nodeId = nearest?.replicaId ?? leader.nodeId
  const answer = await courier.ask(nodeId, fetch, FETCH_VERSION, request, RESPONSE_TIMEOUT_MS)
  const found = answer.response?.responses[0]?.partitions[0]
  if (found === undefined || found.errorCode !== ErrorCode.NONE) {
    // OFFSET_OUT_OF_RANGE is a violation only if it comes from a leader whose epoch is not older than the epoch of the
    // last record that was read. A stale leader or a follower may lack the newer records.
    const isOfItsTime = (ledger.at(fetchOffset - 1)?.epoch ?? -1) <= leader.leaderEpoch
    if (found?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE && isOfItsTime && nodeId === leader.nodeId) {
      throw new Violation(
        'reads-committed',
        `${name}: ${ledger.name} has no offset ${fetchOffset} according to its leader`
      )
    }
    courier.forgetLeader(at.topic, at.partition)
    if (nearest) nearest.replicaId = null
    return null
  }
  const next = checkFetched(ledger, name, fetchOffset, found.records ?? NOTHING, found.highWatermark)
  if (nearest && found.preferredReadReplica >= 0) nearest.replicaId = found.preferredReadReplica
  if (nearest && nodeId !== leader.nodeId && next > fetchOffset) nearest.counts.followerReads++
  return next
}

const NOTHING = Buffer.alloc(0)

export interface ReaderOptions {
  readonly name: string
  readonly courier: Courier
  readonly topic: string
  readonly ledger: Ledger
  readonly partition: number
  readonly nearest?: Nearest | undefined
}

export class Reader extends Stoppable {
  position: Offset = 0
  /** The time since which all fetches have failed. Null if the last fetch was successful. */
  failingSinceMs: number | null = null
  /** An offset from which old records are read again, before the reader continues at `position`. New records come from
   *  memory, so this tests reading from the disk. */
  #earlier: Offset | null = null
  readonly #o: ReaderOptions

  constructor(options: ReaderOptions) {
    super()
    this.#o = options
  }

  /** Reads until `stop` is called, or until the reader has reached `upto`. */
  async run(upto = Number.POSITIVE_INFINITY): Promise<void> {
    const { courier, name, ledger, topic, partition, nearest } = this.#o
    const { clock, random } = courier.room
    while (!this.isStopping && this.position < upto) {
      const maxBytes = 200 + random.below(20_000)
      const beganMs = clock.monotonicMs()
      const from = this.#earlier ?? this.position
      const next = await fetchOnce(courier, name, ledger, { topic, partition, from, maxBytes }, nearest)
      if (next !== null) {
        this.failingSinceMs = null
        if (this.#earlier === null) this.position = next
        const isAtEnd = this.#earlier === null && next > 0 && next >= ledger.end
        this.#earlier = isAtEnd && random.below(FETCHES_AT_THE_END) === 0 ? random.below(next) : null
      } else {
        this.failingSinceMs ??= beganMs
        await pause(clock, 50 + random.below(400))
        await courier.refresh()
      }
    }
    courier.close()
  }
}
