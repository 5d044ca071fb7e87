// Reads the groups of the source and their committed offsets. Each of its brokers lists the groups that it coordinates.

import { ErrorCode } from '../../../../protocol/errors.ts'
import { describeShareGroupOffsets } from '../../../../protocol/messages/describe-share-group-offsets.ts'
import { listGroups } from '../../../../protocol/messages/list-groups.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { SourceLink } from '../source/link.ts'
import { checkAnswer, type Source } from '../source/source.ts'

export interface SourceGroup {
  readonly groupId: string
  readonly isShare: boolean
  /** Such a group has no settings. */
  readonly isClassic: boolean
  readonly hasMembers: boolean
}

export interface SourceOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: Offset
  readonly metadata: string
}

const LIST_UP_TO = 5
/** The last version with topic names. */
const FETCH_UP_TO = 9
const SEVERAL_GROUPS_SINCE = 8
const GROUPS_AT_ONCE = 100
const WITHOUT_OFFSETS: readonly number[] = [ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.GROUP_AUTHORIZATION_FAILED]

export async function groupsAt(link: SourceLink): Promise<SourceGroup[]> {
  const { errorCode, groups } = await link.send(listGroups, {}, { upTo: LIST_UP_TO })
  checkAnswer(errorCode, 'the list of groups')
  return groups.map(({ groupId, groupType, groupState }) => ({
    groupId,
    isShare: groupType.toLowerCase() === 'share',
    isClassic: ['', 'classic'].includes(groupType.toLowerCase()),
    hasMembers: !['', 'Empty', 'Dead'].includes(groupState)
  }))
}

export async function offsetsAt(
  link: SourceLink,
  groups: readonly SourceGroup[]
): Promise<Map<string, SourceOffset[]>> {
  const idsOf = (isShare: boolean) => groups.filter(each => each.isShare === isShare).map(each => each.groupId)
  const found = await committedOffsetsAt(link, idsOf(false))
  for (const groupId of idsOf(true)) found.set(groupId, await startOffsetsAt(link, groupId))
  return found
}

async function startOffsetsAt(link: SourceLink, groupId: string): Promise<SourceOffset[]> {
  const { groups } = await link.send(describeShareGroupOffsets, { groups: [{ groupId, topics: null }] }, { upTo: 0 })
  return groups.flatMap(({ errorCode, topics }) => {
    if (WITHOUT_OFFSETS.includes(errorCode)) return []
    checkAnswer(errorCode, `the offsets of group ${groupId}`)
    return topics.flatMap(({ topicName: topic, partitions }) =>
      partitions.flatMap(({ partitionIndex: partition, startOffset: offset, errorCode }) => {
        if (errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
          checkAnswer(errorCode, `the offsets of group ${groupId}`)
        return offset < 0 || errorCode !== ErrorCode.NONE ? [] : { topic, partition, offset, metadata: '' }
      })
    )
  })
}

/** Has only the groups for which their coordinator has answered, be it that it does not know them. */
export async function offsetsAtCoordinators(
  source: Source,
  groupIds: readonly string[]
): Promise<Map<string, SourceOffset[]>> {
  const all = await Promise.all(
    Array.from(source.brokers.values(), each => committedOffsetsAt(source.linkTo(each), groupIds, true))
  )
  return new Map(all.flatMap(each => [...each]).sort((a, b) => a[1].length - b[1].length))
}

/** The offsets of open transactions are left out, as their records will be. */
async function committedOffsetsAt(
  link: SourceLink,
  groupIds: readonly string[],
  mayBeElsewhere = false
): Promise<Map<string, SourceOffset[]>> {
  const found = new Map<string, SourceOffset[]>()
  const takesSeveral = (await link.versionOf(offsetFetch, FETCH_UP_TO)) >= SEVERAL_GROUPS_SINCE
  const send = (request: Parameters<typeof link.send<typeof offsetFetch>>[1]) =>
    link.send(offsetFetch, request, { upTo: FETCH_UP_TO })
  for (let at = 0; at < groupIds.length; at += GROUPS_AT_ONCE) {
    const asked = groupIds.slice(at, at + GROUPS_AT_ONCE).map(groupId => ({ groupId, topics: null }))
    const answers = takesSeveral
      ? (await send({ groups: asked })).groups
      : await Promise.all(asked.map(async each => ({ ...(await send(each)), groupId: each.groupId })))
    for (const { groupId, errorCode, topics } of answers) {
      if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND) found.set(groupId, [])
      if (WITHOUT_OFFSETS.includes(errorCode) || (mayBeElsewhere && errorCode !== ErrorCode.NONE)) continue
      checkAnswer(errorCode, `the offsets of group ${groupId}`)
      const offsets = topics.flatMap(({ name, partitions }) =>
        partitions
          .filter(each => each.errorCode === ErrorCode.NONE && each.committedOffset >= 0)
          .map(each => ({
            topic: name,
            partition: each.partitionIndex,
            offset: each.committedOffset,
            metadata: each.metadata ?? ''
          }))
      )
      found.set(groupId, offsets)
    }
  }
  return found
}
