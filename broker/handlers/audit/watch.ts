// Applies the rule of an API to one request, and logs the changes that it finds.
import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Api, RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from '../base/services.ts'
import { resultOf } from './results.ts'
import type { ReadResponse, Rule } from './rule.ts'
import { RULES } from './table.ts'

/** Takes the response. Only the first call counts. */
export type LogChanges = (response: object) => void

/** The client ids of controller/channel.ts and quorum/peers.ts. */
const NODE_CLIENT = /^(broker-\d+-[a-z-]+|quorum-\d+)$/

const RULE_OF_KEY: (Rule | undefined)[] = []
for (const each of RULES) RULE_OF_KEY[each.api.key] = each

/** Call this before the handler. Returns null if there is nothing to log. `peer` is the context of the connection, which
 *  differs for a request in an envelope. */
export function watchChanges(
  api: Api,
  request: RequestOf<Api>,
  context: RequestContext,
  services: Services,
  peer = context
): LogChanges | null {
  const rule = RULE_OF_KEY[api.key]
  if (rule === undefined || request.validateOnly === true || isOfMoldauNode(peer, services)) return null
  const read = rule.begin(request, context, services)
  return read && logWith(read, api, context, services)
}

function logWith(
  read: ReadResponse<Api>,
  api: Api,
  context: RequestContext,
  { audit, controller }: Services
): LogChanges {
  const wasActive = controller.isActive
  let isLogged = false
  return response => {
    if (isLogged) return
    isLogged = true
    for (const attempt of read(response as ResponseDraft<Api>)) {
      if (attempt.errorCode === ErrorCode.NOT_CONTROLLER && !wasActive) continue
      const result = resultOf(attempt, context.isRepeated)
      if (result !== null) audit.write(context, api.name, attempt, result)
    }
  }
}

/** Such a node acts for itself, or logs the change of its client. */
function isOfMoldauNode(peer: RequestContext, services: Services): boolean {
  return (
    peer.listener === 'controller' &&
    NODE_CLIENT.test(peer.clientId ?? '') &&
    services.authorizer.wouldAllow(peer, 'CLUSTER_ACTION', 'CLUSTER', CLUSTER_NAME)
  )
}
