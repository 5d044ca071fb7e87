// A restore, as the broker runs it for `moldau restore`. It has two parts, between which the command commits the offsets
// of the groups: settings and topics, and then what lets clients in: quotas, ACLs and users. Every step can be repeated.

import {
  type FinishedRestore,
  lateAfterMs,
  type RestoreOptions,
  type RestoreReport
} from '../../../../protocol/calls/store.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { ConfigOperation } from '../../../../replication/controller/configs/configs.ts'
import { hasTopicsOfUsers, type RestoreStep, restoreRefusal } from '../../../../replication/controller/restore.ts'
import { creationSteps } from '../../../../replication/controller/security/acls.ts'
import { restoredOf, restoreOf } from '../../../../replication/metadata/store-state.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { expiryMs, latestMs } from '../../../../storage/files/storage-clock.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { BrokerConfig } from '../../../config/config.ts'
import { ALLOW_UNSECURED, lostProtection } from '../../../security/protections.ts'
import { changeDeletion } from '../history/deleted-topics.ts'
import type { Job } from '../jobs.ts'
import type { BackupParts } from '../parts.ts'
import { isWrittenBy, type SavedCluster, type SavedResource, type SavedTopic } from '../stored/cluster.ts'
import { snapshotKey } from '../stored/snapshots.ts'
import { choiceOfRestore, UNDECIDED } from './chosen-snapshot.ts'
import { readGroups } from './documents.ts'
import { EPOCH_MARGIN, firstEpochAfter, LOSS_REFUSAL, type Plan, type PlannedTopic, planRestore } from './plan.ts'
import { readSavedState, type SavedState } from './saved-state.ts'
import { findTopics } from './source.ts'
import { createTopic, refuse, slicesOf, takeStep } from './steps.ts'
import { Transfer } from './transfer.ts'

/** The old cluster may have given out further ids after its back-up: these are a million blocks. */
const PRODUCER_ID_MARGIN = 1_000_000_000
const TOPICS_AT_ONCE = 4
/** Keeps a step far below the size limit of a batch of the metadata log. */
const ITEMS_PER_STEP = 250

export type RestorePart = 'preview' | 'topics' | 'finish'

export async function runRestore(
  o: BackupParts,
  part: RestorePart,
  options: RestoreOptions,
  job: Job
): Promise<RestoreReport | FinishedRestore> {
  const { access, state } = o.tiering
  if (!access.isNamed) {
    const advice = `start the brokers with moldau.remote.store=${options.from} to continue there, or with another store to copy from it`
    throw new MoldauError('ERR_CONFIG', `this cluster has no object store; ${advice}`)
  }
  await state.catchUp()
  const isOwn = access.isOwn(options.from)
  const source = isOwn ? await access.open() : await access.openOther(options.from)
  try {
    const restore = new Restore(o, options, job, source, isOwn)
    return restore.finished ?? (await restore[part]())
  } catch (error) {
    if (isOwn || !isFailure(error, 'ERR_REMOTE_CORRUPT') || part !== 'topics') throw error
    const advice =
      'if its cluster is running, it may have deleted the object: repeat the restore; otherwise add --accept-losses'
    throw new MoldauError('ERR_REMOTE_CORRUPT', `${error.message}; ${advice}`)
  } finally {
    if (!isOwn) source.close()
  }
}

class Restore {
  readonly #o: BackupParts
  readonly #options: RestoreOptions
  readonly #job: Job
  readonly #source: ObjectStore
  readonly #isOwn: boolean

  constructor(o: BackupParts, options: RestoreOptions, job: Job, source: ObjectStore, isOwn: boolean) {
    this.#o = o
    this.#options = options
    this.#job = job
    this.#source = source
    this.#isOwn = isOwn
  }

  get finished(): FinishedRestore | null {
    const restored = restoredOf(this.#o.metadata.image)
    return restored?.from === this.#source.url
      ? { from: restored.from, state: 'finished', finishedMs: restored.finishedMs }
      : null
  }

  async preview(): Promise<RestoreReport> {
    const saved = await this.#read(true)
    const { report } = await this.#plan(saved)
    // A cluster whose back-ups are turned off still uploads.
    const uploads = report.topics.flatMap(topic => topic.partitions.map(each => each.uploadedMs ?? 0))
    const refusals = await this.#refusals(
      saved,
      uploads.reduce((max, each) => Math.max(max, each), 0)
    )
    return { ...report, refusals: [...refusals, ...saved.refusals, ...report.refusals] }
  }

  async topics(): Promise<RestoreReport> {
    const { tiering, logger } = this.#o
    await this.#begin()
    if (this.#isOwn) await tiering.access.takeOver()
    const own = await tiering.access.openForWriting()
    // The old cluster deletes nothing any more, so only this reading counts.
    const { plan, report } = await this.#plan(await this.#read())
    refuse(report.refusals)
    const notes = [...report.notes, ...(await this.#setSettings(plan.resources))]
    const { acceptsLosses } = this.#options
    const transfer = new Transfer(this.#o, {
      source: this.#isOwn ? own : this.#source,
      own,
      job: this.#job,
      acceptsLosses
    })
    let count = 0
    await severalAtOnce(TOPICS_AT_ONCE, plan.topics, topic => {
      this.#job.reached(`creating topic ${++count} of ${plan.topics.length}`)
      return this.#create(topic, transfer)
    })
    await tiering.state.catchUp()
    logger.info({ from: report.from, topics: plan.topics.length }, 'restore-created-topics')
    return { ...report, notes }
  }

  async finish(): Promise<FinishedRestore> {
    const { clock, logger, metadata, tiering } = this.#o
    const from = this.#source.url
    if (restoreOf(metadata.image)?.from !== from) refuse([`no restore from ${from} is in progress`])
    const { cluster, newest } = await this.#read()
    // The objects of the old cluster's other topics go when no snapshot has them any more.
    const left = [
      ...newest.deletedTopicIds.map(topicId => ({ topicId, name: newest.deletedNames?.[topicId] ?? '' })),
      ...newest.topics
    ]
    const deleted = this.#isOwn ? left.filter(each => !metadata.image.topicsById.has(each.topicId)) : []
    await Promise.all(
      deleted.map(({ topicId, name }) =>
        changeDeletion(this.#o, topicId, null, {
          name,
          notBeforeMs: Math.floor(latestMs(clock)) + this.#o.config.get('moldau.remote.backup.history.ms')
        })
      )
    )
    for (const quotas of slicesOf(cluster.quotas, ITEMS_PER_STEP)) refuse(await this.#take({ kind: 'quotas', quotas }))
    // The mechanisms of one user must be in one step.
    const names = [...new Set(cluster.users.map(each => each.name))]
    for (const some of slicesOf(names, ITEMS_PER_STEP).map(each => new Set(each)))
      refuse(await this.#take({ kind: 'users', users: cluster.users.filter(each => some.has(each.name)) }))
    for (const acls of creationSteps(cluster.acls)) refuse(await this.#take({ kind: 'acls', acls }))
    const finishedMs = Math.floor(latestMs(clock))
    refuse(await this.#take({ kind: 'finish', finishedMs }))
    await tiering.state.catchUp()
    logger.info({ from }, 'restore-finished')
    return { from, state: 'finished', finishedMs }
  }

  /** The snapshot can be chosen anew until the first topic exists. */
  #read(mayChoose = false): Promise<SavedState> {
    const { image } = this.#o.metadata
    const chosen = mayChoose && !hasTopicsOfUsers(image) ? UNDECIDED : choiceOfRestore(image)
    return readSavedState(this.#source, image, this.#options, chosen)
  }

  async #begin(): Promise<void> {
    const { metadata, tiering, logger } = this.#o
    const saved = await this.#read(true)
    refuse([...(await this.#refusals(saved)), ...saved.refusals])
    if (saved.damages.length > 0 && !this.#options.acceptsLosses) refuse([`${saved.damages[0]}; ${LOSS_REFUSAL}`])
    const { newest: cluster, version, snapshot } = saved
    const restore = {
      from: this.#source.url,
      generation: version.epoch + 1,
      firstProducerId: firstProducerIdOf(saved, metadata.image.nextProducerId),
      firstLeaderEpoch: firstEpochAfter(cluster),
      acceptsLosses: this.#options.acceptsLosses,
      cut: snapshot && snapshotKey(snapshot.name)
    }
    refuse(await this.#take({ kind: 'begin', restore }))
    await tiering.state.catchUp()
    logger.info({ from: restore.from, clusterId: cluster.clusterId }, 'restore-started')
  }

  async #refusals(saved: SavedState, uploadedMs = 0): Promise<string[]> {
    const { newest: cluster, signOfLife } = saved
    const { metadata, clock, tiering, config } = this.#o
    const { url } = this.#source
    const refusal =
      restoreRefusal(metadata.image, url) ?? openingRefusal(cluster, config) ?? openingRefusal(saved.cluster, config)
    if (refusal !== null) return [refusal]
    if (restoreOf(metadata.image) !== null) return []
    const notOwned = await tiering.access.openForWriting().then(() => null, failureText)
    if (!this.#isOwn) return notOwned === null ? [] : [notOwned]
    if (isWrittenBy(cluster, metadata.image))
      return [
        `${url} has only the backup of this cluster itself; the URL must be the moldau.remote.store of the lost cluster`
      ]
    const ageMs = clock.nowMs() - Math.max(signOfLife.takenMs, uploadedMs)
    const leftMs = lateAfterMs(signOfLife.intervalMs) - ageMs
    if (leftMs <= 0 || this.#options.takesOver) return []
    const ago = Math.max(0, Math.round(ageMs / 1000))
    const left = Math.ceil(leftMs / 1000)
    const advice =
      `if it is permanently gone, wait ${left} s or add --take-over; for a test restore, give this cluster ` +
      'another store'
    return [`cluster ${cluster.clusterId} wrote to ${url} ${ago} s ago, and may still be running; ${advice}`]
  }

  async #plan(saved: SavedState): Promise<{ plan: Plan; report: RestoreReport }> {
    const { metadata, config, dataClock } = this.#o
    const { cluster, version, snapshot, cutMs } = saved
    const store = this.#source
    const running = restoreOf(metadata.image)
    const epochLimit = ({ topicId, name, leaderEpoch }: SavedTopic): number => {
      // A take-over that was undone may have left uploads.
      if (snapshot !== null && name !== '') return leaderEpoch + EPOCH_MARGIN / 2
      return running && metadata.image.topicsById.has(topicId) ? running.firstLeaderEpoch : Number.POSITIVE_INFINITY
    }
    const laterUploads = cutMs === null ? { takenMs: version.takenMs, epochLimit } : null
    const { groups, damages } = await readGroups(store, cutMs === null ? saved.versions : new Map(), snapshot)
    const nowMs = expiryMs(dataClock)
    const limiter = this.#o.tiering.copyLimit.comparisons
    const found = await findTopics({ store, cluster, snapshot, job: this.#job, limiter, laterUploads, nowMs })
    const { keepsExpired, acceptsLosses } = this.#options
    const target = {
      image: metadata.image,
      broker: (key: string) => config.textOf(key),
      nowMs,
      keepsExpired,
      firstEpoch: firstEpochAfter(saved.newest)
    }
    const plan = planRestore(cluster, found, groups, target)
    const losses = [
      ...[...saved.damages, ...damages].map(each => `${each}; an older version is used if there is one`),
      ...plan.losses
    ]
    const report: RestoreReport = {
      from: store.url,
      mode: this.#isOwn ? 'take-over' : 'copy',
      state: running ? 'unfinished' : 'new',
      clusterId: cluster.clusterId,
      backedUpMs: cutMs ?? Math.max(version.takenMs, saved.damages.length === 0 ? saved.signOfLife.takenMs : 0),
      cutMs,
      topics: plan.topics.map(each => each.coverage),
      groups: plan.groups,
      users: new Set(cluster.users.map(each => each.name)).size,
      acls: cluster.acls.length,
      quotas: cluster.quotas.length,
      notes: [...plan.notes, ...saved.notes, ...this.#warnings(saved)],
      losses,
      refusals: [...plan.refusals, ...(losses.length > 0 && !acceptsLosses ? [LOSS_REFUSAL] : [])]
    }
    return { plan, report }
  }

  #warnings({ cluster }: SavedState): string[] {
    const { metadata, config } = this.#o
    const warnings: string[] = []
    if (restoreOf(metadata.image) === null && metadata.image.nextProducerId > 0)
      warnings.push('producers have used this cluster; restart them before they write to the restored topics')
    if (cluster.acls.length > 0 && !config.get('authorizer.class.name'))
      warnings.push('the ACLs have no effect here, because the brokers have no authorizer.class.name')
    return warnings
  }

  /** Returns a note for each refused setting. One of them does not keep the others from being set. */
  async #setSettings(resources: readonly SavedResource[]): Promise<string[]> {
    const set = (some: readonly SavedResource[]) => {
      const alterations = some.map(({ settings, ...resource }) => ({
        ...resource,
        configs: Object.entries(settings).map(([name, value]) => ({
          name,
          value,
          configOperation: ConfigOperation.SET
        }))
      }))
      return this.#take({ kind: 'settings', resources: alterations })
    }
    const notes: string[] = []
    for (const some of slicesOf(resources, ITEMS_PER_STEP)) {
      if ((await set(some)).length === 0) continue
      for (const resource of some)
        for (const [key, value] of Object.entries(resource.settings))
          notes.push(
            ...(await set([{ ...resource, settings: { [key]: value } }])).map(
              why => `${key} is not restored for ${why}`
            )
          )
    }
    return notes
  }

  async #create({ found, restored }: PlannedTopic, transfer: Transfer): Promise<void> {
    if (this.#o.metadata.image.topicsById.has(found.topicId)) return
    await createTopic(this.#o, this.#job, restored, await transfer.entriesOf(found, restored))
  }

  #take(step: RestoreStep): Promise<readonly string[]> {
    return takeStep(this.#o, this.#job, step)
  }
}

/** Settings files are not in a backup, so the new brokers may lack what protected its records. */
export function openingRefusal(
  { protections, users, acls }: Pick<SavedCluster, 'protections' | 'users' | 'acls'>,
  config: BrokerConfig
): string | null {
  const missing = lostProtection(protections ?? { logins: users.length > 0, authorizer: acls.length > 0 }, config)
  if (missing === null) return null
  const advice = `secure them first ('moldau secure'), or open the records to everyone by starting them with ${ALLOW_UNSECURED}=true`
  return `the backup was secured with ${missing}, and these brokers have none; ${advice}`
}

function failureText(error: unknown): string {
  if (isFailure(error)) return error.message
  throw error
}

/** `ownNextId` is random if this cluster has given out ids. Its remainder keeps two restores of one backup apart. */
function firstProducerIdOf({ newest, cluster }: SavedState, ownNextId: number): number {
  const highest = Math.max(newest.nextProducerId, cluster.nextProducerId, ownNextId)
  return highest + PRODUCER_ID_MARGIN + (ownNextId % PRODUCER_ID_MARGIN)
}
