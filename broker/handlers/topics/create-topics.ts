// CreateTopics, versions 2-7. Responds when the topics can be used on this broker. Version 5 returns the settings of
// each topic (KIP-525), version 7 its id.
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { topicDescriber } from '../../config/describe.ts'
import { mutationsFor } from '../../quotas/mutations.ts'
import { forwarded } from '../base/handler.ts'

export const onCreateTopics = forwarded(
  createTopics,
  async (request, context, services) => {
    const { controller, config } = services
    const mutations = mutationsFor(createTopics, request, context, services)
    const topics = await controller.createTopics(request, mutations.admits)
    const describeTopic = topicDescriber(config)
    return {
      throttleTimeMs: mutations.finish(),
      topics: topics.map(({ name, topicId, errorCode, errorMessage, partitionCount, replicationFactor, configs }) => {
        if (errorCode !== ErrorCode.NONE) return { name, errorCode, errorMessage }
        const made = { name, topicId, errorCode, errorMessage, numPartitions: partitionCount, replicationFactor }
        return { ...made, configs: describeTopic(configs) }
      })
    }
  },
  ({ topics }, outcome) => ({ topics: topics.map(({ name }) => ({ name, ...outcome })) })
)
