// moldau quorum recover: makes a stopped node the only voter of a cluster that has lost its majority. Reports what may
// be lost, and first asks the other voters whether the recovery is needed.

import type { BrokerConfig } from '../../../broker/config/config.ts'
import { readSettingsFile } from '../../../broker/config/sources/file-text.ts'
import { loadStartSettings } from '../../../broker/config/start-settings.ts'
import { PeerLink } from '../../../broker/net/peers.ts'
import { RECOVERY_GUIDE } from '../../../broker/quorum/facts.ts'
import { hasLostData, type Identified, identify } from '../../../broker/quorum/identify.ts'
import { keepingAlive, systemClock, systemRandom } from '../../../broker/runtime/clock.ts'
import { type LastActivity, lastActivityOf } from '../../../broker/startup/last-activity.ts'
import { isNewer, previewRecovery, type Recovery, recoverQuorum } from '../../../broker/startup/recover-quorum.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { listed } from '../../../protocol/listing.ts'
import { openLevelStore } from '../../../storage/catalog/directory/snapshot-cache.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { withUnixRules } from '../../../storage/files/files-windows.ts'
import { returnToOwner } from '../../../storage/files/private-directory.ts'
import { readInputFile } from '../../operations/input-file.ts'
import { addressText } from '../../operations/requests/addresses.ts'
import { networkOfNode } from '../../operations/requests/node-login.ts'
import { type ConfirmFlags, confirm } from '../base/confirm.ts'
import { note, printLine, printTable } from '../base/print.ts'

export interface RecoverFlags extends ConfirmFlags {
  readonly set: readonly string[]
  readonly dryRun?: true
  readonly lost?: readonly number[]
  readonly metadataFrom?: string
  readonly keepMinIsr?: true
}

type RecoveredPartition = Recovery['partitions'][number]

const ASK_MS = 2000
const NAMES_SHOWN = 10
const INTERNAL_LOSSES: ReadonlyMap<string, string> = new Map([
  ['__consumer_offsets', 'committed offsets: groups repeat records, or reset their position'],
  ['__transaction_state', 'states of transactions: they may hang or be incomplete'],
  ['__share_group_state', 'acknowledgements of queues: jobs are delivered again'],
  ['_schemas', 'registered schemas']
])

export async function recover(file: string | undefined, flags: RecoverFlags): Promise<void> {
  const settings = file === undefined ? undefined : readSettingsFile(file, readInputFile(file, 'settings file'))
  const { config } = await loadStartSettings({ file: settings, set: flags.set, env: process.env })
  const options = {
    config,
    files: withUnixRules(new NodeFiles(), systemClock),
    openKeyStore: openLevelStore,
    clock: systemClock,
    random: systemRandom,
    lostNodes: flags.lost,
    metadataFrom: flags.metadataFrom,
    keepsMinIsr: flags.keepMinIsr
  }
  const approve = async (recovery: Recovery): Promise<void> => {
    printReport(recovery, await keepingAlive(lastActivityOf(options.files, config.logDirectories)), flags)
    const refusal = roleRefusal(config, recovery) ?? quorumRefusal(recovery, await askControllers(config, recovery))
    if (refusal !== null) throw new MoldauError('ERR_REQUEST_FAILED', `${refusal}; nothing was changed`)
    if (!flags.dryRun)
      await confirm(flags, () => ({ lines: [], question: `Make node ${config.nodeId} the only voter?` }))
  }
  const work = flags.dryRun ? previewRecovery(options) : recoverQuorum(options, approve)
  const recovery = await keepingAlive(work).finally(async () => {
    if (flags.dryRun) return
    for (const each of new Set([config.dataDirectory, ...config.logDirectories])) await returnToOwner(each)
  })
  if (flags.dryRun && recovery.isNeeded) await approve(recovery)
  printLine(outcomeOf(recovery, flags))
}

function outcomeOf({ isNeeded, pendingFile, self: { nodeId } }: Recovery, { dryRun }: RecoverFlags): string {
  if (!isNeeded && pendingFile !== null)
    return `node ${nodeId} is recovered already: start it, or undo the recovery by deleting ${pendingFile}`
  if (!isNeeded) return `node ${nodeId} is the only voter, so it needs no recovery`
  if (dryRun) return `dry run: nothing was changed; without --dry-run, node ${nodeId} becomes the only voter`
  return [
    `recovered: node ${nodeId} is the only voter; do not run this command on another node`,
    `next: start node ${nodeId}, then the other nodes, and run 'moldau quorum add NODE' for each further voter (${RECOVERY_GUIDE})`
  ].join('\n')
}

function printReport(recovery: Recovery, activity: LastActivity, { keepMinIsr }: RecoverFlags): void {
  const { clusterId, voters, lostNodes, image, end, lastTimestamp, partitions, belowMinIsr, unknownPartitions } =
    recovery
  const ids = (list: readonly number[]): string => list.toSorted((a, b) => a - b).join(', ') || 'none'
  const count = (state: RecoveredPartition['state']): number => partitions.filter(each => each.state === state).length
  const survivors = [...image.brokers.keys()].filter(id => !lostNodes.includes(id))
  printLine(
    `cluster ${clusterId}; voters: ${ids(voters.map(each => each.nodeId))}; lost nodes (--lost): ${ids(lostNodes)}; surviving brokers: ${ids(survivors)}`
  )
  printLine(
    `metadata: epoch ${end.epoch}, offset ${end.endOffset}, last written at ${new Date(lastTimestamp).toISOString()}`
  )
  printActivity(activity)
  printLine(
    `partitions: ${count('in sync')} with a surviving in-sync replica, ${count('out of sync')} out of sync, ${count('no replica')} without a replica`
  )
  printLosses(partitions)
  if (unknownPartitions.length > 0)
    printLine(`on this node but not in its metadata, and so set aside: ${listed(unknownPartitions, NAMES_SHOWN)}`)
  if (belowMinIsr.length > 0) {
    const effect = keepMinIsr ? 'unavailable' : 'min.insync.replicas is lowered'
    printLine(`${effect} until enough replicas are in sync again: ${listed(belowMinIsr, NAMES_SHOWN)}`)
  }
  if (recovery.hasStore)
    printLine('object store: the recovered cluster takes it over, unless the store has a newer state')
}

function printActivity({ recordMs, writeMs }: LastActivity): void {
  const timeOf = (ms: number): string => (ms < 0 ? 'none' : new Date(ms).toISOString())
  printLine(`newest record on this node: ${timeOf(recordMs)}; last write to its log directories: ${timeOf(writeMs)}`)
  if (recordMs >= 0)
    printLine(
      '  if applications wrote to its partitions after that record, this node was behind, even where it counts as in sync'
    )
  printLine('  if the cluster ran on without this node, later topics, settings, users, ACLs and records may be lost')
}

function printLosses(partitions: readonly RecoveredPartition[]): void {
  const atRisk = partitions.filter(each => each.state !== 'in sync')
  const rows = [...groupedBy(atRisk, each => `${each.topic} ${each.state}`).values()].map(group => {
    const { topic, state } = group[0]
    const loss = `${state === 'no replica' ? 'all' : 'the newest'} ${INTERNAL_LOSSES.get(topic) ?? 'records'}`
    return [topic, state, loss, group.map(each => each.partition).join()]
  })
  if (rows.length > 0) printTable(['TOPIC', 'STATE', 'MAY LOSE', 'PARTITIONS'], rows)
}

function roleRefusal({ isController, nodeId }: BrokerConfig, { self }: Recovery): string | null {
  if (isController && self.endpoints.length > 0) return null
  return `node ${nodeId} needs the role controller and a controller listener; add them, or recover a controller, with --metadata-from if this node's metadata is newer`
}

/** `responses` has the running controllers by node id. */
function quorumRefusal(
  { self, voters, end, lostNodes }: Recovery,
  responses: ReadonlyMap<number, Identified>
): string | null {
  if (responses.has(self.nodeId)) return `node ${self.nodeId} is running; stop it first`
  for (const [id, { leaderId }] of responses)
    if (leaderId === id) return `node ${id} leads the quorum; start this node, and it joins`
  const intact = [...responses.values()].flatMap(({ identity }) =>
    identity && !hasLostData(identity, voters) ? [identity] : []
  )
  const left = voters.map(each => each.nodeId).filter(id => [self, ...intact].some(each => each.nodeId === id))
  if (left.length > voters.length / 2)
    return `voters ${left.join(', ')} have their data and are a majority; start this node`
  for (const { nodeId, lastEpoch, logEndOffset } of intact) {
    if (isNewer({ epoch: lastEpoch, endOffset: logEndOffset }, end))
      return `node ${nodeId} has newer metadata; recover that node instead`
    if (lostNodes.includes(nodeId)) return `node ${nodeId} runs and has its data; name only the lost nodes with --lost`
  }
  return null
}

async function askControllers(config: BrokerConfig, { clusterId, voters }: Recovery): Promise<Map<number, Identified>> {
  const responses = new Map<number, Identified>()
  const listener = config.listeners.find(each => each.name === config.controllerListener)
  const network = await (listener &&
    networkOfNode(config, listener, false).catch(error => note(`the other voters were not asked: ${error.message}`)))
  if (!network) return responses
  const known = voters.flatMap(({ nodeId, endpoints }) =>
    endpoints.filter(each => each.name === config.controllerListener).map(each => ({ ...each, nodeId }))
  )
  const all = [...config.bootstrapServers.map(each => ({ ...each, nodeId: null })), ...known, ...config.voters]
  const asked = [...new Map(all.map(each => [addressText(each), each])).values()].map(async address => {
    const link = new PeerLink({
      network,
      clock: systemClock,
      clientId: 'quorum-recover',
      address: () => address,
      timeoutMs: () => ASK_MS
    })
    const response = await identify(link, clusterId).finally(() => link.close())
    const nodeId = response?.identity?.nodeId ?? address.nodeId
    if (response !== null && nodeId !== null) responses.set(nodeId, response)
  })
  await keepingAlive(Promise.all(asked))
  return responses
}
