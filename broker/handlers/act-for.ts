// Handles an empty Envelope (one with no request inside) on a client listener. All later requests on the connection get
// the permissions and quotas of the principal in the envelope. The console uses an empty Envelope to act for its user. The
// sender needs ClusterAction, which already lets a broker forward requests as any user. Apache Kafka has no such
// request.

import { CLUSTER_NAME } from '../../protocol/acls.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { decodeRequest, encodeResponse, parseRequestHeader } from '../../protocol/frame.ts'
import { envelope } from '../../protocol/messages/envelope.ts'
import type { Connection } from '../net/connection.ts'
import { clientHostIn, principalIn } from '../net/envelopes.ts'
import type { Services } from './base/services.ts'

export function isEnvelope(frame: Buffer): boolean {
  return frame[1] === envelope.key && frame[0] === 0
}

export function actFor(
  frame: Buffer,
  connection: Connection,
  { authorizer }: Pick<Services, 'authorizer'>
): readonly Buffer[] {
  const { apiVersion, correlationId, position } = parseRequestHeader(frame)
  const request = apiVersion === 0 ? decodeRequest(envelope, 0, frame, position) : null
  const [principal, clientHost] = request?.requestData.length === 0 ? [principalIn(request), clientHostIn(request)] : []
  if (!principal || !clientHost) {
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', `API key ${envelope.key} is not supported on this listener`)
  }
  const isAllowed = authorizer.allows(connection.caller, 'CLUSTER_ACTION', 'CLUSTER', CLUSTER_NAME)
  const own = connection.proxy?.own ?? connection.caller
  if (isAllowed) connection.proxy = { own, user: { principal: principal.principal, clientHost } }
  // The caller is switched only if there is an authorizer; without an authorizer, any client could switch users to use
  // another user's quotas. `isDelegated` keeps the connection from creating or reading the user's delegation tokens.
  if (isAllowed && authorizer.isEnabled)
    connection.caller = { principal: principal.principal, clientHost, isDelegated: true }
  const errorCode = isAllowed ? ErrorCode.NONE : ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  return encodeResponse(envelope, 0, correlationId, { errorCode })
}
