// Counts the memory of classic groups on their coordinator: members, pending member ids and history. The stored
// generation is counted with the other records (../state.ts).
import { EXCESS, type GroupMemory, textBytes } from '../state/memory.ts'
import type { ClassicGroup, Member, Protocol } from './group.ts'
import type { Input } from './step-context.ts'

const GROUP_BYTES = 2000
const MEMBER_BYTES = 1200
const PROTOCOL_BYTES = 300
const PENDING_ID_BYTES = 200
const TOPIC_BYTES = 80
const CAUSE_BYTES = 120
/** Measuring visits all members. So a large group is measured only after steps of this fraction of its members, and
 *  until then it is assumed to grow by all that its requests contain. */
const MEASURED_AFTER = 1 / 16

interface Counted {
  bytes: number
  /** Members and pending ids at the last measurement. */
  readonly size: number
  steps: number
}

export class ClassicMemory {
  readonly #memory: GroupMemory
  readonly #counted = new Map<string, Counted>()

  constructor(memory: GroupMemory) {
    this.#memory = memory
  }

  /** Whether the group may take what a JoinGroup or SyncGroup request contains. */
  admits(groupId: string, group: ClassicGroup | undefined, input: Input): boolean {
    const bytes = growthOf(group, input) + (group ? 0 : GROUP_BYTES)
    return this.#memory.refusalOf(groupId, bytes, input.kind === 'sync' ? EXCESS : 1) === null
  }

  /** Called after a step. `growth` is the result of `growthOf` before that step. */
  stepped(group: ClassicGroup, input: Input, growth: number): void {
    if (input.kind === 'heartbeat' || input.kind === 'committed-offsets') return
    const { groupId } = group
    const size = group.members.size + group.pendingJoins.size
    const counted = this.#counted.get(groupId)
    if (counted && ++counted.steps + Math.max(0, counted.size - size) < counted.size * MEASURED_AFTER) {
      counted.bytes += Math.max(0, growth)
      this.#memory.add(groupId, Math.max(0, growth))
      return
    }
    const bytes = groupBytes(group)
    this.#memory.add(groupId, bytes - (counted?.bytes ?? 0))
    this.#counted.set(groupId, { bytes, size, steps: 0 })
  }

  remove(groupId: string): void {
    this.#memory.add(groupId, -(this.#counted.get(groupId)?.bytes ?? 0))
    this.#counted.delete(groupId)
  }
}

/** By how much a step can make the group grow, at most. */
export function growthOf(group: ClassicGroup | undefined, input: Input): number {
  if (input.kind === 'sync') {
    let bytes = 0
    for (const { memberId, assignment } of input.request.assignments) {
      const member = group?.members.get(memberId)
      if (member) bytes += assignment.length - member.assignment.length
    }
    return bytes
  }
  if (input.kind !== 'join') return 0
  const { request, client, newMemberId } = input
  const { groupInstanceId, protocolType, protocols } = request
  const knownId = request.memberId || (groupInstanceId !== null && group?.instances.get(groupInstanceId))
  const known = knownId ? group?.members.get(knownId) : undefined
  const memberId = request.memberId || newMemberId
  const bytes = memberBytes({ memberId, groupInstanceId, clientId: client.clientId, protocolType, protocols })
  return bytes - (known ? memberBytes(known) : 0)
}

function memberBytes(member: Pick<Member, 'memberId' | 'groupInstanceId' | 'clientId' | 'protocolType' | 'protocols'>) {
  const { memberId, groupInstanceId, clientId, protocolType, protocols } = member
  const ofProtocol = ({ name, metadata }: Protocol): number => PROTOCOL_BYTES + textBytes(name) + metadata.length
  const own = MEMBER_BYTES + textBytes(memberId, groupInstanceId, clientId, protocolType)
  return protocols.reduce((sum, each) => sum + ofProtocol(each), own)
}

function groupBytes({ members, pendingJoins, removedIds, subscribedTopics, history }: ClassicGroup): number {
  let bytes = GROUP_BYTES
  for (const member of members.values()) bytes += memberBytes(member) + member.assignment.length
  for (const id of [...pendingJoins.keys(), ...removedIds]) bytes += PENDING_ID_BYTES + textBytes(id)
  for (const topic of subscribedTopics ?? []) bytes += TOPIC_BYTES + textBytes(topic)
  for (const { reason } of history) bytes += CAUSE_BYTES + textBytes(reason)
  return bytes
}
