// Decides whether nodes can be stopped without taking a partition below min.insync.replicas, or the quorum below its
// majority. A node that others cannot reach does not count: it keeps up over its own connections, but cannot take over.
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { oldReleaseRefusal } from '../../protocol/previous-release.ts'
import type { BrokerId, TopicPartition } from '../../protocol/types.ts'
import { pause } from '../cluster/pause.ts'
import { namesText } from './balance/layout.ts'
import { oldVoterOf } from './checks/observations.ts'
import { ofTopic, settingsOf } from './requests/configs.ts'
import { describeQuorum, type QuorumDescription } from './requests/quorum.ts'
import type { Remote } from './requests/remote.ts'
import { type PartitionInfo, topicsOf } from './requests/topics.ts'

export interface StopFacts {
  /** Partitions whose replicas are all in sync and reachable may be left out. */
  readonly partitions: readonly (TopicPartition & Omit<PartitionInfo, 'leader'> & { readonly minInSync: number })[]
  readonly voters: readonly { readonly nodeId: BrokerId; readonly isRunning: boolean }[]
  /** The brokers that have reported on their connections, each with the nodes that it cannot reach. */
  readonly reports: readonly { readonly nodeId: BrokerId; readonly unreached: readonly BrokerId[] }[]
}

const MIN_IN_SYNC = 'min.insync.replicas'
/** A running voter fetches several times in this period. */
const SILENT_MS = 2000
/** A fetch waits at the leader for up to 500 ms, and counts once more when it is answered. */
const PARKED_MS = 600
const POLL_MS = 100
const REPORT_MS = 3000

export async function stopFactsOf(remote: Remote): Promise<StopFacts> {
  const quorum = await quorumAfterFetches(remote)
  const reports = await reportsOf(remote)
  const unreached = new Set(reports.flatMap(each => each.unreached))
  const topics = (await topicsOf(remote, null)).filter(topic =>
    topic.partitions.some(each => each.isr.length < each.replicas.length || each.isr.some(id => unreached.has(id)))
  )
  const resources = topics.map(each => ofTopic(each.name))
  const settings = await settingsOf(remote, resources, [MIN_IN_SYNC])
  return {
    partitions: topics.flatMap(({ name, partitions }, index) =>
      partitions.map(each => ({ ...each, topic: name, minInSync: Number(settings[index]?.[0]?.value ?? 1) }))
    ),
    voters: runningVoters(quorum),
    reports
  }
}

/** A missing report proves nothing: Apache Kafka gives none, and this machine may have a route to only some brokers. */
async function reportsOf(remote: Remote): Promise<StopFacts['reports']> {
  const { brokers } = await remote.metadata([])
  const asked = brokers.map(({ nodeId }) =>
    remote.to(nodeId, describeCluster, { includeStatus: true }, { timeoutMs: REPORT_MS }).then(
      response => response.status,
      error => (isFailure(error) ? [] : Promise.reject(error))
    )
  )
  const statuses = (await Promise.all(asked)).flat()
  const oldVoter = oldVoterOf(statuses)
  if (oldVoter !== undefined) throw new MoldauError('ERR_UNSUPPORTED_VERSION', oldReleaseRefusal(`voter ${oldVoter}`))
  return statuses.map(({ nodeId, controllers, health }) => {
    const silentVoters = controllers.filter(each => each.outcome !== 'answered')
    const brokenLinks = health.flatMap(each => each.links).filter(each => each.trouble !== null)
    return { nodeId, unreached: [...silentVoters.map(each => each.nodeId), ...brokenLinks.map(each => each.brokerId)] }
  })
}

/** The last fetch of a voter that was stopped a moment ago is still recent. So this waits until each voter has either
 *  fetched again or fallen silent. */
export async function quorumAfterFetches(remote: Remote): Promise<QuorumDescription> {
  const describe = () => remote.persist(() => describeQuorum(remote))
  let quorum = await describe()
  const sinceMs = Math.max(...quorum.voters.map(each => each.lastFetchTimestamp)) + PARKED_MS
  for (let waitedMs = 0; waitedMs <= PARKED_MS + SILENT_MS && awaitsFetch(quorum, sinceMs); waitedMs += POLL_MS) {
    await pause(POLL_MS)
    quorum = await describe()
  }
  return quorum
}

function awaitsFetch(quorum: QuorumDescription, sinceMs: number): boolean {
  return runningVoters(quorum).some(
    ({ nodeId, isRunning }, index) =>
      isRunning && nodeId !== quorum.leaderId && quorum.voters[index]!.lastFetchTimestamp <= sinceMs
  )
}

/** A voter whose disk hangs goes on fetching, but stores nothing, and so does not count. */
export function runningVoters({ voters, leaderId, highWatermark }: QuorumDescription): StopFacts['voters'] {
  const latestMs = Math.max(...voters.map(each => each.lastFetchTimestamp))
  return voters.map(({ nodeId, lastFetchTimestamp, lastCaughtUpTimestamp, logEndOffset }) => {
    const keepsUp = logEndOffset >= highWatermark || latestMs - lastCaughtUpTimestamp < SILENT_MS
    return { nodeId, isRunning: nodeId === leaderId || (latestMs - lastFetchTimestamp < SILENT_MS && keepsUp) }
  })
}

/** Returns why these nodes cannot be restarted in this order, each back in sync before the next one stops; null if they
 *  can. A partition or a quorum that needs all its members is no reason, because no later moment would be better. */
export function stopObstacle(facts: StopFacts, order: readonly BrokerId[]): string | null {
  for (const [index, nodeId] of order.entries()) {
    const restarted = order.slice(0, index)
    const step = { nodeId, restarted, unreachable: unreachableNodes(facts, nodeId, restarted) }
    const obstacle = partitionObstacle(facts, step) ?? quorumObstacle(facts, step)
    if (obstacle !== null) return `without node ${nodeId}, ${obstacle}`
  }
  return null
}

/** The stop of one node. */
interface Step {
  readonly nodeId: BrokerId
  readonly restarted: readonly BrokerId[]
  readonly unreachable: readonly BrokerId[]
}

/** The stopping node may be the one at fault, so its report counts only if there is none from a third node. */
function unreachableNodes({ reports }: StopFacts, stopping: BrokerId, restarted: readonly BrokerId[]): BrokerId[] {
  const current = reports.filter(each => !restarted.includes(each.nodeId))
  return [...new Set(current.flatMap(each => each.unreached))].filter(id => {
    if (id === stopping || restarted.includes(id)) return false
    const ofOthers = current.filter(each => each.nodeId !== id && each.nodeId !== stopping)
    return ofOthers.length === 0 || ofOthers.some(each => each.unreached.includes(id))
  })
}

function partitionObstacle({ partitions }: StopFacts, { nodeId, restarted, unreachable }: Step): string | null {
  const needing = partitions.filter(({ replicas, isr, minInSync }) => {
    const others = replicas.filter(id => id !== nodeId && (isr.includes(id) || restarted.includes(id)))
    const usable = others.filter(id => !unreachable.includes(id))
    return isr.includes(nodeId) && replicas.length > minInSync && usable.length < minInSync
  })
  if (needing.length === 0) return null
  const behind = needing.flatMap(({ replicas, isr }) => replicas.filter(id => !isr.includes(id)))
  const cause = behind.length > 0 ? `broker ${idsText(behind)} is not in sync` : unreachableText(unreachable)
  return `${namesText(needing)} would be below ${MIN_IN_SYNC}, because ${cause}`
}

function quorumObstacle({ voters }: StopFacts, { nodeId, restarted, unreachable }: Step): string | null {
  const majority = Math.floor(voters.length / 2) + 1
  const away = voters.filter(each => !each.isRunning && !restarted.includes(each.nodeId)).map(each => each.nodeId)
  const usable = voters.filter(each => !away.includes(each.nodeId) && !unreachable.includes(each.nodeId))
  const isNeeded = voters.some(each => each.nodeId === nodeId && each.isRunning)
  if (!isNeeded || voters.length <= majority || usable.length > majority) return null
  const cause =
    away.length > 0 ? `voter ${idsText(away)} is not running, or does not keep up` : unreachableText(unreachable)
  return `the voters would have no majority, because ${cause}`
}

function unreachableText(ids: readonly BrokerId[]): string {
  return `node ${idsText(ids)} cannot be reached at its advertised address`
}

function idsText(ids: readonly BrokerId[]): string {
  return [...new Set(ids)].sort((a, b) => a - b).join(', ')
}
