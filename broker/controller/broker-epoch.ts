// Stores the epoch of this broker's registration across restarts (KIP-966). A broker sends this epoch when it registers
// again after a crash. The epoch tells the controller that the broker knows of no lost record, so the broker
// stays an eligible leader. If an acknowledged record may have been lost, the broker sends -1.
import path from 'node:path'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import type { Files } from '../../storage/files/files.ts'

export const BROKER_EPOCH_FILE = 'moldau-broker-epoch'
const UNKNOWN = -1

/**
 * Stores the epoch. With the flush policy page-cache, a crash may lose acknowledged records, so -1 is stored instead.
 * This is decided here and not at the next start, because what matters is the flush policy of the process that crashed.
 */
export async function storeBrokerEpoch(
  files: Files,
  directory: string,
  brokerEpoch: number,
  isSyncedBeforeAck: boolean
): Promise<void> {
  const epoch = isSyncedBeforeAck ? brokerEpoch : UNKNOWN
  await files.writeFileAtomically(path.join(directory, BROKER_EPOCH_FILE), Buffer.from(`${epoch}\n`), true)
}

/** Replaces the stored epoch by -1 if a sync failed in an earlier run, or if its journal is lost. Called before any log
 *  is opened, because opening a log deletes the marks of both. */
export async function forgetIfSuspect(files: Files, catalog: Catalogs): Promise<void> {
  if (!catalog.mayLackRecords) return
  // The file also shows that the cluster has run (wasUsedBefore), so a failed first start must not create it.
  if (await files.stat(path.join(catalog.directory, BROKER_EPOCH_FILE)))
    await storeBrokerEpoch(files, catalog.directory, UNKNOWN, false)
}

/**
 * Returns the epoch to send, or -1 if acknowledged records may be lost. Called once all logs are open, because damaged
 * logs are detected when they are opened. After a clean stop, the epoch is in the file that was written during the
 * stop. After a crash, or if the stopped process was never registered, the epoch is read from BROKER_EPOCH_FILE. That
 * epoch is valid only with group commit, which syncs records before they are acknowledged, and only if no sync has
 * failed.
 */
export async function previousBrokerEpoch(
  files: Files,
  catalog: Catalogs,
  isSyncedBeforeAck: boolean
): Promise<number> {
  if (catalog.refusals().size > 0 || catalog.mayLackRecords) return UNKNOWN
  const stopped = catalog.cleanShutdown?.brokerEpoch ?? UNKNOWN
  if (stopped !== UNKNOWN) return stopped
  if (!isSyncedBeforeAck) return UNKNOWN
  const bytes = await files.readFile(path.join(catalog.directory, BROKER_EPOCH_FILE))
  const epoch = Number(bytes?.toString('latin1').trim() || Number.NaN)
  return Number.isSafeInteger(epoch) ? epoch : UNKNOWN
}
