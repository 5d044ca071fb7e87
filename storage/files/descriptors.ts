// Divides the file descriptors of the process (ulimit -n) between log files and connections. The remaining descriptors
// stay free for files that are open only briefly: checkpoints, directories during a sync, and the files of the snapshot
// cache.

/** If the process may open fewer files than this, a busy broker may refuse connections, or close and reopen log files
 *  all the time. */
export const FEW_DESCRIPTORS = 4096
/** Log files get more than BASIC_LOG_FILES only from the part of the limit above AMPLE_DESCRIPTORS. Too few descriptors
 *  make logs slower, but they make connections fail. */
const BASIC_LOG_FILES = 2048
const AMPLE_DESCRIPTORS = 65_536
const LOG_FILES_MAX = 100_000
const LOG_FILES_PART = 3 / 8
/** The limit that is assumed if `ulimit -n` is unlimited. */
const LIMIT_MAX = 2 ** 30
/** Number of descriptors that are always open: those of Node.js, the listeners and the snapshot cache, and the spare
 *  descriptors (spare-descriptors.ts). */
const ALWAYS_OPEN = 72

export interface DescriptorShares {
  readonly logFiles: number
  readonly connections: number
}

export function shareDescriptors(limit: number): DescriptorShares {
  const free = Math.max(0, Math.min(limit, LIMIT_MAX) - ALWAYS_OPEN)
  const basic = Math.max(8, Math.min(BASIC_LOG_FILES, Math.floor(free * LOG_FILES_PART)))
  const extra = Math.floor(Math.max(0, free - AMPLE_DESCRIPTORS) * LOG_FILES_PART)
  const logFiles = Math.min(LOG_FILES_MAX, basic + extra)
  const shortWork = Math.floor(free / 8)
  return { logFiles, connections: Math.max(8, free - logFiles - shortWork) }
}
