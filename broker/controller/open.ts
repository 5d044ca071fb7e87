// Creates the controller together with its metadata log.

import path from 'node:path'
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../../protocol/constants.ts'
import type { MoldauError } from '../../protocol/failure.ts'
import { MemoryLimit } from '../../protocol/memory-limit.ts'
import type { BrokerId, TopicPartition, Uuid } from '../../protocol/types.ts'
import type { Endpoint } from '../../replication/controller/activation.ts'
import { initialFeatureRecords } from '../../replication/controller/features/features.ts'
import { snapshotBatches } from '../../replication/metadata/batches.ts'
import { recordAt } from '../../replication/metadata/records.ts'
import type { Voter } from '../../replication/quorum/voters.ts'
import type { Catalog } from '../../storage/catalog/catalog.ts'
import { BOOTSTRAP_CHECKPOINT, BOOTSTRAP_SNAPSHOT } from '../../storage/catalog/directory/log-directory.ts'
import { LOCK_DIRECTORY, parseDirectoryName } from '../../storage/catalog/directory/partition-names.ts'
import type { Files } from '../../storage/files/files.ts'
import type { LogConfig } from '../../storage/log/segments/config.ts'
import type { BrokerConfig } from '../config/config.ts'
import { givenMinIsr } from '../config/dynamic-config.ts'
import type { Address, Network } from '../net/network.ts'
import { probe, probeProcess } from '../net/peers.ts'
import { MetadataLog } from '../quorum/metadata-log.ts'
import { quorumSetupOf } from '../quorum/setup.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Stalls } from '../runtime/stalls.ts'
import type { FirstUser } from '../security/first-users.ts'
import { BROKER_EPOCH_FILE } from './broker-epoch.ts'
import { Controller } from './controller.ts'

const METADATA_PARTITION: TopicPartition = { topic: METADATA_TOPIC, partition: 0 }
/** Time limit of a probe. A live broker responds immediately. */
const PROBE_MS = 500

export interface ControllerParts {
  readonly catalog: Catalog
  readonly files: Files
  /** For connections to other controllers. */
  readonly network: Network
  /** For connections to the inter-broker listeners. */
  readonly toBrokers: Network
  readonly nodeId: BrokerId
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly stalls: Stalls
  readonly random: Random
  readonly logger: Logger
  /** The memory of this node for the metadata and its replicas. Absent: no limit. */
  readonly limit?: MemoryLimit
  readonly incarnationId: Uuid
  /** The addresses of this controller; empty while no controller listener is open. */
  readonly controllerEndPoints: readonly Endpoint[]
  /** Resolves when this broker has applied all committed metadata that it has read. */
  readonly settled: () => Promise<void>
  /** Called with the reason if this node cannot continue. */
  readonly onFatal: (reason: MoldauError) => void
}

/** Loads the metadata and creates the controller. Listeners of `controller.metadata` should be added before
 *  `controller.start()`. */
export async function openController(parts: ControllerParts): Promise<Controller> {
  const { toBrokers, nodeId, config, clock, stalls, random, logger } = parts
  const metadataLog = await openMetadataLog(parts)
  const { incarnationId, controllerEndPoints, settled } = parts
  const self = {
    nodeId,
    incarnationId,
    controllerEndPoints,
    isBroker: config.isBroker,
    givenMinIsr: givenMinIsr(config),
    machine: config.get('moldau.machine')
  }
  const newClusterId = (): Uuid => metadataLog.namedClusterId ?? random.uuid()
  // A controller-only node lacks the security settings of the brokers' listeners, so its probe can only test whether a
  // broker's port accepts connections. The node learns from heartbeats which brokers are alive.
  const connectThere = async (address: Address) =>
    (await probe(toBrokers, clock, address, PROBE_MS)) === 'refused' ? 'refused' : 'silent'
  const probeThere = (address: Address) =>
    config.isBroker ? probeProcess(toBrokers, clock, address, PROBE_MS) : connectThere(address)
  return new Controller({
    metadataLog,
    nodeId,
    config,
    clock,
    stalls,
    random,
    logger,
    limit: parts.limit ?? new MemoryLimit(),
    self,
    newClusterId,
    settled,
    probe: probeThere,
    toBrokers
  })
}

async function openMetadataLog(parts: ControllerParts): Promise<MetadataLog> {
  const { catalog, files, network, nodeId, config, clock, stalls, random, logger, onFatal } = parts
  const log = await catalog.getOrCreate(METADATA_PARTITION, METADATA_TOPIC_ID, metadataLogConfig(config))
  return await MetadataLog.open({
    log,
    files,
    network,
    nodeId,
    clock,
    stalls,
    random,
    logger,
    onFatal,
    setup: quorumSetupOf(config, catalog.directoryId, parts.controllerEndPoints),
    isFormatted: catalog.clusterId !== null,
    wasUsedBefore: async () => {
      // Ignore errors: a log directory may have failed, and the node then starts without that directory.
      const others = config.logDirectories.map(each => wasUsedBefore(files, path.resolve(each)).catch(() => false))
      return (await Promise.all([wasUsedBefore(files, catalog.directory), ...others])).includes(true)
    },
    bootstrapFiles: [BOOTSTRAP_SNAPSHOT, BOOTSTRAP_CHECKPOINT].map(file => path.join(catalog.directory, file)),
    timeouts: {
      electionMs: config.get('controller.quorum.election.timeout.ms'),
      fetchMs: config.get('controller.quorum.fetch.timeout.ms'),
      backoffMaxMs: config.get('controller.quorum.election.backoff.max.ms'),
      mayGrow: !config.isGiven('controller.quorum.fetch.timeout.ms')
    },
    requestTimeoutMs: () => config.get('controller.quorum.request.timeout.ms'),
    fetchMaxBytes: () => config.get('controller.quorum.fetch.max.bytes'),
    snapshotMaxBytes: () => config.get('controller.quorum.fetch.snapshot.max.bytes'),
    clusterId: () => catalog.clusterId,
    configuredClusterId: config.get('moldau.cluster.id'),
    adoptClusterId: clusterId => catalog.adoptClusterId(clusterId),
    snapshotBytesMax: () => config.get('metadata.log.max.record.bytes.between.snapshots'),
    snapshotIntervalMs: () => config.get('metadata.log.max.snapshot.interval.ms') || Number.POSITIVE_INFINITY
  })
}

/** Whether a node has used this directory before, even if the metadata has since been lost. A used directory contains a
 *  broker epoch or partitions. A directory that was only formatted contains neither. */
export async function wasUsedBefore(files: Files, directory: string): Promise<boolean> {
  const names = (await files.readdir(directory)).filter(name => name !== LOCK_DIRECTORY)
  return names.some(
    name => name === BROKER_EPOCH_FILE || (parseDirectoryName(name)?.topic ?? METADATA_TOPIC) !== METADATA_TOPIC
  )
}

/** The first snapshot of a newly formatted directory. */
export function bootstrapCheckpoint(
  nowMs: number,
  users: readonly FirstUser[] = [],
  voters: readonly Voter[] | null = null
): Buffer {
  const records = [...initialFeatureRecords(), ...users.map(user => recordAt(0, 'UserScramCredentialRecord', user))]
  return Buffer.concat([...snapshotBatches(records, { epoch: 0, lastContainedLogTimestamp: 0, nowMs, voters })])
}

/** Time-based and size-based retention do not apply to the metadata log. Metadata records are deleted only once they
 *  are covered by a snapshot. */
export function metadataLogConfig(config: BrokerConfig): LogConfig {
  return {
    ...config.logConfig(),
    segmentBytes: config.get('internal.metadata.log.segment.bytes') ?? config.get('metadata.log.segment.bytes'),
    segmentMs: config.get('metadata.log.segment.ms'),
    deletes: true,
    compacts: false,
    retentionMs: -1,
    retentionBytes: -1,
    maxMessageBytes: Number.POSITIVE_INFINITY,
    flushMessages: Number.POSITIVE_INFINITY,
    flushMs: Number.POSITIVE_INFINITY,
    compressionType: 'producer',
    messageTimestampType: 'CreateTime'
  }
}
