// An incremental fetch session with one broker (KIP-227). A request lists only the partitions whose offsets have changed.

import type { ByTopic } from '../by-topic.ts'
import { type ByKey, byTopic, type Place } from '../by-topic.ts'

export interface Wanted extends Place {
  readonly fetchOffset: number
  readonly partitionMaxBytes: number
  readonly currentLeaderEpoch?: number
}

interface SessionFields {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly topics: ByTopic<Wanted>[]
  readonly forgottenTopicsData: ByTopic<number>[]
}

const MAX_EPOCH = 2 ** 31 - 1

export class FetchSession {
  #id = 0
  #epoch = 0
  /** What the broker has stored. */
  #known: ByKey<Wanted> = new Map()

  fieldsFor(wanted: ByKey<Wanted>): SessionFields {
    const changed: Wanted[] = []
    const forgotten: Wanted[] = []
    for (const [key, each] of wanted) {
      const known = this.#known.get(key)
      if (
        known?.fetchOffset !== each.fetchOffset ||
        known.partitionMaxBytes !== each.partitionMaxBytes ||
        known.currentLeaderEpoch !== each.currentLeaderEpoch
      )
        changed.push(each)
    }
    for (const [key, each] of this.#known) if (!wanted.has(key)) forgotten.push(each)
    return {
      sessionId: this.#id,
      sessionEpoch: this.#epoch,
      topics: inOrder(changed),
      forgottenTopicsData: byTopic(forgotten).map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(each => each.partition)
      }))
    }
  }

  /** A broker that keeps no session responds with the id 0. */
  confirm(wanted: ByKey<Wanted>, sessionId: number): void {
    this.#id = sessionId
    this.#epoch = (this.#epoch % MAX_EPOCH) + 1
    this.#known = wanted
    if (sessionId === 0) this.reset()
  }

  /** The next request is a full one. It keeps the id, which makes the broker close that session. */
  reset(): void {
    this.#epoch = 0
    this.#known = new Map()
  }
}

/** A topic is listed again where necessary, because the order decides which partitions fit into the response (KIP-74). */
function inOrder(partitions: Wanted[]): ByTopic<Wanted>[] {
  const topics: ByTopic<Wanted>[] = []
  for (const each of partitions) {
    const last = topics.at(-1)
    if (last?.topic === each.topic) last.partitions.push(each)
    else topics.push({ topic: each.topic, partitions: [each] })
  }
  return topics
}
