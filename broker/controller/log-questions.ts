// Asks the replicas of partitions without a leader where their logs end. The question goes out in the response to a
// heartbeat, and the next heartbeat has the answer, because a controller-only node cannot log in to the brokers'
// listeners. Apache Kafka and older releases do not know these fields, and are asked with ListOffsets.
import type { brokerHeartbeat } from '../../protocol/messages/broker-heartbeat.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, Uuid } from '../../protocol/types.ts'
import { type Answers, isAwaited, isWorthWaiting, type LogEnd } from '../../replication/controller/best-log.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { Partition } from '../../replication/metadata/partition.ts'
import type { Clock, Timer } from '../runtime/clock.ts'

/** An election waits this long for answers, and then goes on with those that it has. */
export const ANSWERS_MS = 5000
const PARTITIONS_PER_HEARTBEAT = 5000

export interface PartitionId {
  readonly topicId: Uuid
  readonly partitionId: number
}

export const keyOf = ({ topicId, partitionId }: PartitionId): string => `${topicId} ${partitionId}`

/** The answers about a partition, which hold as long as it stays in this leader epoch. */
export interface Answered extends PartitionId {
  readonly leaderEpoch: LeaderEpoch
  readonly answers: Answers
}

interface Question extends Answered {
  readonly answers: Map<BrokerId, LogEnd & { readonly brokerEpoch: number }>
  readonly isPatient: boolean
  readonly untilMs: number
  readonly done: (answered: Answered) => void
}

export interface LogQuestionsOptions {
  readonly clock: Clock
  /** The newest image. */
  readonly image: () => MetadataImage
  /** Asks a broker directly. Resolves with the answers that it has got, and never rejects. */
  readonly listEnds: (brokerId: BrokerId, asked: readonly PartitionId[]) => Promise<readonly (PartitionId & LogEnd)[]>
}

export class LogQuestions {
  readonly #o: LogQuestionsOptions
  /** In the order of their deadlines. */
  readonly #open = new Set<Question>()
  readonly #listing = new Set<BrokerId>()
  #timer: Timer | null = null

  constructor(options: LogQuestionsOptions) {
    this.#o = options
  }

  /** Resolves when further waiting cannot change the choice, and after ANSWERS_MS at the latest. */
  ask(id: PartitionId, { leaderEpoch }: Partition, isPatient: boolean): Promise<Answered> {
    return new Promise(done => {
      const untilMs = this.#o.clock.monotonicMs() + ANSWERS_MS
      const question = { ...id, leaderEpoch, answers: new Map(), isPatient, untilMs, done }
      if (!this.#isOpen(question)) return done(question)
      this.#open.add(question)
      this.#schedule()
    })
  }

  /** Takes the answers in a heartbeat, and returns the questions for its response. */
  heard({
    brokerId,
    brokerEpoch,
    logEnds
  }: RequestOf<typeof brokerHeartbeat>): ResponseOf<typeof brokerHeartbeat>['askedLogEnds'] {
    if (this.#open.size === 0) return []
    this.#note(brokerId, brokerEpoch, logEnds ?? [])
    const image = this.#o.image()
    const asked = new Map<string, PartitionId>()
    for (const { topicId, partitionId, answers } of this.#open) {
      const partition = image.partition(topicId, partitionId)
      if (!partition || !isAwaited(image, partition, answers, brokerId)) continue
      asked.set(keyOf({ topicId, partitionId }), { topicId, partitionId })
      if (asked.size === PARTITIONS_PER_HEARTBEAT) break
    }
    if (logEnds !== null) return [...asked.values()]
    if (asked.size > 0 && !this.#listing.has(brokerId)) void this.#list(brokerId, brokerEpoch, [...asked.values()])
    return []
  }

  /** Ends the questions that need no more answers. Called when brokers or partitions have changed. */
  review(): void {
    for (const question of this.#open) {
      if (this.#isOpen(question)) continue
      this.#open.delete(question)
      question.done(question)
    }
  }

  /** Called when this node is not the active controller any more. */
  end(): void {
    this.#timer?.cancel()
    this.#timer = null
    // No leader epoch is -1, so nobody acts on these answers if this node becomes the active controller again.
    for (const question of this.#open) question.done({ ...question, leaderEpoch: -1 })
    this.#open.clear()
  }

  async #list(brokerId: BrokerId, brokerEpoch: number, asked: readonly PartitionId[]): Promise<void> {
    this.#listing.add(brokerId)
    const ends = await this.#o.listEnds(brokerId, asked)
    this.#listing.delete(brokerId)
    this.#note(brokerId, brokerEpoch, ends)
  }

  #note(brokerId: BrokerId, brokerEpoch: number, ends: readonly (PartitionId & LogEnd)[]): void {
    if (ends.length === 0) return
    const byKey = new Map(ends.map(each => [keyOf(each), each]))
    for (const question of this.#open) {
      const end = byKey.get(keyOf(question))
      if (end) question.answers.set(brokerId, { brokerEpoch, lastEpoch: end.lastEpoch, endOffset: end.endOffset })
    }
    this.review()
  }

  #isOpen({ topicId, partitionId, leaderEpoch, answers, isPatient, untilMs }: Question): boolean {
    const image = this.#o.image()
    const partition = image.partition(topicId, partitionId)
    if (partition?.leaderEpoch !== leaderEpoch || this.#o.clock.monotonicMs() >= untilMs) return false
    return isWorthWaiting(image, partition, answers, isPatient)
  }

  #schedule(): void {
    const { clock } = this.#o
    const [first] = this.#open
    if (first === undefined || this.#timer !== null) return
    this.#timer = clock.after(Math.max(1, first.untilMs - clock.monotonicMs()), () => {
      this.#timer = null
      this.review()
      this.#schedule()
    })
  }
}
