// Members of classic consumer groups, which send JoinGroup, SyncGroup and Heartbeat on raw connections. A client
// library would use more CPU time than the broker that is measured.
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import type { Pipe } from './pipe.ts'
import { ask, untilDone } from './preparation.ts'

const ILLEGAL_GENERATION = 22
const REBALANCE_IN_PROGRESS = 27
const MEMBER_ID_REQUIRED = 79
/** Error codes after which the request is repeated: the coordinator is loading or has moved. */
const TRANSIENT = new Set([14, 15, 16])
const SESSION_MS = 60_000

export interface Membership {
  readonly group: string
  readonly memberId: string
  readonly generationId: number
}

export interface Joined extends Membership {
  /** Number of members in the group. Only the leader of the group knows this number. For the other members it is -1. */
  readonly members: number
}

const SUBSCRIPTION = Buffer.from('00010000000100056f726465720000000000000000', 'hex')

/** Joins the group. Repeats JoinGroup and SyncGroup until both succeed in the same generation. */
export async function join(pipe: Pipe, group: string, known = ''): Promise<Joined> {
  let memberId = known
  const request = () =>
    ask(pipe, joinGroup, 5, {
      groupId: group,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: SESSION_MS,
      memberId,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: SUBSCRIPTION }]
    })
  return await untilDone(`a place in ${group}`, async () => {
    let joined = await request()
    if (joined.errorCode === MEMBER_ID_REQUIRED) {
      memberId = joined.memberId
      joined = await request()
    }
    if (TRANSIENT.has(joined.errorCode)) return null
    if (joined.errorCode !== 0) throw new Error(`join failed with error ${joined.errorCode}`)
    memberId = joined.memberId
    const { generationId } = joined
    const isLeader = joined.leader === memberId
    const assignments = isLeader
      ? joined.members.map(each => ({ memberId: each.memberId, assignment: Buffer.alloc(8) }))
      : []
    const synced = await ask(pipe, syncGroup, 3, { groupId: group, generationId, memberId, assignments })
    if (synced.errorCode === REBALANCE_IN_PROGRESS || synced.errorCode === ILLEGAL_GENERATION) return null
    if (TRANSIENT.has(synced.errorCode)) return null
    if (synced.errorCode !== 0) throw new Error(`sync failed with error ${synced.errorCode}`)
    return { group, memberId, generationId, members: isLeader ? joined.members.length : -1 }
  })
}

/** Joins a new group as its only member. */
export async function joinAlone(pipe: Pipe, group: string): Promise<Membership> {
  return await join(pipe, group)
}

/** Returns true if the member's generation is still the newest one. */
export async function isStable(pipe: Pipe, { group, memberId, generationId }: Membership): Promise<boolean> {
  const { errorCode } = await ask(pipe, heartbeat, 3, { groupId: group, generationId, memberId })
  if (errorCode === REBALANCE_IN_PROGRESS || errorCode === ILLEGAL_GENERATION) return false
  if (errorCode !== 0) throw new Error(`heartbeat failed with error ${errorCode}`)
  return true
}
