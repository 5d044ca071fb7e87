// The requests about soft-deleted topics.

import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { stagedName } from '../../../protocol/calls/replacement.ts'
import type { UndeleteRequest } from '../../features/undelete/parts.ts'
import { carryOut } from '../../features/undelete/requests.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Attempt } from '../base/attempt.ts'
import type { Services } from '../base/services.ts'
import type { CallHandler, Needed, Part } from './call.ts'
import { codeOfCall, fieldsIn, REFUSALS, runOnBroker } from './outcome.ts'

const OF_REPLACEMENT = ['inspect', 'claim', 'save', 'pause', 'replace', 'hold', 'finish']

export const onUndelete: CallHandler<'undeleteRequest'> = {
  permissions,
  audit,
  handle: async (request, { context, services: { softDeletedTopics, authorizer } }) => ({
    undeleteResponse: await runOnBroker(context, async () => ({
      report: await carryOut(softDeletedTopics, request, context, authorizer)
    }))
  })
}

/** As in CreateTopics and DeleteTopics, the permission on the cluster stands for that on every topic. */
function permissions(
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

function audit(asked: UndeleteRequest, response: Part): Attempt | null {
  if (!['undelete', 'purge', 'replace'].includes(asked.action)) return null
  const result = response.undeleteResponse?.[0]
  const errorCode = codeOfCall(response, result, failure => REFUSALS.includes(failure))
  if (errorCode === null) return null
  const { topicId = asked.topicId, count, notes, obstacle } = fieldsIn(result?.report?.toString())
  if (count === 0 || obstacle) return null
  const { action, name, newName, acceptsLoss, allowsNewReaders } = asked
  if (action === 'replace') return { resource: 'topic', name, action, details: { topicId }, errorCode }
  const details = action === 'purge' ? { topicId, count } : { topicId, newName, acceptsLoss, allowsNewReaders, notes }
  return { resource: 'topic', name, action, details, errorCode }
}
