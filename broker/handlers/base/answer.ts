// The results of handlers. Fields that a response omits get the defaults of the schema.
import type { Api, RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Later } from '../../runtime/later.ts'

export type Response<A extends Api> = ResponseDraft<A> | null

/** The result of a handler: a response, or a promise of a response. */
export type Answer<A extends Api> = Response<A> | Promise<Response<A>> | Later<Response<A>>

/** Creates a response with the same error for every part of the request. */
export type Refuse<A extends Api> = (
  request: RequestOf<A>,
  outcome: { readonly errorCode: number; readonly errorMessage: string | null },
  context: RequestContext
) => ResponseDraft<A>
