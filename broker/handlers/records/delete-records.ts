// DeleteRecords, versions 0-2: moves the log start offset up to the requested offset, but not beyond the high
// watermark. The offset -1 stands for the high watermark. The response is sent when the new start offset is durable and
// every live replica has applied that offset. The response contains the low watermark.
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { errorCodeOf } from '../../net/error-code.ts'
import { whenAcknowledgedIsCommitted } from '../../partitions/acknowledged.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { isInternalTopic } from '../../partitions/partitions.ts'
import { divide, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'partitions'>

const TO_HIGH_WATERMARK = -1
const NO_WATERMARK = -1

export const onDeleteRecords = handler({
  api: deleteRecords,
  permissions: { topic: on('TOPIC', 'DELETE') },
  guard: async (request, check) => {
    const { allowed, merged } = divide(
      request.topics,
      ({ name }) => check.refusal('topic', name),
      ({ name, partitions }, errorCode) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode, lowWatermark: -1 }))
      })
    )
    const { topics } = await check.responseTo({ ...request, topics: allowed })
    return { topics: merged(topics) }
  },
  handle: async (request, _context, services: Needs) => ({
    topics: await Promise.all(
      request.topics.map(async ({ name, partitions }) => ({
        name,
        partitions: await Promise.all(
          partitions.map(async ({ partitionIndex, offset }) => ({
            partitionIndex,
            ...(await deleteBefore(name, partitionIndex, offset, request.timeoutMs, services))
          }))
        )
      }))
    )
  })
})

async function deleteBefore(
  topic: string,
  index: number,
  offset: number,
  timeoutMs: number,
  services: Needs
): Promise<Answer> {
  const located = services.partitions.locate(topic, null, index)
  if (located.partition === null) return refused(located.errorCode)
  const { partition } = located
  if (isInternalTopic(topic)) return refused(ErrorCode.INVALID_TOPIC_EXCEPTION)
  if (partition.isReadOnly) return refused(ErrorCode.POLICY_VIOLATION)
  const { compacts, deletes } = partition.log.config
  // With cleanup.policy=compact alone, records can only be deleted by key. An empty cleanup.policy allows this request
  // (KIP-1161).
  if (compacts && !deletes) return refused(ErrorCode.POLICY_VIOLATION)
  try {
    const errorCode = await whenAcknowledgedIsCommitted(partition, timeoutMs, services)
    if (errorCode !== ErrorCode.NONE) return refused(errorCode)
    const before = offset === TO_HIGH_WATERMARK ? partition.highWatermark : offset
    partition.deleteRecordsBefore(before)
    const [answer] = await Promise.all([
      untilRemoved(partition, before, timeoutMs, services),
      partition.log.recordLogStart()
    ])
    return answer
  } catch (error) {
    if (!isFailure(error)) throw error
    return refused(errorCodeOf(error))
  }
}

interface Answer {
  readonly errorCode: number
  readonly lowWatermark: number
}

/** Waits until the log of every live replica begins at `before` or later (DelayedDeleteRecords.scala). */
function untilRemoved(partition: Partition, before: number, timeoutMs: number, services: Needs): Promise<Answer> {
  return new Promise(resolve => {
    let isAnswered = false
    const answer = (errorCode: number): void => {
      if (isAnswered) return
      isAnswered = true
      services.partitions.deadlines.cancel(deadline)
      resolve({ errorCode, lowWatermark: errorCode === ErrorCode.NONE ? partition.lowWatermark : NO_WATERMARK })
    }
    const deadline = services.partitions.deadlines.add(timeoutMs, () => answer(ErrorCode.REQUEST_TIMED_OUT))
    partition.whenRemoved(before, { done: answer })
  })
}

function refused(errorCode: number): Answer {
  return { errorCode, lowWatermark: NO_WATERMARK }
}
