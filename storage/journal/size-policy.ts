// Decides when the commits move to the other file, which is when the logs sync their segments. So it also decides the size of
// the journal. A sync is cheap per byte if it writes a few megabytes. A larger one only delays the commits on the same disk.

const BYTES_PER_LOG = 2 * 1024 * 1024
/** A log with far more than its share of a file does not wait for the others. */
export const LOG_BYTES_MAX = 2 * BYTES_PER_LOG
/** A file grows beyond this size only under heavy load, and returns to it afterwards. */
export const QUIET_FILE_BYTES = 32 * 1024 * 1024
/** One sync per log in this time is cheap at any size. It also bounds what a start has to replay. */
const HEAVY_USE_MS = 10_000
/** A replay takes time for each entry, however small. So beyond its quiet size, a file is switched at this many. */
const SWITCH_ENTRIES = 16 * 1024
/** How far a file may exceed that while the other one is not retired. */
const LATE_FACTOR = 1.5
/** A journal shrinks if it is not filled once in this time. */
export const SHRINK_AFTER_MS = 6 * HEAVY_USE_MS

export interface FileUse {
  /** The number of logs with entries in the file. */
  readonly logs: number
  /** The mean size of its entries. */
  readonly entryBytes: number
  readonly ageMs: number
  readonly bytesMax: number
}

function quicklyReplayedBytes(entryBytes: number): number {
  return Math.max(QUIET_FILE_BYTES, SWITCH_ENTRIES * entryBytes)
}

export function switchBytes({ logs, entryBytes, ageMs, bytesMax }: FileUse): number {
  const bytesForLoad = ageMs < HEAVY_USE_MS ? quicklyReplayedBytes(entryBytes) : QUIET_FILE_BYTES
  return Math.min(bytesMax, Math.max(1, logs) * BYTES_PER_LOG, bytesForLoad)
}

/** A file of this size takes no more batches. */
export function fullBytes({ entryBytes, bytesMax }: Pick<FileUse, 'entryBytes' | 'bytesMax'>): number {
  return Math.min(bytesMax, LATE_FACTOR * quicklyReplayedBytes(entryBytes))
}
