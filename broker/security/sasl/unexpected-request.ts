// The response to a request that arrives in the middle of a SASL login. kafkajs does not notice that its OAuth token
// was refused, and sends its first request. If the connection just closed, the user would look for a network fault.
import { apiByKey } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { decodeRequest, encodeResponse, parseRequestHeader } from '../../../protocol/frame.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import type { Fields } from '../../../protocol/schema.ts'
import type { Response } from '../../net/slot.ts'

const errorCode = ErrorCode.ILLEGAL_SASL_STATE

/** Returns a response with ILLEGAL_SASL_STATE, or null if the API or its version is unknown. */
export function refuseUnexpected(frame: Buffer, errorMessage: string): Response {
  const { apiKey, apiVersion, correlationId, position } = parseRequestHeader(frame)
  const api = apiByKey(apiKey)
  if (api === undefined || apiVersion < api.versions[0] || apiVersion > api.versions[1]) return null
  // Metadata is the first request of every client, and clients look for its errors by the names of their topics.
  const asked = apiKey === metadata.key ? decodeRequest(metadata, apiVersion, frame, position).topics : null
  const topics = asked?.map(({ name, topicId }) => ({ name: name ?? '', topicId, errorCode }))
  const body = { ...withErrors(api.response.fields, errorMessage), ...(topics?.length ? { topics } : {}) }
  return encodeResponse(api, apiVersion, correlationId, body)
}

/** Sets every error code of a struct, and gives one element to each list that has error codes. Returns null if the
 *  struct has no error code. */
function withErrors(fields: Fields, errorMessage: string): object | null {
  const body: Record<string, unknown> = {}
  for (const [name, { shape }] of Object.entries(fields)) {
    const inner = shape.element?.shape.fields
    const element = inner ? withErrors(inner, errorMessage) : null
    if (element !== null) body[name] = [element]
    else if (/^(errorCode|partitionErrorCode)$/.test(name)) body[name] = errorCode
    else if (name === 'errorMessage') body[name] = errorMessage
  }
  return Object.keys(body).length > 0 ? body : null
}
