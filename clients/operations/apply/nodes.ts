// Makes the listed brokers and voters those of the cluster. Moves no replica.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { unregister } from '../balance/membership.ts'
import { alterSettings, ofBroker, settingsOf } from '../requests/configs.ts'
import { addVoter, checkCandidate, describeQuorum } from '../requests/quorum.ts'
import type { Remote } from '../requests/remote.ts'
import { topicsOf } from '../requests/topics.ts'
import { type Change, checkMayAlterCluster, type Plan } from './plan.ts'

const CORDONED = 'cordoned.log.dirs'

/** The node may be starting, or adding itself, so a later attempt may succeed. */
export class VoterNotAdded extends MoldauError {}

export async function planBrokers(remote: Remote, ids: readonly BrokerId[]): Promise<Plan> {
  const { brokers } = await remote.any(describeCluster, { includeFencedBrokers: true })
  const used = await brokersWithReplicas(remote)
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
  if (missing.length > 0) return { changes: [], waitsFor: `broker ${missing.join(', ')} is not running` }
  const changes = (await drainedAmong(remote, ids)).map(
    (id): Change => ({
      intended: [`let broker ${id} take replicas again`],
      done: [`broker ${id} takes replicas again`],
      check: () => alterSettings(remote, ofBroker(id), [], [CORDONED], { validateOnly: true }),
      make: () => alterSettings(remote, ofBroker(id), [], [CORDONED])
    })
  )
  for (const { brokerId, isFenced } of others) {
    if (!isFenced) return { changes, waitsFor: `broker ${brokerId} is not listed but still running` }
    changes.push({
      intended: [`unregister broker ${brokerId}`],
      done: [`unregistered broker ${brokerId}`],
      check: () => checkMayAlterCluster(remote, `node ${brokerId}`),
      make: () => remote.persist(() => unregister(remote, brokerId))
    })
  }
  return { changes }
}

async function brokersWithReplicas(remote: Remote): Promise<Set<BrokerId>> {
  return new Set((await topicsOf(remote, null)).flatMap(topic => topic.partitions.flatMap(each => each.replicas)))
}

/** A drain leaves a setting, which also applies to a later broker with the same id. */
export async function drainedAmong(remote: Remote, ids: readonly BrokerId[]): Promise<BrokerId[]> {
  const used = await brokersWithReplicas(remote)
  const drained: BrokerId[] = []
  for (const id of ids.filter(each => !used.has(each))) {
    const [[setting] = []] = await settingsOf(remote, [ofBroker(id)], [CORDONED])
    if (setting?.value === '*' && setting.isSetHere) drained.push(id)
  }
  return drained
}

/** Adds the missing voters, and removes none. */
export async function planVoters(remote: Remote, ids: readonly BrokerId[]): Promise<Plan> {
  const { voters, observers } = await remote.persist(() => describeQuorum(remote))
  const check = async (id: BrokerId): Promise<void> => {
    const observer = observers.find(each => each.nodeId === id)
    checkCandidate(id, observer, false)
    await checkMayAlterCluster(remote, `node ${id}`)
  }
  const addition = (id: BrokerId): Change => ({
    intended: [`add voter ${id}`],
    done: [`added voter ${id}`],
    check: () => check(id).catch(notAdded),
    make: () => addVoter(remote, id).catch(notAdded)
  })
  return { changes: ids.filter(id => !voters.some(each => each.nodeId === id)).map(addition) }
}

function notAdded(error: unknown): never {
  throw isFailure(error) ? new VoterNotAdded(error.code, error.message, { cause: error }) : error
}
