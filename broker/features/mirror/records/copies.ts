// The partitions of one mirror that this broker leads. Each round finds them, looks up their leaders at the source, gives
// each to the fetcher for that leader, and stores the stops in the metadata.

import type { PartitionReport } from '../../../../protocol/calls/mirror.ts'
import { LATEST } from '../../../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../../../protocol/errors.ts'
import { ignoreFailure } from '../../../../protocol/failure.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { type BrokerId, ZERO_UUID } from '../../../../protocol/types.ts'
import { stopOf } from '../../../../replication/metadata/mirror-state.ts'
import { addressText } from '../../../config/endpoints.ts'
import type { Address } from '../../../net/network.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import { ByteLimit } from '../../../quotas/replication.ts'
import type { MirrorContext } from '../context.ts'
import { Pace } from '../pace.ts'
import type { Source, SourceTopic } from '../source/source.ts'
import { change } from '../steps.ts'
import { type CopyOwner, type CopyStart, LACKS_READ, PartitionCopy } from './copy.ts'
import { Fetcher } from './fetcher.ts'
import { copyRules } from './rules.ts'
import { listSourceOffsets } from './source-offsets.ts'

const BURST_MS = 1000
/** The source's end is asked for if no fetch has told it for this long. */
const HEARD_MS = 1500
/** How long a round waits for last batches that only the object store has. */
const STORE_MS = 3000
/** Of a broker of the source that leads more of the copies, two stand for all in a routine question. */
const ALL_ASKED_MAX = 16

export class Copies {
  copiedBytes = 0
  readonly limit: ByteLimit
  readonly #context: MirrorContext
  readonly #owner: CopyOwner
  readonly #copies = new Map<Partition, PartitionCopy>()
  /** By the address of the source's broker. */
  readonly #fetchers = new Map<string, Fetcher>()
  readonly #leaders = new Map<PartitionCopy, Address>()
  /** Of the routine question, which finds a leader that was replaced without knowing. */
  readonly #pace: Pace
  #asksAllEnds = false
  #routineCount = 0

  constructor(context: MirrorContext, hurry: () => void) {
    const { clock, measures, tiering } = context.parts
    this.#pace = new Pace(context.parts)
    this.#context = context
    this.limit = new ByteLimit(clock, BURST_MS)
    const copied = (bytes: number): void => {
      this.copiedBytes += bytes
    }
    this.#owner = { clock, measures, tiering, hurry, copied }
  }

  get reports(): PartitionReport[] {
    const { isPaused } = this.#context.mirror.settings
    return [...this.#copies.values()].filter(each => each.isCurrent).map(each => each.report(isPaused))
  }

  /** The next round asks for the ends of all partitions. */
  forgetEnds(): void {
    this.#asksAllEnds = true
  }

  async round(): Promise<void> {
    const heardBeforeMs = this.#asksAllEnds ? Number.POSITIVE_INFINITY : this.#owner.clock.monotonicMs() - HEARD_MS
    this.#asksAllEnds = false
    await this.#findCopies()
    if (this.#copies.size === 0) return
    try {
      await this.#storeStops()
    } finally {
      await this.#askSource(heardBeforeMs)
    }
  }

  /** Ends the fetches. The next round begins them again. */
  disconnect(): void {
    for (const fetcher of this.#fetchers.values()) fetcher.close()
    this.#fetchers.clear()
    this.#leaders.clear()
  }

  async #findCopies(): Promise<void> {
    const { partitions, nodeId, clock } = this.#context.parts
    await partitions.settled()
    const topics = this.#context.topics()
    for (const [partition, copy] of this.#copies) {
      if (copy.isCurrent && copy.sourceTopicId === topics.get(partition.topicPartition.topic)?.sourceTopicId) continue
      this.#copies.delete(partition)
      this.#unassign(copy)
    }
    const leaders = new Set<BrokerId>([nodeId])
    const rulesOf = copyRules(this.#context)
    const deadlineMs = clock.monotonicMs() + STORE_MS
    for (const own of topics.values()) {
      const { topic, sourceTopicId, createdMs = this.#context.mirror.createdMs } = own
      const rules = rulesOf(own)
      for (const [index, { leader }] of topic.partitions.entries()) {
        if (leader >= 0) leaders.add(leader)
        const partition = leader === nodeId ? partitions.locate(null, topic.topicId, index).partition : null
        if (!partition?.isReadOnly || !this.#context.isRunning) continue
        const known = this.#copies.get(partition)
        if (known) known.rules = rules
        else await this.#open(partition, { sourceTopicId, createdMs, rules, deadlineMs }).catch(ignoreFailure)
      }
    }
    const { rate } = this.#context.mirror.settings
    this.limit.perSecond = rate < 0 ? Number.POSITIVE_INFINITY : rate / leaders.size
    this.#closeIdleFetchers()
  }

  async #open(partition: Partition, start: Omit<CopyStart, 'stop'>): Promise<void> {
    const { parts, mirror } = this.#context
    const {
      topicId,
      leaderEpoch,
      logEndOffset,
      topicPartition: { partition: index }
    } = partition
    let stop = stopOf(parts.metadata.image, topicId, index)
    if (stop?.reason === 'reversing') {
      const message = `this cluster has received records from offset ${stop.offset} on, after the source's copy was promoted`
      stop = logEndOffset === stop.offset ? null : { ...stop, reason: 'diverged', message }
      const refusals = await change(parts, mirror, { kind: 'stop', topicId, partition: index, leaderEpoch, stop })
      if (refusals.length > 0) return
    }
    this.#copies.set(partition, await PartitionCopy.open(partition, { ...start, stop }, this.#owner))
  }

  async #storeStops(): Promise<void> {
    const { parts, mirror } = this.#context
    for (const copy of this.#copies.values()) {
      const { leaderEpoch, partition: led } = copy
      const { topic, partition } = led.topicPartition
      const stored = stopOf(parts.metadata.image, led.topicId, partition)
      const isSameStop = stored?.reason === copy.stop?.reason && stored?.message === copy.stop?.message
      if (isSameStop && stored?.isAccepted && !copy.stop?.isAccepted) copy.accept()
      if (isSameStop || !copy.isCurrent) continue
      const { stop } = copy
      const refusals = await change(parts, mirror, { kind: 'stop', topicId: led.topicId, partition, leaderEpoch, stop })
      if (refusals.length > 0) continue
      const facts = { mirror: mirror.name, topic, partition }
      if (stop === null) parts.logger.info(facts, 'mirror-partition-resumed')
      else parts.logger.error({ ...facts, reason: stop.message }, 'mirror-partition-stopped')
    }
  }

  async #askSource(heardBeforeMs: number): Promise<void> {
    const answered = this.#pace.isDue ? this.#pace.begin() : null
    const routine = answered === null ? new Set() : this.#routineCopies()
    const copies = [...this.#copies.values()].filter(each => routine.has(each) || !this.#isSettled(each, heardBeforeMs))
    if (copies.length === 0) return
    const names = new Set(copies.map(each => each.partition.topicPartition.topic))
    try {
      const source = await this.#context.source()
      const { topics } = await source.metadata([...names])
      if (!this.#context.isRunning) return
      answered?.(
        Math.max(
          this.#copies.size,
          topics.reduce((sum, each) => sum + each.partitions.length, 0)
        )
      )
      const epochs = new Map(copies.filter(each => each.isUntroubled).map(each => [each, each.sourceEpoch]))
      const byName = new Map(topics.map(each => [each.name, each]))
      for (const copy of copies) this.#assign(copy, byName.get(copy.partition.topicPartition.topic), source)
      if ([...epochs].some(([copy, epoch]) => copy.sourceEpoch !== epoch)) this.forgetEnds()
      this.#closeIdleFetchers()
      await this.#askForEnds(source, new Set(copies), heardBeforeMs)
    } catch (error) {
      // A copy whose own fetches succeed is not waiting, unless its end was asked for.
      for (const copy of copies) if (copy.heardMs < heardBeforeMs) copy.missing = (error as Error).message
      throw error
    }
  }

  /** A broker that is cut off from its cluster loses all its partitions, so a few of them show it, and all are asked for
   *  next. Other changes make a fetch fail, if that names the topic's id and the epoch. */
  #routineCopies(): Set<PartitionCopy> {
    const asked = new Set(this.#copies.values())
    const turn = this.#routineCount++
    for (const { copies, namesTopicIds } of this.#fetchers.values()) {
      if (copies.size <= ALL_ASKED_MAX || !namesTopicIds) continue
      const half = Math.ceil(copies.size / 2)
      for (const [at, copy] of [...copies].entries()) if (at % half !== turn % half) asked.delete(copy)
    }
    return asked
  }

  #isSettled(copy: PartitionCopy, heardBeforeMs: number): boolean {
    // A copy that is not to be fetched needs the source's end only for its lag.
    if (this.#context.mirror.settings.isPaused || copy.rules.isExcluded)
      return this.#leaders.has(copy) && !this.#isFetched(copy) && Number.isFinite(heardBeforeMs)
    return copy.isUntroubled && copy.heardMs >= heardBeforeMs && this.#isFetched(copy)
  }

  #assign(copy: PartitionCopy, topic: SourceTopic | undefined, source: Source): void {
    const index = copy.partition.topicPartition.partition
    const { topicId = ZERO_UUID, errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION } = topic ?? {}
    const hasIds = topicId !== ZERO_UUID && copy.sourceTopicId !== ZERO_UUID
    if (hasIds) copy.identified(topicId === copy.sourceTopicId)
    const found =
      topic?.partitions[index]?.partitionIndex === index
        ? topic.partitions[index]
        : topic?.partitions.find(each => each.partitionIndex === index)
    if (found) copy.sawEpoch(found.leaderEpoch)
    if (found && copy.isOutdated(found.leaderEpoch)) return
    const address = found && source.brokers.get(found.leaderId)
    copy.isDeleted = errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    copy.missing = address ? null : whyMissing(errorCode, found !== undefined)
    const before = this.#leaders.get(copy)
    if (copy.rules.isExcluded || !address || !before || addressText(before) !== addressText(address))
      this.#unassign(copy)
    if (!address) return
    if (!this.#leaders.has(copy) || copy.sourceEpoch !== found.leaderEpoch) copy.moved(found.leaderEpoch)
    this.#leaders.set(copy, address)
    if (this.#context.mirror.settings.isPaused || copy.rules.isExcluded) return
    const fetcher =
      this.#fetchers.get(addressText(address)) ?? new Fetcher(this.#context.parts, source.newLink(address), this.limit)
    this.#fetchers.set(addressText(address), fetcher)
    if (!fetcher.copies.has(copy)) fetcher.add(copy)
  }

  #isFetched(copy: PartitionCopy): boolean {
    const address = this.#leaders.get(copy)
    return address !== undefined && this.#fetchers.get(addressText(address))?.copies.has(copy) === true
  }

  #unassign(copy: PartitionCopy): void {
    const address = this.#leaders.get(copy)
    if (address) this.#fetchers.get(addressText(address))?.copies.delete(copy)
    this.#leaders.delete(copy)
  }

  #closeIdleFetchers(): void {
    for (const [address, fetcher] of this.#fetchers) {
      if (fetcher.copies.size > 0) continue
      fetcher.close()
      this.#fetchers.delete(address)
    }
  }

  async #askForEnds(source: Source, wanted: ReadonlySet<PartitionCopy>, heardBeforeMs: number): Promise<void> {
    const unheard = [...this.#leaders].filter(
      ([copy]) => wanted.has(copy) && copy.heardMs < heardBeforeMs && copy.stop?.reason !== 'recreated'
    )
    const asked = Array.from(groupedBy(unheard, ([, address]) => addressText(address)).values(), async some => {
      const [[, address]] = some
      const copies = some.map(([copy]) => copy)
      const unanswered = new Set(copies)
      let reason = 'the source has not reported its end offset'
      const askedMs = this.#context.parts.clock.monotonicMs()
      await listSourceOffsets(source.linkTo(address), copies, LATEST, (copy, errorCode, offset) => {
        unanswered.delete(copy)
        copy.endListed(errorCode, offset, askedMs)
      }).catch(error => {
        ignoreFailure(error)
        reason = error.message
      })
      for (const copy of unanswered) copy.missing = reason
    })
    await Promise.all(asked)
  }
}

function whyMissing(errorCode: number, hasPartition: boolean): string {
  if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return 'the source has no such topic'
  if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return LACKS_READ
  if (errorCode !== ErrorCode.NONE) return `the source responds with ${errorName(errorCode)}`
  return hasPartition ? 'the partition has no leader at the source' : "the source's topic has fewer partitions"
}
