// Waits until the other nodes know that an offset is committed. Otherwise a client that has created a topic could reach
// a broker that does not know the topic yet. Only nodes that have fetched recently are waited for, so a silent node
// does not delay responses.
import type { Offset } from '../../protocol/types.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import type { Clock, Timer } from '../runtime/clock.ts'

const LATELY_MS = 1000
const LOOK_AGAIN_MS = 100

interface Waiter {
  readonly endOffset: Offset
  readonly deadlineMs: number
  readonly resolve: () => void
}

export class KnownOffsets {
  readonly #quorum: Quorum
  readonly #clock: Clock
  #waiters: Waiter[] = []
  #timer: Timer | null = null

  constructor(quorum: Quorum, clock: Clock) {
    this.#quorum = quorum
    this.#clock = clock
  }

  when(endOffset: Offset, limitMs: number): Promise<void> {
    if (this.#isKnown(endOffset)) return Promise.resolve()
    return new Promise(resolve => {
      this.#waiters.push({ endOffset, deadlineMs: this.#clock.monotonicMs() + limitMs, resolve })
      this.#arm()
    })
  }

  /** Resolves the promises of `when` if the other nodes know that the offset is committed, or if the deadline has
   *  passed. Called when a node has fetched, or when this node is no longer the leader. */
  look(): void {
    if (this.#waiters.length === 0) return
    const nowMs = this.#clock.monotonicMs()
    this.#waiters = this.#waiters.filter(({ endOffset, deadlineMs, resolve }) => {
      const isOver = nowMs >= deadlineMs || this.#isKnown(endOffset)
      if (isOver) resolve()
      return !isOver
    })
    if (this.#waiters.length > 0) return
    this.#timer?.cancel()
    this.#timer = null
  }

  #arm(): void {
    this.#timer ??= this.#clock.after(LOOK_AGAIN_MS, () => {
      this.#timer = null
      this.look()
      if (this.#waiters.length > 0) this.#arm()
    })
  }

  #isKnown(endOffset: Offset): boolean {
    const { role } = this.#quorum
    if (role.kind !== 'leader') return true
    const sinceMs = this.#clock.monotonicMs() - LATELY_MS
    for (const { lastFetchMs, highWatermark, logEndOffset } of [
      ...role.replicas.values(),
      ...role.observers.values()
    ]) {
      // A node that does not support KIP-1166 does not send its high watermark. Its log end offset is used instead.
      const known = highWatermark < 0 ? logEndOffset : highWatermark
      if (lastFetchMs >= sinceMs && lastFetchMs >= 0 && known < endOffset) return false
    }
    return true
  }
}
