// Runs unclean elections: asks the replicas first (log-questions.ts), so that the best log is elected. Also counts and
// logs every election that may have lost records, whichever decision has made it.
import { ResourceType } from '../../protocol/constants.ts'
import { bestFirst } from '../../replication/controller/best-log.ts'
import { type Decision, isActive, type Rules } from '../../replication/controller/decision.ts'
import {
  type Candidates,
  decideElectLeaders,
  decideUncleanElections,
  type ElectionRequest,
  leaderlessIn
} from '../../replication/controller/leaders.ts'
import type { MetadataDelta } from '../../replication/metadata/delta.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { isUncleanElection, NO_LEADER } from '../../replication/metadata/partition.ts'
import type { MetadataRecord } from '../../replication/metadata/records.ts'
import type { Logger } from '../runtime/logger.ts'
import { type Answered, keyOf, LogQuestions, type LogQuestionsOptions } from './log-questions.ts'

/** The outage of a broker can cause thousands of elections at once. */
const LOGGED_MAX = 100

type Decide = <T>(decide: (image: MetadataImage, rules: Rules) => Decision<T>) => Promise<T>

export interface UncleanElectionsOptions extends LogQuestionsOptions {
  readonly logger: Logger
  readonly rules: () => Rules
  readonly decide: Decide
  readonly onFailure: (error: unknown) => void
}

export class UncleanElections {
  /** The unclean elections of this process. */
  count = 0
  readonly questions: LogQuestions
  readonly #o: UncleanElectionsOptions
  /** The partitions whose automatic election waits for answers. */
  readonly #waiting = new Set<string>()
  #answered: Answered[] = []
  #isActive = false

  constructor(options: UncleanElectionsOptions) {
    this.#o = options
    this.questions = new LogQuestions(options)
  }

  /** The previous controller may have been waiting for answers. */
  begin(): void {
    this.#isActive = true
    this.electWhereAllowed()
  }

  end(): void {
    this.#isActive = false
    this.questions.end()
  }

  /** Called with each committed change of the metadata. */
  changed(image: MetadataImage, { brokers, partitions }: MetadataDelta): void {
    if (!this.#isActive) return
    const hasLostLeader = [...partitions].some(([topicId, ids]) =>
      [...ids].some(id => image.partition(topicId, id)?.leader === NO_LEADER)
    )
    if (brokers.size > 0 || partitions.size > 0) this.questions.review()
    if (brokers.size > 0 || hasLostLeader) this.electWhereAllowed()
  }

  /** Begins an election for each partition without a leader whose topic allows unclean ones. */
  electWhereAllowed(): void {
    const image = this.#o.image()
    const rules = this.#o.rules()
    for (const { name, topicId, partitions } of image.topicsById.values()) {
      if (!rules.mayElectUnclean(image.configs(ResourceType.TOPIC, name))) continue
      for (const [partitionId, partition] of partitions.entries()) {
        if (partition?.leader !== NO_LEADER || !partition.replicas.some(id => isActive(image.brokers.get(id)))) continue
        const id = { topicId, partitionId }
        if (this.#waiting.has(keyOf(id))) continue
        this.#waiting.add(keyOf(id))
        void this.questions.ask(id, partition, true).then(answered => this.#electSoon(answered))
      }
    }
  }

  /** Returns the decision for an ElectLeaders request, once the replicas of its partitions have answered. */
  async decisionFor(request: ElectionRequest) {
    const asking = leaderlessIn(this.#o.image(), request).map(([id, partition]) =>
      this.questions.ask(id, partition, false)
    )
    const answered = await Promise.all(asking)
    return (image: MetadataImage, rules: Rules) =>
      decideElectLeaders(image, request, rules, candidatesOf(image, answered))
  }

  /** Takes the records of a decision before they are applied. Returns what to call when they are committed. */
  watch(image: MetadataImage, records: readonly MetadataRecord[]): () => void {
    const elections = records.flatMap(each => {
      if (each.type !== 'PartitionChangeRecord') return []
      const { topicId, partitionId, leader } = each.record
      const before = image.partition(topicId, partitionId)
      if (!before || !isUncleanElection(before, each.record)) return []
      const topic = image.topicsById.get(topicId)?.name
      return { topic, partition: partitionId, leader, leaderEpoch: before.leaderEpoch + 1, replicas: before.replicas }
    })
    return () => {
      const { logger } = this.#o
      this.count += elections.length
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
      const image = this.#o.image()
      const isOutdated = all.some(
        each => image.partition(each.topicId, each.partitionId)?.leaderEpoch !== each.leaderEpoch
      )
      this.#o
        .decide((now, rules) => decideUncleanElections(now, rules, candidatesOf(now, all)))
        .catch(this.#o.onFailure)
      // Such a partition may have had a leader in between, and lost it again.
      if (isOutdated) this.electWhereAllowed()
    })
  }
}

/** A partition whose replicas were not asked in its present leader epoch has no candidates. */
function candidatesOf(image: MetadataImage, answered: readonly Answered[]): Candidates {
  const byKey = new Map(answered.map(each => [keyOf(each), each]))
  return ({ topicId }, partitionId, partition) => {
    const found = byKey.get(keyOf({ topicId, partitionId }))
    return found?.leaderEpoch === partition.leaderEpoch ? bestFirst(image, partition, found.answers) : []
  }
}
