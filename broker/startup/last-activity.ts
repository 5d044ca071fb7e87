// Dates the data of a stopped node, for the report of `moldau quorum recover`. The metadata cannot do that, because a
// healthy cluster may not write any for days. Only reads.
import path from 'node:path'
import { ignoreFailure } from '../../protocol/failure.ts'
import { maxTimestamp } from '../../protocol/records/batch.ts'
import type { TimestampMs } from '../../protocol/types.ts'
import { METADATA_LOG } from '../../storage/catalog/directory/directory-set.ts'
import { takeStock } from '../../storage/catalog/directory/partition-names.ts'
import type { FileStat, Files } from '../../storage/files/files.ts'
import { JOURNAL_DIRECTORY } from '../../storage/journal/journal-directory.ts'
import { readChunk, salvage } from '../../storage/repair/salvage.ts'
import { PROBE_FILE } from '../health/disk-probe.ts'

/** Each is -1 if unknown. */
export interface LastActivity {
  /** The highest timestamp of the last records. Unlike the times of files, a restart or a copy does not raise it. */
  readonly recordMs: TimestampMs
  /** The last write of a segment, the journal or the disk probe. */
  readonly writeMs: TimestampMs
}

interface RecordFile extends FileStat {
  readonly file: string
  /** The position from which its last records are searched. */
  readonly from: number
}

const TAIL_BYTES = 1024 * 1024

/** What cannot be read is left out, which can only make the node appear older. */
export async function lastActivityOf(files: Files, directories: readonly string[]): Promise<LastActivity> {
  const found: RecordFile[] = []
  let writeMs = -1
  for (const directory of directories) {
    const probe = await files.stat(path.join(directory, PROBE_FILE)).catch(ignoreFailure)
    writeMs = Math.max(writeMs, probe?.modifiedMs ?? -1)
    const { partitions } = takeStock((await files.readdir(directory).catch(ignoreFailure)) ?? [])
    partitions.delete(METADATA_LOG)
    // After a power failure, only the journal may have the newest records.
    for (const name of [JOURNAL_DIRECTORY, ...partitions]) {
      found.push(...((await recordFilesIn(files, path.join(directory, name)).catch(ignoreFailure)) ?? []))
    }
  }
  found.sort((a, b) => b.modifiedMs - a.modifiedMs)
  let recordMs = -1
  for (const each of found) {
    if (each.modifiedMs <= recordMs) break
    const timestamp = (await newestTimestampIn(files, each).catch(ignoreFailure)) ?? -1
    // A producer can set a timestamp in the future.
    recordMs = Math.max(recordMs, Math.min(timestamp, each.modifiedMs))
  }
  return { recordMs, writeMs: Math.max(writeMs, found[0]?.modifiedMs ?? -1) }
}

/** All files of the journal, or the last segment of a partition that is not empty. */
async function recordFilesIn(files: Files, directory: string): Promise<RecordFile[]> {
  const isJournal = path.basename(directory) === JOURNAL_DIRECTORY
  const names = (await files.readdir(directory)).filter(name => isJournal || name.endsWith('.log'))
  const found: RecordFile[] = []
  for (const name of names.sort().reverse()) {
    const file = path.join(directory, name)
    const stat = await files.stat(file)
    if (stat === null || stat.sizeInBytes === 0) continue
    if (!isJournal) return [{ ...stat, file, from: Math.max(0, stat.sizeInBytes - TAIL_BYTES) }]
    found.push({ ...stat, file, from: 0 })
  }
  return found
}

async function newestTimestampIn(files: Files, found: RecordFile): Promise<TimestampMs> {
  const source = { size: found.sizeInBytes, read: (position: number) => readChunk(files, found.file, position) }
  let newest: TimestampMs | null = null
  for await (const { batch } of salvage(source, found.from)) {
    if (batch !== null) newest = Math.max(newest ?? -1, maxTimestamp(batch, 0))
  }
  if (newest !== null || found.from === 0) return newest ?? -1
  // The tail is preallocated, or lies within one batch.
  const from = Math.max(0, found.from - 3 * (found.sizeInBytes - found.from))
  return await newestTimestampIn(files, { ...found, from })
}
