// Leads all brokers through the steps of a snapshot, checks that they were the leaders, and writes the snapshot's document. The live
// broker with the lowest id does this. If two believe that they are this one, only one gets the snapshot's number.
import { isStagedName } from '../../../../protocol/calls/replacement.ts'
import { CONSUMER_OFFSETS, TRANSACTION_STATE } from '../../../../protocol/constants.ts'
import { ignoreFailure, isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { BrokerId, TimestampMs } from '../../../../protocol/types.ts'
import { NO_LEADER, type Partition } from '../../../../replication/metadata/partition.ts'
import { softDeletedTopics } from '../../../../replication/metadata/soft-deleted-topics.ts'
import {
  HISTORY,
  isRestoring,
  lastSnapshotNumber,
  OF_CLUSTER,
  resourceOf
} from '../../../../replication/metadata/store-state.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { encodeDocument } from '../../../../storage/remote/documents.ts'
import { newObjectId } from '../../../../storage/remote/keys.ts'
import { type PackExtent, PackWriter } from '../../../../storage/remote/packs.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { isFirstBroker } from '../../../controller/first-broker.ts'
import { inNextTurn } from '../../../runtime/clock.ts'
import type { Claim } from '../../tiering/access/claims.ts'
import { BACKUP_INTERVAL, coverageOf } from '../coverage.ts'
import { historyStepMs } from '../history/history.ts'
import type { Job } from '../jobs.ts'
import type { BackupParts } from '../parts.ts'
import { isWhole, lastOwnSnapshot } from '../restore/chosen-snapshot.ts'
import { type SavedCluster, savedCluster } from '../stored/cluster.ts'
import type { Kind } from '../stored/folders.ts'
import type { CurrentSnapshot } from '../stored/sign-of-life.ts'
import {
  packName,
  packsFolder,
  SNAPSHOT,
  type SnapshotDocument,
  type SnapshotName,
  snapshotKey
} from '../stored/snapshots.ts'
import type { Participant } from './participant.ts'
import { Rests } from './rests.ts'
import { Sections } from './sections.ts'
import type { SnapshotRequests } from './snapshot-requests.ts'
import {
  type Leaderships,
  notNow,
  type Prepared,
  type Released,
  type SavedSections,
  type SnapshotMode,
  type SnapshotStep,
  WAITS_FOR
} from './steps.ts'

/** A leader change or a new topic spoils one attempt. */
const ATTEMPTS = 4
const PAUSE_MS = 100
/** What arrives during a long upload would be written twice, in a pack and later in a segment. */
const PREPARATIONS = 3
const QUICK_PREPARATION_MS = 1000
/** How long a commit waits at most. Within these bounds, the limit is twice what the last attempt needed. */
const HOLD_MS_MIN = 100
const HOLD_MS_MAX = 1600
/** Without a check, a lost pack would spoil the snapshots of a whole day. */
const PACKS_CHECK_MS = 3_600_000
/** A snapshot is slow if it takes longer than the interval, within these bounds. */
const SLOW_MS_MIN = 10_000
const SLOW_MS_MAX = 60_000

type AskAll = <Result>(step: SnapshotStep) => Promise<Result[]>

interface Written extends CurrentSnapshot {
  readonly claim: string
  readonly json: string
  readonly sections: ReadonlyMap<string, PackExtent>
}

export class SnapshotTaker {
  readonly #o: BackupParts
  readonly #own: Participant
  readonly #requests: SnapshotRequests
  #holdMs = HOLD_MS_MIN
  #written: Written | null = null
  #isStopped = false
  #isSlow = false
  /** The brokers that have not ended the present step, and what each waits for. */
  #pending = new Map<BrokerId, string>()
  #checksCopies = false
  /** Makes the next snapshot use no pack of an earlier one. */
  #wantsFull = false
  #packsCheckedMs = Number.NEGATIVE_INFINITY

  constructor(o: BackupParts, own: Participant, requests: SnapshotRequests) {
    this.#o = o
    this.#own = own
    this.#requests = requests
  }

  /** The last one that this broker has taken in the present store. */
  get current(): CurrentSnapshot | null {
    const last = this.#written
    return last !== null && last.claim === this.#o.tiering.access.claim?.name
      ? { name: last.name, currentMs: last.currentMs }
      : null
  }

  /** What the snapshot that is under way waits for. */
  get waitsFor(): string {
    const waits = [...this.#pending].map(([id, what]) => `${what} on broker ${id}`)
    return waits.join(', ') || `the requests of broker ${this.#o.nodeId} to the object store and the controller`
  }

  /** Null unless a slow snapshot is under way. */
  get delay(): string | null {
    return this.#isSlow ? `the snapshot is waiting for ${this.waitsFor}` : null
  }

  /** For the next snapshot. */
  want(mode: SnapshotMode): void {
    if (mode === 'checked') this.#packsCheckedMs = Number.NEGATIVE_INFINITY
    this.#wantsFull ||= mode === 'full'
    this.#checksCopies ||= mode === 'full'
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Calls must not overlap. */
  async take(): Promise<void> {
    const { clock, config, logger } = this.#o
    const slowMs = Math.min(SLOW_MS_MAX, Math.max(SLOW_MS_MIN, config.get(BACKUP_INTERVAL)))
    const warning = clock.after(slowMs, () => {
      this.#isSlow = true
      logger.warn({ waitedMs: slowMs, waitsFor: this.waitsFor }, 'backup-slow')
    })
    try {
      await this.#attemptRepeatedly()
    } finally {
      warning.cancel()
      this.#isSlow = false
    }
  }

  async #attemptRepeatedly(): Promise<void> {
    // Each attempt of a former first broker would make the participants abandon the snapshot of the present one.
    for (let attempt = 1; isFirstBroker(this.#o); attempt++) {
      try {
        return await this.#attempt(attempt === 1 ? PREPARATIONS : 1)
      } catch (error) {
        if (!isFailure(error) || attempt === ATTEMPTS || this.#isStopped) throw error
        // Further attempts would multiply a deadline.
        if (error.code === 'ERR_REMOTE_STORE' || error.code === 'ERR_TIMEOUT') throw error
      }
      await pause(this.#o.clock, PAUSE_MS)
    }
  }

  async #attempt(preparations: number): Promise<void> {
    const { tiering, metadata, random, clock } = this.#o
    const store = await tiering.access.openForWriting()
    const claim = tiering.access.claim!
    // From this commit on, leaders leave the deletion of objects to the history.
    if (lastSnapshotNumber(metadata.image) === 0) await this.#commitNumber(1)
    const number = lastSnapshotNumber(metadata.image) + 1
    await this.#checkPacks(store)
    const isFull = this.#wantsFull
    await this.#checkPartitions(({ leader }) => (leader === NO_LEADER ? 'has no leader' : null))
    const brokers = [...metadata.image.brokers.values()].filter(each => !each.fenced).map(each => each.brokerId)
    const cutId = random.uuid()
    const softDeleted = softDeletedTopics(metadata.image)
    const staged = [...metadata.image.topicsByName.keys()].filter(isStagedName)
    let hasEnded = false
    const check = (): void => {
      if (hasEnded || this.#isStopped || !isFirstBroker(this.#o)) throw notNow('the snapshot was abandoned')
    }
    const askAll = <Result>(step: SnapshotStep) => {
      check()
      return Promise.all(this.#askEach(brokers, cutId, step, check) as Promise<Result>[])
    }
    let whole: CurrentSnapshot | null = null
    try {
      if (this.#checksCopies) {
        await askAll({ kind: 'check-copies' })
        this.#checksCopies = false
      }
      for (let count = 0; count < preparations; count++) {
        const prepared = await askAll<Prepared>({ kind: 'prepare' })
        if (prepared.every(each => each.uploadMs < QUICK_PREPARATION_MS)) break
      }
      const takenMs = Math.floor(clock.nowMs())
      const leaderships = await this.#noteEnds(askAll)
      const cluster = await this.#confirmedCluster(leaderships, brokers)
      // Its groups may have been read without their positions in it.
      const undeleted = softDeleted.find(each => metadata.image.topicsById.has(each.topicId))
      if (undeleted) throw notNow(`topic ${undeleted.name} was undeleted meanwhile`)
      const renamed = staged.find(name => !metadata.image.topicsByName.has(name))
      if (renamed) throw notNow(`topic ${renamed} was renamed meanwhile`)
      const saved = await askAll<SavedSections>({ kind: 'save', number, claim: claim.name, isFull })
      check()
      await this.#write({ store, claim, number, takenMs, isFull }, cluster, saved)
      if (isFull) this.#wantsFull = false
      whole = this.current
    } finally {
      hasEnded = true
      await Promise.all(
        this.#askEach(brokers, cutId, { kind: 'end', whole }, check).map(each => each.catch(ignoreFailure))
      )
    }
  }

  #askEach(brokers: readonly BrokerId[], cutId: string, step: SnapshotStep, check: () => void): Promise<unknown>[] {
    const pending = new Map(brokers.map(id => [id, WAITS_FOR[step.kind]]))
    this.#pending = pending
    return brokers.map(id => {
      const reached = (waitsFor: string): void => {
        check()
        pending.set(id, waitsFor)
      }
      return this.#ask(id, cutId, step, { check, reached }).finally(() => pending.delete(id))
    })
  }

  async #ask(id: BrokerId, cutId: string, step: SnapshotStep, job: Job): Promise<unknown> {
    const { clock, nodeId } = this.#o
    if (id !== nodeId) return await this.#requests.ask(id, { ...step, cutId }, job)
    // Commits wait for this step, so the requests to the others leave before this broker begins its part.
    if (step.kind === 'ends') await new Promise<void>(resolve => inNextTurn(clock, resolve))
    return await this.#own.take(cutId, step, job).catch(error => {
      throw isFailure(error, 'ERR_TIMEOUT') ? new MoldauError(error.code, `broker ${id}: ${error.message}`) : error
    })
  }

  async #checkPacks(store: ObjectStore): Promise<void> {
    const { clock, metadata } = this.#o
    const nowMs = clock.monotonicMs()
    if (nowMs - this.#packsCheckedMs < PACKS_CHECK_MS) return
    const last = lastOwnSnapshot(metadata.image)
    if (last !== undefined && !(await isWhole(store, last))) this.#wantsFull = true
    this.#packsCheckedMs = nowMs
  }

  /** All offsets are read before any end, so no group is ahead of the records that its work has produced. */
  async #noteEnds(askAll: AskAll): Promise<Leaderships[]> {
    const { clock } = this.#o
    const limitMs = this.#holdMs
    const beganMs = clock.monotonicMs()
    await askAll({ kind: 'hold', limitMs })
    await askAll({ kind: 'offsets' })
    await askAll({ kind: 'ends' })
    const released = await askAll<Released>({ kind: 'release' })
    const tookMs = Math.ceil(clock.monotonicMs() - beganMs)
    this.#holdMs = Math.min(HOLD_MS_MAX, Math.max(HOLD_MS_MIN, 2 * tookMs))
    if (!released.every(each => each.hasHeld))
      throw notNow(`the brokers needed ${tookMs} ms, and commits wait for ${limitMs} ms at most`)
    return released.map(each => each.leaderships)
  }

  /** A broker may have been replaced without knowing. The committed metadata shows that. */
  async #confirmedCluster(all: readonly Leaderships[], brokers: readonly BrokerId[]): Promise<SavedCluster> {
    const { tiering, metadata } = this.#o
    await tiering.state.catchUp()
    if (isRestoring(metadata.image)) throw notNow('a restore is in progress')
    const cluster = await savedCluster(this.#o, { withBounds: false })
    await this.#checkPartitions(({ leader, leaderEpoch }, resource, kind) => {
      const noted = all.flatMap(each => (each[resource] ? [each[resource]] : []))
      // Its only leader so far did not know it, so it had no records.
      const isNew = kind !== null && leaderEpoch === 0 && brokers.includes(leader)
      if (noted.length === 0 ? !isNew : noted.some(each => each[0] !== leaderEpoch)) return 'has a new leader'
      return noted.every(each => each[1] === kind) ? null : 'has different backup settings on its leader'
    })
    return cluster
  }

  /** Visits the partitions that a snapshot needs. */
  async #checkPartitions(
    faultOf: (partition: Partition, resource: string, kind: Kind | null) => string | null
  ): Promise<void> {
    const { clock, metadata } = this.#o
    const rests = new Rests(clock)
    for (const { name, topicId, partitions } of [...metadata.image.topicsById.values()]) {
      await rests.takeIfDue()
      const { kind } = coverageOf(this.#o, name)
      if (kind === null && name !== CONSUMER_OFFSETS && name !== TRANSACTION_STATE) continue
      for (const [partition, registered] of partitions.entries()) {
        const fault = faultOf(registered, resourceOf({ topicId, partition }), kind)
        if (fault !== null) throw notNow(`${name}-${partition} ${fault}`)
        await rests.takeIfDue()
      }
    }
  }

  async #write(
    {
      store,
      claim,
      number,
      takenMs,
      isFull
    }: { store: ObjectStore; claim: Claim; number: number; takenMs: TimestampMs; isFull: boolean },
    cluster: SavedCluster,
    saved: readonly SavedSections[]
  ): Promise<void> {
    const { random, tiering, config } = this.#o
    const last = this.#written
    const previous = !isFull && last?.claim === claim.name && last.name.number === number - 1 ? last : undefined
    const packs = new PackWriter(store, packsFolder(claim), () => packName(number, newObjectId(random)))
    const sections = new Sections(packs, previous?.sections)
    const document: SnapshotDocument = {
      cluster: await sections.add(cluster),
      partitions: saved.flatMap(each => each.partitions),
      groups: saved.flatMap(each => each.groups)
    }
    const json = JSON.stringify(document)
    // Old snapshots expire only behind newer ones, so an idle cluster writes one from time to time.
    if (previous?.json === json && Math.abs(takenMs - previous.name.takenMs) < historyStepMs(config)) {
      this.#written = { ...previous, currentMs: takenMs }
      return
    }
    await packs.flush()
    const name = { generation: claim.generation, writer: claim.writer, number, takenMs }
    await this.#commitNumber(number, name)
    await tiering.access.markProgress()
    await store.put(snapshotKey(name), encodeDocument(SNAPSHOT, document))
    this.#written = { name, currentMs: takenMs, claim: claim.name, json, sections: sections.extents }
  }

  async #commitNumber(sequence: number, snapshot?: SnapshotName): Promise<void> {
    const { tiering, nodeId } = this.#o
    const entry = { resource: OF_CLUSTER, name: HISTORY, value: JSON.stringify({ sequence, nodeId, cut: snapshot }) }
    if (!(await tiering.state.commit({ ...entry, expectedSequence: sequence - 1, leaderEpoch: -1 })))
      throw notNow('another broker has taken a snapshot meanwhile')
  }
}
