// Makes the listed brokers and voters those of the cluster. Moves no replica.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { alterSettings, type Resource, settingsOf } from '../../remote/configs.ts'
import { addVoter, describeQuorum } from '../../remote/quorum.ts'
import type { Remote } from '../../remote/remote.ts'
import { topicsOf } from '../../remote/topics.ts'
import { unregister } from '../balance/membership.ts'

export type Report = (line: string) => void

const CORDONED = 'cordoned.log.dirs'

/** Returns what the cluster still lacks, or null. */
export async function applyBrokers(remote: Remote, ids: readonly BrokerId[], report: Report): Promise<string | null> {
  const { brokers } = await remote.any(describeCluster, { includeFencedBrokers: true })
  const used = new Set((await topicsOf(remote, null)).flatMap(topic => topic.partitions.flatMap(each => each.replicas)))
  const others = brokers.filter(each => !ids.includes(each.brokerId))
  const holding = others.map(each => each.brokerId).filter(id => used.has(id))
  if (holding.length > 0) {
    const advice = `list it, or move them with 'moldau cluster drain ${holding.join(' ')}'`
    throw new MoldauError(
      'ERR_REQUEST_FAILED',
      `broker ${holding.join(', ')} is not listed but has replicas; ${advice}`
    )
  }
  const missing = ids.filter(id => !brokers.some(each => each.brokerId === id && !each.isFenced))
  if (missing.length > 0) return `broker ${missing.join(', ')} is not running`
  // A drain leaves this setting, and it also applies to a later broker with the same id.
  for (const id of ids.filter(each => !used.has(each))) {
    const broker: Resource = { type: 'broker', name: String(id) }
    const [[setting] = []] = await settingsOf(remote, [broker], [CORDONED])
    if (setting?.value !== '*' || !setting.isSetHere) continue
    await alterSettings(remote, broker, [], [CORDONED])
    report(`broker ${id} takes replicas again`)
  }
  for (const { brokerId, isFenced } of others) {
    if (!isFenced) return `broker ${brokerId} is not listed but still running`
    await remote.persist(() => unregister(remote, brokerId))
    report(`unregistered broker ${brokerId}`)
  }
  return null
}

/** Adds the missing voters, and removes none. Returns why a voter cannot be added yet, or null. */
export async function applyVoters(remote: Remote, ids: readonly BrokerId[], report: Report): Promise<string | null> {
  const { voters } = await remote.persist(() => describeQuorum(remote))
  for (const id of ids.filter(id => !voters.some(each => each.nodeId === id))) {
    try {
      if (await addVoter(remote, id)) report(`added voter ${id}`)
    } catch (error) {
      // The node may be starting, or adding itself.
      if (isFailure(error)) return error.message
      throw error
    }
  }
  return null
}
