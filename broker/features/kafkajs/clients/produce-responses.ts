// Reads and replaces the response to a Produce request of kafkajs, which treats an error of one partition as that of all.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { produce } from '../../../../protocol/messages/produce.ts'
import type { RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'

export function errorCodesOf({ responses = [] }: ResponseDraft<typeof produce>): number[] {
  return responses.flatMap(topic => topic.partitionResponses ?? []).map(result => result.errorCode ?? ErrorCode.NONE)
}

export function refusalOf({ topicData }: RequestOf<typeof produce>, errorCode: number): ResponseDraft<typeof produce> {
  return {
    responses: topicData.map(({ name, partitionData }) => ({
      name,
      partitionResponses: partitionData.map(({ index }) => ({ index, errorCode, baseOffset: -1 }))
    }))
  }
}
