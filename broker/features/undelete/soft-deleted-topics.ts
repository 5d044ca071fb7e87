// This broker's background work on soft-deleted topics: it asks the controller to give up those that are too old, too many, or on
// one of its disks that is short, and to record how their open transactions have ended.

import type { Marker } from '../../../protocol/cluster/marker.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { TimestampMs, Uuid } from '../../../protocol/types.ts'
import type { SoftDeletion } from '../../../replication/controller/deletions/soft-deleted-entries.ts'
import { UNDELETE_STATE } from '../../../replication/metadata/feature-state.ts'
import {
  haveSoftDeletedTopicsChanged,
  OF_PURGED,
  outcomeOf,
  type SoftDeletedTopic,
  softDeletedTopicOf,
  softDeletedTopics
} from '../../../replication/metadata/soft-deleted-topics.ts'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import { expiryMs, latestMs } from '../../../storage/files/storage-clock.ts'
import { isFirstBroker } from '../../controller/first-broker.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { OutdatedProducers } from './outdated-producers.ts'
import { catchUp, takeStep, type UndeleteParts } from './parts.ts'
import { Pauses } from './pauses.ts'
import { expired, missingBytes, tooMany } from './surplus.ts'
import { Upkeep } from './upkeep.ts'

const ROUND_MS = 1000
const CATCH_UP_MS = 2000
const TOPICS_PER_STEP = 500
const TEXT_LENGTH_MAX = 256
/** A transaction that began this long after a deletion may have reached a leader that did not know of it yet. */
const LATE_START_MS = 60_000

export class SoftDeletedTopics {
  readonly parts: UndeleteParts
  readonly outdatedProducers: OutdatedProducers
  readonly #upkeep: Upkeep
  readonly #pauses: Pauses
  #all: readonly SoftDeletedTopic[] = []
  #byName: ReadonlyMap<string, readonly SoftDeletedTopic[]> = new Map()
  /** Those who wait for the next question to the controller. */
  readonly #unsure = new Set<(isCurrent: boolean) => void>()
  #isCatchingUp = false

  constructor(parts: UndeleteParts) {
    this.parts = parts
    this.outdatedProducers = new OutdatedProducers(parts.clock)
    this.#pauses = new Pauses(parts)
    this.#upkeep = new Upkeep(parts, {
      intervalMs: ROUND_MS,
      isNeeded: () => this.#all.length > 0,
      work: () => this.#round()
    })
    parts.metadata.onChange((image, delta) => {
      this.outdatedProducers.metadataChanged(image, delta)
      if (!haveSoftDeletedTopicsChanged(delta)) return
      this.#all = softDeletedTopics(image)
      this.#byName = groupedBy(this.#all, each => each.name)
      this.#upkeep.schedule(0)
    })
  }

  start(): void {
    this.#pauses.start()
    // Producers can use up the margin of a small disk between two rounds. A round also checks the space itself.
    for (const { diskSpace } of this.parts.catalog.members)
      diskSpace.onBelowMargin = () => this.#upkeep.schedule(this.#upkeep.isWorking ? ROUND_MS : 0)
    this.#upkeep.start()
  }

  stop(): void {
    this.#upkeep.stop()
    this.#pauses.stop()
  }

  find(topicId: Uuid): SoftDeletedTopic | null {
    return softDeletedTopicOf(this.parts.metadata.image, topicId)
  }

  /** Only the last purges are remembered. */
  wasPurged(topicId: Uuid): boolean {
    return UNDELETE_STATE.texts(this.parts.metadata.image, OF_PURGED).has(topicId)
  }

  /** How to keep the topics that this request deletes. Null if none are to be kept. */
  softDeletionFor({ principal, clientHost, clientId }: RequestContext): SoftDeletion | null {
    const { config, dataClock } = this.parts
    if (config.get('moldau.deleted.topics.retention.ms') === 0) return null
    return {
      topicsMax: config.get('moldau.deleted.topics.max'),
      deletedMs: Math.floor(latestMs(dataClock)),
      isTimeAgreed: config.isBroker && expiryMs(dataClock) > 0,
      deletedBy: {
        principal: principal.slice(0, TEXT_LENGTH_MAX),
        host: clientHost,
        clientId: clientId?.slice(0, TEXT_LENGTH_MAX) ?? ''
      }
    }
  }

  /** A closed log takes no marker, so the metadata gets the outcome in its place. Returns null if none of the
   *  transaction's topics needs that. Resolves with false if the attempt has failed. */
  recordOutcome(
    { producerId, commits }: Marker,
    names: Iterable<string>,
    startMs: TimestampMs
  ): Promise<boolean> | null {
    if (this.#all.length === 0) return null
    const topics = [...names]
      .flatMap(name => this.#byName.get(name) ?? [])
      .filter(each => !each.isTimeAgreed || startMs <= each.deletedMs + LATE_START_MS)
      .filter(each => outcomeOf(this.parts.metadata.image, each.topicId, producerId) === null)
    if (topics.length === 0) return null
    return takeStep(this.parts, { kind: 'end-transaction', topics, producerId, commits }).then(
      () => true,
      error => {
        if (!isFailure(error)) throw error
        // A controller that cannot record it must not keep the transaction open in the other topics.
        return error.code === 'ERR_UNSUPPORTED_VERSION'
      }
    )
  }

  /** Resolves with true when this broker knows all earlier undeletes, or with false if it cannot find out soon. */
  knowsUndeletes(): Promise<boolean> {
    return new Promise(resolve => {
      const tell = (isCurrent: boolean): void => {
        limit.cancel()
        this.#unsure.delete(tell)
        resolve(isCurrent)
      }
      const limit = this.parts.clock.after(CATCH_UP_MS, () => tell(false))
      this.#unsure.add(tell)
      if (!this.#isCatchingUp) void this.#catchUpForAll()
    })
  }

  /** One question at a time, so that clients cannot flood the controller. */
  async #catchUpForAll(): Promise<void> {
    this.#isCatchingUp = true
    while (this.#unsure.size > 0) {
      const waiting = [...this.#unsure]
      const isCurrent = await catchUp(this.parts).then(
        () => true,
        () => false
      )
      for (const tell of waiting) tell(isCurrent)
    }
    this.#isCatchingUp = false
  }

  async #round(): Promise<void> {
    const { config, dataClock, catalog } = this.parts
    for (const member of catalog.online) await this.#drop(await this.#inTheWayOn(member), 'disk-short')
    if (!isFirstBroker(this.parts)) return
    await this.#drop(tooMany(this.#all, config.get('moldau.deleted.topics.max')), 'too-many')
    await this.#drop(
      expired(this.#all, expiryMs(dataClock), config.get('moldau.deleted.topics.retention.ms')),
      'expired'
    )
    const topics = this.#all.filter(each => !each.isTimeAgreed).slice(0, TOPICS_PER_STEP)
    if (topics.length > 0 && expiryMs(dataClock) > 0)
      await takeStep(this.parts, { kind: 'set-time', topics, deletedMs: Math.floor(latestMs(dataClock)) })
  }

  async #inTheWayOn({ parts: { softDeleted, deletions }, diskSpace }: Catalog): Promise<SoftDeletedTopic[]> {
    await this.parts.partitions.softDeletedLogsClosed()
    const found = this.#all.filter(each => softDeleted.withoutRoom.has(each.topicId))
    const here = new Set(softDeleted.topicIds)
    // The free space does not show yet what is being deleted.
    if (found.length > 0 || here.size === 0 || deletions.isBusy) return found
    await diskSpace.check()
    const { usage, wasLow } = diskSpace
    let missing = usage === null ? 0 : missingBytes(usage, wasLow)
    for (const topic of this.#all.filter(each => here.has(each.topicId))) {
      if (missing <= 0) break
      found.push(topic)
      missing -= await softDeleted.bytesOf(topic.topicId)
    }
    return found
  }

  async #drop(surplus: readonly SoftDeletedTopic[], reason: 'disk-short' | 'too-many' | 'expired'): Promise<void> {
    if (surplus.length === 0 || !this.#upkeep.isStarted) return
    const { logger, catalog } = this.parts
    const topics = surplus.slice(0, TOPICS_PER_STEP)
    await takeStep(this.parts, { kind: 'drop', topics })
    for (const { name, topicId } of topics) {
      for (const member of catalog.members) member.parts.softDeleted.withoutRoom.delete(topicId)
      logger.info({ topic: name, topicId, reason }, 'kept-topic-dropped')
    }
  }
}
