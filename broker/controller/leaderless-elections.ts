// Runs the elections of partitions without a leader: asks the replicas first (log-questions.ts), so that the best log is
// elected. Also counts and logs every unclean election, whichever decision has made it.
import type { Decision, Rules } from '../../replication/controller/decision.ts'
import { decideLeaderless, needsElection } from '../../replication/controller/elections/leaderless.ts'
import {
  type AnswersOf,
  decideElectLeaders,
  type ElectionRequest,
  leaderlessIn
} from '../../replication/controller/elections/leaders.ts'
import type { MetadataDelta } from '../../replication/metadata/delta.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { isUncleanElection, NO_LEADER } from '../../replication/metadata/partition.ts'
import type { MetadataRecord } from '../../replication/metadata/records.ts'
import type { Logger } from '../runtime/logger.ts'
import { type Answered, keyOf, LogQuestions, type LogQuestionsOptions } from './log-questions.ts'

/** The outage of a broker can cause thousands of elections at once. */
const LOGGED_MAX = 100

type Decide = <T>(decide: (image: MetadataImage, rules: Rules) => Decision<T>) => Promise<T>

export interface LeaderlessElectionsOptions extends LogQuestionsOptions {
  readonly logger: Logger
  readonly decide: Decide
  readonly onFailure: (error: unknown) => void
}

export class LeaderlessElections {
  /** The unclean elections of this process. */
  uncleanCount = 0
  readonly questions: LogQuestions
  readonly #o: LeaderlessElectionsOptions
  /** The partitions whose automatic election waits for answers. */
  readonly #waiting = new Set<string>()
  #answered: Answered[] = []
  #isActive = false

  constructor(options: LeaderlessElectionsOptions) {
    this.#o = options
    this.questions = new LogQuestions(options)
  }

  /** The previous controller may have been waiting for answers. */
  begin(): void {
    this.#isActive = true
    this.electWherePossible()
  }

  end(): void {
    this.#isActive = false
    this.questions.end()
  }

  /** Called with each committed change of the metadata. */
  changed(image: MetadataImage, { brokers, controllers, partitions }: MetadataDelta): void {
    if (!this.#isActive) return
    const hasLostLeader = [...partitions].some(([topicId, ids]) =>
      [...ids].some(id => image.partition(topicId, id)?.leader === NO_LEADER)
    )
    if (brokers.size > 0 || controllers.size > 0 || partitions.size > 0) this.questions.review()
    if (brokers.size > 0 || hasLostLeader) this.electWherePossible()
  }

  /** Begins an election for each partition that can get a leader without an operator. */
  electWherePossible(): void {
    if (!this.#isActive) return
    const image = this.#o.image()
    const rules = this.#o.rules()
    for (const topic of image.topicsById.values()) {
      const { topicId, partitions } = topic
      for (const [partitionId, partition] of partitions.entries()) {
        if (!needsElection(image, topic, partitionId, rules)) continue
        const id = { topicId, partitionId }
        if (this.#waiting.has(keyOf(id))) continue
        this.#waiting.add(keyOf(id))
        void this.questions.ask(id, partition, { isRequested: false }).then(answered => this.#electSoon(answered))
      }
    }
  }

  /** Returns the decision for an ElectLeaders request, once the replicas of its partitions have answered. */
  async decisionFor(request: ElectionRequest) {
    const asking = leaderlessIn(this.#o.image(), request).map(([id, partition]) =>
      this.questions.ask(id, partition, { isRequested: true })
    )
    const answered = await Promise.all(asking)
    return (image: MetadataImage, rules: Rules) => decideElectLeaders(image, request, rules, answersIn(answered))
  }

  /** Takes the records of a decision before they are applied. Returns what to call when they are committed. */
  watch(image: MetadataImage, records: readonly MetadataRecord[]): () => void {
    const elections = records.flatMap((each, index) => {
      if (each.type !== 'PartitionChangeRecord') return []
      const { topicId, partitionId, leader } = each.record
      const before = image.partition(topicId, partitionId)
      if (!before || !isUncleanElection(before, each.record)) return []
      const topic = image.topicsById.get(topicId)?.name
      // The record before an election may skip epochs (replication/controller/elections/leaderless.ts).
      const previous = records[index - 1]
      const { leaderEpoch } = previous?.type === 'PartitionRecord' ? previous.record : before
      return { topic, partition: partitionId, leader, leaderEpoch: leaderEpoch + 1, replicas: before.replicas }
    })
    return () => {
      const { logger } = this.#o
      this.uncleanCount += elections.length
      for (const each of elections.slice(0, LOGGED_MAX)) logger.warn(each, 'unclean-election')
      if (elections.length > LOGGED_MAX) logger.warn({ more: elections.length - LOGGED_MAX }, 'unclean-election')
    }
  }

  /** The partitions whose answers arrive together share one decision. */
  #electSoon(answered: Answered): void {
    if (this.#answered.push(answered) > 1) return
    this.#o.clock.endOfTurn(() => {
      const all = this.#answered
      this.#answered = []
      for (const each of all) this.#waiting.delete(keyOf(each))
      if (!this.#isActive) return
      // A partition may still have no leader: it has had one in between, or no replica could lead. The next answers
      // may differ. An election that has needed none is repeated only after a change, because it would end at once.
      const image = this.#o.image()
      const isToRepeat = all.some(answered => answered.hasExpired || !isCurrent(image, answered))
      this.#o.decide((newest, rules) => decideAll(newest, all, rules)).catch(this.#o.onFailure)
      if (isToRepeat) this.electWherePossible()
    })
  }
}

function isCurrent(image: MetadataImage, { topicId, partitionId, leaderEpoch }: Answered): boolean {
  return image.partition(topicId, partitionId)?.leaderEpoch === leaderEpoch
}

function decideAll(image: MetadataImage, all: readonly Answered[], rules: Rules): Decision<null> {
  const records = all
    .filter(answered => isCurrent(image, answered))
    .flatMap(({ topicId, partitionId, answers }) => {
      const topic = image.topicsById.get(topicId)!
      return decideLeaderless(image, { topic, partitionId, answers, isRequested: false }, rules)
    })
  return { records, response: null }
}

function answersIn(all: readonly Answered[]): AnswersOf {
  const byKey = new Map(all.map(answered => [keyOf(answered), answered]))
  return ({ topicId, partitions }, partitionId) => {
    const found = byKey.get(keyOf({ topicId, partitionId }))
    return found !== undefined && found.leaderEpoch === partitions[partitionId]?.leaderEpoch ? found.answers : null
  }
}
