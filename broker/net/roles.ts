// Tells nodes and operators from clients, on any listener. A peer claims a role with the client id of its first request,
// and has it if its user has the permission. A role only decides about limits, and grants no access.
import { DOCTOR_CLIENT_ID } from '../../protocol/constants.ts'
import { CONDITIONAL_CLIENT_ID } from './request-context.ts'

/** A forwarder is a broker that sends requests for clients. It may connect like an operator, and is served like a client. */
export type Role = 'node' | 'operator' | 'forwarder' | 'client'

export const FORWARDER_CLIENT_ID = 'moldau-forwarder'

const CLIENT_ID_AT = 10
/** The client ids with which all releases, and Apache Kafka, connect to an inter-broker listener. */
const OF_NODES =
  /^(broker-\d+-([a-z-]+-\d+|status|txn-marker-sender)|AddPartitionsManager-client-\d+|controller-election)$/
/** The same for a controller listener. */
const OF_QUORUM = /^(quorum-|raft-client-|broker-)?\d+(-[a-z-]+)?$/
const OTHERS = new Map<string, Role>([
  [DOCTOR_CLIENT_ID, 'operator'],
  // Nodes use this id for a moment, but so may an application.
  ['probe', 'operator'],
  [FORWARDER_CLIENT_ID, 'forwarder'],
  [CONDITIONAL_CLIENT_ID, 'forwarder']
])

export function claimedRole(frame: Buffer, isController: boolean): Role {
  const clientId = clientIdOf(frame)
  if (isController) return OF_QUORUM.test(clientId) ? 'node' : 'operator'
  return OF_NODES.test(clientId) ? 'node' : (OTHERS.get(clientId) ?? 'client')
}

/** `parseRequestHeader` omits the client id for moldau's own APIs, such as the ping. */
function clientIdOf(frame: Buffer): string {
  if (frame.length < CLIENT_ID_AT) return ''
  return frame.toString('latin1', CLIENT_ID_AT, CLIENT_ID_AT + Math.max(0, frame.readInt16BE(CLIENT_ID_AT - 2)))
}
