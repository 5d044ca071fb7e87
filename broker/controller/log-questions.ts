// Asks the replicas of partitions without a leader where their logs end. The question goes out in the response to a
// heartbeat, and the next heartbeat has the answer, because a controller-only node cannot log in to the brokers'
// listeners. Apache Kafka does not know these fields, and is asked with ListOffsets.
import type { AskedLogEnds, brokerHeartbeat, LogEnds } from '../../protocol/messages/broker-heartbeat.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, Uuid } from '../../protocol/types.ts'
import type { Rules } from '../../replication/controller/decision.ts'
import { type Answers, isAwaited, type LogEnd } from '../../replication/controller/elections/best-log.ts'
import { electionWaitMs, needsElection } from '../../replication/controller/elections/leaderless.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { Partition } from '../../replication/metadata/partition.ts'
import type { Clock, Timer } from '../runtime/clock.ts'

/** How often open questions are checked for their time limit. */
const REVIEW_MS = 250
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
  /** The wait was ended by its time limit. */
  hasExpired: boolean
}

interface Question extends Answered {
  readonly answers: Map<BrokerId, LogEnd & { readonly brokerEpoch: number }>
  readonly isRequested: boolean
  readonly askedMs: number
  /** The time limit, counted from `askedMs`. Each new answer resets it. */
  limitMs: number
  readonly done: (answered: Answered) => void
}

export interface LogQuestionsOptions {
  readonly clock: Clock
  /** The newest image. */
  readonly image: () => MetadataImage
  readonly rules: () => Rules
  /** A monotonic time without the stalls of this process, during which it could not read answers. */
  readonly awakeMs: () => number
  /** Asks a broker directly. Resolves with the answers that it has got, and never rejects. */
  readonly listEnds: (brokerId: BrokerId, asked: readonly PartitionId[]) => Promise<readonly (PartitionId & LogEnd)[]>
}

export class LogQuestions {
  readonly #o: LogQuestionsOptions
  readonly #open = new Set<Question>()
  readonly #listing = new Set<BrokerId>()
  #timer: Timer | null = null

  constructor(options: LogQuestionsOptions) {
    this.#o = options
  }

  /** Resolves when further waiting cannot change the choice, or has reached its limit. */
  ask(id: PartitionId, { leaderEpoch }: Partition, { isRequested }: Pick<Question, 'isRequested'>): Promise<Answered> {
    return new Promise(done => {
      const wait = { askedMs: this.#o.awakeMs(), limitMs: 0, hasExpired: false }
      const question = { ...id, ...wait, leaderEpoch, answers: new Map(), isRequested, done }
      if (!this.#isOpen(question, this.#o.rules())) return done(question)
      this.#open.add(question)
      this.#schedule()
    })
  }

  /** Takes the answers in a heartbeat, and returns the questions for its response. */
  heard({ brokerId, brokerEpoch, logEnds }: RequestOf<typeof brokerHeartbeat>): AskedLogEnds {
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

  /** Ends the questions that need no more answers. Called when nodes or partitions have changed. */
  review(): void {
    if (this.#open.size === 0) return
    const rules = this.#o.rules()
    for (const question of this.#open) {
      if (this.#isOpen(question, rules)) continue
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
    this.#note(
      brokerId,
      brokerEpoch,
      ends.map(end => ({ ...end, details: [] }))
    )
  }

  #note(brokerId: BrokerId, brokerEpoch: number, ends: LogEnds): void {
    if (ends.length === 0) return
    const byKey = new Map(ends.map(each => [keyOf(each), each]))
    for (const question of this.#open) {
      const end = byKey.get(keyOf(question))
      if (end === undefined) continue
      const [details] = end.details
      // The log may have changed since an earlier epoch.
      if (details !== undefined && details.leaderEpoch !== question.leaderEpoch) continue
      if (!question.answers.has(brokerId)) question.limitMs = 0
      question.answers.set(brokerId, { brokerEpoch, lastEpoch: end.lastEpoch, endOffset: end.endOffset, details })
    }
    this.review()
  }

  #isOpen(question: Question, rules: Rules): boolean {
    const { topicId, partitionId, leaderEpoch, answers, isRequested, askedMs } = question
    const image = this.#o.image()
    const topic = image.topicsById.get(topicId)
    if (topic?.partitions[partitionId]?.leaderEpoch !== leaderEpoch) return false
    const waitMs = electionWaitMs(image, { topic, partitionId, answers, isRequested }, rules)
    if (waitMs === 0) return false
    // A broker counts as starting only until it registers, but it can answer only after that.
    const keepsLimit = waitMs < question.limitMs && needsElection(image, topic, partitionId, rules)
    if (!keepsLimit) question.limitMs = waitMs
    question.hasExpired = this.#o.awakeMs() >= askedMs + question.limitMs
    return !question.hasExpired
  }

  #schedule(): void {
    if (this.#open.size === 0 || this.#timer !== null) return
    this.#timer = this.#o.clock.after(REVIEW_MS, () => {
      this.#timer = null
      // A review compares the logs of all open questions, which is too slow to repeat for thousands of partitions.
      const nowMs = this.#o.awakeMs()
      if ([...this.#open].some(({ askedMs, limitMs }) => nowMs >= askedMs + limitMs)) this.review()
      this.#schedule()
    })
  }
}
