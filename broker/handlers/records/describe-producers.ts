// DescribeProducers, version 0: returns the idempotent producers known to this broker's replica, even if the replica is
// not the leader (KIP-664; ReplicaManager.scala, activeProducerState).
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import { topicNameRefusal } from '../../../protocol/topic-names.ts'
import { ResponseEntries } from '../../limits/response-entries.ts'
import { localReplica } from '../../partitions/local-replica.ts'
import { divide, on, partitionErrors } from '../base/check.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'partitions' | 'limits'>

export const onDescribeProducers = handler({
  api: describeProducers,
  elementsMax: ALL_THAT_FIT,
  permissions: { topic: on('TOPIC', 'READ') },
  guard: async (request, check) => {
    const { allowed, merged } = divide(
      request.topics,
      ({ name }) => check.refusal('topic', name),
      ({ name, partitionIndexes }, errorCode) => ({ name, partitions: partitionErrors(partitionIndexes, errorCode) })
    )
    const { topics } = await check.responseTo({ topics: allowed })
    return { topics: merged(topics) }
  },
  handle: (request, _context, services: Needs) => {
    const entries = new ResponseEntries(services.limits, 'at once')
    return {
      topics: request.topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map(partitionIndex => ({
          partitionIndex,
          ...describe(name, partitionIndex, entries, services)
        }))
      }))
    }
  }
})

function describe(topic: string, index: number, entries: ResponseEntries, services: Needs) {
  if (topicNameRefusal(topic) !== null) {
    return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, errorMessage: topicNameRefusal(topic) }
  }
  const located = localReplica(services.partitions.locate(topic, null, index), index, services)
  if (located.partition === null) {
    return { errorCode: located.errorCode, errorMessage: errorMessage(located.errorCode) }
  }
  const { producers } = located.partition.log
  const noRoom = entries.take(producers.size)
  if (noRoom !== null) return noRoom
  const activeProducers = Array.from(producers.all(), each => ({
    producerId: each.producerId,
    producerEpoch: each.producerEpoch,
    lastSequence: each.batches.at(-1)?.lastSequence ?? -1,
    lastTimestamp: each.lastTimestamp,
    coordinatorEpoch: each.coordinatorEpoch,
    currentTxnStartOffset: each.currentTxnFirstOffset
  }))
  return { errorCode: ErrorCode.NONE, activeProducers }
}
