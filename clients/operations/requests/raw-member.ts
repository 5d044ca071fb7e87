// The identity and the requests of a member of a classic group. The caller decides when and where to send the requests,
// and what to repeat: `moldau consume`, the simulator's members, the benchmark and the tests each have their own rules.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { joinGroup } from '../../../protocol/messages/join-group.ts'
import type { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import type { syncGroup } from '../../../protocol/messages/sync-group.ts'
import type { RequestDraft, ResponseOf } from '../../../protocol/schema.ts'

const PROTOCOL_TYPE = 'consumer'

export interface RawMemberOptions {
  readonly groupId: string
  /** The instance id of a static member. */
  readonly instanceId?: string | null
  /** The names of the assignment strategies that the member offers. */
  readonly strategies: readonly string[]
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
}

export interface MemberIdentity {
  readonly groupId: string
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly generationId: number
}

export interface MemberAssignment {
  readonly memberId: string
  readonly assignment: Buffer
}

export class RawMember {
  memberId = ''
  generationId = -1
  /** The members for which this member has to compute assignments. Empty unless it is the leader. */
  members: ResponseOf<typeof joinGroup>['members'] = []
  readonly #o: RawMemberOptions
  #protocolName: string | null = null

  constructor(options: RawMemberOptions) {
    this.#o = options
  }

  /** This is also the whole Heartbeat request. */
  get identity(): MemberIdentity {
    const { groupId, instanceId = null } = this.#o
    return { groupId, memberId: this.memberId, groupInstanceId: instanceId, generationId: this.generationId }
  }

  joinRequest(metadata: Buffer): RequestDraft<typeof joinGroup> {
    const { strategies, sessionTimeoutMs, rebalanceTimeoutMs } = this.#o
    const protocols = strategies.map(name => ({ name, metadata }))
    return { ...this.identity, sessionTimeoutMs, rebalanceTimeoutMs, protocolType: PROTOCOL_TYPE, protocols }
  }

  /** Takes the member id and the generation from a response, as far as it has them. */
  onJoinResponse(response: ResponseOf<typeof joinGroup>): void {
    if (response.errorCode === ErrorCode.MEMBER_ID_REQUIRED) this.memberId = response.memberId
    if (response.errorCode !== ErrorCode.NONE) return
    this.memberId = response.memberId
    this.generationId = response.generationId
    this.#protocolName = response.protocolName
    this.members = response.leader === response.memberId && !response.skipAssignment ? response.members : []
  }

  syncRequest(assignments: readonly MemberAssignment[]): RequestDraft<typeof syncGroup> {
    return { ...this.identity, protocolType: PROTOCOL_TYPE, protocolName: this.#protocolName, assignments }
  }

  leaveRequest(): RequestDraft<typeof leaveGroup> {
    const { groupId, memberId } = this.identity
    return { groupId, memberId, members: [{ memberId }] }
  }
}
