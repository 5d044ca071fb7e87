// Prepares the directory of a node before `moldau start` opens it, where nobody can run `moldau format`: in a container.
import { createHash } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import type { BrokerConfig } from '../../../broker/config/config.ts'
import { addressText } from '../../../broker/config/endpoints.ts'
import { votersOf } from '../../../broker/config/voters.ts'
import { storeBrokerEpoch } from '../../../broker/controller/broker-epoch.ts'
import { PeerLink } from '../../../broker/net/peers.ts'
import { keepingAlive, systemClock, systemRandom } from '../../../broker/runtime/clock.ts'
import { formatNode } from '../../../broker/startup/format.ts'
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { vote } from '../../../protocol/messages/vote.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { META_PROPERTIES } from '../../../storage/catalog/directory/checkpoints.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'

const ASK_MS = 2000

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
  if (await hasElected(config, voters)) {
    // This voter is late, or has lost its volume and would return under its old directory id. In a directory that
    // counts as used, it does not vote until it has the leader's records (broker/quorum/load-voters.ts).
    const files = new NodeFiles()
    await files.mkdir(config.dataDirectory, 'private')
    await storeBrokerEpoch(files, config.dataDirectory, -1, false)
  }
  const origin = config.givenBy('moldau.initial.controllers') ?? 'controller.quorum.bootstrap.servers'
  await formatNode(config, { ...flags, origin })
}

/** Whether another of the first voters has seen an election. The question is a pre-vote, which changes nothing. */
async function hasElected(config: BrokerConfig, voters: readonly string[]): Promise<boolean> {
  const listener = config.listeners.find(each => each.name === config.controllerListener)
  if (listener === undefined || voters.length === 1) return false
  const others = votersOf(
    voters.map(each => each.replace(/:[\w-]{22}$/, '')),
    config.givenBy('moldau.initial.controllers') ?? ''
  ).filter(each => each.nodeId !== config.nodeId)
  const { networkOfNode } = await import('../../remote/node-login.ts')
  // A login from a JAAS file is not available here. The start reports settings that are wrong.
  const network = await networkOfNode(config, listener, false).catch(() => null)
  if (network === null) return false
  const ids = { replicaId: config.nodeId, replicaDirectoryId: ZERO_UUID, voterDirectoryId: ZERO_UUID }
  const partition = { partitionIndex: 0, replicaEpoch: 0, lastOffsetEpoch: 0, lastOffset: 0, preVote: true, ...ids }
  const request = { topics: [{ topicName: METADATA_TOPIC, partitions: [partition] }] }
  const epochs = others.map(async address => {
    const link = new PeerLink({
      network,
      clock: systemClock,
      clientId: 'moldau',
      address: () => address,
      timeoutMs: () => ASK_MS
    })
    const response = await link.send(vote, 2, request).catch(() => null)
    link.close()
    return response?.topics[0]?.partitions[0]?.leaderEpoch ?? 0
  })
  return (await keepingAlive(Promise.all(epochs))).some(each => each > 0)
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
