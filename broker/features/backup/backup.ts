// The back-up of a cluster to its object store, as far as this broker has a part in it, and the entry to restores and
// verifications. Nothing runs while no store is named.

import { type BackupStatus, type BrokerReport, lateAfterMs, type TakenSnapshot } from '../../../protocol/calls/store.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { isFailure } from '../../../protocol/failure.ts'
import type { MetadataDelta } from '../../../replication/metadata/delta.ts'
import { kafkaNodeRefusal } from '../../../replication/metadata/programs.ts'
import { havePurgesChanged } from '../../../replication/metadata/soft-deleted-topics.ts'
import { isRestoring, restoredOf, restoreOf } from '../../../replication/metadata/store-state.ts'
import { firstBroker, isFirstBroker } from '../../controller/first-broker.ts'
import { ownerOf } from '../tiering/access/claims.ts'
import { BACKUP_INTERVAL } from './coverage.ts'
import { DeletedTopics } from './history/deleted-topics.ts'
import { History } from './history/history.ts'
import { type Job, Jobs } from './jobs.ts'
import type { BackupParts } from './parts.ts'
import { Filling } from './restore/filling.ts'
import { LostPartitions } from './restore/lost-partitions.ts'
import { ClusterBackup } from './rounds/cluster-backup.ts'
import { GroupBackup } from './rounds/group-backup.ts'
import { PartitionCopies } from './rounds/partition-copies.ts'
import { BackupSchedule } from './rounds/rounds.ts'
import { Participant } from './snapshots/participant.ts'
import { SnapshotRequests } from './snapshots/snapshot-requests.ts'
import { SnapshotTaker } from './snapshots/snapshot-taker.ts'
import { notNow, type SnapshotMode, type SnapshotRequest, WAITS_FOR } from './snapshots/steps.ts'
import { polling } from './snapshots/waits.ts'

/** With back-ups turned off, what failed copies have left is still deleted. */
const DELETIONS_EVERY_MS = 60_000
/** Leaves time for the rest of a stop within the 10 s that Docker allows. */
const SNAPSHOT_AT_STOP_MS = 3000
/** Each broker may ask for a snapshot when it stops. */
const SNAPSHOT_JOBS_MAX = 1000

export class Backup {
  readonly parts: BackupParts
  readonly jobs: Jobs
  /** Those of other brokers, which commands must not crowd out. */
  readonly snapshotJobs: Jobs
  readonly #filling: Filling
  readonly #copies: PartitionCopies
  readonly #requests: SnapshotRequests
  readonly #participant: Participant
  readonly #taker: SnapshotTaker
  /** Separate, so that the copy of a large partition does not delay the others. */
  readonly #rounds: Readonly<Record<'metadata' | 'groups' | 'copies' | 'snapshots' | 'history', BackupSchedule>>
  #isStarted = false
  #isRestoring = false
  #sinceMs = -1
  #claim: string | null = null

  constructor(o: BackupParts) {
    this.parts = o
    this.jobs = new Jobs(o.clock)
    this.snapshotJobs = new Jobs(o.clock, SNAPSHOT_JOBS_MAX)
    this.#filling = new Filling(o)
    this.#copies = new PartitionCopies(o, () => this.#hasRecentSnapshot)
    this.#requests = new SnapshotRequests(o)
    this.#participant = new Participant(o, onProgress => this.#copies.copyForSnapshot(onProgress))
    this.#taker = new SnapshotTaker(o, this.#participant, this.#requests)
    const cluster = new ClusterBackup(o, () => this.#taker.current)
    const groups = new GroupBackup(o)
    const history = new History(o)
    const deletedTopics = new DeletedTopics(o, history)
    this.#rounds = {
      metadata: new BackupSchedule(o, 'metadata', () => cluster.round()),
      groups: new BackupSchedule(o, 'groups', async () => {
        if (!this.#hasRecentSnapshot) await groups.round()
      }),
      copies: new BackupSchedule(o, 'copies', () => this.#copies.round()),
      snapshots: new BackupSchedule(o, 'cuts', async () => {
        if (isFirstBroker(o) && this.#snapshotRefusal === null) await this.#taker.take()
      }),
      history: new BackupSchedule(o, 'history', async () => {
        if (isFirstBroker(o)) await history.shorten().finally(() => deletedTopics.round())
      })
    }
    o.partitions.prepareLeaders(new LostPartitions(o))
    o.partitions.prepareLeaders(this.#filling)
    o.metadata.onChange((_, delta) => this.#changed(delta))
    o.config.onChange(() => this.#schedule())
  }

  /** Null if no store is named. */
  get status(): BackupStatus | null {
    const { tiering, config, metadata } = this.parts
    if (!tiering.access.isNamed || this.#sinceMs < 0) return null
    const { history, snapshots, ...others } = this.#rounds
    const cutMs = this.#participant.takenMs
    const times = Object.values(others).map(each => each.succeededMs)
    return {
      succeededMs: Math.min(...times, ...(this.#snapshotRefusal === null ? [cutMs] : [])),
      cutMs,
      sinceMs: this.#sinceMs,
      intervalMs: Math.min(config.get(BACKUP_INTERVAL), Number.MAX_SAFE_INTEGER),
      failure: [...Object.values(others), snapshots].find(each => each.failure !== null)?.failure ?? this.#taker.delay,
      deletionFailure: history.failure,
      isRestoring: isRestoring(metadata.image)
    }
  }

  get report(): BrokerReport {
    return {
      nowMs: this.parts.clock.nowMs(),
      backup: this.status,
      damagedCopies: this.#filling.damages,
      delay: this.parts.partitions.preparationFailure
    }
  }

  /** Called when the broker has started. */
  start(): void {
    this.#isStarted = true
    this.#schedule()
  }

  stop(): void {
    this.#isStarted = false
    this.#schedule()
    this.#copies.stop()
    this.#taker.stop()
    this.#participant.end()
    this.#requests.close()
    this.jobs.stopAll()
    this.snapshotJobs.stopAll()
  }

  /** Resolves when the store has a whole snapshot that was taken after the call. `job` is told what the snapshot waits for. */
  async takeSnapshot(mode: SnapshotMode, job: Job): Promise<TakenSnapshot> {
    const { metadata, nodeId } = this.parts
    if (this.#snapshotRefusal !== null) throw notNow(this.#snapshotRefusal)
    const first = firstBroker(metadata.image)
    if (first === null) throw notNow('no broker is live')
    try {
      if (first === nodeId) return await this.#takeSnapshotHere(mode, job)
      return await this.#requests.ask(first, { kind: 'take', mode }, job)
    } catch (error) {
      if (!isFailure(error) || error.code === 'ERR_CLOSED' || firstBroker(metadata.image) === first) throw error
      return await this.takeSnapshot(mode, job)
    }
  }

  /** A failure is only logged. */
  async takeSnapshotBeforeStop(): Promise<void> {
    const { clock, logger, tiering } = this.parts
    if (this.#snapshotRefusal !== null || tiering.access.health?.failure) return
    let waitsFor = WAITS_FOR.take
    const reached = (next: string): void => {
      waitsFor = next
    }
    const error = await new Promise<unknown>(resolve => {
      const limit = clock.after(SNAPSHOT_AT_STOP_MS, () =>
        resolve(notNow(`it takes longer than ${SNAPSHOT_AT_STOP_MS} ms, and is waiting for ${waitsFor}`))
      )
      const taken = this.takeSnapshot('quick', { check() {}, reached }).finally(() => limit.cancel())
      taken.then(() => resolve(null), resolve)
    })
    if (isFailure(error)) logger.warn({ reason: error.message }, 'no-backup-at-stop')
    else if (error !== null) logger.error({ err: error }, 'no-backup-at-stop')
  }

  /** A request of another broker. */
  async answer(request: SnapshotRequest, job: Job): Promise<unknown> {
    if (this.#snapshotRefusal !== null && request.kind !== 'end') throw notNow(this.#snapshotRefusal)
    if (request.kind === 'take') return await this.#takeSnapshotHere(request.mode, job)
    return await this.#participant.take(request.cutId, request, job)
  }

  async #takeSnapshotHere(mode: SnapshotMode, job: Job): Promise<TakenSnapshot> {
    const { clock, nodeId } = this.parts
    const sinceMs = Math.floor(clock.nowMs())
    this.#taker.want(mode)
    await polling(clock, this.#rounds.snapshots.now(), () => job.reached(this.#taker.waitsFor))
    const takenMs = this.#taker.current?.currentMs ?? -1
    if (takenMs < sinceMs) throw notNow('another broker has started to take the backup snapshots; try again')
    job.reached(`the upload of the metadata on broker ${nodeId}`)
    await this.#rounds.metadata.now()
    return { takenMs }
  }

  get #snapshotRefusal(): string | null {
    const { tiering, config, metadata } = this.parts
    if (!tiering.access.isNamed) return 'no object store is configured; see moldau.remote.store'
    if (!this.#isStarted) return 'the broker is starting or stopping'
    if (config.get(BACKUP_INTERVAL) < 0) return `backups are turned off: ${BACKUP_INTERVAL}=-1`
    if (isRestoring(metadata.image)) return 'a restore is unfinished; repeat it'
    return kafkaNodeRefusal(metadata.image, [])
  }

  /** Without snapshots, each partition and each coordinator is saved alone, so that one partition without a leader does not
   *  leave all others without a back-up. */
  get #hasRecentSnapshot(): boolean {
    const { clock, config } = this.parts
    const ageMs = clock.nowMs() - Math.max(this.#participant.takenMs, this.#sinceMs)
    return this.#snapshotRefusal === null && ageMs <= lateAfterMs(config.get(BACKUP_INTERVAL))
  }

  #schedule(): void {
    const { tiering, config, clock } = this.parts
    const isOn = this.#isStarted && tiering.access.isNamed
    if (!isOn) this.#sinceMs = -1
    else if (this.#sinceMs < 0) this.#sinceMs = clock.nowMs()
    const runs = isOn && !this.#isRestoring
    const intervalMs = runs && config.get(BACKUP_INTERVAL) > 0 ? config.get(BACKUP_INTERVAL) : null
    const deletionsMs = Math.min(DELETIONS_EVERY_MS, config.get('moldau.remote.sweep.interval.ms'))
    this.#rounds.metadata.every(intervalMs)
    this.#rounds.groups.every(intervalMs)
    this.#rounds.snapshots.every(intervalMs)
    this.#rounds.copies.every(runs ? (intervalMs ?? deletionsMs) : null)
    this.#rounds.history.every(runs ? config.get('remote.log.manager.task.interval.ms') : null)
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
    if (delta.deletedTopics.size > 0 || havePurgesChanged(delta)) this.#rounds.history.hurry()
    const { claim } = ownerOf(image)
    if (changesTopics(delta) || (this.#claim !== null && claim !== this.#claim)) this.#rounds.snapshots.hurry()
    this.#claim = claim
    // A restore should bring back no permission that was taken away.
    if (changesTopics(delta) || delta.acls.size > 0 || delta.scramChanged) this.#rounds.metadata.hurry()
  }
}

function changesTopics({ createdTopics, deletedTopics, configs }: MetadataDelta): boolean {
  return createdTopics.size + deletedTopics.size > 0 || configs.some(each => each.resourceType === ResourceType.TOPIC)
}
