// DeleteTopics, versions 1-6: deletes topics by name, and in version 6 also by id (KIP-516). Responds when the metadata
// does not contain the topics any more. Their files are deleted later.
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { mutationsFor } from '../../quotas/mutations.ts'
import { forwarded } from '../base/handler.ts'

type Request = RequestOf<typeof deleteTopics>

export const onDeleteTopics = forwarded(
  deleteTopics,
  async (request, context, services) => {
    const mutations = mutationsFor(deleteTopics, request, context, services)
    const responses = await services.controller.deleteTopics(namedIn(request, context.apiVersion), mutations.admits)
    return { throttleTimeMs: mutations.finish(), responses }
  },
  (request, outcome, { apiVersion }) => ({
    responses: namedIn(request, apiVersion).map(each => ({ ...each, ...outcome }))
  })
)

function namedIn({ topics, topicNames }: Request, apiVersion: number): Request['topics'] {
  return apiVersion >= 6 ? topics : topicNames.map(name => ({ name, topicId: ZERO_UUID }))
}
