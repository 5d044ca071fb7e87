// Finds queues that do not deliver or that lose jobs, and queues whose dead letters pile up or cannot be written.
import { SHARE_GROUP_STATE } from '../../../protocol/constants.ts'
import { unlessDenied } from '../../remote/denied.ts'
import { groupNames } from '../../remote/groups.ts'
import type { Remote } from '../../remote/remote.ts'
import { shareOffsets } from '../../remote/share-offsets.ts'
import { offsetsAt, type TopicInfo, topicsOf } from '../../remote/topics.ts'
import { commandText } from '../../shell-command.ts'
import { deadLetterTopicOf, isProgressGroup, offsetCount, pendingSpans } from '../dead-letters.ts'
import { isExcused } from '../group-troubles/verdicts.ts'
import { plural } from '../quantities.ts'
import { brokerViews, configuredQueue, ORDER, PAUSED } from '../queue-settings.ts'
import type { QueueStatus } from '../queue-status.ts'
import { aboutGroup, type Finding } from './finding.ts'
import { ignoredSettings, queueFindings } from './queue-findings.ts'

/** Dead letters are reported only if one of them is younger than this, because some are never meant to be redriven. */
const RECENT_MS = 86_400_000

export async function checkQueues(remote: Remote): Promise<readonly Finding[]> {
  // Skips the check if the cluster has never had a share group, because listing groups needs a response from every
  // broker.
  const topics = await topicsOf(remote, null)
  if (!topics.some(each => each.name === SHARE_GROUP_STATE)) return []
  const groups = (await groupNames(remote, 'share')).filter(group => !isProgressGroup({ group, type: 'share' }))
  const findings: Finding[] = []
  for (const group of groups.toSorted()) {
    const queue = await configuredQueue(remote, group, await unlessDenied(shareOffsets(remote, group), []))
    const warnings = [
      ...queueFindings(group, queue, Date.now(), 'lasting'),
      ...(await unlessDenied(piledUp(remote, group, topics), []))
    ]
    const ofGroup = [
      ...ignoredSettings(group, await unlessDenied(brokerViews(remote, group, [ORDER, PAUSED]), [])),
      ...unwritten(group, queue),
      ...(warnings.length > 0 && (await isExcused(remote, group)) ? [] : warnings)
    ]
    findings.push(...aboutGroup(group, ofGroup))
  }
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

async function piledUp(remote: Remote, group: string, topics: readonly TopicInfo[]): Promise<readonly Finding[]> {
  const topic = await deadLetterTopicOf(remote, group)
  const info = topics.find(each => each.name === topic)
  if (info === undefined) return []
  const spans = (await pendingSpans(remote, group, info)).filter(each => each.from < each.to)
  const timestamp = Date.now() - RECENT_MS
  const recent = await offsetsAt(
    remote,
    spans.map(({ topic, partition }) => ({ topic, partition, timestamp }))
  )
  if (recent.every(each => each.offset < 0)) return []
  const count = offsetCount(spans)
  return [
    {
      level: 'warning',
      text: `${plural(count, 'dead letter')} ${count === 1 ? 'waits' : 'wait'} in ${topic}, where group ${group} puts the records that have failed`,
      advice: `'${commandText(['group', 'redrive'], [group], ['--dry-run'])}' shows them; fix the cause before you redrive them`
    }
  ]
}
