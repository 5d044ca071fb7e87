// Ends the waiting fetches of members that a seek (seek.ts) has removed and that have not joined again. A kafkajs
// client sends heartbeats only between fetches. With its default settings, an idle client would learn of its removal
// after up to 5 seconds. An early, empty fetch response makes the client send its heartbeat sooner.
//
// Each broker with a replica of the group's partition of __consumer_offsets ends the fetches that it has received,
// because the members may fetch from any broker. Other consumers of the same partitions also get one early empty
// response.
import type { CoordinatorClock } from '../../coordination/ports.ts'
import { type GroupMetadata, isSeekGeneration } from '../state/records.ts'
import type { GroupsState } from '../state/state.ts'

/**
 * The delay between a seek and the end of the fetches. The delay is slightly more than the default heartbeat interval
 * of kafkajs and other clients (3 seconds), because kafkajs sends no heartbeat before that interval has passed. kafkajs
 * measures the interval from the previous heartbeat response, which may arrive shortly after the seek.
 */
const AFTER_MS = 3_250

export interface AfterSeekParts {
  readonly clock: CoordinatorClock
  /** Answers all consumer fetches that are waiting on this partition. */
  endFetches(topic: string, partition: number): void
}

export class AfterSeek {
  readonly #state: GroupsState
  readonly #parts: AfterSeekParts
  readonly #timers = new Set<{ cancel(): void }>()

  constructor(state: GroupsState, parts: AfterSeekParts) {
    this.#state = state
    this.#parts = parts
    state.onGeneration = (groupId, value) => {
      if (isSeekGeneration(value)) this.#schedule(groupId, value)
    }
  }

  close(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
  }

  #schedule(groupId: string, value: GroupMetadata): void {
    const timer = this.#parts.clock.after(AFTER_MS, () => {
      this.#timers.delete(timer)
      // If a newer generation is stored, the members have joined again, and no fetch needs to be ended.
      if (this.#state.metadata.get(groupId) !== value) return
      for (const { topic, partition } of this.#state.offsetsOf(groupId)) this.#parts.endFetches(topic, partition)
    })
    this.#timers.add(timer)
  }
}
