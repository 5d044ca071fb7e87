// Watches a group's offsets at its coordinator. They move back only where the application has asked for that.
import { INITIAL_COMMIT } from '../../../../protocol/constants.ts'
import type { Site } from '../site.ts'
import { keyOf, type Place } from './ledger.ts'

export class CommittedOffsets {
  readonly #site: Site
  readonly #groupId: string
  readonly #topics: readonly string[]
  /** By partition. */
  readonly #seen = new Map<string, number>()
  readonly #lowestAsked = new Map<string, number>()

  constructor(site: Site, groupId: string, topics: readonly string[]) {
    this.#site = site
    this.#groupId = groupId
    this.#topics = topics
  }

  offsetOf(place: Place): number | undefined {
    return this.#storedAt(place)?.offset
  }

  #storedAt({ topic, partition }: Place) {
    return this.#site.coordinatorOf(this.#groupId)?.offsetOf(this.#groupId, topic, partition)
  }

  mayRewind(place: Place, offset: number): void {
    this.#lowestAsked.set(keyOf(place), Math.min(offset, this.#lowestAsked.get(keyOf(place)) ?? offset))
  }

  mayRewindAll(topic: string): void {
    for (const place of this.#site.placesOf(topic)) this.mayRewind(place, 0)
  }

  forget(topic: string): void {
    for (const key of this.#seen.keys()) if (key.startsWith(`${topic}-`)) this.#seen.delete(key)
  }

  check(): void {
    const site = this.#site
    // The newest offset of a coordinator may not survive it.
    if (site.outage !== null) this.#seen.clear()
    if (!site.isCalmSince(site.nowMs)) return
    for (const place of this.#topics.flatMap(topic => site.placesOf(topic))) {
      const key = keyOf(place)
      const offset = this.offsetOf(place) ?? -1
      const before = this.#seen.get(key) ?? -1
      if (offset >= 0 && offset < before && offset < (this.#lowestAsked.get(key) ?? before))
        site.fail('owner-commits', `the offset of ${this.#groupId} in ${key} has moved from ${before} to ${offset}`)
      // Between two checks, a member can withdraw its initial offset, and the next owner store an earlier one.
      this.#seen.set(key, this.#storedAt(place)?.metadata === INITIAL_COMMIT ? -1 : offset)
    }
  }
}
