// The back-up of a cluster to its object store, as far as this broker has a part in it, and the entry to restores and
// verifications. Nothing runs while no store is named.
import { ResourceType } from '../../protocol/constants.ts'
import type { MetadataDelta } from '../../replication/metadata/delta.ts'
import { isRestoring, restoredOf, restoreOf } from '../../replication/metadata/store-state.ts'
import { Jobs } from './jobs.ts'
import type { BackupParts } from './parts.ts'
import type { BackupStatus, BrokerReport } from './reports.ts'
import { Filling } from './restore/filling.ts'
import { ClusterBackup } from './rounds/cluster-backup.ts'
import { CompactedBackup } from './rounds/compacted-backup.ts'
import { GroupBackup } from './rounds/group-backup.ts'
import { BackupSchedule } from './rounds/rounds.ts'

const INTERVAL = 'moldau.remote.backup.interval.ms'
/** With back-ups turned off, the copies of deleted topics are still deleted. */
const DELETIONS_EVERY_MS = 60_000

export class Backup {
  readonly parts: BackupParts
  readonly jobs: Jobs
  readonly #filling: Filling
  readonly #compacted: CompactedBackup
  /** Separate, so that the copy of a large partition does not delay the others. */
  readonly #rounds: Readonly<Record<'metadata' | 'groups' | 'compacted', BackupSchedule>>
  #isStarted = false
  #isRestoring = false
  #sinceMs = -1

  constructor(o: BackupParts) {
    this.parts = o
    this.jobs = new Jobs(o.clock)
    this.#filling = new Filling(o)
    this.#compacted = new CompactedBackup(o)
    const cluster = new ClusterBackup(o)
    const groups = new GroupBackup(o)
    this.#rounds = {
      metadata: new BackupSchedule(o, 'metadata', () => cluster.round()),
      groups: new BackupSchedule(o, 'groups', () => groups.round()),
      compacted: new BackupSchedule(o, 'compacted', () => this.#compacted.round(o.config.get(INTERVAL) > 0))
    }
    o.partitions.prepareLeaders(this.#filling)
    o.metadata.onChange((_, delta) => this.#changed(delta))
    o.config.onChange(() => this.#schedule())
  }

  /** Null if no store is named. */
  get status(): BackupStatus | null {
    const { tiering, config, metadata } = this.parts
    if (!tiering.access.isNamed || this.#sinceMs < 0) return null
    const all = Object.values(this.#rounds)
    return {
      succeededMs: Math.min(...all.map(each => each.succeededMs)),
      sinceMs: this.#sinceMs,
      intervalMs: Math.min(config.get(INTERVAL), Number.MAX_SAFE_INTEGER),
      failure: all.find(each => each.failure !== null)?.failure ?? null,
      isRestoring: isRestoring(metadata.image)
    }
  }

  get report(): BrokerReport {
    return { nowMs: this.parts.clock.nowMs(), backup: this.status, damagedCopies: this.#filling.damages }
  }

  /** Called when the broker has started. */
  start(): void {
    this.#isStarted = true
    this.#schedule()
  }

  stop(): void {
    this.#isStarted = false
    this.#schedule()
    this.#compacted.stop()
    this.jobs.stopAll()
  }

  #schedule(): void {
    const { tiering, config, clock } = this.parts
    const isOn = this.#isStarted && tiering.access.isNamed
    if (!isOn) this.#sinceMs = -1
    else if (this.#sinceMs < 0) this.#sinceMs = clock.nowMs()
    const runs = isOn && !this.#isRestoring
    const intervalMs = runs && config.get(INTERVAL) > 0 ? config.get(INTERVAL) : null
    const deletionsMs = Math.min(DELETIONS_EVERY_MS, config.get('moldau.remote.sweep.interval.ms'))
    this.#rounds.metadata.every(intervalMs)
    this.#rounds.groups.every(intervalMs)
    this.#rounds.compacted.every(runs ? (intervalMs ?? deletionsMs) : null)
  }

  #changed(delta: MetadataDelta): void {
    const { metadata, producerIds, clock } = this.parts
    const { image } = metadata
    const restore = restoreOf(image) ?? restoredOf(image)
    if (restore !== null) producerIds.skipBelow(restore.firstProducerId)
    if (isRestoring(image) !== this.#isRestoring) {
      this.#isRestoring = !this.#isRestoring
      if (this.#sinceMs >= 0) this.#sinceMs = clock.nowMs()
      this.#schedule()
    }
    if (this.#sinceMs < 0) return
    if (delta.deletedTopics.size > 0) {
      this.#compacted.noteDeletion()
      this.#rounds.compacted.hurry()
    }
    if (isUrgent(delta)) this.#rounds.metadata.hurry()
  }
}

/** A restore should know every topic that has objects, and bring back no right that was taken away. */
function isUrgent(delta: MetadataDelta): boolean {
  const { createdTopics, deletedTopics, acls, scramChanged } = delta
  if (createdTopics.size + deletedTopics.size + acls.size > 0 || scramChanged) return true
  return [...delta.configs].some(each => each.resourceType === ResourceType.TOPIC)
}
