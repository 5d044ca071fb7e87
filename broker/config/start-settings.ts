// Loads the settings of `moldau start`. The variable CLUSTER_ID contains the id for a new cluster, as in Kafka's
// images. If the data directory already belongs to another cluster, the variable is ignored with a warning. This module
// reads meta.properties to check for that case.
import path from 'node:path'
import { META_PROPERTIES, parseMetaProperties } from '../../storage/catalog/directory/checkpoints.ts'
import { NodeFiles } from '../../storage/files/files-node.ts'
import { type BrokerConfig, type LoadedConfig, loadConfig } from './config.ts'
import { completeSources } from './images/complete.ts'
import { type Disk, exists } from './images/draft.ts'
import { failSetting } from './security-properties.ts'
import { clusterIdVariable, withoutClusterId } from './sources/environment.ts'
import type { Sources } from './sources/sources.ts'

const KEY = 'moldau.cluster.id'

export async function loadStartSettings(named: Sources, disk: Disk = new NodeFiles()): Promise<LoadedConfig> {
  const loaded = await loadRunningSettings(named, disk)
  await refuseDataInTmp(loaded.config, disk)
  return loaded
}

/** For a node that may already run, which data in /tmp does not concern. */
export async function loadRunningSettings(named: Sources, disk: Disk = new NodeFiles()): Promise<LoadedConfig> {
  const completed = await completeSources(named, disk)
  const { config, warnings } = await loadForDirectory(completed.sources, disk)
  return { config, warnings: [...completed.warnings, ...warnings] }
}

/** Whether the node stores data in the default directory, because its settings file names none. */
function hasUnnamedDirectory(config: BrokerConfig): boolean {
  return config.isLeftByFile('log.dirs') && (config.isBroker || !config.get('metadata.log.dir'))
}

/** With a file that names no directory, Apache Kafka and releases up to 0.7.0 store their data in /tmp. Throws
 *  ERR_CONFIG if there may be such data. */
export async function refuseDataInTmp(config: BrokerConfig, disk: Disk): Promise<void> {
  const [former = ''] = config.get('log.dir')
  if (!hasUnnamedDirectory(config) || !(await exists(disk, former))) return
  // Any entry counts, because cleaners of /tmp delete old files such as meta.properties first.
  const names = await disk.readdir(former).catch(() => null)
  if (names?.length === 0) return
  const own = path.resolve(config.logDirectories[0] as string)
  failSetting(
    `the settings name no log.dirs, and ${former} has data that a reboot may delete; ` +
      `move it to a new directory and set log.dirs to that, or leave it behind with log.dirs=${own}`
  )
}

async function loadForDirectory(sources: Sources, disk: Disk): Promise<LoadedConfig> {
  const loaded = loadConfig(sources)
  const variable = clusterIdVariable(sources.env ?? {})
  if (variable === null || loaded.config.givenBy(KEY) !== variable.name) return loaded
  const file = path.join(loaded.config.dataDirectory, META_PROPERTIES)
  // A container's health check may run as another account than the broker.
  const text = (await disk.readFile(file).catch(() => null))?.toString('utf8')
  if (text === undefined) return loaded
  const { clusterId } = parseMetaProperties(text, file)
  if (clusterId === loaded.config.get(KEY)) return loaded
  const { config, warnings } = loadConfig({ ...sources, env: withoutClusterId(sources.env ?? {}) })
  const note = `${variable.name}=${variable.text}: without effect; the data directory belongs to cluster ${clusterId}`
  return { config, warnings: [...warnings, note] }
}
