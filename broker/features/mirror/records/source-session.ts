// A fetch session at the source (KIP-227). Requests and answers then name only the partitions that have changed.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import type { fetch } from '../../../../protocol/messages/fetch.ts'
import type { RequestDraft, ResponseOf } from '../../../../protocol/schema.ts'
import type { LeaderEpoch, Offset, Uuid } from '../../../../protocol/types.ts'
import type { FetchedPartition } from '../../../partitions/partition/following.ts'

const LARGEST_EPOCH = 2 ** 31 - 1

export interface Wanted {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly currentLeaderEpoch: LeaderEpoch
  readonly fetchOffset: Offset
  readonly partitionMaxBytes: number
}

type Fields = Pick<RequestDraft<typeof fetch>, 'sessionId' | 'sessionEpoch' | 'topics' | 'forgottenTopicsData'>

/** `topic` is the name or the id, whichever the version of the request has. */
export const keyOf = (topic: string, partition: number): string => `${topic} ${partition}`

export class SourceSession {
  readonly #isWanted: boolean
  #id = 0
  #epoch = 0
  #sent: ReadonlyMap<string, Wanted> = new Map()
  /** What it means if the source leaves a partition out: its last answer, without records. */
  readonly #unchanged = new Map<string, FetchedPartition>()

  /** Without `isWanted`, each request names all partitions, and the source keeps nothing. */
  constructor(isWanted: boolean) {
    this.#isWanted = isWanted
  }

  /** `wanted` is by `keyOf`. */
  fieldsFor(wanted: ReadonlyMap<string, Wanted>): Fields {
    const named = [...wanted].filter(([key, each]) => !isSame(each, this.#sent.get(key))).map(([, each]) => each)
    const gone = [...this.#sent].filter(([key]) => !wanted.has(key))
    for (const [key] of gone) this.#unchanged.delete(key)
    this.#sent = wanted
    return {
      sessionId: this.#id,
      sessionEpoch: this.#isWanted ? this.#epoch : -1,
      topics: byTopic(named, each => each),
      forgottenTopicsData: byTopic(
        gone.map(([, each]) => each),
        each => each.partition
      )
    }
  }

  /** Returns the answers by `keyOf`, with those that the source has left out. */
  answersIn({ sessionId, responses, throttleTimeMs }: ResponseOf<typeof fetch>): Map<string, FetchedPartition> {
    // Kafka's answer to a throttled fetch is empty whatever has changed.
    const answers = new Map(throttleTimeMs > 0 ? [] : this.#unchanged)
    for (const { topic, topicId, partitions } of responses) {
      for (const answer of partitions) {
        const key = keyOf(topic || topicId, answer.partitionIndex)
        answers.set(key, answer)
        if (answer.errorCode === ErrorCode.NONE) this.#unchanged.set(key, { ...answer, records: null })
        else this.#unchanged.delete(key)
      }
    }
    this.#id = sessionId
    this.#epoch = (this.#epoch % LARGEST_EPOCH) + 1
    if (sessionId === 0) this.restart()
    return answers
  }

  /** The next request names all partitions, and ends the old session by its id. */
  restart(errorCode: number = ErrorCode.NONE): void {
    if (errorCode === ErrorCode.FETCH_SESSION_ID_NOT_FOUND) this.#id = 0
    this.#epoch = 0
    this.#sent = new Map()
    this.#unchanged.clear()
  }
}

function isSame(wanted: Wanted, sent: Wanted | undefined): boolean {
  return wanted.fetchOffset === sent?.fetchOffset && wanted.currentLeaderEpoch === sent.currentLeaderEpoch
}

function byTopic<T>(all: readonly Wanted[], itemOf: (wanted: Wanted) => T) {
  return Array.from(
    groupedBy(all, each => each.topic),
    ([topic, some]) => ({ topic, topicId: some[0].topicId, partitions: some.map(itemOf) })
  )
}
