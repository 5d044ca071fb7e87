// Names of the directories in a log directory (UnifiedLog.parseTopicPartitionName, LogFileUtils.java). `topic-N` is a
// partition in service. With the suffix `.<32 hex digits>-delete` it is a partition to be deleted, with `-stray` a
// partition that is not in the metadata, and with `-future` a replica that is being moved here. The names are unique,
// so they also serve as keys of partitions.
import type { TopicPartition } from '../../../protocol/types.ts'
import { partitionName } from '../../log/segments/partition-name.ts'

export { partitionName } from '../../log/segments/partition-name.ts'

/** NAME_MAX of all common file systems. Longer topic names are shortened in the names of directories to delete. */
const NAME_MAX = 255
const NO_HEX = '0'.repeat(32)

/** The directory with an empty key store, used to lock a log directory that has no metadata log. A clean shutdown
 *  removes this directory. Its name is that of a deleted partition, so that Kafka deletes the directory if a crash
 *  leaves it behind. Kafka refuses to start if a directory's name is not a partition name. */
export const LOCK_DIRECTORY: string = `moldau-lock-0.${NO_HEX}-delete`

/** A log that ../superseded.ts has quarantined, with its topic and partition. */
export const SUPERSEDED_LOG = /^([\w.-]+)-(\d{1,9})\.superseded[0-9a-f]{32}-stray$/

export type DirectoryFate = 'delete' | 'stray' | 'future'

export interface PartitionDirectory extends TopicPartition {
  /** The suffix of the directory's name. Null for the directory that the partition uses. */
  readonly fate: DirectoryFate | null
}

/** The name of a partition's `-delete`, `-stray` or `-future` directory. `uniqueHex` distinguishes several such
 *  directories of one partition. */
export function fateName(topicPartition: TopicPartition, fate: DirectoryFate, uniqueHex: string): string {
  const suffix = `-${topicPartition.partition}.${uniqueHex}-${fate}`
  return `${topicPartition.topic.slice(0, NAME_MAX - suffix.length)}${suffix}`
}

/** Returns null if the name is not that of a partition. */
export function parseDirectoryName(name: string): PartitionDirectory | null {
  const match = /^(.+)-(\d+)(?:\.[^.-]+-(delete|stray|future))?$/.exec(name)
  if (!match) return null
  const [, topic, digits, fate] = match
  const partition = Number(digits)
  if (partition > 0x7fffffff || String(partition) !== digits) return null
  return { topic: topic as string, partition, fate: (fate as DirectoryFate | undefined) ?? null }
}

/** Whether the name of a `-future` directory has room for the whole name of the topic. */
export function fitsFutureName(topicPartition: TopicPartition): boolean {
  return parseDirectoryName(fateName(topicPartition, 'future', NO_HEX))?.topic === topicPartition.topic
}

export interface Stock {
  /** Partitions in service. */
  readonly partitions: Set<string>
  /** Directories to delete. */
  readonly doomed: string[]
  /** The `-future` directories, by partition. */
  readonly futures: Map<string, string>
}

/** Classifies the entries of a log directory. */
export function takeStock(names: readonly string[]): Stock {
  const stock: Stock = { partitions: new Set(), doomed: [], futures: new Map() }
  for (const name of names) {
    const parsed = name === LOCK_DIRECTORY ? null : parseDirectoryName(name)
    if (parsed?.fate === 'delete') stock.doomed.push(name)
    else if (parsed?.fate === 'future') stock.futures.set(partitionName(parsed), name)
    else if (parsed?.fate === null) stock.partitions.add(name)
  }
  return stock
}
