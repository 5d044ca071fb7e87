// Defines what a handler is: a function that takes a request and returns a response or a promise of a response.
// Handlers never use sockets or buffers. Requests of one connection begin in the order of their arrival, and their
// responses are sent in the same order (net/connection.ts). Fields that a response omits get the defaults of the
// schema.

import type { Api, RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import type { TopicRefusal } from '../../fetch/read.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Later } from '../../runtime/later.ts'
import type { Services } from './services.ts'

export type Response<A extends Api> = ResponseDraft<A> | null

/** The result of a handler: a response, or a promise of a response. */
export type Answer<A extends Api> = Response<A> | Promise<Response<A>> | Later<Response<A>>

/** Creates a response with the same error for every part of the request. */
export type Refuse<A extends Api> = (
  request: RequestOf<A>,
  outcome: { readonly errorCode: number; readonly errorMessage: string | null },
  context: RequestContext
) => ResponseDraft<A>

export interface Handler<A extends Api = Api> {
  readonly api: A
  /** Whether the response may be large. A connection works on only one request with a large response at a time. */
  readonly isBulky: boolean
  /** Whether another broker has sent this request. A large response to a broker must not wait for clients that do not
   *  read their responses. */
  isOfBroker(request: RequestOf<A>, services: Services): boolean
  /** Whether only the active controller can respond (KIP-590). 'whole' means that the request is forwarded unchanged.
   *  'parts' means that the handler itself forwards only what the controller has to decide. */
  readonly forwards: 'no' | 'whole' | 'parts'
  /**
   * Creates the response to a refused request. Null if the API's response has a top-level error code and needs nothing
   * else.
   */
  readonly refuse: Refuse<A> | null
  /** Only the guards of Fetch, ShareFetch and ShareAcknowledge pass `topicRefusal`. */
  handle(request: RequestOf<A>, context: RequestContext, services: Services, topicRefusal?: TopicRefusal): Answer<A>
}

const NO = (): boolean => false

/** Defines a handler. If `handle` returns null, nothing is sent (Produce with acks=0). If `handle` throws a
 *  MoldauError, dispatch converts the error into an error code. */
export function handler<A extends Api>(
  api: A,
  handle: (request: RequestOf<A>, context: RequestContext, services: Services) => Answer<A>,
  isBulky = false,
  isOfBroker: Handler<A>['isOfBroker'] = NO
): Handler<A> {
  return { api, isBulky, isOfBroker, forwards: 'no', refuse: null, handle }
}

/** Defines a handler for requests that only the active controller can answer. The other brokers forward these
 *  requests. */
export function forwarded<A extends Api>(
  api: A,
  handle: (request: RequestOf<A>, context: RequestContext, services: Services) => Answer<A>,
  refuse: Refuse<A> | null,
  forwards: 'whole' | 'parts' = 'whole'
): Handler<A> {
  return { api, isBulky: false, isOfBroker: NO, forwards, refuse, handle }
}
