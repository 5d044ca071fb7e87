// Finds queues that do not deliver or that lose jobs, and groups whose dead letters pile up or cannot be written.

import { CONSUMER_OFFSETS, SHARE_GROUP_STATE } from '../../../protocol/constants.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { foundDeadLetterTopics } from '../dead-letter-search.ts'
import { deadLetterTopicOf, expiredCount, offsetCount, pendingSpans } from '../dead-letters.ts'
import { isExcused } from '../group-troubles/verdicts.ts'
import { isProgressGroup } from '../internal.ts'
import { plural } from '../quantities.ts'
import { configuredQueue } from '../queue-settings.ts'
import type { QueueStatus } from '../queue-status.ts'
import { unlessDenied } from '../requests/denied.ts'
import { groupNames, QUEUES_AT_ONCE } from '../requests/groups.ts'
import type { Remote } from '../requests/remote.ts'
import { shareOffsets } from '../requests/share-offsets.ts'
import { type TopicInfo, topicsOf } from '../requests/topics.ts'
import { commandText } from '../shell-command.ts'
import { aboutGroup, type Finding } from './finding.ts'
import { queueFindings } from './queue-findings.ts'

export async function checkQueues(remote: Remote): Promise<readonly Finding[]> {
  // Groups are listed only if the cluster has had any, because that needs a response from every broker.
  const topics = await topicsOf(remote, null)
  const has = (name: string): boolean => topics.some(each => each.name === name)
  const queues = has(SHARE_GROUP_STATE) ? await groupNames(remote, 'share') : []
  const groups = queues.filter(group => !isProgressGroup({ group, type: 'share' }))
  const findings = (has(CONSUMER_OFFSETS) && (await ofConsumers(remote, queues, topics).catch(ignoreFailure))) || []
  const ofQueues = await severalAtOnce(QUEUES_AT_ONCE, groups.toSorted(), async group => {
    const queue = await configuredQueue(remote, group, await unlessDenied(shareOffsets(remote, group), []))
    const warnings = [
      ...queueFindings(group, queue, Date.now(), 'lasting'),
      ...(await unlessDenied(piledUp(remote, group, topics), []))
    ]
    const ofGroup = [
      ...unwritten(group, queue),
      ...(warnings.length > 0 && (await isExcused(remote, group)) ? [] : warnings)
    ]
    return aboutGroup(group, ofGroup)
  })
  return [...findings, ...ofQueues.flat()]
}

async function ofConsumers(
  remote: Remote,
  queues: readonly string[],
  topics: readonly TopicInfo[]
): Promise<Finding[]> {
  const named = [...(await foundDeadLetterTopics(remote)).keys()].filter(each => !queues.includes(each))
  const existing = named.length === 0 ? [] : await groupNames(remote)
  const findings: Finding[] = []
  for (const group of named.filter(each => existing.includes(each)).sort())
    if (!(await isExcused(remote, group)))
      findings.push(...aboutGroup(group, await unlessDenied(piledUp(remote, group, topics, 'classic'), [])))
  return findings
}

function unwritten(group: string, { partitions }: QueueStatus): readonly Finding[] {
  const fault = partitions.find(each => each.deadLetterFault !== null)?.deadLetterFault
  if (fault === undefined) return []
  return [
    {
      level: 'problem',
      text: `the dead letters of group ${group} cannot be written: ${fault}`,
      advice: `'${commandText(['group', 'configure'], [group], ['--dead-letters'])}' prepares a topic; the records are kept meanwhile`
    }
  ]
}

async function piledUp(
  remote: Remote,
  group: string,
  topics: readonly TopicInfo[],
  type = 'share'
): Promise<readonly Finding[]> {
  const topic = await deadLetterTopicOf(remote, group, type)
  const info = topics.find(each => each.name === topic)
  if (info === undefined) return []
  const spans = await pendingSpans(remote, group, info)
  const count = offsetCount(spans)
  const expired = expiredCount(spans)
  const dismiss = `'${commandText(['group', 'dismiss'], [group])}'`
  const waiting: Finding = {
    level: 'warning',
    text: `${plural(count, 'dead letter')} ${count === 1 ? 'waits' : 'wait'} in ${topic}, where group ${group} puts the records that have failed`,
    advice: `'${commandText(['group', 'redrive'], [group], ['--dry-run'])}' shows them; fix the cause before you redrive them, or give them up with ${dismiss}`
  }
  // A dismissal would also give up the dead letters that wait.
  const ending = count > 0 ? 'the next redrive of all dead letters' : dismiss
  const lost: Finding = {
    level: 'warning',
    text: `${plural(expired, 'dead letter')} of group ${group} expired or got deleted in ${topic} without a redrive`,
    advice: `raise retention.ms of that topic if it is too short; ${ending} ends this warning`
  }
  return [...(count > 0 ? [waiting] : []), ...(expired > 0 ? [lost] : [])]
}
