// Repairs the logs in which a read or the scrub has found damage, and keeps trying for those that have no good copy now.
import { backoffMs } from '../../../protocol/backoff.ts'
import { type Damaged, isNamedBy, waysPast } from '../../../protocol/damage-advice.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import type { Catalogs } from '../../../storage/catalog/catalogs.ts'
import { Limiter } from '../../../storage/files/limiter.ts'
import type { DamagedRange } from '../../../storage/log/log.ts'
import { type Source, tailSource } from '../../../storage/repair/copies.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { ReplicaLink } from '../../partitions/fetchers/leader-link.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Partitions } from '../../partitions/partitions.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import type { RemoteReads } from '../tiering/reads/reads.ts'
import { type AttemptOptions, attemptRepair, type Repaired } from './attempt.ts'
import { settleEpochs } from './epochs.ts'
import { settleGaps } from './gaps.ts'
import { Scrub } from './scrub.ts'
import { replicaSource, storeSource } from './sources.ts'

const AT_ONCE = 4
const FIRST_PAUSE_MS = 500
const LONGEST_PAUSE_MS = 5000
/** An attempt may read a whole compacted log, so a pause is at least this many times as long as the attempt. */
const PAUSE_PER_ATTEMPT = 2
const REMINDER_MS = 3_600_000

export interface RepairsOptions {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
  readonly catalog: Catalogs
  readonly metadata: MetadataCache
  readonly partitions: Partitions
  readonly tiering: { readonly reads: RemoteReads }
  readonly openLink: (brokerId: BrokerId) => ReplicaLink
}

export interface KnownDamage extends Damaged {
  /** Empty while the first attempt runs. */
  readonly reason: string
}

interface Work {
  failures: number
  /** Null while an attempt runs or waits for its turn. */
  timer: Timer | null
  remindsAtMs: number
}

export class Repairs {
  /** Of ranges, since the start of the process. */
  readonly counts = { found: 0, repaired: 0, givenUp: 0 }
  readonly scrub: Scrub
  readonly #o: RepairsOptions
  readonly #work = new Map<Partition, Work>()
  readonly #slots = new Limiter(AT_ONCE)
  readonly #running = new Set<Promise<void>>()
  readonly #links = new Set<ReplicaLink>()
  #isStopped = false

  constructor(options: RepairsOptions) {
    this.#o = options
    this.scrub = new Scrub({ ...options, knownDamage: () => this.damage })
    for (const { parts } of options.catalog.members) {
      parts.unreadable.onDamage = found => {
        this.counts.found++
        this.#found(found)
      }
      parts.unreadable.onGap = found => this.#found(found)
    }
    options.config.onChange(() => {
      for (const [partition, work] of this.#work) if (work.timer !== null) this.#begin(partition, work)
    })
  }

  /** The ranges that are not repaired. */
  get damage(): KnownDamage[] {
    return [...this.#work.keys()].flatMap(partition =>
      this.#rangesOf(partition)
        .filter(range => range.whyUnrepaired !== null || !partition.log.gaps.includes(range))
        .map(range => ({ ...described(partition, range), reason: range.whyUnrepaired ?? '' }))
    )
  }

  /** Resolves when no file is being changed. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const { timer } of this.#work.values()) timer?.cancel()
    for (const link of this.#links) link.close()
    await Promise.all([this.scrub.stop(), ...this.#running])
  }

  /** Returns false if the partition is not open. */
  #found({ topic, partition: index }: TopicPartition): boolean {
    const topicId = this.#o.metadata.image.topicsByName.get(topic)?.topicId
    const partition = topicId === undefined ? undefined : this.#o.partitions.get(topicId, index)
    if (partition === undefined) return false
    const known = this.#work.get(partition)
    const work = known ?? { failures: 0, timer: null, remindsAtMs: 0 }
    this.#work.set(partition, work)
    if (known === undefined || work.timer !== null) this.#begin(partition, work)
    return true
  }

  #rangesOf(partition: Partition): readonly DamagedRange[] {
    const isOpen = this.#o.partitions.get(partition.topicId, partition.topicPartition.partition) === partition
    const { isOffline, damagedRanges, gaps } = partition.log
    return isOpen && !isOffline ? [...damagedRanges, ...gaps] : []
  }

  #begin(partition: Partition, work: Work): void {
    work.timer?.cancel()
    work.timer = null
    if (this.#isStopped) return
    const running = this.#slots.run(() => this.#run(partition, work)).finally(() => this.#running.delete(running))
    this.#running.add(running)
  }

  async #run(partition: Partition, work: Work): Promise<void> {
    const { clock, logger } = this.#o
    const beganMs = clock.monotonicMs()
    const before = this.#rangesOf(partition)
    try {
      if (!this.#isStopped && before.length > 0) await this.#attempt(partition)
    } catch (error) {
      logger.error({ ...partition.topicPartition, err: error }, 'log-repair-failed')
    }
    const left = this.#rangesOf(partition)
    if (left.length === 0) this.#work.delete(partition)
    if (left.length === 0 || this.#isStopped) return
    this.#report(partition, work, left)
    const hasNew = left.some(range => !before.includes(range))
    const tookMs = clock.monotonicMs() - beganMs
    const pauseMs = Math.max(backoffMs(++work.failures, FIRST_PAUSE_MS, LONGEST_PAUSE_MS), PAUSE_PER_ATTEMPT * tookMs)
    work.timer = clock.after(hasNew ? 0 : pauseMs, () => this.#begin(partition, work))
  }

  async #attempt(partition: Partition): Promise<void> {
    const { config, clock, metadata, tiering, openLink } = this.#o
    const { log, topicId, topicPartition } = partition
    const { replicas = [], isr = [] } =
      metadata.image.topicsById.get(topicId)?.partitions[topicPartition.partition] ?? {}
    // A replica that is out of sync is often down, and would cost a time-out.
    const others = [...new Set([...isr, ...replicas])].filter(id => id !== config.nodeId)
    const links = others.map(id => openLink(id))
    for (const link of links) this.#links.add(link)
    try {
      const options: AttemptOptions = {
        log,
        caches: [tailSource(log), storeSource(tiering.reads, clock, partition)],
        replicas: others.map((id, index) => replicaSource(id, links[index]!, partition)),
        highWatermark: partition.highWatermark,
        stableOffset: partition.lastStableOffset,
        hasSuccessor: partition.isLeader && isr.some(id => id !== config.nodeId),
        mapBytes: config.get('log.cleaner.dedupe.buffer.size'),
        isStopped: () => this.#isStopped,
        isGivenUp: range =>
          config.get('moldau.log.give.up.damaged').some(entry => isNamedBy(entry, described(partition, range))),
        onRepaired: repaired => this.#repaired(partition, repaired)
      }
      await attemptRepair(options)
      await this.#settle(
        partition,
        options,
        options.replicas.filter((_, index) => isr.includes(others[index]!))
      )
    } finally {
      for (const link of links) {
        this.#links.delete(link)
        link.close()
      }
    }
  }

  /** Deals with what no copy of a range can mend: a wrong history of epochs, and gaps between segments. */
  async #settle(partition: Partition, options: AttemptOptions, inSync: readonly Source[]): Promise<void> {
    const { logger, clock } = this.#o
    const { log, topicPartition, leaderEpoch } = partition
    const factsOf = ({ start, endOffset }: DamagedRange) => ({
      ...topicPartition,
      firstOffset: start.offset,
      lastOffset: endOffset - 1
    })
    const before = this.#rangesOf(partition)
    const onHistoryCorrected = (range: DamagedRange): void => {
      this.counts.repaired++
      logger.warn(factsOf(range), 'epoch-history-corrected')
    }
    await settleEpochs({ ...options, inSync, leaderEpoch, onHistoryCorrected })
    await settleGaps({ ...options, inSync, onAccepted: range => logger.warn(factsOf(range), 'log-gap-accepted') })
    if (before.every(range => log.damagedRanges.includes(range) || log.gaps.includes(range))) return
    // Without another replica, this is reached before the fetch that has met the gap begins to wait.
    clock.endOfTurn(() => {
      partition.consumers.wake()
      partition.followers.wake()
    })
  }

  #repaired(partition: Partition, { source, ...range }: Repaired): void {
    const facts = { ...partition.topicPartition, ...range }
    if (source === null) {
      this.counts.givenUp++
      this.#o.logger.warn(facts, 'damaged-records-given-up')
    } else {
      this.counts.repaired++
      this.#o.logger.warn({ ...facts, source }, 'log-repaired')
    }
    partition.consumers.wake()
    partition.followers.wake()
  }

  /** One line an hour for each partition. */
  #report(partition: Partition, work: Work, ranges: readonly DamagedRange[]): void {
    const { clock, logger, config } = this.#o
    const first = ranges.find(range => range.whyUnrepaired !== null)
    if (first === undefined || clock.monotonicMs() < work.remindsAtMs) return
    work.remindsAtMs = clock.monotonicMs() + REMINDER_MS
    const range = described(partition, first)
    const advice = waysPast(config.nodeId, range)
    logger.error({ ...range, ranges: ranges.length, reason: first.whyUnrepaired, advice }, 'log-not-repaired')
  }
}

function described({ topicPartition, topicId }: Partition, { start, endOffset }: DamagedRange): Damaged {
  return { ...topicPartition, topicId, firstOffset: start.offset, lastOffset: endOffset - 1 }
}
