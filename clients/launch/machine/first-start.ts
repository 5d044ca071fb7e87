// Prepares the directory of a node before `moldau start` opens it, where nobody can run `moldau format`: in a container.
import { createHash } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import type { BrokerConfig } from '../../../broker/config/config.ts'
import { addressText } from '../../../broker/config/endpoints.ts'
import { systemRandom } from '../../../broker/runtime/clock.ts'
import { formatNode } from '../../../broker/startup/format.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { META_PROPERTIES } from '../../../storage/catalog/directory/checkpoints.ts'

/** Throws MoldauError. */
export async function prepareDirectory(config: BrokerConfig): Promise<void> {
  const isImage = process.env.MOLDAU_IMAGE_DATA !== undefined
  if (isImage) checkWritable(config.dataDirectory)
  const directories = [config.dataDirectory, ...config.logDirectories]
  if (!config.isController || config.voters.length > 0) return
  if (directories.some(each => existsSync(join(each, META_PROPERTIES)))) return
  const listed = config.get('moldau.initial.controllers')
  const voters = listed.length === 0 && isImage ? await onlyVoter(config) : listed
  // A controller that is not in the list joins later.
  if (voters.every(each => /^\d+@/.test(each) && !each.startsWith(`${config.nodeId}@`))) return
  // Each of the first voters must choose the same id.
  const ofVoters = createHash('sha256')
    .update([...voters].sort().join())
    .digest()
    .subarray(0, 16)
  const clusterId = config.get('moldau.cluster.id') ?? ofVoters.toString('base64url')
  const flags = { clusterId, ignoreFormatted: true, standalone: false, initialControllers: voters.join(',') }
  const origin = config.givenBy('moldau.initial.controllers') ?? 'controller.quorum.bootstrap.servers'
  await formatNode(config, { ...flags, origin })
}

function checkWritable(directory: string): void {
  if (!existsSync(directory)) return
  try {
    accessSync(directory, constants.W_OK)
  } catch (error) {
    const owner = statSync(directory).uid
    const user = process.getuid?.()
    const why =
      (error as NodeJS.ErrnoException).code === 'EROFS'
        ? 'is read-only; mount a volume there'
        : `belongs to user ${owner} and cannot be written by user ${user}; change its owner, or run the container with --user ${owner}`
    throw new MoldauError('ERR_CONFIG', `${directory} ${why}`)
  }
}

/** This node, if its only bootstrap server is its own controller under the name of its service. Not in Kubernetes, where
 *  the name of a Service may have the address of only one of its pods for a while. */
async function onlyVoter({ bootstrapServers, hasOtherNodes, listeners, nodeId }: BrokerConfig): Promise<string[]> {
  const [server, ...others] = bootstrapServers
  if (server === undefined || others.length > 0 || !hasOtherNodes || process.env.KUBERNETES_SERVICE_HOST) return []
  if (!listeners.some(each => each.controller && each.port === server.port)) return []
  const own = Object.values(networkInterfaces()).flatMap(each => each?.filter(one => !one.internal) ?? [])
  const found = await lookup(server.host, { all: true }).catch(() => [])
  const isOwn = found.length > 0 && found.every(({ address }) => own.some(each => each.address === address))
  return isOwn ? [`${nodeId}@${addressText(server)}:${systemRandom.uuid()}`] : []
}
