// The questions before topics or groups are deleted, with what would be lost. A figure that the cluster does not give
// is left out, because a damaged topic must still be deletable.
import { ignoreFailure } from '../../../protocol/failure.ts'
import { directoriesOf, type StoredReplica } from '../../operations/partitions/directories.ts'
import { bytesText, plural } from '../../operations/quantities.ts'
import type { GroupInfo } from '../../operations/requests/group-types.ts'
import { positionsOf } from '../../operations/requests/groups.ts'
import { boundsOf } from '../../operations/requests/places.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import type { TopicInfo } from '../../operations/requests/topics.ts'
import type { Question } from './confirm.ts'
import { type ConnectionFlags, clusterText } from './connection-flags.ts'
import { printable } from './print.ts'
import { recordsText } from './progress.ts'

export async function topicLosses(
  remote: Remote,
  topics: readonly TopicInfo[],
  flags: ConnectionFlags
): Promise<Question> {
  const replicas = await storedReplicas(remote).catch(ignoreFailure)
  const lines: string[] = []
  for (const topic of topics) {
    const bytes = replicas?.reduce((sum, each) => sum + (each.topic === topic.name ? each.bytes : 0), 0)
    const size = bytes ? `, ${bytesText(bytes)} in all replicas` : ''
    lines.push(
      `${topic.name}: ${plural(topic.partitions.length, 'partition')}, ${await recordsIn(remote, topic)}${size}`
    )
  }
  return { lines, question: questionAbout(topics.length, 'topic', clusterText(remote, flags)) }
}

async function storedReplicas(remote: Remote): Promise<readonly StoredReplica[]> {
  const { brokers } = await remote.metadata([])
  const directories = await Promise.all(brokers.map(each => directoriesOf(remote, each.nodeId)))
  return directories.flat().flatMap(each => each.replicas)
}

async function recordsIn(remote: Remote, { name, partitions }: TopicInfo): Promise<string> {
  const all = partitions.map(({ partition }) => ({ topic: name, partition }))
  const bounds = partitions.some(each => each.leader < 0) ? null : await boundsOf(remote, all).catch(ignoreFailure)
  if (bounds === null) return 'an unknown number of records'
  const offsets = bounds.reduce((sum, { start, end }) => sum + end - start, 0)
  // Compaction and transactions leave offsets without a record.
  return offsets === 0 ? 'no records' : `up to ${recordsText(offsets)}`
}

export async function groupLosses(
  remote: Remote,
  groups: readonly GroupInfo[],
  flags: ConnectionFlags
): Promise<Question> {
  const lines: string[] = []
  for (const info of groups) lines.push(printable(`${info.group}: ${await offsetsOfGroup(remote, info)}`))
  return { lines, question: questionAbout(groups.length, 'group', clusterText(remote, flags)) }
}

async function offsetsOfGroup(remote: Remote, info: GroupInfo): Promise<string> {
  if (info.members.length > 0) return `cannot be deleted while it has ${plural(info.members.length, 'member')}`
  const positions = await positionsOf(remote, info).catch(ignoreFailure)
  if (positions === null) return 'an unknown number of offsets'
  if (positions.length === 0) return 'no offsets'
  const topics = [...new Set(positions.map(each => each.topic))].sort()
  return `its offsets in ${plural(positions.length, 'partition')} of ${topics.join(', ')}`
}

function questionAbout(count: number, kind: string, cluster: string): string {
  return `Delete ${count === 1 ? `this ${kind}` : `these ${plural(count, kind)}`} from ${cluster}?`
}
