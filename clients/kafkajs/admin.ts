// The admin client of kafkajs, with its fixes.
import type { Admin } from 'kafkajs'
import type { Cluster } from './cluster/cluster.ts'
import { plainAdmin } from './internals.ts'
import { ignore } from './waiting.ts'

export function createAdmin(options: { readonly cluster: Cluster }): Admin {
  const admin = plainAdmin(options)
  return {
    ...admin,
    // kafkajs looks up the leaders before it loads the topic's metadata. It reports a failure of that load itself.
    async deleteTopicRecords(request) {
      if (typeof request?.topic === 'string') await options.cluster.learn([request.topic]).catch(ignore)
      return await admin.deleteTopicRecords(request)
    }
  }
}
