// Tells nodes and operators from clients, on any listener. A peer claims a role with the client id of its first request,
// and has it if its user has the permission. A role only decides about limits, and grants no access.
import { CLUSTER_NAME } from '../../protocol/acls.ts'
import { DOCTOR_CLIENT_ID } from '../../protocol/constants.ts'
import { isFailure } from '../../protocol/failure.ts'
import { parseRequestHeader } from '../../protocol/frame.ts'
import type { Authorizer } from '../security/acls/authorizer.ts'
import type { Caller } from './request-context.ts'

export type Role = 'node' | 'operator' | 'client'

/** The client ids with which all releases, and Apache Kafka, connect to an inter-broker listener. */
const OF_NODES =
  /^(broker-\d+-([a-z-]+-\d+|status|txn-marker-sender)|AddPartitionsManager-client-\d+|controller-election|probe)$/

export function claimedRole(frame: Buffer): Role {
  try {
    const { clientId } = parseRequestHeader(frame)
    if (clientId === DOCTOR_CLIENT_ID) return 'operator'
    return OF_NODES.test(clientId ?? '') ? 'node' : 'client'
  } catch (error) {
    if (!isFailure(error)) throw error
    return 'client'
  }
}

export function mayHaveRole(authorizer: Authorizer, caller: Caller, role: Role): boolean {
  return authorizer.wouldAllow(caller, role === 'node' ? 'CLUSTER_ACTION' : 'DESCRIBE', 'CLUSTER', CLUSTER_NAME)
}
