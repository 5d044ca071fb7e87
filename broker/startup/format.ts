// `moldau format`: prepares a node's directory before its first start, as Kafka's storage tool does
// (StorageTool.scala). moldau also starts without this command. It is only needed to choose the cluster id or the first
// users, or to start Apache Kafka on the directory.
import { MoldauError } from '../../protocol/failure.ts'
import { formatAhead } from '../../storage/catalog/log-directory.ts'
import { NodeFiles } from '../../storage/files/files-node.ts'
import { loadConfig } from '../config/config.ts'
import type { Sources } from '../config/sources.ts'
import { bootstrapCheckpoint } from '../controller/open.ts'
import { systemClock, systemRandom } from '../runtime/clock.ts'
import { parseFirstUsers } from '../security/first-users.ts'

export interface FormatOptions {
  readonly file: NonNullable<Sources['file']>
  readonly clusterId: string
  readonly ignoreFormatted: boolean
  readonly standalone: boolean
  readonly addScram?: readonly string[]
}

const CLUSTER_ID = /^[\w-]{1,64}$/

/** Returns one line that says what was done. Throws MoldauError. */
export async function format({
  file,
  clusterId,
  ignoreFormatted,
  standalone,
  addScram = []
}: FormatOptions): Promise<string> {
  if (!CLUSTER_ID.test(clusterId)) {
    throw new MoldauError(
      'ERR_CONFIG',
      `--cluster-id ${clusterId}: use only letters, digits, _ and -; Kafka's ids have 22 characters`
    )
  }
  const { config } = loadConfig({ file })
  if (standalone && config.voters.length > 0) {
    throw new MoldauError('ERR_CONFIG', '--standalone: controller.quorum.voters names the controllers already')
  }
  const own = config.get('moldau.cluster.id')
  if (own !== null && own !== clusterId) {
    throw new MoldauError('ERR_CONFIG', `--cluster-id ${clusterId}: moldau.cluster.id is ${own}`)
  }
  const users = await parseFirstUsers(addScram, '--add-scram')
  const directory = config.dataDirectory
  const isNew = await formatAhead({
    directory,
    clusterId,
    nodeId: config.nodeId,
    files: new NodeFiles(),
    random: systemRandom,
    clock: systemClock,
    bootstrapCheckpoint: () => bootstrapCheckpoint(systemClock.nowMs(), users)
  })
  if (isNew) return `formatted log directory ${directory} for node ${config.nodeId} of cluster ${clusterId}`
  if (ignoreFormatted) return `log directory ${directory} is formatted already`
  throw new MoldauError(
    'ERR_WRONG_DIRECTORY',
    `log directory ${directory}: it is formatted already; --ignore-formatted accepts that`
  )
}
