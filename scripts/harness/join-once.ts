// Joins a classic group over a raw connection, for the members of benchmarks and tests.
import type { RawMember } from '../../clients/operations/requests/raw-member.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { joinGroup } from '../../protocol/messages/join-group.ts'
import { syncGroup } from '../../protocol/messages/sync-group.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'

export interface Sender {
  send<A extends Api>(api: A, version: number, request: RequestDraft<A>): Promise<ResponseOf<A>>
}

/** Joins and syncs once, on a connection to the coordinator. As the leader, it gives every member the same assignment.
 *  Returns the first error. */
export async function joinOnce(
  member: RawMember,
  coordinator: Sender,
  metadata: Buffer,
  assignment: Buffer
): Promise<ErrorCode> {
  const joined = await coordinator.send(joinGroup, 5, member.joinRequest(metadata))
  member.onJoinResponse(joined)
  if (joined.errorCode === ErrorCode.MEMBER_ID_REQUIRED)
    return await joinOnce(member, coordinator, metadata, assignment)
  if (joined.errorCode !== ErrorCode.NONE) return joined.errorCode
  const assignments = member.members.map(({ memberId }) => ({ memberId, assignment }))
  return (await coordinator.send(syncGroup, 3, member.syncRequest(assignments))).errorCode
}
