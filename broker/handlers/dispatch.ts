// Turns the bytes of a request into the bytes of its response. If a frame is not a Kafka request, the connection is
// closed and one line is logged, as in Kafka. An ApiVersions request of an unsupported version gets a version 0
// response, so that newer clients can retry with a supported version (KIP-511).

import { KAFKAJS_SOFTWARE } from '../../protocol/constants.ts'
import { ErrorCode, errorMessage } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import {
  decodeResponse,
  encodeResponse,
  parseRequestHeader,
  type RequestHeader,
  readRequest
} from '../../protocol/frame.ts'
import { Holds } from '../../protocol/memory-pool.ts'
import type { apiVersions } from '../../protocol/messages/api-versions.ts'
import type { produce } from '../../protocol/messages/produce.ts'
import type { Api, Listener, RequestOf } from '../../protocol/schema.ts'
import type { KafkajsContext } from '../features/kafkajs/clients/client.ts'
import { UNCOUNTED_ELEMENTS } from '../limits/waiting-requests.ts'
import type { Connection } from '../net/connection.ts'
import { errorCodeOf } from '../net/error-code.ts'
import type { PeerKind, ResponseMemory } from '../net/memory/responses.ts'
import type { RequestContext } from '../net/request-context.ts'
import { type Answer, DeferredRequest, type Response } from '../net/slot.ts'
import { isExempt } from '../quotas/exemptions.ts'
import { MeteredRequest } from '../quotas/metered-request.ts'
import type { ErrorCounts } from '../runtime/error-counts.ts'
import { isLater, Later } from '../runtime/later.ts'
import { RequestTimer, type RequestTimes } from '../runtime/measures.ts'
import { type LogChanges, watchChanges } from './audit/watch.ts'
import type { Handler } from './base/handler.ts'
import type { Services } from './base/services.ts'
import { holding, isHeld } from './held-heartbeats.ts'
import { bodyOf, encodeWithinLimit, refuseUndecoded, whileWaiting } from './request-limits.ts'
import { isReplicated, whileIsolated } from './while-isolated.ts'

const PRODUCE = 0
const FETCH = 1
const API_VERSIONS = 18

export class Dispatch {
  readonly #services: Services
  readonly #handlers = new Map<number, Handler>()
  /** Indexed by API key. */
  readonly #times: RequestTimes[] = []
  readonly #errors: ErrorCounts[] = []
  readonly #controllerListeners: ReadonlySet<string>

  constructor(services: Services, handlers: readonly Handler[]) {
    this.#services = services
    this.#controllerListeners = new Set(
      services.config.listeners.filter(each => each.controller).map(({ name }) => name)
    )
    for (const each of handlers) {
      this.#handlers.set(each.api.key, each)
      this.#times[each.api.key] = services.measures.timesOf(each.api.name)
      this.#errors[each.api.key] = services.measures.errorsOf(each.api)
    }
  }

  /** Returns the response. Throws a MoldauError (or rejects with one) if the connection must be closed. */
  handle(frame: Buffer, connection: Connection): Answer | DeferredRequest {
    const { clock, quotas, limits, waitingRequests, health } = this.#services
    // A forwarded request counts against the client's quotas at the broker that has received it.
    const meteredSinceMs = quotas.hasClientQuotas && connection.forwardedFor === null ? clock.monotonicMs() : null
    const header = headerOf(frame)
    const found = this.#handlers.get(header.apiKey)
    const listener = this.#controllerListeners.has(connection.listenerName) ? 'controller' : 'broker'
    if (!found?.api.listeners.includes(listener)) {
      throw new MoldauError('ERR_UNSUPPORTED_VERSION', `API key ${header.apiKey} is not supported on this listener`)
    }
    const [lowest, highest] = found.api.versions
    if (header.apiVersion < lowest || header.apiVersion > highest) return this.#refuseVersion(found.api, header)
    const body = bodyOf(found, frame, header, limits)
    const elementsMax = body.elementsLeft
    let request: RequestOf<Api>
    try {
      request = readRequest(found.api, header.apiVersion, body)
    } catch (error) {
      const refusal = refuseUndecoded(found, header, error, limits)
      this.#errors[header.apiKey]!.add(errorCodeOf(error))
      return refusal
    }
    const elements = elementsMax - body.elementsLeft
    const chosen = health.isIsolated && listener === 'broker' ? whileIsolated(found, connection) : found
    const answer = this.#answer(chosen, header, request, frame, connection, listener, meteredSinceMs)
    if (elements <= UNCOUNTED_ELEMENTS || listener === 'controller' || connection.isOfNode) return answer
    return whileWaiting(answer, () => waitingRequests.add(connection, elements))
  }

  #answer(
    found: Handler,
    header: RequestHeader,
    request: RequestOf<Api>,
    frame: Buffer,
    connection: Connection,
    listener: Listener,
    meteredSinceMs: number | null
  ): Answer | DeferredRequest {
    const { clock, measures, kafkajs } = this.#services
    const arrivedMs = connection.receivedMs
    measures.trafficHistory.advance(arrivedMs)
    connection.clientId = header.clientId
    if (header.apiKey === PRODUCE)
      connection.hasReplicatedWrites ||= isReplicated(request as RequestOf<typeof produce>, this.#services)
    if (header.apiKey === API_VERSIONS)
      connection.isMoldauKafkajs ||= (request as RequestOf<typeof apiVersions>).clientSoftwareName === KAFKAJS_SOFTWARE
    const holds = found.isBulky ? new Holds() : undefined
    const context = contextOf(header, connection, listener, holds)
    // Both are undefined unless the client is kafkajs, whose requests brokers forward to each other. A stamp has
    // the age of a forwarded request.
    if (listener === 'broker') context.kafkajs = kafkajs.recognise(connection, header, request)
    context.stamp = context.kafkajs?.takeStamp(request)
    let metered: MeteredRequest | null = null
    // A stopping broker has to see all requests of kafkajs at once.
    const isSentOn = context.kafkajs !== undefined && kafkajs.departure !== null
    if (meteredSinceMs !== null && !isSentOn && !isExempt(found.api, request, context, this.#services)) {
      metered = new MeteredRequest(this.#services, found.api, context, connection)
      metered.arrived(request, frame.length, meteredSinceMs)
    }
    if (holds) {
      metered?.chargeTime()
      const reader = this.#readerOf(found, request, listener)
      // Kafka's names for the two kinds of Fetch requests (RequestMetrics.java).
      const fetchName = reader === 'consumer' ? 'FetchConsumer' : 'FetchFollower'
      const times = measures.timesOf(found.api.key === FETCH ? fetchName : found.api.name)
      const timer = new RequestTimer(times, arrivedMs)
      return new DeferredRequest(
        memory => {
          timer.begun(clock.monotonicMs())
          const limited = metered?.beginFetch(request) ?? request
          return this.#work(found, header, limited, withMemory(context, memory), timer, metered, null)
        },
        holds,
        reader
      )
    }
    const timer = new RequestTimer(this.#times[found.api.key]!, arrivedMs)
    // A broker that forwards for its client logs the changes itself.
    const logChanges =
      connection.forwardedFor === null ? watchChanges(found.api, request, context, this.#services) : null
    if (found.forwards === 'whole' && listener === 'broker' && !found.isCheckedFirst(request)) {
      const response = this.#forward(found, header, request, context, frame, metered, logChanges)
      metered?.chargeTime()
      return response.finally(() => timer.done(clock.monotonicMs()))
    }
    const chosen = isHeld(found.api, request) ? holding(found, connection, timer) : found
    return this.#work(chosen, header, request, context, timer, metered, logChanges)
  }

  #readerOf(found: Handler, request: RequestOf<Api>, listener: Listener): PeerKind {
    if (listener === 'controller') return 'controller'
    return found.isOfBroker(request, this.#services) ? 'follower' : 'consumer'
  }

  #work(
    found: Handler,
    header: RequestHeader,
    request: RequestOf<Api>,
    context: RequestContext,
    timer: RequestTimer,
    metered: MeteredRequest | null,
    logChanges: LogChanges | null
  ): Answer {
    const { clock } = this.#services
    const encoded = (body: object | null): Response => {
      logChanges?.(body ?? {})
      const buffers = this.#encode(found.api, header, body, metered)
      timer.done(clock.monotonicMs())
      return buffers
    }
    const failed = (error: unknown): Response => {
      logChanges?.({ errorCode: errorCodeOf(error) })
      timer.done(clock.monotonicMs())
      return this.#encode(found.api, header, this.#failed(found, header, request, context, error), metered)
    }
    let response: ReturnType<Handler['handle']>
    try {
      response = found.handle(request, context, this.#services)
    } catch (error) {
      return failed(error)
    }
    if (!isLater(response)) return encoded(response)
    metered?.chargeTime()
    return response instanceof Later ? response.map(encoded, failed) : response.then(encoded, failed)
  }

  /** Sends a request to the active controller. If this node becomes the active controller while the request waits, the
   *  request is handled here. */
  async #forward(
    found: Handler,
    header: RequestHeader,
    request: RequestOf<Api>,
    context: RequestContext,
    frame: Buffer,
    metered: MeteredRequest | null,
    logChanges: LogChanges | null
  ): Promise<Response> {
    const here = async () => {
      const body = await found.handle(request, context, this.#services)
      // The change is made even if its response is too large to be encoded.
      logChanges?.(body ?? {})
      return body === null ? [] : encodeWithinLimit(found.api, header, body, this.#services.limits)
    }
    try {
      const response = await this.#services.channel.forward(frame, context, here)
      // Decode the controller's response, because this broker counts its errors, and has to update its throttle time.
      const { body } = decodeResponse(found.api, header.apiVersion, Buffer.concat(response).subarray(4))
      logChanges?.(body)
      if (metered !== null) return this.#encode(found.api, header, body, metered)
      this.#errors[header.apiKey]!.count(header.apiVersion, body)
      return response
    } catch (error) {
      logChanges?.({ errorCode: errorCodeOf(error) })
      if (isFailure(error, 'ERR_UNSUPPORTED_VERSION')) throw error
      return this.#encode(found.api, header, this.#failed(found, header, request, context, error), metered)
    }
  }

  #encode(api: Api, header: RequestHeader, body: object | null, metered: MeteredRequest | null): Response {
    if (body === null) return null
    const buffers = encodeWithinLimit(api, header, metered?.withThrottleTime(body) ?? body, this.#services.limits)
    this.#errors[api.key]!.count(header.apiVersion, body)
    metered?.chargeTime()
    return buffers
  }

  #refuseVersion(api: Api, header: RequestHeader): readonly Buffer[] {
    if (api.key !== API_VERSIONS) {
      throw new MoldauError('ERR_UNSUPPORTED_VERSION', `${api.name} version ${header.apiVersion} is not supported`)
    }
    const [minVersion, maxVersion] = api.versions
    this.#errors[api.key]!.add(ErrorCode.UNSUPPORTED_VERSION)
    return encodeResponse(api, 0, header.correlationId, {
      errorCode: ErrorCode.UNSUPPORTED_VERSION,
      apiKeys: [{ apiKey: API_VERSIONS, minVersion, maxVersion }]
    })
  }

  /** Returns the response after a handler has failed, and logs unexpected errors. If the response has no field for an
   *  error code, this method throws, which closes the connection. */
  #failed(
    { api, refuse }: Handler,
    header: RequestHeader,
    request: RequestOf<Api>,
    context: RequestContext,
    error: unknown
  ): object {
    const errorCode = errorCodeOf(error)
    if (errorCode === ErrorCode.UNKNOWN_SERVER_ERROR) {
      this.#services.logger.error({ err: error, api: api.name, version: header.apiVersion }, 'request-failed')
    }
    const outcome = { errorCode, errorMessage: messageOf(error, errorCode) }
    if (refuse) return refuse(request, outcome, context)
    const fields = api.response.fields
    if (!('errorCode' in fields)) throw error instanceof MoldauError ? error : unexpected(api, error)
    return 'errorMessage' in fields ? outcome : { errorCode }
  }
}

function headerOf(frame: Buffer): RequestHeader {
  try {
    return parseRequestHeader(frame)
  } catch (cause) {
    if (!isFailure(cause)) throw cause
    throw new MoldauError(cause.code, `the header of a request cannot be read: ${cause.message}`, { cause })
  }
}

function messageOf(error: unknown, errorCode: number): string | null {
  return isFailure(error) ? error.message : errorMessage(errorCode)
}

function unexpected(api: Api, cause: unknown): MoldauError {
  return new MoldauError('ERR_CLOSED', `${api.name} failed unexpectedly`, { cause })
}

function contextOf(
  header: RequestHeader,
  connection: Connection,
  listener: Listener,
  holds: Holds | undefined
): KafkajsContext {
  const { requester } = connection
  return {
    apiVersion: header.apiVersion,
    correlationId: header.correlationId,
    clientId: header.clientId,
    principal: requester.principal,
    clientHost: requester.clientHost,
    isDelegated: requester.isDelegated,
    proxy: connection.proxy,
    listenerName: connection.listenerName,
    listener,
    localAddress: connection.localAddress,
    localPort: connection.localPort,
    isForwarded: false,
    connectionId: connection.id,
    arrivedMs: connection.receivedMs,
    connectedMs: connection.connectedMs,
    signal: connection.signal,
    connection,
    canSendFiles: connection.canSendFiles,
    holds,
    kafkajs: undefined,
    stamp: undefined
  }
}

function withMemory(context: RequestContext, memory: ResponseMemory): RequestContext {
  context.responseMemory = memory
  return context
}
