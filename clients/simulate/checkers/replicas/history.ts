// What the clients have sent, and which responses they got. One `Send` is one batch of a producer for a partition. It
// may take several attempts. The outcome of an attempt is acked, refused (an error before the append), or unknown.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { Offset } from '../../../../protocol/types.ts'

export type Outcome = 'acked' | 'refused' | 'unknown'

export interface Send {
  readonly writer: string
  readonly partition: string
  readonly fingerprint: number
  readonly count: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly sequence: number
  readonly sentMs: number
  /** Number of attempts that may have appended the batch: those in flight, and those with an unknown outcome. */
  possible: number
  refused: number
  /** The base offset in the acknowledgement, or -1 if there is none yet. */
  ackedAt: Offset
  /** All base offsets at which the batch was committed. */
  readonly found: Offset[]
}

/** Error codes of Produce that are returned before anything is appended. Other codes, such as NOT_LEADER_OR_FOLLOWER,
 *  can come after the append. */
const BEFORE_APPEND = new Set<number>([
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INVALID_RECORD
])

export function outcomeOf(errorCode: number): Outcome {
  if (errorCode === ErrorCode.NONE) return 'acked'
  return BEFORE_APPEND.has(errorCode) ? 'refused' : 'unknown'
}

export class History {
  readonly sends: Send[] = []
  readonly #byFingerprint = new Map<number, Send>()
  /** The name of the producer that got each producer id. */
  readonly producerIds = new Map<number, string>()
  ackedRecords = 0
  /** Number of attempts by outcome. */
  readonly attempts: Record<Outcome, number> = { acked: 0, refused: 0, unknown: 0 }
  lastAckMs = Number.NEGATIVE_INFINITY
  /** For each partition, the time of the newest acknowledgement. */
  readonly lastAckMsOf = new Map<string, number>()
  /** The unacknowledged batches of idempotent producers. Each batch is sent again until it is acknowledged. */
  readonly #waiting = new Set<Send>()

  begin(send: Omit<Send, 'possible' | 'refused' | 'ackedAt' | 'found'>): Send {
    const begun: Send = { ...send, possible: 0, refused: 0, ackedAt: -1, found: [] }
    this.sends.push(begun)
    if (send.producerId >= 0) this.#waiting.add(begun)
    this.#byFingerprint.set(send.fingerprint, begun)
    return begun
  }

  sendOf(fingerprint: number): Send | undefined {
    return this.#byFingerprint.get(fingerprint)
  }

  /** For each partition, the time at which the oldest unacknowledged batch was sent. */
  waitingSinceMs(): Map<string, number> {
    const since = new Map<string, number>()
    for (const { partition, sentMs } of this.#waiting) {
      since.set(partition, Math.min(sentMs, since.get(partition) ?? sentMs))
    }
    return since
  }

  attempt(send: Send): void {
    send.possible++
  }

  /** Stores the outcome of an attempt. */
  end(send: Send, outcome: Outcome, offset: Offset, nowMs: number): void {
    this.attempts[outcome]++
    if (outcome === 'refused') {
      send.possible--
      send.refused++
    }
    if (outcome !== 'acked') return
    if (send.ackedAt < 0) this.ackedRecords += send.count
    send.ackedAt = offset
    this.#waiting.delete(send)
    this.lastAckMs = nowMs
    this.lastAckMsOf.set(send.partition, nowMs)
  }
}
