// The routes under /api/deleted-topics.

import { Type } from 'typebox'
import { deletedTopics } from '../../../operations/deleted-topics.ts'
import { undeleteOrReplace } from '../../../operations/replace/undelete.ts'
import { unlessFailure } from '../../../operations/requests/denied.ts'
import { DeletedTopicList, Undeleted, Undeletion } from '../../contract/deleted-topics.ts'
import { type Route, route } from './route.ts'

export const deletedTopicRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/deleted-topics',
    summary: 'The deleted topics that can be undeleted, with their size and who deleted them',
    needs: 'Describe on each topic that is listed',
    response: DeletedTopicList,
    handle: async (_, cluster) => {
      const topics = await unlessFailure('ERR_UNSUPPORTED_VERSION', deletedTopics(await cluster.remote()), [])
      return { topics: topics.map(({ name, ...rest }) => ({ topic: name, ...rest })) }
    }
  }),
  route({
    method: 'POST',
    url: '/api/deleted-topics/:topic/undelete',
    summary: 'Recover a soft-deleted topic',
    needs: 'Delete on topic {topic} and Create on its name; for another name, also Read on topic {topic}',
    params: Type.Object({ topic: Type.String() }),
    body: Undeletion,
    response: Undeleted,
    handle: async ({ params, body }, cluster) => {
      const wanted = { name: params.topic, topicId: body.topicId, newName: body.as, keepsExpired: body.keepExpired }
      const { name, notes } = await undeleteOrReplace(await cluster.remote(), wanted)
      return { topic: name, notes: [...notes] }
    }
  })
]
