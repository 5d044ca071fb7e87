// The steps of `moldau cluster drain` and `replace` that change the voters and unregister nodes.
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { unregisterBroker } from '../../../protocol/messages/unregister-broker.ts'
import { unregisterController } from '../../../protocol/messages/unregister-controller.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { addVoter, describeQuorum, removeVoter } from '../requests/quorum.ts'
import { type Requests, ResponseError } from '../requests/remote.ts'
import { topicsOf } from '../requests/topics.ts'
import { type Goal, leavingOf } from './layout.ts'

export interface NodeStep {
  /** 'stop' means that the operator has to stop the node, because a running node would register again after being
   *  unregistered. */
  readonly action: 'add voter' | 'remove voter' | 'unregister' | 'stop'
  readonly nodeId: BrokerId
}

/** The error codes that count as success when unregistering a node. UNSUPPORTED_VERSION is one of them: with an older
 *  metadata.version a controller cannot be unregistered, so its registration stays. */
const UNREGISTERED: readonly number[] = [
  ErrorCode.NONE,
  ErrorCode.BROKER_ID_NOT_REGISTERED,
  ErrorCode.CONTROLLER_ID_NOT_REGISTERED,
  ErrorCode.UNSUPPORTED_VERSION
]

/** A controller that has not fetched the metadata for this time counts as stopped. */
const SILENT_MS = 5000

/** Throws if the goal names a node that the cluster does not know, or replaces a node by itself. */
export async function checkNodes(remote: Requests, goal: Goal): Promise<void> {
  if (goal.kind === 'balance' || goal.kind === 'move') return
  if (goal.kind === 'replace' && goal.old === goal.replacement) {
    throw new MoldauError('ERR_USAGE', 'OLD and NEW must be different nodes')
  }
  const { brokers } = await remote.any(describeCluster, { includeFencedBrokers: true })
  const { voters, observers, controllers } = await remote.persist(() => describeQuorum(remote))
  const replicas = (await topicsOf(remote, null)).flatMap(topic => topic.partitions.flatMap(each => each.replicas))
  const known = new Set([
    ...brokers.map(each => each.brokerId),
    ...[...voters, ...observers].map(each => each.nodeId),
    ...controllers,
    ...replicas
  ])
  const unknown = (goal.kind === 'drain' ? goal.nodes : [goal.old, goal.replacement]).find(id => !known.has(id))
  if (unknown === undefined) return
  const list = [...known].sort((a, b) => a - b).join(', ')
  throw new MoldauError('ERR_UNKNOWN_NAME', `the cluster has no node ${unknown}; its nodes are ${list}`)
}

/** Returns the registered brokers whose id is `count` or higher. Throws if one of them is a voter. */
export async function brokersFrom(remote: Requests, count: number): Promise<BrokerId[]> {
  const { brokers } = await remote.any(describeCluster, { includeFencedBrokers: true })
  const leaving = brokers.map(each => each.brokerId).filter(id => id >= count)
  const { voters } = await remote.persist(() => describeQuorum(remote))
  const voter = voters.find(each => leaving.includes(each.nodeId))
  if (voter === undefined) return leaving
  throw new MoldauError(
    'ERR_REQUEST_FAILED',
    `broker ${voter.nodeId} is a voter, so the cluster cannot shrink to ${count}`
  )
}

/** Returns the steps that remove the drained or replaced nodes from the cluster. Throws if that is not possible.
 *  `earlier` are the steps that were planned before the voters changed. */
export async function removalSteps(
  remote: Requests,
  goal: Goal,
  earlier: readonly NodeStep[]
): Promise<readonly NodeStep[]> {
  const leaving = leavingOf(goal)
  const { brokers } = await remote.any(describeCluster, { includeFencedBrokers: true })
  const { voters, observers, controllers, leaderId } = await remote.persist(() => describeQuorum(remote))
  // Dead voters are removed first, so that the running voters always form a majority. The leader is removed last, so
  // that there is only one election.
  const removed = voters
    .filter(each => leaving.includes(each.nodeId))
    .sort(
      (a, b) =>
        Number(a.nodeId === leaderId) - Number(b.nodeId === leaderId) || a.lastFetchTimestamp - b.lastFetchTimestamp
    )
  const steps: NodeStep[] = []
  if (goal.kind === 'replace' && removed.length > 0 && !voters.some(each => each.nodeId === goal.replacement)) {
    if (!observers.some(each => each.nodeId === goal.replacement && each.listeners.length > 0)) {
      const needs = `node ${goal.replacement} must run with the controller role and a controller listener`
      throw new MoldauError('ERR_REQUEST_FAILED', `node ${goal.old} is a voter, so ${needs}`)
    }
    steps.push({ action: 'add voter', nodeId: goal.replacement })
  } else if (removed.length === voters.length) {
    throw new MoldauError('ERR_REQUEST_FAILED', "no voter would remain; use 'moldau cluster replace OLD NEW'")
  }
  for (const { nodeId } of removed) steps.push({ action: 'remove voter', nodeId })
  for (const { brokerId, isFenced } of brokers) {
    if (leaving.includes(brokerId)) steps.push({ action: isFenced ? 'unregister' : 'stop', nodeId: brokerId })
  }
  const members = [...voters, ...observers]
  const latestMs = Math.max(...members.map(each => each.lastFetchTimestamp))
  // DescribeQuorum omits a removed voter until its next fetch. So a node also counts as running if it was running when
  // the `earlier` steps were planned.
  const running = [
    ...members.filter(each => each.nodeId === leaderId || latestMs - each.lastFetchTimestamp < SILENT_MS),
    ...earlier.filter(each => each.action === 'stop')
  ]
  for (const nodeId of controllers) {
    if (!leaving.includes(nodeId) || brokers.some(each => each.brokerId === nodeId)) continue
    steps.push({ action: running.some(each => each.nodeId === nodeId) ? 'stop' : 'unregister', nodeId })
  }
  return steps
}

export async function performStep(remote: Requests, goal: Goal, { action, nodeId }: NodeStep): Promise<void> {
  await remote.persist(async () => {
    if (action === 'add voter') await addVoter(remote, nodeId, leavingOf(goal))
    else if (action === 'remove voter') await removeVoter(remote, nodeId)
    else if (action === 'unregister') await unregister(remote, nodeId)
  })
}

/** Unregisters the node as a controller and then as a broker. With this order, repeating an interrupted command still
 *  finds the node. */
export async function unregister(remote: Requests, nodeId: BrokerId): Promise<void> {
  const check = ({ errorCode, errorMessage }: ResponseOf<typeof unregisterBroker>): void => {
    if (!UNREGISTERED.includes(errorCode)) throw new ResponseError(errorCode, `node ${nodeId}`, errorMessage, 'ALTER')
  }
  check(await remote.any(unregisterController, { controllerId: nodeId }))
  check(await remote.any(unregisterBroker, { brokerId: nodeId }))
}
