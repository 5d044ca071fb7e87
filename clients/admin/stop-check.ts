// Decides whether nodes can be stopped without taking a partition below min.insync.replicas, or the quorum below its
// majority.
import type { BrokerId, TopicPartition } from '../../protocol/types.ts'
import { pause } from '../pause.ts'
import { ofTopic, settingsOf } from '../remote/configs.ts'
import { describeQuorum, type QuorumDescription } from '../remote/quorum.ts'
import type { Remote } from '../remote/remote.ts'
import { type PartitionInfo, topicsOf } from '../remote/topics.ts'
import { namesText } from './balance/layout.ts'

export interface StopFacts {
  /** Partitions whose replicas are all in sync may be left out. */
  readonly partitions: readonly (TopicPartition & Omit<PartitionInfo, 'leader'> & { readonly minInSync: number })[]
  readonly voters: readonly { readonly nodeId: BrokerId; readonly isRunning: boolean }[]
}

const MIN_IN_SYNC = 'min.insync.replicas'
/** A running voter fetches several times in this period. */
const SILENT_MS = 2000
/** A fetch waits at the leader for up to 500 ms, and counts once more when it is answered. */
const PARKED_MS = 600
const POLL_MS = 100

export async function stopFactsOf(remote: Remote): Promise<StopFacts> {
  const quorum = await quorumAfterFetches(remote)
  const topics = (await topicsOf(remote, null)).filter(topic =>
    topic.partitions.some(each => each.isr.length < each.replicas.length)
  )
  const resources = topics.map(each => ofTopic(each.name))
  const settings = await settingsOf(remote, resources, [MIN_IN_SYNC])
  return {
    partitions: topics.flatMap(({ name, partitions }, index) =>
      partitions.map(each => ({ ...each, topic: name, minInSync: Number(settings[index]?.[0]?.value ?? 1) }))
    ),
    voters: runningVoters(quorum)
  }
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
export function stopObstacle({ partitions, voters }: StopFacts, order: readonly BrokerId[]): string | null {
  for (const [index, nodeId] of order.entries()) {
    const restarted = order.slice(0, index)
    const needing = partitions.filter(({ replicas, isr, minInSync }) => {
      const others = replicas.filter(id => id !== nodeId && (isr.includes(id) || restarted.includes(id)))
      return isr.includes(nodeId) && replicas.length > minInSync && others.length < minInSync
    })
    if (needing.length > 0) {
      const behind = new Set(needing.flatMap(({ replicas, isr }) => replicas.filter(id => !isr.includes(id))))
      const cause = `broker ${[...behind].sort((a, b) => a - b).join(', ')} is not in sync`
      return `without node ${nodeId}, ${namesText(needing)} would be below ${MIN_IN_SYNC}, because ${cause}`
    }
    const majority = Math.floor(voters.length / 2) + 1
    const away = voters.filter(each => !each.isRunning && !restarted.includes(each.nodeId))
    const isNeeded = voters.some(each => each.nodeId === nodeId && each.isRunning)
    if (isNeeded && voters.length > majority && voters.length - away.length <= majority) {
      const cause = `voter ${away.map(each => each.nodeId).join(', ')} is not running, or does not keep up`
      return `without node ${nodeId}, the voters would have no majority, because ${cause}`
    }
  }
  return null
}
