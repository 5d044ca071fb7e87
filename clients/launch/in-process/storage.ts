// Chooses whether a test broker fsyncs. Data that stop() deletes need not survive a power failure, and a killed broker
// finds its writes in the page cache.
import type { BrokerConfig } from '../../../broker/config/config.ts'
import {
  type OpenKeyStore,
  openLevelStore,
  openUnsyncedStore
} from '../../../storage/catalog/directory/snapshot-cache.ts'
import type { Files } from '../../../storage/files/files.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'

/** `temporary` is the directory that stop() deletes, if there is one. The settings may put the data elsewhere. */
export function storageFor(
  config: BrokerConfig,
  temporary: string | null
): { files: Files; openKeyStore: OpenKeyStore } {
  const skipsSyncs = String(config.get('log.dirs')) === temporary && !config.get('metadata.log.dir')
  return { files: new NodeFiles({ skipsSyncs }), openKeyStore: skipsSyncs ? openUnsyncedStore : openLevelStore }
}
