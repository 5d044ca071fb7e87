// Finds the end offsets of partitions that have no replica on this broker, by asking their leaders. A group coordinator
// needs the offsets to compute the lag of its groups, and to copy the offsets of a mirror's groups.
import { LATEST } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { ReplicaLink } from './leader-link.ts'

export interface RemotePartition {
  readonly topic: string
  readonly index: number
  readonly leaderId: number
}

export type OpenLink = (brokerId: number) => ReplicaLink

/** Asks for the last stable offset, or for the other end of the log, instead of the high watermark. */
interface Query {
  readonly timestamp?: number
  readonly isolationLevel?: number
}

const VERSION = 7
/** The time limit for a leader's response. If a leader does not respond, the metrics are delayed by at most this
 *  time. */
const LIMIT_MS = 1_000

/** Returns the end offsets that were found. The keys have the form `topic-index`. */
export async function remoteEndOffsets(
  wanted: readonly RemotePartition[],
  openLink: OpenLink,
  query: Query = {}
): Promise<Map<string, number>> {
  const byLeader = new Map<number, Map<string, Set<number>>>()
  for (const { topic, index, leaderId } of wanted) {
    if (leaderId < 0) continue
    const topics = byLeader.get(leaderId) ?? new Map<string, Set<number>>()
    byLeader.set(leaderId, topics.set(topic, (topics.get(topic) ?? new Set()).add(index)))
  }
  const ends = new Map<string, number>()
  await Promise.all([...byLeader].map(([leaderId, topics]) => ask(openLink(leaderId), topics, ends, query)))
  return ends
}

async function ask(
  link: ReplicaLink,
  wanted: ReadonlyMap<string, ReadonlySet<number>>,
  ends: Map<string, number>,
  { timestamp = LATEST, isolationLevel = 0 }: Query
): Promise<void> {
  const topics = [...wanted].map(([name, indexes]) => ({
    name,
    partitions: [...indexes].map(partitionIndex => ({ partitionIndex, timestamp }))
  }))
  try {
    const response = await link.send(listOffsets, VERSION, { replicaId: -1, isolationLevel, topics }, LIMIT_MS)
    for (const { name, partitions } of response.topics) {
      for (const { partitionIndex, errorCode, offset } of partitions) {
        if (errorCode === ErrorCode.NONE && offset >= 0) ends.set(`${name}-${partitionIndex}`, offset)
      }
    }
  } catch (error) {
    if (!isFailure(error)) throw error
  } finally {
    link.close()
  }
}
