// The closed logs of deleted topics in one log directory. The name of each has the topic id and ends with `-stray`, so
// that Kafka and older releases leave it alone. The checkpoint files know logs only by name, and that name is free again.
// So a file in the log's directory has its offsets, and is durable before the directory is renamed.

import path from 'node:path'
import { crc32 } from 'node:zlib'
import type { SoftDeletedCopy } from '../../protocol/calls/undelete.ts'
import { ignoreFailure, MoldauError } from '../../protocol/failure.ts'
import type { AgedSegment } from '../../protocol/retention-forecast.ts'
import type { TopicPartition, Uuid } from '../../protocol/types.ts'
import type { DiskSpace } from '../files/disk-space.ts'
import { type Files, isOutOfSpace, syncFile } from '../files/files.ts'
import { Limiter } from '../files/limiter.ts'
import { checkpointsIdle } from '../log/checkpoint.ts'
import { discard, noteRenamed } from '../log/close.ts'
import type { Log } from '../log/log.ts'
import { fileName } from '../log/segments/file-names.ts'
import type { Deletions } from './deletions.ts'
import type { CatalogFiles, LogOffsets } from './directory/catalog-files.ts'
import { fateName, parseDirectoryName, partitionName } from './directory/partition-names.ts'
import { readTopicId } from './directory/topic-id.ts'
import type { LogOpener } from './log-opener.ts'

const NAME = /-(\d+)\.kept([0-9a-f]{32})-stray$/
const READ_AT_ONCE = 16
const FACTS_FILE = 'moldau-kept'
/** A block for that file, and two for the directory of an empty log. */
const FACTS_SPACE_BYTES = 3 * 4096

export interface SoftDeletedFacts extends LogOffsets, Pick<SoftDeletedCopy, 'lastEpoch' | 'transactions'> {
  readonly bytes: number
  /** Those that are newer than all before them. Missing if a release before 0.7.0 has deleted the topic. */
  readonly segments?: readonly AgedSegment[]
}

interface SoftDeletedLogsParts {
  readonly files: Files
  readonly directory: string
  readonly checkpoints: CatalogFiles
  readonly logs: ReadonlyMap<string, Log>
  readonly opener: LogOpener
  readonly deletions: Deletions
  readonly diskSpace: DiskSpace
}

interface SoftDeleted {
  readonly directory: string
  /** Null until it is asked for. */
  bytes: number | null
}

function softDeletedIn(name: string): { topicId: Uuid; partition: number } | null {
  const [, partition, hex] = NAME.exec(name) ?? []
  if (hex === undefined) return null
  return { topicId: Buffer.from(hex, 'hex').toString('base64url'), partition: Number(partition) }
}

export class SoftDeletedLogs {
  /** The topics with a log that was deleted, because the disk had no room for the file with its offsets. */
  readonly withoutRoom = new Set<Uuid>()
  readonly #o: SoftDeletedLogsParts
  readonly #reads = new Limiter(READ_AT_ONCE)
  readonly #byTopic = new Map<Uuid, Map<number, SoftDeleted>>()

  /** `names` are the entries of the log directory at the start. */
  constructor(o: SoftDeletedLogsParts, names: readonly string[]) {
    this.#o = o
    for (const name of names) {
      const softDeleted = softDeletedIn(name)
      if (softDeleted !== null) this.#add(softDeleted.topicId, softDeleted.partition, path.join(o.directory, name))
    }
  }

  get topicIds(): Uuid[] {
    return [...this.#byTopic.keys()]
  }

  partitionsOf(topicId: Uuid): number[] {
    return [...(this.#byTopic.get(topicId)?.keys() ?? [])]
  }

  has(topicId: Uuid, partition: number): boolean {
    return this.#byTopic.get(topicId)?.has(partition) === true
  }

  /** Reads from the disk, because an operator may have removed files. Null if the log cannot be used. */
  async factsOf(topicId: Uuid, partition: number): Promise<SoftDeletedFacts | null> {
    const { files } = this.#o
    const softDeleted = this.#byTopic.get(topicId)?.get(partition)
    if (softDeleted === undefined) return null
    const bytes = await files.readFile(path.join(softDeleted.directory, FACTS_FILE))
    const [json = '', checksum] = bytes?.toString().split('\n') ?? []
    if (checksum !== String(crc32(json))) return null
    const facts: SoftDeletedFacts = JSON.parse(json)
    const active = await files.stat(path.join(softDeleted.directory, fileName(facts.active.baseOffset, 'log')))
    return (active?.sizeInBytes ?? 0) >= facts.active.sizeInBytes ? facts : null
  }

  async bytesOf(topicId: Uuid): Promise<number> {
    let bytes = 0
    for (const [partition, softDeleted] of this.#byTopic.get(topicId) ?? []) {
      softDeleted.bytes ??= (await this.factsOf(topicId, partition))?.bytes ?? 0
      bytes += softDeleted.bytes
    }
    return bytes
  }

  /** Closes the log and renames its directory, which the caller has to sync. Returns false, and renames nothing, if the
   *  disk is full. */
  async take(log: Log, topicId: Uuid): Promise<boolean> {
    const { files, directory, opener } = this.#o
    const { topicPartition, state } = log
    await state.truncation.last
    await state.writer.pauseJournal()
    // A checkpoint would take five more syncs for each partition, and most topics are never undeleted. So the log is
    // recovered when it comes back, as after a crash.
    await checkpointsIdle(state)
    await log.syncRecovered()
    if (state.isUnmade && log.logEndOffset > 0) await state.writer.made()
    if (!state.isUnmade) await state.writer.flush()
    const facts = this.#factsOfOpen(log)
    const { recoveryPoint } = state
    await discard(state)
    const json = JSON.stringify({
      ...facts,
      recoveryPoint,
      cleanerPoint: this.#o.checkpoints.cleanerPointOf(log.name) ?? 0
    } satisfies SoftDeletedFacts)
    try {
      // The last free space is for the metadata, without which nothing could be deleted.
      if (!this.#o.diskSpace.takeRoom(FACTS_SPACE_BYTES)) throw new MoldauError('ERR_NO_SPACE', 'the disk is full')
      // Without a directory, an empty log could not be told from a lost one.
      if (state.isUnmade) await opener.make(log.name, topicId)
      if (facts.active.sizeInBytes === 0) await syncFile(files, state.segments.active.file.path)
      await files.writeFileAtomically(path.join(state.directory, FACTS_FILE), Buffer.from(`${json}\n${crc32(json)}\n`))
    } catch (error) {
      if (!isOutOfSpace(error)) throw error
      this.withoutRoom.add(topicId)
      return false
    }
    const hex = Buffer.from(topicId, 'base64url').toString('hex')
    const renamed = path.join(directory, fateName(topicPartition, 'stray', `kept${hex}`))
    // An older release does not bring a soft-deleted log back, but fetches the records again.
    const older = this.#forget(topicId, topicPartition.partition)
    if (older !== null) await files.removeDirectory(older)
    files.rename(state.directory, renamed)
    noteRenamed(state, renamed)
    this.#add(topicId, topicPartition.partition, renamed, facts.bytes)
    return true
  }

  #factsOfOpen(log: Log): Omit<SoftDeletedFacts, 'recoveryPoint' | 'cleanerPoint'> {
    const { producers, logEndOffset: endOffset } = log
    const { baseOffset, sizeInBytes } = log.state.segments.active
    const writers = producers.firstUndecidedOffset === undefined ? [] : [...producers.unpacked()]
    const segments: AgedSegment[] = []
    for (let at = 0; at < log.state.segments.count; at++) {
      const each = log.state.segments.at(at)!
      if (each.sizeInBytes > 0 && each.largestTimestamp > (segments.at(-1)?.maxTimestamp ?? Number.NEGATIVE_INFINITY))
        segments.push({ baseOffset: each.baseOffset, maxTimestamp: each.largestTimestamp })
    }
    return {
      startOffset: log.state.recordedStart ?? log.logStartOffset,
      highWatermark: Math.min(endOffset, this.#o.checkpoints.highWatermarkOf(log.name)),
      endOffset,
      active: { baseOffset, sizeInBytes },
      lastEpoch: log.epochs.epochForOffset(endOffset - 1) ?? -1,
      bytes: log.sizeInBytes,
      segments,
      transactions: writers
        .filter(each => each.currentTxnFirstOffset >= 0)
        .map(each => ({ producerId: each.producerId, firstOffset: each.currentTxnFirstOffset }))
    }
  }

  /** Durably gives the log the name of this partition, which must be free. Its offsets are recorded first: without them,
   *  recovery would cut a compacted log at its first gap, and would show records below the log start offset. */
  async bringBack(topicPartition: TopicPartition, topicId: Uuid): Promise<void> {
    const { files, directory, checkpoints, logs } = this.#o
    const name = partitionName(topicPartition)
    const facts = await this.#reads.run(() => this.factsOf(topicId, topicPartition.partition))
    if (facts !== null) await checkpoints.adopt(topicPartition, topicId, facts, logs)
    const softDeleted = this.#forget(topicId, topicPartition.partition)
    if (facts === null || softDeleted === null)
      throw new MoldauError(
        'ERR_LOG_CORRUPT',
        `${name}: the files that were kept at its deletion are missing or corrupt`
      )
    files.rename(softDeleted, path.join(directory, name))
    await checkpoints.syncDirectory()
    await files.unlink(path.join(directory, name, FACTS_FILE))
  }

  /** Only for a log that no undelete can need. After a crash, the next start comes to the same decision. */
  erase(topicId: Uuid, partition: number): void {
    const directory = this.#forget(topicId, partition)
    if (directory !== null) this.#o.deletions.schedule(directory, 0)
  }

  /** Makes an ordinary stray directory of a log that cannot be used, so that an empty log can take its place. */
  async quarantine(
    topicId: Uuid,
    partition: number,
    pathFor: (place: TopicPartition) => string
  ): Promise<string | null> {
    const softDeleted = this.#forget(topicId, partition)
    if (softDeleted === null || (await this.#o.files.stat(softDeleted)) === null) return null
    const renamed = pathFor(parseDirectoryName(path.basename(softDeleted)) as TopicPartition)
    this.#o.files.rename(softDeleted, renamed)
    await this.#o.checkpoints.syncDirectory()
    return renamed
  }

  /** Erases the logs of these topics that were quarantined, after damage or because the broker had missed the deletion. */
  async eraseStrays(topicIds: Pick<ReadonlySet<Uuid>, 'has'>): Promise<void> {
    const { files, directory, deletions } = this.#o
    for (const name of await files.readdir(directory)) {
      if (parseDirectoryName(name)?.fate !== 'stray') continue
      const stray = path.join(directory, name)
      const topicId = softDeletedIn(name)?.topicId ?? (await readTopicId(files, stray).catch(ignoreFailure))
      if (topicId && topicIds.has(topicId)) deletions.schedule(stray, 0)
    }
  }

  #add(topicId: Uuid, partition: number, directory: string, bytes: number | null = null): void {
    const partitions = this.#byTopic.get(topicId) ?? new Map<number, SoftDeleted>()
    this.#byTopic.set(topicId, partitions.set(partition, { directory, bytes }))
  }

  #forget(topicId: Uuid, partition: number): string | null {
    const partitions = this.#byTopic.get(topicId)
    const directory = partitions?.get(partition)?.directory ?? null
    if (partitions?.delete(partition) && partitions.size === 0) this.#byTopic.delete(topicId)
    return directory
  }
}
