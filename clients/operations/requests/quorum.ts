// The metadata quorum of a cluster: its state, and changes of its voters (KIP-853). The controller id in Metadata and
// DescribeCluster responses is ignored, because Apache Kafka names a random broker there.

import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { addRaftVoter } from '../../../protocol/messages/add-raft-voter.ts'
import { describeQuorum as describeApi } from '../../../protocol/messages/describe-quorum.ts'
import { removeRaftVoter } from '../../../protocol/messages/remove-raft-voter.ts'
import { UPGRADE_WITH_DEAD_VOTERS, updateFeatures } from '../../../protocol/messages/update-features.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { type BrokerId, type Offset, type TimestampMs, type Uuid, ZERO_UUID } from '../../../protocol/types.ts'
import { pause } from '../../cluster/pause.ts'
import { type Requests, ResponseError, type SendOptions, throwIfError } from './remote.ts'

type Described = ResponseOf<typeof describeApi>
export type MetadataQuorum = Described['topics'][number]['partitions'][number]

export interface QuorumMember {
  readonly nodeId: BrokerId
  /** ZERO_UUID for a voter at kraft.version 0. */
  readonly directoryId: Uuid
  readonly logEndOffset: Offset
  /** The number of records by which the node is behind the leader. */
  readonly lag: number
  /** Measured with the leader's clock; -1 if the node has never fetched. */
  readonly lastFetchTimestamp: TimestampMs
  readonly lastCaughtUpTimestamp: TimestampMs
  /** The controller listeners. Empty for a node that is only a broker. */
  readonly listeners: Described['nodes'][number]['listeners']
}

export interface QuorumDescription {
  readonly leaderId: BrokerId
  readonly leaderEpoch: number
  readonly highWatermark: Offset
  readonly kraftVersion: number
  readonly voters: readonly QuorumMember[]
  readonly observers: readonly QuorumMember[]
  /** The voters and the other registered controllers, whether they run or not. */
  readonly controllers: readonly BrokerId[]
}

const REQUEST = { topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }] }
const TIMEOUT_MS = 20_000
/** A voter that does not fetch for this long counts as stopped. A running voter fetches several times in this
 *  period. */
const SILENT_MS = 2000
const UPGRADE = 1

/** Returns the state of the quorum from its leader, the active controller. */
export async function metadataQuorum(remote: Requests, options?: SendOptions): Promise<MetadataQuorum | undefined> {
  const response = await remote.any(describeApi, REQUEST, options)
  return response.topics[0]?.partitions[0]
}

/** Like `metadataQuorum`, with addresses and lags. Throws ResponseError if the request is refused. */
export async function describeQuorum(remote: Requests): Promise<QuorumDescription> {
  const { errorCode, errorMessage, nodes, topics } = await remote.any(describeApi, REQUEST)
  const found = topics[0]?.partitions[0]
  if (found?.errorCode !== ErrorCode.NONE) {
    throw new ResponseError(found?.errorCode ?? errorCode, 'the metadata quorum', errorMessage, 'DESCRIBE')
  }
  const { leaderId, leaderEpoch, highWatermark, currentVoters, observers } = found
  const endOffset = Math.max(...[...currentVoters, ...observers].map(each => each.logEndOffset))
  const membersOf = (replicas: MetadataQuorum['observers']): QuorumMember[] =>
    replicas
      .map(({ replicaId, replicaDirectoryId, ...progress }) => ({
        nodeId: replicaId,
        directoryId: replicaDirectoryId,
        ...progress,
        lag: endOffset - Math.max(0, progress.logEndOffset),
        listeners: nodes.find(each => each.nodeId === replicaId)?.listeners ?? []
      }))
      .sort((a, b) => a.nodeId - b.nodeId || b.lastFetchTimestamp - a.lastFetchTimestamp)
  const kraftVersion = currentVoters.some(each => each.replicaDirectoryId === ZERO_UUID) ? 0 : 1
  return {
    leaderId,
    leaderEpoch,
    highWatermark,
    kraftVersion,
    voters: membersOf(currentVoters),
    observers: membersOf(observers),
    controllers: nodes.map(each => each.nodeId)
  }
}

/** Raises kraft.version to 1, which allows changing the voters. `leaving` are voters that are about to be removed. If
 *  one of them has never fetched from the leader, the upgrade does not wait for the directory ids of dead voters. */
export async function upgradeQuorum(remote: Requests, leaving: readonly QuorumMember[] = []): Promise<void> {
  const upgradeType = leaving.some(each => each.lastFetchTimestamp < 0) ? UPGRADE_WITH_DEAD_VOTERS : UPGRADE
  const featureUpdates = [{ feature: 'kraft.version', maxVersionLevel: 1, upgradeType }]
  const response = await remote.any(updateFeatures, { featureUpdates, timeoutMs: TIMEOUT_MS }, { from: 2 })
  if (upgradeType !== UPGRADE && response.errorMessage?.includes('upgrade type'))
    fail('kraft.version: the active controller runs Apache Kafka, which raises it only while all voters run')
  check(response, 'kraft.version')
}

/** Makes a running controller a voter. If a stopped voter has the same node id but another directory id, that voter is
 *  removed first. Raises kraft.version if necessary. Returns false if the node is a voter already. `leavingIds` are
 *  the nodes that the caller removes afterwards. */
export async function addVoter(
  remote: Requests,
  nodeId: BrokerId,
  leavingIds: readonly BrokerId[] = []
): Promise<boolean> {
  const { kraftVersion, voters, observers } = await describeQuorum(remote)
  const voter = voters.find(each => each.nodeId === nodeId)
  const observer = observers.find(each => each.nodeId === nodeId)
  if (voter && (!observer || (await isFetching(remote, voter)))) return false
  checkCandidate(nodeId, observer, voter !== undefined)
  const { directoryId, listeners } = observer
  const leaving = voters.filter(each => leavingIds.includes(each.nodeId))
  if (kraftVersion === 0) await upgradeQuorum(remote, leaving)
  if (voter) await removeVoter(remote, nodeId)
  const request = { clusterId: null, timeoutMs: TIMEOUT_MS, voterId: nodeId, voterDirectoryId: directoryId, listeners }
  const response = await remote.any(addRaftVoter, request)
  // DUPLICATE_VOTER counts as success: the request is retried after a leader change, and the first attempt may have
  // succeeded.
  if (response.errorCode !== ErrorCode.DUPLICATE_VOTER) check(response, `node ${nodeId}`)
  return true
}

/** Throws unless the node can become a voter, or replace the voter with its id. */
export function checkCandidate(
  nodeId: BrokerId,
  observer: QuorumMember | undefined,
  replacesVoter: boolean
): asserts observer {
  if (!observer) fail(`node ${nodeId} does not fetch the metadata; start it with controller.quorum.bootstrap.servers`)
  if (observer.listeners.length === 0 || (replacesVoter && observer.directoryId === ZERO_UUID))
    fail(`node ${nodeId} is not registered as a controller; see its process.roles`)
}

async function isFetching(remote: Requests, { nodeId, lastFetchTimestamp }: QuorumMember): Promise<boolean> {
  await pause(SILENT_MS)
  const { voters } = await describeQuorum(remote)
  // The comparison has a margin, because the leader recomputes the timestamp for each response. So the same fetch can
  // be reported with slightly different timestamps.
  return voters.some(each => each.nodeId === nodeId && each.lastFetchTimestamp > lastFetchTimestamp + SILENT_MS / 4)
}

/** Makes a voter an observer. Raises kraft.version if necessary. Returns false if the node is not a voter. */
export async function removeVoter(remote: Requests, nodeId: BrokerId): Promise<boolean> {
  const { kraftVersion, voters } = await describeQuorum(remote)
  const voter = voters.find(each => each.nodeId === nodeId)
  if (!voter) return false
  if (voters.length === 1) fail(`node ${nodeId} is the only voter; add another one first`)
  if (kraftVersion === 0) {
    await upgradeQuorum(remote, [voter])
    return await removeVoter(remote, nodeId)
  }
  const response = await remote.any(removeRaftVoter, {
    clusterId: null,
    voterId: nodeId,
    voterDirectoryId: voter.directoryId
  })
  const isGone =
    response.errorCode === ErrorCode.VOTER_NOT_FOUND &&
    (await describeQuorum(remote)).voters.every(each => each.nodeId !== nodeId)
  if (!isGone) check(response, `node ${nodeId}`)
  return true
}

function check({ errorCode, errorMessage }: Pick<Described, 'errorCode' | 'errorMessage'>, what: string): void {
  throwIfError(errorCode, what, errorMessage, 'ALTER')
}

function fail(message: string): never {
  throw new MoldauError('ERR_REQUEST_FAILED', message)
}
