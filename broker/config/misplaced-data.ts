// Keeps a node from starting empty while its data lies where the same settings file may have put it.
import path from 'node:path'
import { META_PROPERTIES, parseMetaProperties } from '../../storage/catalog/directory/checkpoints.ts'
import type { BrokerConfig } from './config.ts'
import { type Disk, exists } from './images/draft.ts'
import { failSetting } from './security-properties.ts'
import type { SettingsFile } from './sources/file-text.ts'
import { WITHOUT_FILE } from './sources/sources.ts'

interface Place {
  readonly key: string
  readonly used: string
  readonly other: string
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

/** A relative directory can mean the working directory or the folder of the settings file. Throws ERR_CONFIG if only the
 *  place that is not used has data of this node. Returns a warning if both have. */
export async function checkOtherFolder(
  config: BrokerConfig,
  file: SettingsFile | undefined,
  disk: Disk
): Promise<string[]> {
  const warnings: string[] = []
  for (const { key, used, other } of file === undefined ? [] : placesOf(config, file)) {
    if (used === other || !(await hasDataOf(config.nodeId, other, disk))) continue
    const found = `node ${config.nodeId} has data in ${other}, but ${key} means ${used}`
    if (!(await exists(disk, path.join(used, META_PROPERTIES))))
      failSetting(`${found}, which has none; set ${key} to the absolute path of the one that you want`)
    if (config.isLeftByFile(key)) warnings.push(`${found}, which has data too; set ${key} if that is the wrong one`)
  }
  return warnings
}

/** The default lies beside the file. As in Apache Kafka, a path that the file names starts at the working directory. */
function placesOf(config: BrokerConfig, file: SettingsFile): Place[] {
  const named = {
    'log.dirs': config.get('log.dirs') ?? [],
    'log.dir': config.givenBy('log.dirs') === null ? config.get('log.dir') : [],
    'metadata.log.dir': config.get('metadata.log.dir') ? [config.dataDirectory] : []
  }
  const folder = path.dirname(file.path)
  const places = Object.entries(named)
    .filter(([key]) => config.givenBy(key)?.startsWith(`${file.path}:`))
    .flatMap(([key, all]) => all.map(each => ({ key, used: path.resolve(each), other: path.resolve(folder, each) })))
  if (!hasUnnamedDirectory(config)) return places
  const used = path.resolve(config.logDirectories[0] as string)
  return [...places, { key: 'log.dirs', used, other: path.resolve(WITHOUT_FILE['log.dirs'] as string) }]
}

/** Several nodes may share a file, each in a working directory of its own. */
async function hasDataOf(nodeId: number, directory: string, disk: Disk): Promise<boolean> {
  const file = path.join(directory, META_PROPERTIES)
  try {
    const text = (await disk.readFile(file))?.toString('utf8')
    return text !== undefined && parseMetaProperties(text, file).nodeId === nodeId
  } catch {
    // The directory may belong to another account, and must not stop this node then.
    return false
  }
}
