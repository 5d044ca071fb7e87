// Requests that only the controller can handle. Brokers with KRaft forward them, and brokers with ZooKeeper refuse them.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { SendOptions } from '../../cluster/connection.ts'
import type { Requests } from './remote.ts'

/** Tries the current broker first, so that its next responses show the change. */
export async function toController<A extends Api>(
  remote: Requests,
  api: A,
  request: RequestDraft<A>,
  resultsOf: (response: ResponseOf<A>) => readonly { readonly errorCode: number }[],
  options: SendOptions = {}
): Promise<ResponseOf<A>> {
  const response = await remote.any(api, request, options)
  const results = resultsOf(response)
  if (results.length === 0 || results.some(each => each.errorCode !== ErrorCode.NOT_CONTROLLER)) return response
  const { controllerId } = await remote.metadata([])
  return controllerId < 0 ? response : await remote.to(controllerId, api, request, options)
}
