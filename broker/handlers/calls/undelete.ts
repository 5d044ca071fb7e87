// The requests about deleted topics that are still soft-deleted.

import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { stagedName } from '../../../protocol/cluster/replacement.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { UndeleteRequest } from '../../features/undelete/parts.ts'
import { carryOut } from '../../features/undelete/requests.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from '../base/services.ts'
import type { Needed } from './call.ts'

const OF_REPLACEMENT = ['inspect', 'claim', 'save', 'pause', 'replace', 'hold', 'finish']

/** As in CreateTopics and DeleteTopics, the permission on the cluster stands for that on every topic. */
export function undeletePermissionsFor(
  { action, name, newName, allowsNewReaders }: UndeleteRequest,
  context: RequestContext,
  { authorizer }: Services
): readonly Needed[] {
  // The list has only the topics that the caller may describe.
  if (action === 'list') return []
  const unlessOnCluster = (
    operation: 'DELETE' | 'CREATE',
    key: 'deleteTopic' | 'createTopic',
    topic: string
  ): Needed[] => (authorizer.wouldAllow(context, operation, 'CLUSTER', CLUSTER_NAME) ? [] : [{ key, name: topic }])
  // An undelete needs this too: it takes the soft-deleted topic from its owner, and may give it a name that the caller can delete.
  const needed = unlessOnCluster('DELETE', 'deleteTopic', name)
  if (action === 'purge') return needed
  if (action === 'undelete' || action === 'preview') {
    needed.push(...unlessOnCluster('CREATE', 'createTopic', newName ?? name))
    if (newName !== null && newName !== name) needed.push({ key: 'readTopic', name })
  } else if (OF_REPLACEMENT.includes(action)) {
    const staged = stagedName(name)
    needed.push(...unlessOnCluster('CREATE', 'createTopic', name), { key: 'readTopic', name })
    needed.push(...unlessOnCluster('DELETE', 'deleteTopic', staged), { key: 'readTopic', name: staged })
  } else return ['node']
  if (allowsNewReaders) needed.push('alter')
  return needed
}

export async function undeleteResponseTo(
  request: UndeleteRequest,
  context: RequestContext,
  { softDeletedTopics, authorizer }: Services
) {
  try {
    if (context.listener !== 'broker') throw new MoldauError('ERR_USAGE', 'this is a controller; connect to a broker')
    const report = await carryOut(softDeletedTopics, request, context, authorizer)
    return { failure: null, message: '', report: Buffer.from(JSON.stringify(report)) }
  } catch (error) {
    if (!isFailure(error)) throw error
    return { failure: error.code, message: error.message, report: Buffer.alloc(0) }
  }
}
