// The partitions of one mirror that this broker leads. Each round finds them, looks up their leaders at the source, gives
// each to the fetcher for that leader, and stores the stops in the metadata.
import { LATEST } from '../../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { type BrokerId, ZERO_UUID } from '../../../protocol/types.ts'
import { stopOf } from '../../../replication/metadata/mirror-state.ts'
import { addressText } from '../../config/endpoints.ts'
import type { Address } from '../../net/network.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { ByteLimit } from '../../quotas/replication.ts'
import type { MirrorContext } from '../context.ts'
import type { PartitionReport } from '../reports.ts'
import type { Source, SourceTopic } from '../source/source.ts'
import { change } from '../steps.ts'
import { type CopyOwner, LACKS_READ, PartitionCopy } from './copy.ts'
import { Fetcher } from './fetcher.ts'
import { listSourceOffsets } from './source-offsets.ts'

const BURST_MS = 1000
/** The source's end is asked for if no fetch has told it for this long. */
const HEARD_MS = 1000

export class Copies {
  copiedBytes = 0
  readonly #context: MirrorContext
  readonly #owner: CopyOwner
  readonly #limit: ByteLimit
  readonly #copies = new Map<Partition, PartitionCopy>()
  /** By the address of the source's broker. */
  readonly #fetchers = new Map<string, Fetcher>()
  readonly #leaders = new Map<PartitionCopy, Address>()
  #asksAllEnds = false

  constructor(context: MirrorContext, hurry: () => void) {
    const { clock, measures } = context.parts
    this.#context = context
    this.#limit = new ByteLimit(clock, BURST_MS)
    const copied = (bytes: number): void => {
      this.copiedBytes += bytes
    }
    this.#owner = { clock, measures, hurry, copied }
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
    const { partitions, metadata, nodeId } = this.#context.parts
    await partitions.settled()
    for (const [partition, copy] of this.#copies) {
      if (copy.isCurrent) continue
      this.#copies.delete(partition)
      this.#unassign(copy)
    }
    const leaders = new Set<BrokerId>([nodeId])
    for (const { topic, sourceTopicId } of this.#context.topics().values()) {
      for (const [index, { leader }] of topic.partitions.entries()) {
        if (leader >= 0) leaders.add(leader)
        const partition = leader === nodeId ? partitions.locate(null, topic.topicId, index).partition : null
        if (partition === null || this.#copies.has(partition) || !this.#context.isRunning) continue
        const stop = stopOf(metadata.image, topic.topicId, index)
        const copy = await PartitionCopy.open(partition, sourceTopicId, stop, this.#owner).catch(ignoreFailure)
        if (copy) this.#copies.set(partition, copy)
      }
    }
    const { rate } = this.#context.mirror.settings
    this.#limit.perSecond = rate < 0 ? Number.POSITIVE_INFINITY : rate / leaders.size
    this.#closeIdleFetchers()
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
    const copies = [...this.#copies.values()]
    const names = new Set(copies.map(each => each.partition.topicPartition.topic))
    try {
      const source = await this.#context.source()
      const { topics } = await source.metadata([...names])
      if (!this.#context.isRunning) return
      const byName = new Map(topics.map(each => [each.name, each]))
      for (const copy of copies) this.#assign(copy, byName.get(copy.partition.topicPartition.topic), source)
      this.#closeIdleFetchers()
      await this.#askForEnds(source, heardBeforeMs)
    } catch (error) {
      // A copy whose own fetches succeed is not waiting, unless its end was asked for.
      for (const copy of copies) if (copy.heardMs < heardBeforeMs) copy.missing = (error as Error).message
      throw error
    }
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
    if (!address || !before || addressText(before) !== addressText(address)) this.#unassign(copy)
    if (!address) return
    if (!this.#leaders.has(copy) || copy.sourceEpoch !== found.leaderEpoch) copy.moved(found.leaderEpoch)
    this.#leaders.set(copy, address)
    if (this.#context.mirror.settings.isPaused) return
    const fetcher =
      this.#fetchers.get(addressText(address)) ?? new Fetcher(this.#context.parts, source.newLink(address), this.#limit)
    this.#fetchers.set(addressText(address), fetcher)
    if (!fetcher.copies.has(copy)) fetcher.add(copy)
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

  async #askForEnds(source: Source, heardBeforeMs: number): Promise<void> {
    const byLeader = new Map<Address, PartitionCopy[]>()
    for (const [copy, address] of this.#leaders) {
      if (copy.heardMs >= heardBeforeMs || copy.stop?.reason === 'recreated') continue
      if (!byLeader.has(address)) byLeader.set(address, [])
      byLeader.get(address)!.push(copy)
    }
    const asked = Array.from(byLeader, async ([address, copies]) => {
      const unanswered = new Set(copies)
      let reason = 'the source has not told its end offset'
      await listSourceOffsets(source.linkTo(address), copies, LATEST, (copy, errorCode, offset) => {
        unanswered.delete(copy)
        copy.endListed(errorCode, offset)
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
  if (errorCode !== ErrorCode.NONE) return `the source answers ${errorName(errorCode)}`
  return hasPartition ? 'the partition has no leader at the source' : "the source's topic has fewer partitions"
}
