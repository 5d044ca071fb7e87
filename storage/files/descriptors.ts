// Divides the file descriptors of the process (ulimit -n) between log files and connections. The remaining descriptors
// stay free for files that are open only briefly: checkpoints, directories during a sync, and the files of the snapshot
// cache.

/** If the process may open fewer files than this, a busy broker may refuse connections, or close and reopen log files
 *  all the time. */
export const FEW_DESCRIPTORS = 4096
/** Files that are not used any more are closed within minutes, so only busy partitions reach this limit. */
const LOG_FILES_MAX = 100_000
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
  const logFiles = Math.max(8, Math.min(LOG_FILES_MAX, Math.floor((free * 3) / 8)))
  const shortWork = Math.floor(free / 8)
  return { logFiles, connections: Math.max(8, free - logFiles - shortWork) }
}
