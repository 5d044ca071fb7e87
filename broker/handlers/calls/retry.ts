// The console's call that retries a delayed job at once.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { CallHandler } from './call.ts'

export const onRetry: CallHandler<'retryRequest'> = {
  // A worker with these permissions chooses the delay itself.
  permissions: ({ group, topic }) => [
    { key: 'readGroup', name: group },
    { key: 'readTopic', name: topic }
  ],
  audit: ({ group, topic, partition, offset }, response) => {
    if (!response.retryResponse?.[0]?.isChanged) return null
    const details = { topic, partition, offset }
    return { resource: 'group', name: group, action: 'retry-job', details, errorCode: ErrorCode.NONE }
  },
  handle: async ({ group, topic, partition, offset }, { services }) => {
    const located = services.partitions.locate(topic, null, partition)
    if (located.partition === null) return { retryResponse: [{ errorCode: located.errorCode }] }
    return { retryResponse: [await services.shares.partitions.retryNow(group, located.partition, offset)] }
  }
}
