// Logs the topics that the broker creates because a client uses them. The handlers call this themselves, because their
// responses do not tell who has created a topic.
import type { Api } from '../../../protocol/schema.ts'
import { shortened } from '../../audit/bounds.ts'
import type { OnCreation } from '../../controller/controller-channel.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from '../base/services.ts'
import { resultOf } from './results.ts'

export function autoCreationLog(api: Api, context: RequestContext, { audit }: Pick<Services, 'audit'>): OnCreation {
  return (name, errorCode) => {
    const attempt = { resource: 'topic', name, action: 'auto-create', errorCode }
    const result = resultOf(attempt)
    if (result === null) return
    // While there is no controller, every client keeps asking for its topics.
    if (result.outcome === 'unknown' && !audit.repeats.mayLog(`topic ${shortened(name)}`)) return
    audit.write(context, api.name, attempt, result)
  }
}
