// Share sessions (KIP-932): the partitions that a member fetches from this broker, and the order of the member's
// requests. A session ends when the connection that opened it is closed.
import { ErrorCode } from '../../../protocol/errors.ts'
import { type MemoryLimit, NEEDS_MORE_MEMORY } from '../../../protocol/memory-limit.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { type Outcome, refused } from '../../../replication/controller/decision.ts'
import type { Waiting } from '../../runtime/waiters.ts'
import { Pipeline } from './pipeline.ts'
import type { PartitionId, SharePartition } from './share-partition.ts'

export const OPENING_EPOCH = 0
export const CLOSING_EPOCH = -1
const EPOCH_MAX = 2 ** 31 - 1
const SESSION_BYTES = 800
const TARGET_BYTES = 250

export interface Member {
  readonly groupId: string
  readonly memberId: string
}

/** A partition of a session. */
export interface Target extends PartitionId {
  readonly key: string
  /** The share partition for which `verification` was started. */
  share: SharePartition | null
  /** The result of comparing the share partition with its stored state; null while the comparison is in progress. */
  verification: Outcome | null
  /** The error code in the previous response. */
  reportedError: number
}

export interface Session extends Member {
  /** The partitions of the session. The partition that has delivered records most recently comes last. */
  readonly targets: Map<string, Target>
  readonly signal: AbortSignal
  nextEpoch: number
  isOpen: boolean
  /** The memory that is counted for this session. */
  bytes: number
  /** The monotonic time at which the latest fetch has ended. */
  fetchedMs: number
  /** The fetch that is in progress. */
  fetch: Waiting | null
  readonly pipeline: Pipeline
}

export function partitionKey(topicId: Uuid, partitionIndex: number): string {
  return `${topicId}${partitionIndex}`
}

function memberKey({ groupId, memberId }: Member): string {
  return `${memberId.length} ${memberId}${groupId}`
}

export class ShareSessions {
  /** The number of sessions that were refused because of the limit. */
  refused = 0
  readonly #sessions = new Map<string, Session>()
  readonly #byConnection = new WeakMap<AbortSignal, Set<Session>>()
  readonly #limit: () => number
  readonly #memory: MemoryLimit
  readonly #onClose: (member: Member) => void

  constructor(limit: () => number, memory: MemoryLimit, onClose: (member: Member) => void) {
    this.#memory = memory
    this.#limit = limit
    this.#onClose = onClose
  }

  get size(): number {
    return this.#sessions.size
  }

  /** Replaces an earlier session of the member. The member keeps its locks. */
  open(member: Member, signal: AbortSignal): Session | Outcome {
    if (signal.aborted) return refused(ErrorCode.SHARE_SESSION_NOT_FOUND)
    const earlier = this.#sessions.get(memberKey(member))
    if (earlier !== undefined) this.#remove(earlier)
    else if (this.#sessions.size >= this.#limit()) {
      this.refused++
      return refused(ErrorCode.SHARE_SESSION_LIMIT_REACHED)
    }
    const session: Session = {
      ...member,
      targets: new Map(),
      signal,
      nextEpoch: 1,
      isOpen: true,
      bytes: 0,
      fetchedMs: 0,
      fetch: null,
      pipeline: new Pipeline()
    }
    this.#sessions.set(memberKey(member), session)
    this.#sessionsOf(signal).add(session)
    return session
  }

  /**
   * Finds the session for a subsequent request. If a fetch of this session is still waiting, that fetch is answered
   * now, because it would otherwise delay the response to the new request.
   */
  resume(member: Member, epoch: number): Session | Outcome {
    if (epoch === OPENING_EPOCH) return refused(ErrorCode.INVALID_SHARE_SESSION_EPOCH)
    const session = this.#sessions.get(memberKey(member))
    if (session === undefined) return refused(ErrorCode.SHARE_SESSION_NOT_FOUND)
    if (epoch !== CLOSING_EPOCH && epoch !== session.nextEpoch) return refused(ErrorCode.INVALID_SHARE_SESSION_EPOCH)
    session.nextEpoch = (session.nextEpoch % EPOCH_MAX) + 1
    session.fetch?.endWait()
    return session
  }

  /** Called after the partitions of a session may have changed. If there is no memory for them, closes the session and
   *  returns the error. */
  resize(session: Session): Outcome | null {
    const { groupId, memberId, targets } = session
    const growth = SESSION_BYTES + 4 * (groupId.length + memberId.length) + TARGET_BYTES * targets.size - session.bytes
    if (!this.#memory.fits(growth)) {
      this.refused++
      this.close(session)
      const reason = `share sessions have too many partitions: use fewer consumers, ${NEEDS_MORE_MEMORY}`
      return refused(ErrorCode.SHARE_SESSION_LIMIT_REACHED, this.#memory.reached(reason))
    }
    session.bytes += growth
    this.#memory.usedBytes += growth
    return null
  }

  close(session: Session): void {
    this.#remove(session)
    this.#onClose(session)
  }

  closeAll(): void {
    for (const session of this.#sessions.values()) this.close(session)
  }

  #remove(session: Session): void {
    session.isOpen = false
    this.#memory.usedBytes -= session.bytes
    session.bytes = 0
    session.fetch?.endWait()
    this.#sessions.delete(memberKey(session))
    this.#sessionsOf(session.signal).delete(session)
  }

  #sessionsOf(signal: AbortSignal): Set<Session> {
    const known = this.#byConnection.get(signal)
    if (known !== undefined) return known
    const sessions = new Set<Session>()
    this.#byConnection.set(signal, sessions)
    signal.addEventListener('abort', () => {
      for (const session of sessions) this.close(session)
    })
    return sessions
  }
}
