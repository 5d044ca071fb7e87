// An incremental fetch session with one broker (KIP-227). A request lists only the partitions whose offsets have changed.

import type { TopicPartition } from '../../../protocol/types.ts'
import { type Uuid, ZERO_UUID } from '../../../protocol/types.ts'
import type { ByTopic } from '../by-topic.ts'
import { type ByKey, byTopic } from '../by-topic.ts'

export interface Wanted extends TopicPartition {
  readonly topicId?: string | undefined
  readonly fetchOffset: number
  readonly partitionMaxBytes: number
  readonly currentLeaderEpoch?: number
}

type WithId<T> = ByTopic<T> & { readonly topicId: Uuid }

interface SessionFields {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly topics: WithId<Wanted>[]
  readonly forgottenTopicsData: WithId<number>[]
}

const MAX_EPOCH = 2 ** 31 - 1

export class FetchSession {
  #id = 0
  #epoch = 0
  /** What the broker has stored. */
  #known: ByKey<Wanted> = new Map()

  fieldsFor(wanted: ByKey<Wanted>): SessionFields {
    if (this.#isOutdatedBy(wanted)) this.reset()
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
        topicId: idOf(partitions[0]!),
        partitions: partitions.map(each => each.partition)
      }))
    }
  }

  /** A session cannot change between names and ids, or to another topic of the same name. */
  #isOutdatedBy(wanted: ByKey<Wanted>): boolean {
    for (const [key, { topicId }] of this.#known)
      if (wanted.has(key) && wanted.get(key)!.topicId !== topicId) return true
    return this.#known.size > 0 && hasIds(wanted) !== hasIds(this.#known)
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

export function hasIds(wanted: ByKey<Wanted>): boolean {
  for (const each of wanted.values()) if (each.topicId === undefined) return false
  return wanted.size > 0
}

const idOf = ({ topicId }: Wanted): Uuid => (topicId as Uuid | undefined) ?? ZERO_UUID

/** A topic is listed again where necessary, because the order decides which partitions fit into the response (KIP-74). */
function inOrder(partitions: Wanted[]): WithId<Wanted>[] {
  const topics: WithId<Wanted>[] = []
  for (const each of partitions) {
    const last = topics.at(-1)
    if (last?.topic === each.topic && last.topicId === idOf(each)) last.partitions.push(each)
    else topics.push({ topic: each.topic, topicId: idOf(each), partitions: [each] })
  }
  return topics
}
