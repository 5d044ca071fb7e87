// Compares the positions of the groups that this broker coordinates with those that the mirror has just read.

import { someOf } from '../../../../protocol/calls/mirror.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { Refusal } from '../../../groups/assigned/context.ts'
import { ShareGroup } from '../../../groups/share/group.ts'
import { ownEnds } from '../own-ends.ts'
import { type Matcher, matcherOfList } from '../patterns.ts'
import { offsetsHere, without } from '../rounds/gone-offsets.ts'
import { groupOf, shareGroupOf } from '../rounds/own-groups.ts'
import type { RunningMirror } from '../running.ts'

/** A group that moves at the source is compared with where it was, within the records that were here, before a round. */
export async function groupDifferences(running: RunningMirror, isChosen: Matcher): Promise<string[]> {
  const { parts } = running
  const before = running.groups.knownIn(isChosen)
  const ends = await ownEnds(
    parts,
    before.flatMap(each => each.offsets)
  )
  await running.refreshGroups()
  const lines: string[] = []
  const positions = await Promise.all(
    before.map(async ({ groupId, isShare, offsets }) => {
      const own = isShare ? await shareGroupOf(parts, groupId, offsets) : groupOf(running, groupId)
      return offsets.map(each => ({ ...each, here: own.offsetOf(each) }))
    })
  )
  const committed = (await offsetsHere(running)).filter(each => isChosen(each.topic))
  const after = new Map(running.groups.knownIn(isChosen).map(each => [each.groupId, each.offsets]))
  for (const [at, { groupId }] of before.entries()) {
    const newest = new Map(after.get(groupId)?.map(each => [`${each.topic}-${each.partition}`, each.offset]))
    const places = positions[at]!.flatMap(({ topic, partition, offset, here }) => {
      const name = `${topic}-${partition}`
      const there = newest.get(name) ?? -1
      const isSame = here >= Math.min(offset, there, ends.get(name) ?? -1) && here <= Math.max(offset, there)
      return isSame ? [] : `${name} at ${here < 0 ? 'no offset' : here} instead of ${there}`
    })
    if (places.length > 0) lines.push(`group ${groupId} has ${someOf(places)}`)
  }
  for (const [groupId, some] of groupedBy(
    without(committed, each => after.get(each) ?? []),
    each => each.groupId
  ))
    lines.push(`group ${groupId} has offsets only here, in ${someOf([...new Set(some.map(each => each.topic))])}`)
  for (const [groupId, topics] of await topicsOfShareGroups(running)) {
    const extra = topics.filter(name => isChosen(name) && !after.get(groupId)?.some(each => each.topic === name))
    if (extra.length > 0) lines.push(`group ${groupId} has start offsets only here, in ${someOf(extra)}`)
  }
  return lines
}

function topicsOfShareGroups(running: RunningMirror): Promise<(readonly [groupId: string, mirrored: string[]])[]> {
  const { groups } = running.parts
  const own = running.topics()
  const groupIds = groups.listGroups({ statesFilter: [], typesFilter: ['share'] }).groups.map(each => each.groupId)
  return Promise.all(
    groupIds.filter(matcherOfList(running.mirror.settings.groups)).map(async groupId => {
      const used = await groups.ask(ShareGroup, groupId, false, (group, context) =>
        group.existingTopics(context.topics)
      )
      return [
        groupId,
        used instanceof Refusal ? [] : used.map(each => each.topicName).filter(name => own.has(name))
      ] as const
    })
  )
}
