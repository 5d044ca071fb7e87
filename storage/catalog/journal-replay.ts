// Restores the batches of the journal to their segment files after a crash, before any log is opened. Then syncs those
// files and deletes the journal. A batch is written only to a log of the same topic id, directly after the batch that
// preceded it when it was appended, and never over another valid batch. So a journal that is out of date, because
// another program has used the directory since, destroys no data. If an entry cannot be restored, that is logged, and
// the journal is quarantined. The files of a new log are created if the crash has lost them.

import path from 'node:path'
import { METADATA_TOPIC } from '../../protocol/constants.ts'
import { isFailure } from '../../protocol/failure.ts'
import { BATCH_HEADER_BYTES, baseOffset, crc, sizeInBytes } from '../../protocol/records/batch.ts'
import type { Offset, TopicPartition, Uuid } from '../../protocol/types.ts'
import { allSynced, type Files } from '../files/files.ts'
import { Limiter } from '../files/limiter.ts'
import type { Entry, Place } from '../journal/format.ts'
import { deleteJournal, type FoundFile, findJournal } from '../journal/journal-directory.ts'
import { JournalContent } from '../journal/live-entries.ts'
import { filePath } from '../log/segments/file-names.ts'
import { positionsIn } from '../log/segments/scan.ts'
import { copyBytes, replaceByCopy } from '../log/segments/segment-files.ts'
import { quarantinePath } from '../log/state/quarantine.ts'
import { isValidBatch } from '../log/state/walk.ts'
import { readBack } from '../log/write/read-back.ts'
import type { CatalogOptions } from './catalog-options.ts'
import { differInOneBit } from './directory/checkpoints.ts'
import { parseDirectoryName, takeStock } from './directory/partition-names.ts'
import type { Suspects } from './directory/suspects.ts'
import { readTopicId, writeTopicId } from './directory/topic-id.ts'
import { asFailure } from './directory-failure.ts'

/** Number of logs that are restored concurrently. */
const AT_ONCE = 16
/** How much of the journal is in memory at once. */
const PART_BYTES = 32 * 1024 * 1024

export interface ReplayOptions extends Pick<CatalogOptions, 'files' | 'clock' | 'onEvent' | 'replayBytes'> {
  readonly directory: string
  readonly directoryId: Uuid
  /** The entries of the log directory. */
  readonly names: readonly string[]
  readonly suspects: Suspects
  /** True after a clean shutdown. A remaining journal is then older than the segments, and nothing is restored. */
  readonly wasStopped: boolean
  /** True if no other program has used the directory since the crash (directory/in-use.ts). */
  readonly wasLeftInUse: boolean
  /** Durably records that these logs may lack acknowledged records. */
  readonly onShort: (names: readonly string[], reason: string) => Promise<void>
}

/** Batches that are contiguous in one segment file. */
interface Run {
  readonly place: Place
  readonly batches: Buffer[]
  end: number
  endOffset: Offset
}

/** Why batches were not restored. */
const SKIPPED = {
  otherTopic: 'the directory belongs to another topic id',
  noSegment: 'the segment is missing',
  noPrevious: 'the segment lacks the batch before them',
  otherBatch: 'the segment has another batch in their place',
  stopped: 'another program has used the directory since, and has stopped cleanly'
} as const
type SkipReason = (typeof SKIPPED)[keyof typeof SKIPPED]

interface Skip {
  readonly reason: SkipReason
  readonly baseOffset: Offset
  readonly endOffset: Offset
}

interface Outcome {
  readonly name: string
  /** The number of bytes that the segment files had lost. */
  restoredBytes: number
  readonly skips: Skip[]
  readonly topicId: Uuid | null
  /** The segment files that have entries, with the ranges of positions in which the entries were found or written. */
  readonly files: Map<string, [from: number, upto: number][]>
}

/** Returns the names of the logs that have got or kept entries of the journal. */
export async function replayJournal(o: ReplayOptions): Promise<string[]> {
  const { files, directory } = o
  const { own, foreign, lack } = findJournal(files, directory, o.directoryId)
  const content = new JournalContent(own)
  const damaged = own.find(each => content.isDamaged(each))
  const loss = lack ?? (damaged ? `${damaged.name} is corrupt` : null)
  // Otherwise a missing file may have been deleted: by another program, or after a release that is lost.
  const mayCreate = o.wasLeftInUse && loss === null
  const outcomes = await restoreLogs(o, content, mayCreate)
  const skipped = outcomes.filter(each => each.skips.length > 0)
  const short = skipped.filter(each => each.skips.some(skip => skip.reason !== SKIPPED.otherTopic))
  if (loss !== null) await o.onShort(o.wasStopped ? [] : journaledLogs(o.names), loss)
  else if (o.wasLeftInUse && short.length > 0) {
    const names = short.map(each => each.name)
    await o.onShort(names, 'its entries do not fit the segments')
  }
  const kept = [...(loss !== null || skipped.length > 0 ? own : []), ...foreign]
  for (const each of kept) await quarantine(o, each)
  const names = own.map(each => each.name)
  await deleteJournal(files, directory, names)
  return outcomes.filter(each => each.files.size > 0).map(each => each.name)
}

/** The logs that may have had entries in the journal. */
function journaledLogs(names: readonly string[]): string[] {
  return [...takeStock(names).partitions].filter(name => parseDirectoryName(name)?.topic !== METADATA_TOPIC)
}

/** Keeps a copy of a journal file in the log directory, where Kafka ignores it. */
async function quarantine({ files, directory, onEvent }: ReplayOptions, found: FoundFile): Promise<void> {
  const content = new JournalContent([found])
  if (content.parts(1).next().done && !content.isDamaged(found)) return
  const file = quarantinePath(files, path.join(directory, path.basename(found.name)))
  const fd = files.open(path.join(directory, found.name), 'read')
  await copyBytes(files, fd, { from: 0, upto: found.sizeInBytes }, file).finally(() => files.close(fd, true))
  await files.syncDirectory(directory)
  onEvent('warn', 'journal-set-aside', { file })
}

/** Waits for all work, also after a failure, because each failed sync has to be recorded. */
async function forEach<T>(
  { clock }: ReplayOptions,
  items: Iterable<T>,
  work: (item: T) => Promise<void>
): Promise<void> {
  const slots = new Limiter(AT_ONCE, { clock })
  await allSynced(Array.from(items, item => slots.run(() => work(item))))
}

async function restoreLogs(o: ReplayOptions, content: JournalContent, mayCreate: boolean): Promise<Outcome[]> {
  const { files, directory, onEvent } = o
  const byName = new Map<string, Outcome>()
  for (const part of content.parts(o.replayBytes ?? PART_BYTES)) {
    await forEach(o, part, async ([name, entries]) => {
      if (!byName.has(name)) {
        const topicId = await topicIdIn(files, path.join(directory, name))
        if (mayCreate) await createMissing(files, path.join(directory, name), topicId, entries[0]!)
        byName.set(name, { name, topicId, restoredBytes: 0, skips: [], files: new Map() })
      }
      await restoreEntries(o, byName.get(name)!, entries)
    })
  }
  const outcomes = [...byName.values()]
  await forEach(o, outcomes, outcome => makeDurable(o, outcome))
  for (const { name, skips } of outcomes) {
    for (const skip of skips) onEvent('warn', 'journal-entries-skipped', { directory, partition: name, ...skip })
  }
  const restored = outcomes.map(each => each.restoredBytes).filter(bytes => bytes > 0)
  if (restored.length > 0) {
    onEvent('info', 'journal-restored', { directory, logs: restored.length, bytes: restored.reduce((a, b) => a + b) })
  }
  return outcomes
}

/** Creates what a log lacks whose first batch is in the journal. `found` is the topic id in its directory. */
async function createMissing(files: Files, directory: string, found: Uuid | null, first: Entry): Promise<void> {
  if (first.position > 0 || first.topicId === null || (found !== null && found !== first.topicId)) return
  if (found === null) {
    await files.mkdir(directory)
    await files.syncDirectory(path.dirname(directory))
    await writeTopicId(files, directory, first.topicId)
  }
  files.close(files.open(filePath(directory, first.segmentBase, 'log'), 'create'), true)
  // Also if the file exists, because an interrupted replay may have created it.
  await files.syncDirectory(directory)
}

async function restoreEntries(o: ReplayOptions, outcome: Outcome, entries: readonly Entry[]): Promise<void> {
  const { files } = o
  const { topicId, skips } = outcome
  const directory = path.join(o.directory, outcome.name)
  const skip = ({ batches, endOffset }: Run, reason: SkipReason): void => {
    const first = baseOffset(batches[0]!, 0)
    const earlier = skips.at(-1)?.endOffset === first && skips.at(-1)?.reason === reason ? skips.pop() : undefined
    skips.push({ reason, baseOffset: earlier?.baseOffset ?? first, endOffset })
  }
  const isOurs = (entry: Entry): boolean =>
    entry.topicId === null || topicId === null || entry.topicId === topicId || differInOneBit(entry.topicId, topicId)
  for (const runs of runsBySegment(entries.filter(entry => !isOurs(entry))).values()) {
    for (const run of runs) skip(run, SKIPPED.otherTopic)
  }
  for (const [segmentBase, runs] of runsBySegment(entries.filter(isOurs))) {
    const file = filePath(directory, segmentBase, 'log')
    const fileBytes = files.sizeOf(file)
    if (fileBytes === null) {
      for (const run of runs) skip(run, SKIPPED.noSegment)
      continue
    }
    const ranges = outcome.files.get(file) ?? []
    outcome.files.set(file, ranges)
    const fd = files.open(file, 'write')
    try {
      for (const run of runs) {
        const from = run.place.position
        const continues = ranges.at(-1)?.[1] === from
        const isAtEnd = continues && run === runs[0] && from === fileBytes && !o.wasStopped
        const result = isAtEnd ? appendRun(files, fd, run) : await restoreRun(o, file, fd, run)
        if (typeof result !== 'number') skip(run, result)
        else {
          outcome.restoredBytes += result
          ranges.push([continues ? ranges.pop()![0] : from, run.end])
        }
      }
    } finally {
      files.close(fd, true)
    }
  }
}

/** Null if the topic id is unknown. A damaged partition.metadata is reported when the log is opened. */
function topicIdIn(files: Files, directory: string): Promise<Uuid | null> {
  return readTopicId(files, directory).catch(error => {
    if (isFailure(error, 'ERR_LOG_CORRUPT')) return null
    throw error
  })
}

/** A file needs a sync even if it was complete: after the end of a process, its data may be only in the page cache. Pages
 *  whose write has failed may have left the cache since they were compared, so all batches are read back. */
async function makeDurable(o: ReplayOptions, { name, files: segments }: Outcome): Promise<void> {
  const { files, suspects } = o
  const isSuspect = suspects.has(name)
  for (const [file, ranges] of segments) {
    if (isSuspect) await renew(files, file)
    const fd = files.open(file, 'write')
    try {
      await markingFailure(o, name, async () => {
        if (!isSuspect) await files.fdatasync(fd)
        for (const [from, upto] of ranges) await readBack(files, fd, file, from, upto)
      })
    } finally {
      files.close(fd, true)
    }
  }
}

async function renew(files: Files, file: string): Promise<void> {
  const fd = files.open(file, 'write')
  await replaceByCopy(files, file, fd, files.sizeOf(file) as number).finally(() => files.close(fd, true))
  await files.syncDirectory(path.dirname(file))
}

async function markingFailure({ suspects }: ReplayOptions, name: string, sync: () => Promise<void>): Promise<void> {
  try {
    await sync()
  } catch (error) {
    const { topic, partition } = parseDirectoryName(name) as TopicPartition
    await suspects.mark({ topic, partition, durableEndOffset: 0, reason: asFailure(error).message })
    throw error
  }
}

function runsBySegment(entries: readonly Entry[]): Map<number, Run[]> {
  const bySegment = new Map<number, Run[]>()
  for (const entry of entries) {
    const runs = bySegment.get(entry.segmentBase) ?? []
    bySegment.set(entry.segmentBase, runs)
    if (runs.at(-1)?.end !== entry.position)
      runs.push({ place: entry, batches: [], end: entry.position, endOffset: entry.end })
    const run = runs.at(-1)!
    run.batches.push(entry.batches)
    run.end += entry.batches.length
    run.endOffset = entry.end
  }
  return bySegment
}

/** For a file that ends with the batches of the journal's previous part, so that there is nothing to compare. */
function appendRun(files: Files, fd: number, { place, batches, end }: Run): number {
  files.writev(fd, batches, place.position)
  return end - place.position
}

/** Writes the run from the first batch that the file lacks. Returns the number of written bytes,
 *  or why none were written. */
async function restoreRun(
  { files, wasStopped }: ReplayOptions,
  file: string,
  fd: number,
  { place, batches }: Run
): Promise<number | SkipReason> {
  const wanted = Buffer.concat(batches)
  const found = await readAt(files, fd, place.position, wanted.length)
  if (found.equals(wanted)) return 0
  if (wasStopped) return SKIPPED.stopped
  let { previousSize, previousCrc } = place
  let from = 0
  for (const at of positionsIn(wanted)) {
    const end = at + sizeInBytes(wanted, at)
    if (!found.subarray(at, end).equals(wanted.subarray(at, end))) break
    previousSize = end - at
    previousCrc = crc(wanted, at)
    from = end
  }
  const position = place.position + from
  const fileBytes = files.sizeOf(file) as number
  const previous = await readAt(files, fd, position - previousSize, BATCH_HEADER_BYTES)
  if (fileBytes < position) return SKIPPED.noPrevious
  if (position > 0 && (sizeInBytes(previous, 0) !== previousSize || crc(previous, 0) !== previousCrc))
    return SKIPPED.noPrevious
  if (await hasOtherBatch(files, fd, { position, fileBytes }, crc(wanted, from))) return SKIPPED.otherBatch
  files.writev(fd, [wanted.subarray(from)], position)
  return wanted.length - from
}

/** Whether a valid batch begins at `position` whose checksum is not `wantedCrc`. A batch with that checksum is the
 *  journal's own; a crash may have lost its offset or leader epoch, which the checksum does not cover. */
async function hasOtherBatch(
  files: Files,
  fd: number,
  { position, fileBytes }: { readonly position: number; readonly fileBytes: number },
  wantedCrc: number
): Promise<boolean> {
  const header = await readAt(files, fd, position, BATCH_HEADER_BYTES)
  if (header.length < BATCH_HEADER_BYTES || crc(header, 0) === wantedCrc) return false
  const size = sizeInBytes(header, 0)
  if (size < BATCH_HEADER_BYTES || position + size > fileBytes) return false
  return isValidBatch(await readAt(files, fd, position, size), 0)
}

async function readAt(files: Files, fd: number, position: number, size: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(size)
  return buffer.subarray(0, await files.read(fd, buffer, position))
}
