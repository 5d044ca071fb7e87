// The responses that the proxy builds or changes, in the version of the request.
import { HANDLERS } from '../../../broker/handlers/index.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import { type Body, refusalOf } from '../../../clients/launch/in-process/fault-responses.ts'
import { ErrorCode, type ErrorName } from '../../../protocol/errors.ts'
import { decodeResponse, encodeResponse, type RequestHeader } from '../../../protocol/frame.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { Api, RequestOf, ResponseDraft, ResponseOf } from '../../../protocol/schema.ts'

export interface Request extends RequestHeader {
  readonly api: Api
  readonly body: Body
}

/** The errors of these APIs are written into the broker's response. Their requests change nothing. */
export const needsResponse = ({ api }: Request): boolean => api === metadata || api === offsetFetch

/** Frames include their size. `response` is the broker's, if `needsResponse()`. */
export function errorResponse(request: Request, error: ErrorName, response?: Buffer): Buffer {
  const { api, apiVersion, body } = request
  const errorCode = ErrorCode[inVersionOf(request, error)]
  if (api === metadata) return edited(metadata, request, response!, each => failTopics(each, error))
  if (api === offsetFetch) return edited(offsetFetch, request, response!, each => failOffsets(each, error))
  if (api === apiVersions) {
    if (error !== 'UNSUPPORTED_VERSION') return encoded(request, { errorCode })
    const apiKeys = [{ apiKey: api.key, minVersion: 0, maxVersion: Math.max(0, apiVersion - 1) }]
    return encoded({ ...request, apiVersion: 0 }, { errorCode, apiKeys })
  }
  if (api === alterPartitionReassignments && /PARTITION|ASSIGNMENT/.test(error)) {
    const responses = (body as RequestOf<typeof alterPartitionReassignments>).topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode }))
    }))
    return encoded(request, { responses })
  }
  const handler = HANDLERS.find(each => each.api === api)!
  return encoded(request, refusalOf(handler, body, errorCode, { apiVersion } as RequestContext)!)
}

/** Without the feature, a client uses the transaction protocol from before KIP-890. */
export function withoutTransactionVersion(request: Request, response: Buffer): Buffer {
  if (request.api !== apiVersions) return response
  return edited(apiVersions, request, response, body => {
    body.finalizedFeatures = body.finalizedFeatures.filter(each => each.name !== 'transaction.version')
  })
}

/** A broker replaces an error that is newer than the request. */
function inVersionOf({ api, apiVersion }: Request, error: ErrorName): ErrorName {
  if (error === 'PRODUCER_FENCED' && apiVersion < (api.name === 'InitProducerId' ? 4 : 2))
    return 'INVALID_PRODUCER_EPOCH'
  if (error === 'TRANSACTION_ABORTABLE' && apiVersion < (api.name === 'Produce' ? 11 : 4)) return 'INVALID_TXN_STATE'
  return error
}

function failTopics({ topics }: ResponseOf<typeof metadata>, error: ErrorName): void {
  const errorCode = ErrorCode[error]
  for (const topic of topics) {
    if (error === 'REPLICA_NOT_AVAILABLE') Object.assign(topic.partitions[0] ?? {}, { errorCode })
    else if (error === 'LISTENER_NOT_FOUND') Object.assign(topic.partitions[0] ?? {}, { errorCode, leaderId: -1 })
    else Object.assign(topic, { errorCode, partitions: [] })
  }
}

function failOffsets(body: ResponseOf<typeof offsetFetch>, error: ErrorName): void {
  const errorCode = ErrorCode[error]
  for (const group of [body, ...body.groups]) {
    if (!/TOPIC|UNSTABLE/.test(error)) Object.assign(group, { errorCode, topics: [] })
    for (const { partitions } of group.topics) {
      for (const each of partitions) Object.assign(each, { errorCode, committedOffset: -1 })
    }
  }
}

function edited<A extends Api>(
  api: A,
  request: Request,
  response: Buffer,
  edit: (body: ResponseOf<A>) => void
): Buffer {
  const { body } = decodeResponse(api, request.apiVersion, response.subarray(4))
  edit(body)
  return encoded(request, body)
}

function encoded({ api, apiVersion, correlationId }: Request, body: object): Buffer {
  return Buffer.concat(encodeResponse(api, apiVersion, correlationId, body as ResponseDraft<Api>))
}
