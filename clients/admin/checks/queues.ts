// Finds queues whose dead letters cannot be written. Failed records stay in the queue until the cause is removed.
import { SHARE_GROUP_STATE } from '../../../protocol/constants.ts'
import { unlessDenied } from '../../remote/denied.ts'
import { groupNames } from '../../remote/groups.ts'
import type { Remote } from '../../remote/remote.ts'
import { shareOffsets } from '../../remote/share-offsets.ts'
import { topicsOf } from '../../remote/topics.ts'
import { queueStatus } from '../queue-status.ts'
import type { Finding } from './finding.ts'

export async function checkQueues(remote: Remote): Promise<readonly Finding[]> {
  // Skips the check if the cluster has never had a share group, because listing groups needs a response from every
  // broker.
  if (!(await topicsOf(remote, null)).some(each => each.name === SHARE_GROUP_STATE)) return []
  const findings: Finding[] = []
  for (const group of await groupNames(remote, 'share')) {
    const { partitions } = await queueStatus(remote, group, await unlessDenied(shareOffsets(remote, group), []))
    const fault = partitions.find(each => each.deadLetterFault !== null)?.deadLetterFault
    if (fault === undefined) continue
    findings.push({
      level: 'problem',
      text: `the dead letters of group ${group} cannot be written: ${fault}`,
      advice: `'moldau group configure ${group} --dead-letters' prepares a topic; the records are kept meanwhile`
    })
  }
  return findings
}
