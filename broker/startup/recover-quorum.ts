// The work of `moldau quorum recover` on the directories of a stopped node. The recovery is one new metadata snapshot,
// written atomically, whose only voter is this node. The next start continues from it (quorum/load.ts).
import path from 'node:path'
import { MoldauError } from '../../protocol/failure.ts'
import { type BrokerId, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { clusterIdOf } from '../../replication/controller/activation.ts'
import { checkFeatures } from '../../replication/controller/features/features.ts'
import { planRecovery, type RecoveryPlan } from '../../replication/controller/recovery.ts'
import { type SnapshotId, snapshotBatches, snapshotName } from '../../replication/metadata/batches.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { recoveryOffsetOf } from '../../replication/metadata/recovery-state.ts'
import { findVoter, KRAFT_VERSION, type Voter, voterOf } from '../../replication/quorum/voters.ts'
import { METADATA_LOG, surveyDirectories } from '../../storage/catalog/directory/directory-set.ts'
import { LOCK_FILE, STATE_DIRECTORY } from '../../storage/catalog/directory/log-directory.ts'
import { parseDirectoryName, takeStock } from '../../storage/catalog/directory/partition-names.ts'
import type { OpenKeyStore } from '../../storage/catalog/directory/snapshot-cache.ts'
import type { Files } from '../../storage/files/files.ts'
import { advertisedControllers } from '../config/broker-settings.ts'
import type { BrokerConfig } from '../config/config.ts'
import { recoveredOwnerRecords } from '../features/tiering/access/claims.ts'
import { ownEntryOf, quorumSetupOf } from '../quorum/setup.ts'
import { removeGrowthMark } from '../quorum/stored/growth-mark.ts'
import { readQuorumState } from '../quorum/stored/state-file.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import { readStoredMetadata, type StoredMetadata } from './stored-metadata.ts'

export interface RecoveryOptions {
  readonly config: BrokerConfig
  readonly files: Files
  readonly openKeyStore: OpenKeyStore
  readonly clock: Pick<Clock, 'nowMs'>
  readonly random: Random
  /** Default: the other voters, and the brokers on their machines. */
  readonly lostNodes?: readonly BrokerId[] | undefined
  /** A directory with a copy of another node's metadata log, which is used instead of this node's. */
  readonly metadataFrom?: string | undefined
  readonly keepsMinIsr?: boolean | undefined
}

export interface Recovery extends RecoveryPlan {
  readonly clusterId: Uuid
  readonly self: Voter
  readonly voters: readonly Voter[]
  /** False if this node is the only voter already. */
  readonly isNeeded: boolean
  /** The snapshot of an earlier recovery after which the node has not started, or null. */
  readonly pendingFile: string | null
  readonly end: SnapshotId
  readonly lastTimestamp: number
  readonly lostNodes: readonly BrokerId[]
  /** Partitions on this node's disks that the metadata does not assign to it. */
  readonly unknownPartitions: readonly string[]
  readonly hasStore: boolean
}

/** Only reads. Throws MoldauError. */
export async function previewRecovery(o: RecoveryOptions): Promise<Recovery> {
  const { config, files } = o
  const { nodeId } = config
  const { directories, clusterId, directoryId } = await surveyNode(o)
  const own = await readWhole(files, config.dataDirectory)
  const { image, end, lastTimestamp, voters: logged } = await newestMetadata(o, own, clusterId)
  const state = await readQuorumState(files, logDirectoryOf(config))
  const bound = config.listeners.map(each => ({ ...each, isController: each.controller }))
  const setup = quorumSetupOf(config, directoryId, advertisedControllers(config, bound))
  const voters = logged ?? staticVotersOf(image, setup.configuredVoters, state?.currentVoters ?? [])
  const isNeeded = voters.length !== 1 || findVoter(voters, setup.self) === undefined
  const lostNodes = lostNodesOf(o, image, voters)
  const plan = planRecovery(image, {
    nodeId,
    directoryIds: directories.flatMap(each => each.meta?.directoryId ?? []),
    end: { ...end, epoch: Math.max(end.epoch, state?.leaderEpoch ?? 0) },
    lostNodes,
    defaultMinIsr: config.get('min.insync.replicas'),
    keepsMinIsr: o.keepsMinIsr === true
  })
  const ofStore = recoveredOwnerRecords(image, o.random)
  for (const record of ofStore) plan.image.apply(record)
  const names = directories.flatMap(each => [...takeStock(each.names).partitions])
  return {
    ...plan,
    clusterId,
    self: ownEntryOf(setup, voters),
    voters,
    isNeeded,
    pendingFile: isPending(own) ? path.join(logDirectoryOf(config), snapshotName(own.end)) : null,
    end,
    lastTimestamp,
    lostNodes,
    unknownPartitions: names.filter(name => name !== METADATA_LOG && !isAssigned(image, name, nodeId)).sort(),
    hasStore: ofStore.length > 0
  }
}

/** Locks the directory, and writes the recovery unless `approve` rejects. Throws ERR_LOCKED if the node is running. */
export async function recoverQuorum(
  o: RecoveryOptions,
  approve: (recovery: Recovery) => Promise<void>
): Promise<Recovery> {
  const { config, files } = o
  // Locking creates files, which must not happen in a directory that was named by mistake.
  await surveyNode(o)
  const stateDirectory = path.resolve(config.dataDirectory, STATE_DIRECTORY)
  await files.mkdir(stateDirectory)
  const lock = await o.openKeyStore(stateDirectory, path.resolve(config.dataDirectory, LOCK_FILE))
  try {
    const recovery = await previewRecovery(o)
    if (recovery.isNeeded) {
      await approve(recovery)
      await writeSnapshot(o, recovery)
    }
    // With the mark, a node that has lost its quorum-state file would wait for other voters.
    if (recovery.isNeeded || recovery.pendingFile !== null) await removeGrowthMark(files, logDirectoryOf(config))
    return recovery
  } finally {
    await lock.close()
  }
}

function writeSnapshot(
  { config, files, clock }: RecoveryOptions,
  { image, snapshotId, self }: Recovery
): Promise<void> {
  const nowMs = clock.nowMs()
  const header = { epoch: snapshotId.epoch, lastContainedLogTimestamp: nowMs, nowMs, voters: [self] }
  const bytes = Buffer.concat([...snapshotBatches(image.records(), header)])
  return files.writeFileAtomically(path.join(logDirectoryOf(config), snapshotName(snapshotId)), bytes)
}

async function surveyNode({ config, files }: RecoveryOptions) {
  const { nodeId, dataDirectory: directory, logDirectories } = config
  const set = { files, nodeId, directory, logDirectories, clusterId: config.get('moldau.cluster.id') }
  const { directories, refusals } = await surveyDirectories({ ...set, isOneOfSeveral: true })
  if (refusals.length > 0) refuse(refusals.join('; '))
  const meta = directories[0]?.meta
  if (!meta?.directoryId) refuse(`${directory} has no data of a cluster; give the settings of a surviving node`)
  return { directories, clusterId: meta.clusterId, directoryId: meta.directoryId }
}

async function readWhole(files: Files, directory: string): Promise<StoredMetadata> {
  const stored = await readStoredMetadata(files, directory)
  const [unknown] = stored.unknown
  if (unknown !== undefined)
    refuse(`${directory}: the metadata log contains ${unknown}: this data needs a later moldau`)
  const damage = stored.damage ?? (stored.tornFile && `${stored.tornFile} ends within a batch`)
  if (damage !== null) {
    const advice = 'start and stop that node, which removes an interrupted write; if that fails, use another node'
    throw new MoldauError('ERR_LOG_CORRUPT', `the metadata in ${directory} cannot be read: ${damage}; ${advice}`)
  }
  // A snapshot has this level in a control record.
  stored.image.features.delete(KRAFT_VERSION)
  checkFeatures(stored.image)
  return stored
}

async function newestMetadata(o: RecoveryOptions, own: StoredMetadata, clusterId: Uuid): Promise<StoredMetadata> {
  const { config, files, metadataFrom } = o
  const usesOwn = metadataFrom === undefined || isPending(own)
  const given = usesOwn ? config.dataDirectory : metadataFrom
  const directory = path.basename(given) === METADATA_LOG ? path.dirname(given) : given
  const stored = usesOwn ? own : await readWhole(files, directory)
  if (stored.end.endOffset === 0 || stored.image.metadataVersion === 0)
    refuse(`${path.join(directory, METADATA_LOG)} has no metadata; use the data of a surviving node`)
  const found = clusterIdOf(stored.image) ?? clusterId
  if (found !== clusterId) refuse(`${directory} has the metadata of cluster ${found}, this is cluster ${clusterId}`)
  if (isNewer(own.end, stored.end))
    refuse(`the metadata in ${directory} is older than this node's; omit --metadata-from`)
  return stored
}

/** Compares the ends of two metadata logs as an election does. */
export function isNewer(left: SnapshotId, right: SnapshotId): boolean {
  return left.epoch > right.epoch || (left.epoch === right.epoch && left.endOffset > right.endOffset)
}

function isPending({ image, end }: StoredMetadata): boolean {
  return end.endOffset > 0 && recoveryOffsetOf(image) === end.endOffset
}

/** The quorum-state file comes first, because the operator may have removed the lost voters from the settings. */
function staticVotersOf(image: MetadataImage, configured: readonly Voter[], stored: readonly BrokerId[]): Voter[] {
  const ids = [stored, configured.map(each => each.nodeId)].find(each => each.length > 0) ?? [
    ...image.controllers.keys()
  ]
  return ids.map(
    id =>
      configured.find(each => each.nodeId === id) ?? voterOf(id, ZERO_UUID, image.controllers.get(id)?.endPoints ?? [])
  )
}

function lostNodesOf(
  { config: { nodeId }, lostNodes }: RecoveryOptions,
  image: MetadataImage,
  voters: readonly Voter[]
): BrokerId[] {
  const others = voters.map(each => each.nodeId).filter(id => id !== nodeId)
  if (lostNodes === undefined) {
    const machineOf = (id: BrokerId) => image.brokers.get(id)?.machine ?? id
    const machines = others.map(machineOf).filter(each => each !== machineOf(nodeId))
    return [...new Set([...others, ...[...image.brokers.keys()].filter(id => machines.includes(machineOf(id)))])]
  }
  for (const id of lostNodes) {
    if (id === nodeId) throw new MoldauError('ERR_USAGE', `--lost: ${id} is this node`)
    // A repeated command names controllers that the recovery has removed.
    const isKnown = others.length === 0 || others.includes(id) || image.brokers.has(id) || image.controllers.has(id)
    if (!isKnown) throw new MoldauError('ERR_USAGE', `--lost: the cluster has no node ${id}`)
  }
  return [...new Set(lostNodes)]
}

function isAssigned(image: MetadataImage, directoryName: string, nodeId: BrokerId): boolean {
  const { topic, partition } = parseDirectoryName(directoryName)!
  return image.topicsByName.get(topic)?.partitions[partition]?.replicas.includes(nodeId) === true
}

function logDirectoryOf(config: BrokerConfig): string {
  return path.resolve(config.dataDirectory, METADATA_LOG)
}

function refuse(message: string): never {
  throw new MoldauError('ERR_WRONG_DIRECTORY', message)
}
