// Envelope, version 0: handles a client's request that another broker has forwarded to the active controller (KIP-590;
// EnvelopeUtils.scala, ControllerApis.scala). The Envelope response wraps the response for the client. The Envelope
// response itself has an error code only if the envelope is invalid or this node is not the active controller.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { encodeResponse, parseRequestHeader, type RequestHeader, readRequest } from '../../protocol/frame.ts'
import { envelope } from '../../protocol/messages/envelope.ts'
import type { Api, RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import { clientHostIn, principalIn } from '../net/envelopes.ts'
import { errorCodeOf } from '../net/error-code.ts'
import type { RequestContext } from '../net/request-context.ts'
import { type LogChanges, watchChanges } from './audit/watch.ts'
import { on } from './base/check.ts'
import { type Handler, handler } from './base/handler.ts'
import type { Services } from './base/services.ts'
import { bodyOf } from './request-limits.ts'

type Answer = ResponseDraft<typeof envelope>

export function envelopeHandler(handlers: () => readonly Handler[]) {
  return handler({
    api: envelope,
    permissions: { node: on('CLUSTER', 'CLUSTER_ACTION') },
    /** The request in the envelope passes through its own guard, with the principal and the address of the client. */
    guard: (request, check) => {
      // Until the ACLs are loaded, the client would be denied by mistake. Return NOT_CONTROLLER instead, so that the
      // forwarding broker retries.
      const errorCode = check.services.authorizer.isLoaded ? check.refusal('node') : ErrorCode.NOT_CONTROLLER
      return errorCode === ErrorCode.NONE ? check.pass(request) : { errorCode }
    },
    handle: (request, context, services): Answer | Promise<Answer> => {
      const clientHost = clientHostIn(request)
      if (clientHost === null) return { errorCode: ErrorCode.INVALID_REQUEST }
      const principal = principalIn(request)
      if (principal === null) return { errorCode: ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE }
      const frame = request.requestData
      const header = headerOf(frame)
      if (!header) return { errorCode: ErrorCode.UNSUPPORTED_VERSION }
      const found = handlers().find(each => each.api.key === header.apiKey)
      if (!found || found.forwards === 'no') return { errorCode: ErrorCode.INVALID_REQUEST }
      const { apiVersion, correlationId, clientId } = header
      const [lowest, highest] = found.api.versions
      if (apiVersion < lowest || apiVersion > highest) return { errorCode: ErrorCode.UNSUPPORTED_VERSION }
      const inner = requestIn(found, header, frame, services)
      if (!inner) return { errorCode: ErrorCode.UNSUPPORTED_VERSION }
      if (!services.controller.isActive) return { errorCode: ErrorCode.NOT_CONTROLLER }
      const client = { apiVersion, correlationId, clientId, ...principal, clientHost, isForwarded: true }
      const ofClient = { ...context, ...client }
      return answer(found, inner, ofClient, services, watchChanges(found.api, inner, ofClient, services, context))
    }
  })
}

async function answer(
  found: Handler,
  request: RequestOf<Api>,
  context: RequestContext,
  services: Services,
  logChanges: LogChanges | null
): Promise<Answer> {
  let body: ResponseDraft<Api> | null
  try {
    body = await found.handle(request, context, services)
  } catch (error) {
    logChanges?.({ errorCode: errorCodeOf(error) })
    // Another node has become the active controller. The sender of the envelope will ask that node.
    if (isFailure(error, 'ERR_NOT_CONTROLLER')) return { errorCode: ErrorCode.NOT_CONTROLLER }
    body = refusal(found, request, context, services, error)
  }
  logChanges?.(body ?? {})
  const frame = Buffer.concat(encodeResponse(found.api, context.apiVersion, context.correlationId, body ?? {}))
  return { errorCode: ErrorCode.NONE, responseData: frame.subarray(4) }
}

function refusal(
  { api, refuse }: Handler,
  request: RequestOf<Api>,
  context: RequestContext,
  services: Services,
  error: unknown
): ResponseDraft<Api> {
  const errorCode = errorCodeOf(error)
  if (errorCode === ErrorCode.UNKNOWN_SERVER_ERROR) {
    services.logger.error({ err: error, api: api.name, version: context.apiVersion }, 'request-failed')
  }
  const outcome = { errorCode, errorMessage: isFailure(error) ? error.message : null }
  return refuse ? refuse(request, outcome, context) : outcome
}

function headerOf(frame: Buffer): RequestHeader | null {
  try {
    return parseRequestHeader(frame)
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

function requestIn(found: Handler, header: RequestHeader, frame: Buffer, { limits }: Services): RequestOf<Api> | null {
  try {
    return readRequest(found.api, header.apiVersion, bodyOf(found, frame, header, limits))
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}
