// The requests about deleted topics that are still kept.
import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { carryOut, type KeptRequest } from '../../undelete/requests.ts'
import type { Services } from '../base/services.ts'
import type { Needed } from './call.ts'

/** As in CreateTopics and DeleteTopics, the right on the cluster stands for that on every topic. */
export function keptRightsFor(
  { action, name, newName, allowsNewReaders }: KeptRequest,
  context: RequestContext,
  { authorizer }: Services
): readonly Needed[] {
  // The list has only the topics that the caller may describe.
  if (action === 'list') return []
  if (action !== 'undelete' && action !== 'purge') return ['node']
  const needed: Needed[] = []
  // An undelete needs this too: it takes the kept topic from its owner, and may give it a name that the caller can delete.
  if (!authorizer.wouldAllow(context, 'DELETE', 'CLUSTER', CLUSTER_NAME)) needed.push({ key: 'deleteTopic', name })
  if (action === 'purge') return needed
  if (!authorizer.wouldAllow(context, 'CREATE', 'CLUSTER', CLUSTER_NAME))
    needed.push({ key: 'createTopic', name: newName ?? name })
  if (newName !== null && newName !== name) needed.push({ key: 'readTopic', name })
  if (allowsNewReaders) needed.push('alter')
  return needed
}

export async function keptResponseTo(
  request: KeptRequest,
  context: RequestContext,
  { keptTopics, authorizer }: Services
) {
  try {
    if (context.listener !== 'broker') throw new MoldauError('ERR_USAGE', 'this is a controller; connect to a broker')
    const report = await carryOut(keptTopics.parts, request, context, authorizer)
    return { failure: null, message: '', report: Buffer.from(JSON.stringify(report)) }
  } catch (error) {
    if (!isFailure(error)) throw error
    return { failure: error.code, message: error.message, report: Buffer.alloc(0) }
  }
}
