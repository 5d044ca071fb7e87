// Loads the settings of `moldau start`. The variable CLUSTER_ID contains the id for a new cluster, as in Kafka's
// images. If the data directory already belongs to another cluster, the variable is ignored with a warning. This module
// reads meta.properties to check for that case.
import path from 'node:path'
import { META_PROPERTIES, parseMetaProperties } from '../../storage/catalog/directory/checkpoints.ts'
import { NodeFiles } from '../../storage/files/files-node.ts'
import { type LoadedConfig, loadConfig } from './config.ts'
import { completeSources } from './images/complete.ts'
import type { Disk } from './images/draft.ts'
import { checkOtherFolder, refuseDataInTmp } from './misplaced-data.ts'
import { clusterIdVariable, withoutClusterId } from './sources/environment.ts'
import type { Sources } from './sources/sources.ts'

const KEY = 'moldau.cluster.id'

export async function loadStartSettings(named: Sources, disk: Disk = new NodeFiles()): Promise<LoadedConfig> {
  const { config, warnings } = await loadRunningSettings(named, disk)
  await refuseDataInTmp(config, disk)
  return { config, warnings: [...warnings, ...(await checkOtherFolder(config, named.file, disk))] }
}

/** For a node that may already run, which data in /tmp does not concern. */
export async function loadRunningSettings(named: Sources, disk: Disk = new NodeFiles()): Promise<LoadedConfig> {
  const completed = await completeSources(named, disk)
  const { config, warnings } = await loadForDirectory(completed.sources, disk)
  return { config, warnings: [...completed.warnings, ...warnings] }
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
