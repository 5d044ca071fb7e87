// Everything that `moldau group describe` and the console show about one group.
import { ignoreFailure } from '../../protocol/failure.ts'
import type { Finding } from './checks/finding.ts'
import { queueFindings } from './checks/queue-findings.ts'
import { type DeadLetterStatus, deadLetterStatus } from './dead-letters.ts'
import { type DescribedPartition, describedPartitions } from './group-positions.ts'
import { verdictOf } from './group-troubles/verdicts.ts'
import type { NamedTrouble } from './group-troubles/wording.ts'
import { type ConfiguredQueue, configuredQueue } from './queue-settings.ts'
import { type Rebalance, rebalancesOf } from './rebalances.ts'
import type { GroupInfo } from './requests/group-types.ts'
import { knownGroup } from './requests/groups.ts'
import type { Remote } from './requests/remote.ts'

export interface QueueReport extends ConfiguredQueue {
  readonly findings: Finding[]
  readonly deadLetters: DeadLetterStatus | null
}

export interface GroupReport extends Omit<GroupInfo, 'history'> {
  readonly partitions: readonly DescribedPartition[]
  readonly rebalances: readonly Rebalance[]
  readonly troubles: readonly NamedTrouble[]
  /** Null if it cannot be read. For a queue, the same as in `queue`. */
  readonly deadLetters: DeadLetterStatus | null
  /** Null unless the group is a share group. */
  readonly queue: QueueReport | null
}

export async function groupReport(remote: Remote, group: string): Promise<GroupReport> {
  const info = await knownGroup(remote, group)
  const { troubles, uncommitted } = await verdictOf(remote, group)
  const partitions = await describedPartitions(remote, info, uncommitted)
  const { history, ...described } = info
  const report = { ...described, partitions, rebalances: rebalancesOf(history), troubles }
  if (info.type !== 'share') {
    // The cluster may lack the share groups in which a redrive stores its progress.
    const deadLetters = await deadLetterStatus(remote, group, info.type).catch(ignoreFailure)
    return { ...report, deadLetters: deadLetters ?? null, queue: null }
  }
  const [status, deadLetters] = await Promise.all([
    configuredQueue(remote, group, partitions),
    deadLetterStatus(remote, group)
  ])
  return {
    ...report,
    deadLetters,
    queue: { ...status, deadLetters, findings: queueFindings(group, status, Date.now(), 'all') }
  }
}
