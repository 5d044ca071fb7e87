// Parses and formats the small files of a log directory and its partitions: offset checkpoints (CheckpointFile.java),
// meta.properties, partition.metadata and .kafka_cleanshutdown. A parse error names the file and the line, and the
// caller decides how to handle it.
import { MoldauError } from '../../../protocol/failure.ts'
import { readProperties } from '../../../protocol/properties.ts'
import type { Offset, TopicPartition, Uuid } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import { linesOf } from '../../files/text-lines.ts'
import type { ActiveSegment } from '../../log/state/options.ts'

export const RECOVERY_POINTS = 'recovery-point-offset-checkpoint'
export const LOG_START_OFFSETS = 'log-start-offset-checkpoint'
/** A second copy, because nothing else on the disk says which records DeleteRecords has removed. */
export const LOG_START_COPY = 'moldau-log-start-checkpoint'
export const HIGH_WATERMARKS = 'replication-offset-checkpoint'
export const CLEANER_POINTS = 'cleaner-offset-checkpoint'
/** For each log, the offset below which everything is synced. Only moldau uses this file; Kafka ignores it. */
export const SYNCED_ENDS = 'moldau-synced-end-checkpoint'
/** For each log, the base offset of its first segment (first-segments.ts). Kafka ignores this file too. */
export const FIRST_SEGMENTS = 'moldau-first-segment-checkpoint'
export const META_PROPERTIES = 'meta.properties'
export const PARTITION_METADATA = 'partition.metadata'
export const CLEAN_SHUTDOWN = '.kafka_cleanshutdown'

/** Begins the entry with the file's checksum (checked-offsets.ts). No topic has a colon in its name. */
export const CHECKSUM_PREFIX = 'moldau:'

const UUID = /^[A-Za-z0-9_-]{22}$/

export interface OffsetEntry extends TopicPartition {
  readonly offset: Offset
  /** Present only in moldau's own files. The topic id prevents the entry of a deleted topic from being applied to a
   *  new topic with the same name. */
  readonly topicId?: Uuid
  /** The active segment when the entry was written. Present only together with a topic id. */
  readonly active?: ActiveSegment
}

export function formatOffsets(entries: readonly OffsetEntry[]): string {
  return `0\n${entries.length}\n${entries.map(lineOf).join('')}`
}

export function lineOf({ topic, partition, offset, topicId, active }: OffsetEntry): string {
  if (topicId === undefined) return `${topic} ${partition} ${offset}\n`
  const segment = active ? ` ${active.baseOffset} ${active.sizeInBytes}` : ''
  return `${topic} ${partition} ${offset} ${topicId}${segment}\n`
}

/** A file that was created but not written yet has no version or count. An empty file yields no entries, as in
 *  Kafka. */
export function parseOffsets(text: string, file: string): OffsetEntry[] {
  const lines = linesOf(text)
  if (lines.length < 2) return []
  if (lines[0] !== '0') throw malformed(file, 1, 'version 0 is the only supported one')
  const entries = lines.slice(2).map((line, index) => {
    const match = /^(\S+) (\d+) (\d+)(?: (\S{22})(?: (\d+) (\d+))?)?$/.exec(line)
    const offset = Number(match?.[3])
    if (!match || !Number.isSafeInteger(offset))
      throw malformed(file, index + 3, 'expected a topic, a partition and an offset')
    // Without spreads, which would give each entry its own hidden class in V8.
    const topic = match[1]!
    const partition = Number(match[2])
    const topicId = match[4]
    if (topicId === undefined) return { topic, partition, offset }
    if (match[5] === undefined) return { topic, partition, offset, topicId }
    const active = { baseOffset: Number(match[5]), sizeInBytes: Number(match[6]) }
    return { topic, partition, offset, topicId, active }
  })
  if (lines[1] !== String(entries.length)) throw malformed(file, 2, `${entries.length} entries follow`)
  return entries.filter(entry => !entry.topic.startsWith(CHECKSUM_PREFIX))
}

/** Returns no entries if the file is missing. */
export async function readOffsets(files: Files, file: string): Promise<OffsetEntry[]> {
  const bytes = await files.readFile(file)
  return bytes === null ? [] : parseOffsets(bytes.toString('utf8'), file)
}

export function writeOffsets(files: Files, file: string, entries: readonly OffsetEntry[]): Promise<void> {
  return files.writeFileAtomically(file, Buffer.from(formatOffsets(entries)))
}

/** The owner of a log directory. Kafka before 3.7 wrote no directory id. */
export interface MetaProperties {
  readonly version: number
  readonly nodeId: number
  readonly clusterId: string
  readonly directoryId: Uuid | null
  /** Unknown properties, which are preserved when the file is written. */
  readonly others: ReadonlyMap<string, string>
}

export function formatMetaProperties(meta: MetaProperties, at: Date): string {
  const entries = [['node.id', String(meta.nodeId)]]
  if (meta.directoryId !== null) entries.push(['directory.id', meta.directoryId])
  entries.push(['version', String(meta.version)], ['cluster.id', meta.clusterId], ...meta.others)
  return `#\n#${javaDate(at)}\n${entries.map(([key, value]) => `${key}=${value}\n`).join('')}`
}

export function parseMetaProperties(text: string, file: string): MetaProperties {
  // An editor may have left spaces at the end of a line.
  const entries = new Map(readProperties(text, file).map(({ key, value }) => [key, value.trimEnd()]))
  const take = (key: string): string | undefined => {
    const value = entries.get(key)
    entries.delete(key)
    return value
  }
  const version = take('version')
  const nodeId = take('node.id')
  const clusterId = take('cluster.id')
  const directoryId = take('directory.id') ?? null
  const refuse = (what: string) => new MoldauError('ERR_WRONG_DIRECTORY', `${file}: ${what}`)
  if (version === '0')
    throw refuse(
      'it was written by a Kafka broker in ZooKeeper mode; ' +
        'migrate the cluster to KRaft with Apache Kafka 3.9 first, or choose an empty directory'
    )
  if (version === undefined) throw refuse('version is missing')
  if (version !== '1') throw refuse(`version ${version} is unknown; only version 1 is supported`)
  if (nodeId === undefined || !/^\d+$/.test(nodeId))
    throw refuse(`node.id ${nodeId ?? 'is missing'}: a number was expected`)
  if (clusterId === undefined || clusterId === '') throw refuse('cluster.id is missing')
  if (directoryId !== null && !UUID.test(directoryId)) throw refuse(`directory.id ${directoryId} is not a uuid`)
  return { version: 1, nodeId: Number(nodeId), clusterId, directoryId, others: entries }
}

/** `version: 0` and `topic_id: X` (PartitionMetadataFile.java), without a newline at the end. */
export function formatPartitionMetadata(topicId: Uuid): string {
  return `version: 0\ntopic_id: ${topicId}`
}

/** Throws ERR_LOG_CORRUPT for an invalid partition.metadata. The log's topic id is then unknown. This error affects
 *  only this log, not the whole log directory. */
export function parsePartitionMetadata(text: string, file: string): Uuid {
  const [first, second] = linesOf(text)
  const refuse = (line: number, what: string) => new MoldauError('ERR_LOG_CORRUPT', `${file}, line ${line}: ${what}`)
  if (first !== 'version: 0') throw refuse(1, 'version 0 is the only supported one')
  const topicId = /^topic_id: (\S+)$/.exec(second ?? '')?.[1]
  if (topicId === undefined || !UUID.test(topicId)) throw refuse(2, 'expected a topic_id')
  return topicId
}

/** Whether two topic ids differ in a single bit of their text. Ids are random, so one of the two is damaged. */
export function differInOneBit(first: Uuid, second: Uuid): boolean {
  const differences = Array.from(first, (_, index) => first.charCodeAt(index) ^ second.charCodeAt(index))
  const [bits, further] = differences.filter(difference => difference !== 0)
  return bits !== undefined && further === undefined && (bits & (bits - 1)) === 0
}

export function formatCleanShutdown(brokerEpoch: number): string {
  return `{"version":0,"brokerEpoch":${brokerEpoch}}`
}

/** The broker epoch of the process that was shut down cleanly. The epoch is -1 if an older Kafka has left an empty file
 *  (CleanShutdownFileHandler.java). */
export function parseCleanShutdown(text: string): number {
  try {
    const { brokerEpoch } = JSON.parse(text) as { brokerEpoch?: unknown }
    return Number.isSafeInteger(brokerEpoch) ? (brokerEpoch as number) : -1
  } catch {
    return -1
  }
}

/** Formats like java.util.Date: `Thu Jan 01 00:00:00 UTC 1970`. */
function javaDate(at: Date): string {
  const [weekday, day, month, year, time] = at.toUTCString().replace(',', '').split(' ')
  return `${weekday} ${month} ${day} ${time} UTC ${year}`
}

function malformed(file: string, line: number, what: string): MoldauError {
  return new MoldauError('ERR_STORAGE', `${file}, line ${line}: ${what}`)
}
