// Opens the catalogs of the node's directories with the broker's settings, and logs the events that storage reports.

import { tmpdir } from 'node:os'
import path from 'node:path'
import type { MoldauError } from '../../protocol/failure.ts'
import { ZERO_UUID } from '../../protocol/types.ts'
import type { CatalogSettings } from '../../storage/catalog/catalog.ts'
import { Catalogs, type CatalogsOptions } from '../../storage/catalog/catalogs.ts'
import { META_PROPERTIES } from '../../storage/catalog/directory/checkpoints.ts'
import { METADATA_LOG } from '../../storage/catalog/directory/directory-set.ts'
import { LOCK_FILE, STATE_DIRECTORY } from '../../storage/catalog/directory/log-directory.ts'
import { type OpenKeyStore, openLevelStore } from '../../storage/catalog/directory/snapshot-cache.ts'
import { isSuperseded, quarantineSuperseded } from '../../storage/catalog/superseded.ts'
import type { Files } from '../../storage/files/files.ts'
import type { BrokerConfig } from '../config/config.ts'
import { BROKER_EPOCH_FILE } from '../controller/broker-epoch.ts'
import { bootstrapCheckpoint, wasUsedBefore } from '../controller/open.ts'
import type { Limits } from '../limits/limits.ts'
import { withCodecInThread } from '../partitions/validation-thread.ts'
import { awaitsCalls, quorumSetupOf } from '../quorum/setup.ts'
import { hasGrowthMark, writeGrowthMark } from '../quorum/stored/growth-mark.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'

export interface StorageParts {
  readonly config: BrokerConfig
  readonly files: Files
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly limits: Limits
  readonly openKeyStore: OpenKeyStore
  readonly onOffline: (error: MoldauError) => void
}

export async function openCatalog({
  config,
  files,
  clock,
  random,
  logger,
  limits,
  openKeyStore,
  onOffline
}: StorageParts): Promise<Catalogs> {
  // isFromKafka relies on the lock file, which only the on-disk key store creates.
  const isKafkaDirectory = openKeyStore === openLevelStore && (await isFromKafka(files, config.dataDirectory))
  if (isKafkaDirectory) {
    const { checkData } = await import('./check-data.ts')
    for (const note of (await checkData(config, files)).notes) logger.warn({ note }, 'data-check')
  }
  const options: CatalogsOptions = {
    files,
    directory: path.resolve(config.dataDirectory),
    logDirectories: config.logDirectories,
    nodeId: config.nodeId,
    clusterId: config.get('moldau.cluster.id'),
    mayRefetchMetadata: () => mayRefetchMetadata(files, config),
    clock,
    random,
    openKeyStore,
    policy: config.get('moldau.log.flush.policy') as 'group-commit' | 'page-cache',
    settings: catalogSettings(config),
    withCodec: (batch, codec) => withCodecInThread(batch, codec, clock),
    tailCacheBytes: config.get('moldau.tail.cache.bytes'),
    producerLimits: { heap: limits.producers, packed: limits['packed-producers'] },
    segmentLimit: limits.segments,
    journalBytes: config.get('moldau.log.journal.bytes'),
    mayBlockOnSync: config.get('moldau.log.blocking.syncs'),
    // After a failed sync, storage writes a file that marks the failure. The failing disk may not accept this file. So
    // the file is also written to the parent directory, which may be on another disk, and to the temporary directory.
    markPlaces: [path.dirname(path.resolve(config.dataDirectory)), tmpdir()],
    bootstrapCheckpoint: () => bootstrapCheckpoint(clock.nowMs()),
    onEvent: (level, event, data) => {
      // Suppress `unclean-start` on data from Kafka. The event can be a false alarm, because Kafka writes no
      // clean-shutdown file in a directory without partitions, and checkData has already reported real unclean
      // shutdowns.
      if (!isKafkaDirectory || event !== 'unclean-start') logger[level](data, event)
    },
    onOffline
  }
  if (isSuperseded(files, options.directory)) {
    // Without this mark, the emptied node could start a new cluster.
    await writeGrowthMark(files, path.join(options.directory, METADATA_LOG))
    await quarantineSuperseded(options, [BROKER_EPOCH_FILE])
  }
  const isOneOfSeveral = config.hasOtherNodes || (await mayJoinCallers(files, config))
  return await Catalogs.open({ ...options, isOneOfSeveral })
}

/** Such a node must not choose a cluster id if it knows of an existing cluster, or has yet to listen for one
 *  (quorum/founding.ts). */
async function mayJoinCallers(files: Files, config: BrokerConfig): Promise<boolean> {
  const directory = path.resolve(config.dataDirectory)
  const isFormatted = files.sizeOf(path.join(directory, META_PROPERTIES)) !== null
  if (!isFormatted && (await hasGrowthMark(files, path.join(directory, METADATA_LOG)))) return true
  if (!awaitsCalls(config)) return false
  const directories = [config.dataDirectory, ...config.logDirectories]
  const used = await Promise.all(directories.map(each => wasUsedBefore(files, path.resolve(each)).catch(() => false)))
  return !used.includes(true)
}

/** A voter must know of other voters and of its own past. Otherwise it would take an empty log for that of a new
 *  cluster (quorum/load-voters.ts). */
async function mayRefetchMetadata(files: Files, config: BrokerConfig): Promise<boolean> {
  if (!config.isController) return true
  const directory = path.resolve(config.dataDirectory)
  const isConfiguredAlone = quorumSetupOf(config, ZERO_UUID, []).configuredVoters.length === 1
  const hasOthers = !isConfiguredAlone || (await hasGrowthMark(files, path.join(directory, METADATA_LOG)))
  return hasOthers && (await wasUsedBefore(files, directory))
}

/** True if the directory is formatted, and moldau was not the last to use it. Kafka deletes the lock file at a clean
 *  shutdown; moldau does not. */
async function isFromKafka(files: Files, directory: string): Promise<boolean> {
  const stat = (name: string) => files.stat(path.resolve(directory, name)).catch(() => null)
  const [meta, lock, state] = await Promise.all([META_PROPERTIES, LOCK_FILE, STATE_DIRECTORY].map(stat))
  return meta !== null && (lock === null || state === null)
}

/** Each setting is read again at every use, because most of them can be changed while the broker runs. */
function catalogSettings(config: BrokerConfig): CatalogSettings {
  return {
    get producerIdExpirationMs() {
      return config.get('producer.id.expiration.ms')
    },
    get producerIdExpirationCheckIntervalMs() {
      return config.get('producer.id.expiration.check.interval.ms')
    },
    get retentionCheckIntervalMs() {
      return config.get('log.retention.check.interval.ms')
    },
    get initialTaskDelayMs() {
      return config.get('log.initial.task.delay.ms')
    },
    get flushOffsetCheckpointIntervalMs() {
      return config.get('log.flush.offset.checkpoint.interval.ms')
    },
    get flushStartOffsetCheckpointIntervalMs() {
      return config.get('log.flush.start.offset.checkpoint.interval.ms')
    },
    get highWatermarkCheckpointIntervalMs() {
      return config.get('replica.high.watermark.checkpoint.interval.ms')
    },
    get fileDeleteDelayMs() {
      return config.get('log.segment.delete.delay.ms')
    },
    get diskReserveBytes() {
      return config.get('moldau.disk.reserve.bytes')
    },
    get checksReads() {
      return config.get('moldau.log.check.reads')
    },
    cleaner: cleanerSettings(config)
  }
}

function cleanerSettings(config: BrokerConfig): CatalogSettings['cleaner'] {
  return {
    get isEnabled() {
      return config.get('log.cleaner.enable')
    },
    get backoffMs() {
      return config.get('log.cleaner.backoff.ms')
    },
    get dedupeBufferBytes() {
      return config.get('log.cleaner.dedupe.buffer.size')
    },
    get dedupeBufferLoadFactor() {
      return config.get('log.cleaner.io.buffer.load.factor')
    },
    get ioBufferBytes() {
      return config.get('log.cleaner.io.buffer.size')
    },
    get ioMaxBytesPerSecond() {
      return config.get('log.cleaner.io.max.bytes.per.second')
    }
  }
}
