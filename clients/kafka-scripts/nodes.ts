// The scripts that describe the nodes of a cluster: kafka-broker-api-versions, kafka-cluster and kafka-metadata-quorum.
import { apiByKey } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import { ZERO_UUID } from '../../protocol/types.ts'
import { printLine } from '../commands/base/print.ts'
import { addressText } from '../operations/requests/addresses.ts'
import { describeQuorum, type QuorumDescription, type QuorumMember } from '../operations/requests/quorum.ts'
import { Remote, ResponseError } from '../operations/requests/remote.ts'
import { CONNECTION_FLAGS, SECURITY_ORIGIN, withCluster } from './cluster-access.ts'
import { Flags, refuse } from './flags.ts'

type Cluster = ResponseOf<typeof describeCluster>

/** EndpointType in Kafka. */
const BROKERS = 1
const CONTROLLERS = 2

export async function brokerApiVersions(args: readonly string[]): Promise<void> {
  const flags = new Flags(args, { withValue: CONNECTION_FLAGS, switches: [] })
  const print = async (remote: Remote): Promise<void> => {
    for (const broker of (await remote.metadata([])).brokers) {
      const title = `${addressText(broker)} (id: ${broker.nodeId} rack: ${broker.rack} isFenced: false) ->`
      try {
        const { apiKeys } = await remote.to(broker.nodeId, apiVersions, {}, { upTo: 0 })
        printLine(
          `${title} (\n${apiKeys
            .toSorted((a, b) => a.apiKey - b.apiKey)
            .map(apiLine)
            .join(',\n')}\n)`
        )
      } catch (error) {
        // As in Kafka, this is no failure: an address that is advertised for the host may not work in the container.
        if (!isFailure(error)) throw error
        printLine(`${title} ERROR: ${error.message}`)
      }
    }
  }
  // This script does not wait for a broker in Kafka either.
  await withCluster(flags, print, 0)
}

function apiLine({ apiKey, minVersion, maxVersion }: ResponseOf<typeof apiVersions>['apiKeys'][number]): string {
  const range = minVersion === maxVersion ? minVersion : `${minVersion} to ${maxVersion}`
  const api = apiByKey(apiKey)
  if (api === undefined) return `\tUNKNOWN(${apiKey}): ${range}`
  return `\t${api.name}(${apiKey}): ${range} [usable: ${Math.min(maxVersion, api.versions[1])}]`
}

export async function cluster(args: readonly string[]): Promise<void> {
  if (args[0] !== 'cluster-id') refuse('only cluster-id is supported')
  const flags = new Flags(args, {
    withValue: [...CONNECTION_FLAGS, 'bootstrap-controller'],
    switches: [],
    aliases: { b: 'bootstrap-server', C: 'bootstrap-controller', c: 'command-config', config: 'command-config' }
  })
  const { clusterId } = await withCluster(flags, remote => remote.persist(() => clusterOf(remote, flags)))
  printLine(`Cluster ID: ${clusterId}`)
}

async function clusterOf(remote: Remote, flags: Flags): Promise<Cluster> {
  const endpointType = flags.has('bootstrap-controller') ? CONTROLLERS : BROKERS
  const response = await remote.any(describeCluster, { endpointType })
  if (response.errorCode === ErrorCode.NONE) return response
  throw new ResponseError(response.errorCode, 'the cluster', response.errorMessage)
}

export async function metadataQuorum(args: readonly string[]): Promise<void> {
  if (!args.includes('describe')) refuse('only describe is supported')
  const withValue = [...CONNECTION_FLAGS, 'bootstrap-controller']
  const flags = new Flags(args, { withValue, switches: ['status', 'replication'] })
  const action = flags.action('status', 'replication')
  await withCluster(flags, remote =>
    remote.persist(async () => {
      const found = await clusterOf(remote, flags)
      const quorum = await (flags.has('bootstrap-controller') ? fromLeader(remote, found) : describeQuorum(remote))
      printLine((action === 'status' ? statusLines(found.clusterId, quorum) : replicationLines(quorum)).join('\n'))
    })
  )
}

/** Unlike a broker, a controller does not forward DescribeQuorum to the active controller. */
async function fromLeader(remote: Remote, { brokers, controllerId }: Cluster): Promise<QuorumDescription> {
  try {
    return await describeQuorum(remote)
  } catch (error) {
    const addresses = brokers.filter(each => each.brokerId === controllerId)
    if (addresses.length === 0) throw error
    const leader = await Remote.connect({ addresses, network: remote.network, securityOrigin: SECURITY_ORIGIN })
    return await describeQuorum(leader).finally(() => leader.close())
  }
}

function statusLines(clusterId: string, quorum: QuorumDescription): string[] {
  const caughtUpMs = quorum.voters.map(each => each.lastCaughtUpTimestamp)
  const oldestMs = Math.min(...caughtUpMs)
  const maxLag = Math.max(...quorum.voters.map(each => each.lag))
  return Object.entries({
    ClusterId: clusterId,
    LeaderId: quorum.leaderId,
    LeaderEpoch: quorum.leaderEpoch,
    HighWatermark: quorum.highWatermark,
    MaxFollowerLag: maxLag,
    MaxFollowerLagTimeMs: maxLag === 0 ? 0 : oldestMs < 0 ? -1 : Math.max(...caughtUpMs) - oldestMs,
    CurrentVoters: `[${quorum.voters.map(memberText).join(', ')}]`,
    CurrentObservers: `[${quorum.observers.map(memberText).join(', ')}]`
  }).map(([name, value]) => `${`${name}:`.padEnd(24)}${value}`)
}

function memberText({ nodeId, directoryId, listeners }: QuorumMember): string {
  const directory = directoryId === ZERO_UUID ? '' : `, "directoryId": "${directoryId}"`
  const endpoints = listeners.map(each => `"${each.name}://${addressText(each)}"`).join(', ')
  return `{"id": ${nodeId}${directory}${endpoints && `, "endpoints": [${endpoints}]`}}`
}

function replicationLines({ leaderId, voters, observers }: QuorumDescription): string[] {
  const row = (status: string) => (each: QuorumMember) => {
    const { nodeId, directoryId, logEndOffset, lag, lastFetchTimestamp, lastCaughtUpTimestamp } = each
    return [nodeId, directoryId, logEndOffset, lag, lastFetchTimestamp, lastCaughtUpTimestamp, status].map(String)
  }
  const rows = [
    ['NodeId', 'DirectoryId', 'LogEndOffset', 'Lag', 'LastFetchTimestamp', 'LastCaughtUpTimestamp', 'Status'],
    ...voters.filter(each => each.nodeId === leaderId).map(row('Leader')),
    ...voters.filter(each => each.nodeId !== leaderId).map(row('Follower')),
    ...observers.map(row('Observer'))
  ]
  const widthOf = (column: number): number => Math.max(...rows.map(cells => cells[column]?.length ?? 0))
  return rows.map(cells => cells.map((cell, column) => `${cell.padEnd(widthOf(column))}\t`).join(''))
}
