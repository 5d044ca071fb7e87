// `moldau format`: prepares a node's directory before its first start, as Kafka's storage tool does
// (StorageTool.scala). moldau also starts without this command. The command is only needed to choose the cluster id,
// the first users or the first voters, or to start Apache Kafka on the directory.

import { MoldauError } from '../../protocol/failure.ts'
import { formatDirectories } from '../../storage/catalog/directory/directory-set.ts'
import type { Files } from '../../storage/files/files.ts'
import { NodeFiles } from '../../storage/files/files-node.ts'
import { type BrokerConfig, loadConfig } from '../config/config.ts'
import { checkOtherFolder } from '../config/misplaced-data.ts'
import { CLUSTER_ID_FORM } from '../config/settings/moldau.ts'
import type { Sources } from '../config/sources/sources.ts'
import { bootstrapCheckpoint } from '../controller/open.ts'
import { type Clock, type Random, systemClock, systemRandom } from '../runtime/clock.ts'
import { parseFirstUsers } from '../security/first-users.ts'
import { type FirstVoterFlags, firstVotersOf } from './first-voters.ts'

interface FormatFlags extends FirstVoterFlags {
  readonly clusterId: string
  readonly ignoreFormatted: boolean
  readonly addScram?: readonly string[]
}

export type FormatOptions = FormatFlags & Sources

interface System {
  readonly files: Files
  readonly random: Random
  readonly clock: Clock
}

/** Returns one line for each directory, saying what was done there. Throws MoldauError. */
export async function format(options: FormatOptions, system?: System): Promise<string> {
  const { config } = loadConfig(options)
  await checkOtherFolder(config, options.file, system?.files ?? new NodeFiles())
  return await formatNode(config, options, system)
}

export async function formatNode(
  config: BrokerConfig,
  options: FormatFlags,
  system: System = { files: new NodeFiles(), random: systemRandom, clock: systemClock }
): Promise<string> {
  const { clusterId, ignoreFormatted, addScram = [] } = options
  if (!CLUSTER_ID_FORM.like.test(clusterId)) {
    throw new MoldauError('ERR_CONFIG', `--cluster-id ${clusterId}: use only ${CLUSTER_ID_FORM.says}`)
  }
  const voters = firstVotersOf(options, config, system.random)
  const own = config.get('moldau.cluster.id')
  if (own !== null && own !== clusterId) {
    throw new MoldauError('ERR_CONFIG', `--cluster-id ${clusterId}: moldau.cluster.id is ${own}`)
  }
  const users = await parseFirstUsers(addScram, '--add-scram')
  const lines = await formatDirectories({
    directory: config.dataDirectory,
    logDirectories: config.logDirectories,
    ignoreFormatted,
    clusterId,
    nodeId: config.nodeId,
    directoryId: voters?.find(each => each.nodeId === config.nodeId)?.directoryId,
    ...system,
    bootstrapCheckpoint: () => bootstrapCheckpoint(system.clock.nowMs(), users, voters)
  })
  return lines.join('\n')
}
