// Checks brokers with several log directories: a failed directory affects only its own logs, and a log that has moved
// to another directory has lost nothing.
import { unixPath } from '../../../../storage/files/files-memory.ts'
import { demand } from '../../world/violation.ts'
import type { Mirror } from './mirror.ts'
import { type Row, shown } from './rows.ts'

/** `offline` are the directories and logs that a node reports as offline, and `faulty` the directories that had a
 *  fault. */
export function checkFailedAlone(nodeId: number, offline: readonly string[], faulty: readonly string[]): void {
  for (const path of offline) {
    demand(
      faulty.some(directory => unixPath(path).startsWith(directory)),
      'directory-alone',
      () => `${path} is offline on node ${nodeId}, but only [${faulty}] had a fault`
    )
  }
}

/** Checks that a moved log contains all of `synced`, the batches that were synced in its previous directory. */
export function checkMoved(mirror: Mirror, synced: readonly Row[]): void {
  const rows = new Set(mirror.rows)
  for (const row of synced) {
    demand(rows.has(row), 'move-complete', () => `${mirror.name} has moved without ${shown(row)}`)
  }
}
