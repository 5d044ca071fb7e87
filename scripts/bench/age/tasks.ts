// Every command and periodic task that uses an object store, on an old cluster. Each checks its result.
import assert from 'node:assert/strict'
import { restoreTopic } from '../../../broker/features/backup/restore/one-topic.ts'
import { runRestore } from '../../../broker/features/backup/restore/restore.ts'
import { verifyStore } from '../../../broker/features/backup/verify.ts'
import { firstFaultOfCopy } from '../../../broker/features/tiering/access/store-checks.ts'
import { JOB } from '../../../clients/simulate/models/admin/broker-jobs.ts'
import type { RestoreOptions, RestoreReport } from '../../../protocol/calls/store.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { batchesOf, lastOffset } from '../../../protocol/records/batch.ts'
import { partitionFolder, SNAPSHOTS_FOLDER } from '../../../storage/remote/keys.ts'
import { MINUTE_MS, TOPIC } from './computed-log.ts'
import type { OldCluster, Variant } from './old-cluster.ts'

export interface Task extends Variant {
  readonly name: string
  readonly what: string
  /** How its requests may grow with the age. */
  readonly growth: 'constant' | 'linear'
  /** Not measured. */
  prepare?(cluster: OldCluster): Promise<void>
  run(cluster: OldCluster): Promise<void>
  /** Not measured. */
  check?(cluster: OldCluster): Promise<void>
}

const HOUR_MINUTES = 60
const HISTORY_MINUTES = 15
const REPLAYED_SEGMENTS = 20
const WHOLE = { acceptsLosses: false, keepsExpired: false }
/** Snapshots expire and all sweeps run within the hour, so they are more frequent than with the defaults. */
const FREQUENT = {
  'moldau.remote.backup.history.ms': HISTORY_MINUTES * MINUTE_MS,
  'moldau.remote.sweep.interval.ms': 30 * MINUTE_MS
}
const NO_BACKUPS = { ...FREQUENT, 'moldau.remote.backup.interval.ms': -1 }

function indexesOf({ size }: OldCluster): number[] {
  return Array.from({ length: size.partitions }, (_, partition) => partition)
}

function computedObjectsOf({ store, topicId, size }: OldCluster): number {
  return store.countIn(partitionFolder({ topicId, partition: size.partitions - 1 }))
}

function hourWith(name: string, what: string, variant: Variant): Task {
  return {
    ...variant,
    name,
    what,
    growth: 'constant',
    prepare: cluster => cluster.work(HISTORY_MINUTES + 2),
    run: cluster => cluster.work(HOUR_MINUTES),
    async check(cluster) {
      const { backup, tiering } = cluster.services
      const leaders = await cluster.leaders()
      assert(
        leaders.every(
          each => each.remote.endOffset >= each.logEndOffset - 1 && !tiering.uploads.statusOf(each)?.failure
        )
      )
      assert.deepEqual([backup.status!.failure, backup.status!.deletionFailure], [null, null])
      const deleted = cluster.size.segments - computedObjectsOf(cluster) / 2
      assert(variant.expires ? deleted >= HOUR_MINUTES - 5 : deleted === 0, `${deleted} segments were deleted`)
    }
  }
}

/** Looks up a time in the middle of each partition, and reads from there. */
async function replay(cluster: OldCluster, topic = TOPIC): Promise<void> {
  await cluster.leaders(topic)
  const from = Math.floor(cluster.size.segments * 0.45)
  const timestamp = cluster.log.timestampOf(from)
  const asked = indexesOf(cluster).map(partitionIndex => ({ partitionIndex, timestamp }))
  const { topics } = await cluster.send(listOffsets, 7, { replicaId: -1, topics: [{ name: topic, partitions: asked }] })
  const offsets = topics[0]!.partitions.map(each => each.offset)
  assert.deepEqual(new Set(offsets), new Set([from]))
  for (let fetches = 0; Math.min(...offsets) < from + REPLAYED_SEGMENTS; fetches++) {
    assert(fetches < 1000 * REPLAYED_SEGMENTS, 'the replay advances')
    const partitions = offsets
      .map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes: 1 }))
      .filter(each => each.fetchOffset < from + REPLAYED_SEGMENTS)
    const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 1 << 20, topics: [{ topic, partitions }] }
    for (const each of (await cluster.send(fetch, 12, request)).responses[0]!.partitions) {
      assert.equal(each.errorCode, 0)
      for (const at of batchesOf(each.records!))
        assert.equal(lastOffset(each.records!, at), offsets[each.partitionIndex]!++)
    }
  }
}

function checkCoverage(
  { size }: OldCluster,
  { topics, losses, refusals }: Pick<RestoreReport, 'topics' | 'losses' | 'refusals'>
): void {
  assert.deepEqual([losses, refusals], [[], []])
  const whole = topics[0]!.partitions.filter(each => each.startOffset === 0 && each.endOffset > size.segments)
  assert.equal(whole.length, size.partitions)
}

function restoreWith(name: string, what: string, options: Partial<RestoreOptions>, losesSnapshots = false): Task {
  const isPreview = name.endsWith('dry-run')
  return {
    name,
    what,
    growth: 'linear',
    async prepare(cluster) {
      await cluster.replace()
      if (losesSnapshots) cluster.store.lose(SNAPSHOTS_FOLDER)
    },
    async run(cluster) {
      const all = { ...WHOLE, from: cluster.store.url, takesOver: true, ...options }
      const part = (name: 'preview' | 'topics' | 'finish') =>
        cluster.run(runRestore(cluster.services.backup.parts, name, all, JOB))
      const report = (await part(isPreview ? 'preview' : 'topics')) as RestoreReport
      checkCoverage(cluster, losesSnapshots ? { ...report, losses: report.losses.slice(1) } : report)
      if (!isPreview) await part('finish')
    },
    check: async cluster => (isPreview ? undefined : await replay(cluster))
  }
}

function topicRestoreWith(name: string, what: string, isPreview: boolean): Task {
  return {
    name,
    what,
    growth: 'linear',
    async run(cluster) {
      const options = { ...WHOLE, topic: TOPIC, as: 'copy' }
      const report = await cluster.run(restoreTopic(cluster.services.backup.parts, options, isPreview, JOB))
      checkCoverage(cluster, { ...report, topics: [report.topic] })
    },
    check: async cluster => (isPreview ? undefined : await replay(cluster, 'copy'))
  }
}

function verifyWith(name: string, what: string, readsAll: boolean): Task {
  return {
    name,
    what,
    growth: 'linear',
    prepare: cluster => cluster.work(HISTORY_MINUTES),
    async run(cluster) {
      const { problems, segments } = await cluster.run(verifyStore(cluster.services.backup.parts, readsAll, JOB))
      assert.deepEqual(problems, [])
      assert(segments > cluster.size.partitions * cluster.size.segments)
    }
  }
}

async function deleteAnd(cluster: OldCluster, action: 'undelete' | 'purge'): Promise<void> {
  await cluster.send(deleteTopics, 6, { topics: [{ name: TOPIC }], timeoutMs: 60_000 })
  await cluster.world.run(MINUTE_MS)
  await cluster.send(describeCluster, 2, { undeleteRequest: [{ action, name: TOPIC, topicId: cluster.topicId }] })
}

async function objectsFallTo(cluster: OldCluster, count: number): Promise<void> {
  for (let minutes = 0; computedObjectsOf(cluster) > count; minutes += 5) {
    assert(minutes < 60 + (cluster.size.partitions * cluster.size.segments) / 10_000, 'the objects are deleted')
    await cluster.work(cluster.services.metadata.image.topicsByName.has(TOPIC) ? 1 : 0)
    await cluster.world.run(4 * MINUTE_MS)
  }
  assert.equal(computedObjectsOf(cluster), count)
}

async function trim(cluster: OldCluster, offset: number): Promise<void> {
  const partitions = indexesOf(cluster).map(partitionIndex => ({ partitionIndex, offset }))
  await cluster.send(deleteRecords, 2, { topics: [{ name: TOPIC, partitions }], timeoutMs: 60_000 })
}

function trimWith(name: string, what: string, settings: NonNullable<Variant['settings']>): Task {
  return {
    name,
    what,
    growth: 'linear',
    settings,
    async run(cluster) {
      const offset = Math.floor(cluster.size.segments * 0.6)
      await trim(cluster, offset)
      await objectsFallTo(cluster, 2 * (cluster.size.segments - offset))
    }
  }
}

export const TASKS: readonly Task[] = [
  hourWith('hour', 'an hour of uploads, snapshots and their expiry', { settings: FREQUENT }),
  hourWith('hour-retention', 'the same, while the oldest segments expire', { settings: FREQUENT, expires: true }),
  hourWith('hour-no-backups', 'the same without backups, so the leaders delete', {
    settings: NO_BACKUPS,
    expires: true
  }),
  {
    name: 'new-leader',
    what: "a restart, and each leader's first upload",
    growth: 'constant',
    expires: true,
    run: cluster => cluster.restart().then(() => cluster.uploadToEach())
  },
  {
    name: 'backup',
    what: 'store backup --full',
    growth: 'constant',
    run: async cluster => void (await cluster.run(cluster.services.backup.takeSnapshot('full', JOB)))
  },
  { name: 'replay', what: 'a replay by time', growth: 'constant', run: cluster => replay(cluster) },
  {
    name: 'undelete',
    what: 'topic delete, and topic undelete',
    growth: 'constant',
    run: cluster => deleteAnd(cluster, 'undelete').then(() => cluster.uploadToEach()),
    check: cluster => replay(cluster)
  },
  verifyWith('verify', 'store verify', false),
  verifyWith('verify-all', 'store verify --read-all', true),
  {
    name: 'verify-trim',
    what: 'store verify, while most records are deleted',
    growth: 'linear',
    settings: NO_BACKUPS,
    async run(cluster) {
      const report = verifyStore(cluster.services.backup.parts, false, JOB)
      await cluster.world.run(1000)
      await trim(cluster, cluster.size.segments - 100)
      const { problems, moreProblems } = await cluster.run(report)
      assert.deepEqual([problems, moreProblems], [[], 0])
    }
  },
  restoreWith('restore-dry-run', 'restore --from --dry-run', {}),
  restoreWith('restore', 'restore --from', {}),
  restoreWith('restore-all-records', 'restore --from --all-records', { takesAllRecords: true }),
  restoreWith('restore-no-snapshot', 'the same after the loss of all snapshots', { acceptsLosses: true }, true),
  topicRestoreWith('topic-dry-run', 'restore --topic --dry-run', true),
  topicRestoreWith('topic', 'restore --topic, which copies as a restore into another store does', false),
  {
    name: 'claim',
    what: 'the check before store claim, and before a move to another bucket',
    growth: 'linear',
    async run(cluster) {
      assert.equal(await cluster.run(firstFaultOfCopy(cluster.store, cluster.services.metadata.image)), null)
    }
  },
  trimWith('trim', 'topic trim, until the history has deleted the objects', FREQUENT),
  trimWith('trim-no-backups', 'the same without backups', NO_BACKUPS),
  {
    name: 'purge',
    what: 'topic purge, until the objects are deleted',
    growth: 'linear',
    run: cluster => deleteAnd(cluster, 'purge').then(() => objectsFallTo(cluster, 0))
  }
]
