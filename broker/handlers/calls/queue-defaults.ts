// The call with which a starting worker of queue() gives its group the default settings.
import { ErrorCode } from '../../../protocol/errors.ts'
import { storeQueueDefaults } from '../../features/shares/queue-defaults.ts'
import type { CallHandler } from './call.ts'

export const onQueueDefaults: CallHandler<'queueDefaultsRequest'> = {
  // The caller chooses neither a value nor the name of the topic, so the permissions of a worker suffice.
  permissions: ({ group, topics }) => [
    { key: 'readGroup', name: group },
    ...topics.map(name => ({ key: 'readTopic' as const, name }))
  ],
  audit: ({ group }, response) => {
    const [result] = response.queueDefaultsResponse ?? []
    if (!result?.isChanged) return null
    const details = { deadLetterTopic: result.deadLetterTopic, isolation: result.isolation }
    return { resource: 'group', name: group, action: 'set-defaults', details, errorCode: ErrorCode.NONE }
  },
  handle: async (request, { context, services }) => {
    const { group, topics } = request
    if (context.listener !== 'broker' || group === '' || topics.length === 0)
      return { errorCode: ErrorCode.INVALID_REQUEST }
    if (!topics.every(name => services.metadata.image.topicsByName.has(name)))
      return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
    return { queueDefaultsResponse: [await storeQueueDefaults(request, services.shares.parts)] }
  }
}
