// CreatePartitions, versions 0-3: adds partitions to topics (KIP-195).
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { mutationsFor } from '../../quotas/mutations.ts'
import { forwarded } from '../base/handler.ts'

export const onCreatePartitions = forwarded(
  createPartitions,
  async (request, context, services) => {
    const mutations = mutationsFor(createPartitions, request, context, services)
    const results = await services.controller.createPartitions(request, mutations.admits)
    return { throttleTimeMs: mutations.finish(), results }
  },
  ({ topics }, outcome) => ({ results: topics.map(({ name }) => ({ name, ...outcome })) })
)
