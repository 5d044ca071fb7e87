// Tells the loss of a log's oldest segment files from retention. A replica that took such a loss for retention would
// pass its log start offset on as a leader, and the other replicas would delete their copies.
//
// A file has the base offset of each log's first segment. Invariant: if moldau has removed that segment, its `.deleted`
// or `.swap` file still exists. Kafka and older releases do not write the file, so a loss must show in their files too.
import path from 'node:path'
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import { type Files, isOutOfSpace } from '../../files/files.ts'
import { IN_USE_DIRECTORY } from '../../journal/journal-directory.ts'
import type { Log } from '../../log/log.ts'
import { LeaderEpochs } from '../../log/segments/epochs.ts'
import { EPOCHS_FILE, fileName, parseFileName } from '../../log/segments/file-names.ts'
import type { LogOptions } from '../../log/state/options.ts'
import { FIRST_SEGMENTS } from './checkpoints.ts'
import { wasLeftInUse } from './in-use.ts'
import type { NamedEntries, OffsetCheckpoint } from './offset-checkpoint.ts'
import { partitionName } from './partition-names.ts'

type Logs = ReadonlyMap<string, Log>

/** Shows that the process which uses the directory keeps the file up to date. A clean stop of any release removes it. */
export const UPKEEP_MARK = path.join(IN_USE_DIRECTORY, 'first-segments')
const SEGMENT_AT_ZERO = fileName(0, 'log')

/** Deletes the file after the crash of a release that does not write it, because the last retention of that release may
 *  show in no other file. `names` are the entries of the log directory. */
export async function dropStaleFirstSegments(files: Files, directory: string, names: readonly string[]): Promise<void> {
  if (!names.includes(FIRST_SEGMENTS) || !wasLeftInUse(names)) return
  if (await files.stat(path.join(directory, UPKEEP_MARK))) return
  await files.unlink(path.join(directory, FIRST_SEGMENTS))
  await files.syncDirectory(directory)
}

/** Durably creates the mark as a new, empty file. A full disk goes without it, which costs the check after a crash. */
export async function markUpkeep(files: Files, directory: string): Promise<void> {
  const mark = path.join(directory, UPKEEP_MARK)
  try {
    await files.writeFileAtomically(mark, Buffer.alloc(0))
  } catch (error) {
    if (!isOutOfSpace(error)) throw error
    await files.syncDirectory(path.dirname(mark))
  }
}

export class FirstSegments {
  readonly #files: Files
  readonly #file: string
  readonly #checkpoint: OffsetCheckpoint
  /** The logs that keep their entries while they are not open. */
  readonly #retained: ReadonlySet<string>
  readonly #outdated = new Set<string>()
  #next: Promise<void> | null = null

  constructor(files: Files, directory: string, checkpoint: OffsetCheckpoint, retained: ReadonlySet<string>) {
    this.#files = files
    this.#file = path.join(directory, FIRST_SEGMENTS)
    this.#checkpoint = checkpoint
    this.#retained = retained
  }

  /** Concurrent calls share one write. A full disk loses the file, because retention must be able to free space. */
  write(logs: Logs): Promise<void> {
    this.#next ??= this.#checkpoint
      .update(() => {
        this.#next = null
        return this.#collect(logs)
      })
      .catch(async error => {
        if (!isOutOfSpace(error)) throw error
        await this.#files.unlink(this.#file)
        await this.#files.syncDirectory(path.dirname(this.#file))
      })
    return this.#next
  }

  #collect(logs: Logs): NamedEntries {
    const entries: NamedEntries = new Map()
    for (const name of this.#retained) {
      const entry = logs.has(name) || this.#outdated.has(name) ? undefined : this.#checkpoint.entry(name)
      if (entry) entries.set(name, entry)
    }
    for (const [name, { state, topicPartition }] of logs) {
      const { topic, partition } = topicPartition
      const { topicId } = state.options
      // A truncation may replace all segments.
      if (state.truncation.isRunning || state.durableEndOffset === 0) continue
      if (topicId === null || topic === METADATA_TOPIC) continue
      entries.set(name, { topic, partition, offset: state.segments.first.baseOffset, topicId })
    }
    return entries
  }

  /** Called with the names of a log's files before recovery changes any. Throws ERR_LOG_CORRUPT if the first segment is
   *  lost, unless no other replica can have it. */
  async check(o: LogOptions, names: readonly string[], isOnlyReplica: boolean, logs: Logs): Promise<void> {
    const name = partitionName(o.topicPartition)
    const entry = this.#checkpoint.entry(name)
    if (entry?.topicId !== o.topicId) return
    // The usual case needs no parsing: no segment can precede one at offset 0.
    if (entry.offset === 0 && names.includes(SEGMENT_AT_ZERO)) return
    const found = names.flatMap(each => parseFileName(each) ?? []).filter(({ kind }) => kind === 'log')
    const first = found.reduce((least, each) => (each.stage ? least : Math.min(least, each.baseOffset)), Infinity)
    if (first === entry.offset) return
    const start = Math.max(entry.offset, o.logStartOffset)
    const wasRemoved = found.some(({ baseOffset, stage }) => baseOffset === entry.offset && stage !== 'cleaned')
    const isMissing = start < first && first < Infinity && !wasRemoved
    // In a tiered log, neither the log start offset nor the epochs show what another program has deleted from the disk.
    if (isMissing && !isOnlyReplica && !o.isForeign && !o.config.tiering && (await hasEpochBelow(o, first))) {
      throw new MoldauError(
        'ERR_LOG_CORRUPT',
        `${name}: the segments with offsets ${start} to ${first - 1} are missing; they are fetched again when ` +
          "another replica leads; if none does although all run, use 'moldau topic elect " +
          `${entry.topic}:${entry.partition} --unclean'; only if no replica has them, stop the broker and delete ` +
          `${this.#file}, which discards them on all replicas`
      )
    }
    // Recovery deletes the files that explain the difference.
    this.#outdated.add(name)
    await this.write(logs)
  }
}

/** Kafka records no log start offset after retention, but it removes the epochs of the deleted records. */
async function hasEpochBelow({ files, directory }: LogOptions, offset: Offset): Promise<boolean> {
  const bytes = await files.readFile(path.join(directory, EPOCHS_FILE))
  try {
    return LeaderEpochs.parse(bytes?.toString('utf8') ?? '').epochForOffset(offset - 1) !== undefined
  } catch (error) {
    if (isFailure(error, 'ERR_MALFORMED')) return false
    throw error
  }
}
