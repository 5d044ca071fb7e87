// Restores the batches of the journal to their segment files after a crash, before any log is opened. Then syncs those
// files and deletes the journal. A batch is written only directly after the batch that preceded it when it was
// appended, and never over another valid batch. So a journal that is out of date, because another program has used the
// directory since, destroys no data.
import path from 'node:path'
import { BATCH_HEADER_BYTES, crc, sizeInBytes } from '../../protocol/records/batch.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import type { Files } from '../files/files.ts'
import { Slots } from '../files/slots.ts'
import { type Entry, generationOf, JOURNAL_FILES, liveEntries, type Place } from '../journal/format.ts'
import { deleteJournalFiles } from '../journal/journal-file.ts'
import { filePath } from '../log/file-names.ts'
import { positionsIn } from '../log/scan.ts'
import { replaceByCopy } from '../log/segment-files.ts'
import { isValidBatch } from '../log/walk.ts'
import type { CatalogOptions } from './catalog-options.ts'
import { asFailure } from './directory-failure.ts'
import { parseDirectoryName } from './partition-names.ts'
import type { Suspects } from './suspects.ts'

/** Number of logs that are restored concurrently. */
const AT_ONCE = 16

export interface ReplayOptions extends Pick<CatalogOptions, 'files' | 'clock' | 'onEvent'> {
  readonly directory: string
  /** The entries of the log directory. */
  readonly names: readonly string[]
  readonly suspects: Suspects
  /** True after a clean shutdown. The segments are then complete, and a remaining journal is only deleted. */
  readonly wasStopped: boolean
}

/** Batches that are contiguous in one segment file. */
interface Run {
  readonly place: Place
  readonly batches: Buffer[]
  end: number
}

export async function replayJournal(o: ReplayOptions): Promise<void> {
  const { files, directory } = o
  const paths = JOURNAL_FILES.filter(name => o.names.includes(name)).map(name => path.join(directory, name))
  if (paths.length === 0) return
  const found = await Promise.all(paths.map(async file => ({ file, bytes: (await files.readFile(file)) as Buffer })))
  found.sort((one, other) => (generationOf(one.bytes) ?? 0) - (generationOf(other.bytes) ?? 0))
  const live = o.wasStopped ? [] : [...liveEntries(found.map(each => each.bytes))]
  const slots = new Slots(AT_ONCE, o.clock)
  const results = await Promise.allSettled(live.map(([name, entries]) => slots.run(() => restoreLog(o, name, entries))))
  const restored: number[] = []
  for (const result of results) {
    if (result.status === 'rejected') throw result.reason
    if (result.value > 0) restored.push(result.value)
  }
  if (restored.length > 0) {
    o.onEvent('info', 'journal-restored', { directory, logs: restored.length, bytes: restored.reduce((a, b) => a + b) })
  }
  await deleteJournalFiles(
    files,
    directory,
    found.map(each => each.file)
  )
}

/** Returns the number of bytes that the segment files had lost. */
async function restoreLog(o: ReplayOptions, name: string, entries: readonly Entry[]): Promise<number> {
  const { files } = o
  const directory = path.join(o.directory, name)
  let restored = 0
  for (const [segmentBase, runs] of runsBySegment(entries)) {
    const file = filePath(directory, segmentBase, 'log')
    if (files.sizeOf(file) === null) continue
    const fd = files.open(file, 'write')
    try {
      for (const run of runs) restored += await restoreRun(files, file, fd, run)
      await makeDurable(o, name, file, fd)
    } finally {
      files.close(fd, true)
    }
  }
  return restored
}

/** The file needs a sync even if it was complete: after the end of a process, its data may be only in the page cache. */
async function makeDurable({ files, suspects }: ReplayOptions, name: string, file: string, fd: number): Promise<void> {
  if (suspects.has(name)) {
    await replaceByCopy(files, file, fd, files.sizeOf(file) as number)
    await files.syncDirectory(path.dirname(file))
    return
  }
  try {
    await files.fdatasync(fd)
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
    if (runs.at(-1)?.end !== entry.position) runs.push({ place: entry, batches: [], end: entry.position })
    const run = runs.at(-1) as Run
    run.batches.push(entry.batches)
    run.end += entry.batches.length
  }
  return bySegment
}

/** Writes the run from the first batch that the file lacks. Returns the number of written bytes. */
async function restoreRun(files: Files, file: string, fd: number, { place, batches }: Run): Promise<number> {
  const wanted = Buffer.concat(batches)
  const found = await readAt(files, fd, place.position, wanted.length)
  if (found.equals(wanted)) return 0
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
  if (fileBytes < position || sizeInBytes(previous, 0) !== previousSize || crc(previous, 0) !== previousCrc) return 0
  if (await hasOtherBatch(files, fd, { position, fileBytes }, crc(wanted, from))) return 0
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
