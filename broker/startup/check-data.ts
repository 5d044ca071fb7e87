// Checks whether this node can start on directories that Apache Kafka has written. The check writes nothing, and
// reports all obstacles at once. It runs as `moldau check-data`, and at a start before anything is written.

import path from 'node:path'
import { ResourceType } from '../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { FEATURES, featureRefusal } from '../../replication/controller/features/features.ts'
import { isTiered, KNOWS_TIERING } from '../../replication/controller/object-store/tiering-checks.ts'
import { LEVEL_WITH_DIRECTORIES } from '../../replication/controller/partitions/partition-change.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { hasMark, kafkaNodeRefusal } from '../../replication/metadata/programs.ts'
import { CLEAN_SHUTDOWN } from '../../storage/catalog/directory/checkpoints.ts'
import {
  METADATA_LOG,
  type SurveyedDirectory,
  surveyDirectories
} from '../../storage/catalog/directory/directory-set.ts'
import { takeStock } from '../../storage/catalog/directory/partition-names.ts'
import { SHUTDOWN_RECORD } from '../../storage/catalog/directory/shutdown-record.ts'
import type { Files } from '../../storage/files/files.ts'
import { NodeFiles } from '../../storage/files/files-node.ts'
import { type BrokerConfig, dynamicRefusals, loadConfig } from '../config/config.ts'
import { checkOtherFolder, refuseDataInTmp } from '../config/misplaced-data.ts'
import { settingOf } from '../config/settings/table.ts'
import type { Sources } from '../config/sources/sources.ts'
import { isTieredByKafka } from '../features/tiering/access/access.ts'
import { readStoredMetadata } from './stored-metadata.ts'

/** The position of the format version in a batch of any format. */
const MAGIC_AT = 16

export interface DataCheck {
  /** One line about the content of the directories. */
  readonly summary: string
  /** Facts that the operator should know. They do not prevent a start. */
  readonly notes: readonly string[]
}

interface Findings {
  readonly obstacles: string[]
  readonly notes: string[]
}

/** Throws ERR_WRONG_DIRECTORY with one line for each obstacle. */
export async function checkData(config: BrokerConfig, files: Files): Promise<DataCheck> {
  const { nodeId, dataDirectory: directory, logDirectories } = config
  const set = { files, nodeId, directory, logDirectories, clusterId: config.get('moldau.cluster.id') }
  const { directories, refusals, clusterId } = await surveyDirectories({ ...set, isOneOfSeveral: config.hasOtherNodes })
  const holder = directories.find(each => each.names.includes(METADATA_LOG))?.directory ?? path.resolve(directory)
  const { image, unknown, damage } = await readStoredMetadata(files, holder)
  const found: Findings = { obstacles: [...refusals], notes: [] }
  for (const each of unknown) found.obstacles.push(`the metadata log contains ${each}: this data needs a later moldau`)
  if (damage !== null) found.notes.push(`the metadata was checked only in part: ${damage}`)
  checkLevels(image, config, found)
  checkTopics(image, config, found)
  for (const name of ['', String(nodeId)])
    found.notes.push(...dynamicRefusals(image.configs(ResourceType.BROKER, name)))
  for (const each of directories) await checkDirectory(files, each, found)
  for (const id of image.brokers.get(nodeId)?.logDirs ?? []) {
    if (directories.some(each => each.meta?.directoryId === id)) continue
    found.notes.push(`no directory in log.dirs has the id ${id}, which this broker had; its replicas count as lost`)
  }
  const { obstacles, notes } = found
  if (obstacles.length === 0) return { summary: summaryOf(image, nodeId, clusterId), notes }
  const heading = obstacles.length === 1 ? [] : [`${obstacles.length} obstacles prevent a start; nothing was written:`]
  throw new MoldauError('ERR_WRONG_DIRECTORY', [...heading, ...obstacles].join('\n  '))
}

/** The output of `moldau check-data`. */
export async function describeData(sources: Sources): Promise<string> {
  const { config, warnings } = loadConfig(sources)
  const files = new NodeFiles()
  await refuseDataInTmp(config, files)
  const ofFolders = await checkOtherFolder(config, sources.file, files)
  const { summary, notes } = await checkData(config, files)
  return [summary, ...[...warnings, ...ofFolders, ...notes].map(note => `note: ${note}`)].join('\n')
}

/** Kafka's controller does not know which brokers share a machine, and would put copies of one partition there. Throws
 *  ERR_CONFIG. */
export function checkSeveralBrokers(config: BrokerConfig, image: MetadataImage, voters: readonly number[]): void {
  if (config.get('moldau.brokers') === '1' || !config.hasOtherNodes) return
  // This node's own registration is still that of its last process.
  const others = image.copy()
  others.brokers.delete(config.nodeId)
  const refusal = kafkaNodeRefusal(
    others,
    voters.filter(id => id !== config.nodeId)
  )
  if (refusal !== null) throw new MoldauError('ERR_CONFIG', `--brokers: ${refusal}`)
}

/** One line for each level of a feature that this release does not support. */
export function levelRefusals(levels: ReadonlyMap<string, number>): string[] {
  return [...levels].flatMap(([name, level]) => {
    const own = FEATURES.find(feature => feature.name === name)
    return featureRefusal(name, level, own && [own.minVersion, own.maxVersion]) ?? []
  })
}

function checkLevels(image: MetadataImage, config: BrokerConfig, { obstacles }: Findings): void {
  for (const refusal of levelRefusals(image.features)) obstacles.push(`${refusal}: this data needs a later moldau`)
  const { metadataVersion } = image
  if (config.logDirectories.length > 1 && metadataVersion > 0 && metadataVersion < LEVEL_WITH_DIRECTORIES) {
    obstacles.push(
      "multiple directories in log.dirs need metadata.version 3.7-IV2 or later; raise it with 'moldau features " +
        "upgrade'"
    )
  }
}

function checkTopics(image: MetadataImage, config: BrokerConfig, { obstacles, notes }: Findings): void {
  for (const topic of image.topicsByName.keys()) {
    const known = new Map<string, string>()
    for (const [key, value] of image.configs(ResourceType.TOPIC, topic)) {
      if (settingOf('topic', key) === undefined) notes.push(`topic ${topic}: the unknown setting ${key} has no effect`)
      else known.set(key, value)
    }
    const refusal = known.size === 0 ? null : config.topicRefusal(known)
    if (!isTiered(known)) {
      if (refusal !== null) obstacles.push(`topic ${topic}: ${refusal}`)
    } else if (isTieredByKafka(image) || ![...image.brokers.values()].some(each => hasMark(each, KNOWS_TIERING))) {
      obstacles.push(`topic ${topic}: remote.storage.enable=true: moldau cannot read what Kafka's plug-in has stored`)
    }
  }
}

async function checkDirectory(files: Files, { directory, names }: SurveyedDirectory, found: Findings): Promise<void> {
  const partitions = [...takeStock(names).partitions].filter(name => name !== METADATA_LOG)
  if (partitions.length > 0 && !names.includes(CLEAN_SHUTDOWN) && !names.includes(SHUTDOWN_RECORD)) {
    found.notes.push(`log directory ${directory}: its broker is running or was not shut down gracefully`)
  }
  for (const name of partitions.sort()) {
    try {
      const format = await oldestFormat(files, path.join(directory, name))
      if (format === 0 || format === 1) {
        found.obstacles.push(`partition ${name}: its oldest records have format ${format}, from before Kafka 0.11`)
      }
    } catch (error) {
      if (!isFailure(error)) throw error
      found.notes.push(`partition ${name} was not checked: ${error.message}`)
    }
  }
}

/** The format version of the first batch of a partition; null if the partition has no batches. */
async function oldestFormat(files: Files, directory: string): Promise<number | null> {
  for (const name of (await files.readdir(directory)).filter(each => each.endsWith('.log')).sort()) {
    const head = Buffer.alloc(MAGIC_AT + 1)
    const fd = files.open(path.join(directory, name), 'read')
    const length = await files.read(fd, head, 0).finally(() => files.close(fd))
    // A preallocated file without batches contains only zeros.
    if (length === head.length && head.some(byte => byte !== 0)) return head.readInt8(MAGIC_AT)
  }
  return null
}

function summaryOf(image: MetadataImage, nodeId: number, clusterId: string | null): string {
  if (clusterId === null) return `node ${nodeId} has no formatted directory; a start would begin without data`
  const counts = [
    `topics: ${image.topicsByName.size}`,
    `ACLs: ${image.acls.size}`,
    `SCRAM credentials: ${image.scramCredentials.size}`,
    `quotas: ${image.clientQuotas.size}`
  ]
  return `moldau can start as node ${nodeId} of cluster ${clusterId} (${counts.join(', ')})`
}
