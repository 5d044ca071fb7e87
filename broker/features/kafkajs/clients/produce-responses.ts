// Reads and replaces the response to a Produce request of kafkajs, which treats an error of one partition as that of all.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { produce } from '../../../../protocol/messages/produce.ts'
import type { RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'

export function isStored({ responses = [] }: ResponseDraft<typeof produce>): boolean {
  return responses.flatMap(topic => topic.partitionResponses ?? []).every(result => !result.errorCode)
}

/** kafkajs refreshes its metadata after this response. It then repeats the request, or drops it and resolves the send. */
export function refusalOf({ topicData }: RequestOf<typeof produce>): ResponseDraft<typeof produce> {
  const errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
  return {
    responses: topicData.map(({ name, partitionData }) => ({
      name,
      partitionResponses: partitionData.map(({ index }) => ({ index, errorCode, baseOffset: -1 }))
    }))
  }
}
