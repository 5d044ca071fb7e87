// Members of classic consumer groups, which send JoinGroup, SyncGroup and Heartbeat on raw connections. A client
// library would use more CPU time than the broker that is measured.

import { RawMember } from '../../../clients/operations/requests/raw-member.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { joinOnce, type Sender } from '../../harness/join-once.ts'
import type { Pipe } from './pipe.ts'
import { ask, untilDone } from './preparation.ts'

const ILLEGAL_GENERATION = 22
const REBALANCE_IN_PROGRESS = 27
/** Error codes after which the request is repeated: the coordinator is loading or has moved. */
const TRANSIENT = new Set([14, 15, 16])
const SETTINGS = { strategies: ['range'], sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 }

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
  const member = new RawMember({ ...SETTINGS, groupId: group })
  member.memberId = known
  const coordinator: Sender = { send: (api, version, request) => ask(pipe, api, version, request) }
  return await untilDone(`a place in ${group}`, async () => {
    const errorCode = await joinOnce(member, coordinator, SUBSCRIPTION, Buffer.alloc(8))
    if (errorCode === REBALANCE_IN_PROGRESS || errorCode === ILLEGAL_GENERATION || TRANSIENT.has(errorCode)) return null
    if (errorCode !== 0) throw new Error(`join failed with error ${errorCode}`)
    const { memberId, generationId, members } = member
    return { group, memberId, generationId, members: members.length || -1 }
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
