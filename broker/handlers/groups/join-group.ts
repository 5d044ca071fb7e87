// JoinGroup, versions 0-9. The response is sent when the next generation begins, which may take minutes.
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import type { Client } from '../../groups/classic/step-context.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { handler } from '../base/handler.ts'

/** The first version in which clients accept null as the protocol name. */
export const NULLABLE_PROTOCOL_NAME_SINCE = 7

export const onJoinGroup = handler(joinGroup, async (request, context, { groups }) => {
  const response = await groups.joinGroup(request, clientOf(context))
  if (context.apiVersion >= NULLABLE_PROTOCOL_NAME_SINCE) return response
  return { ...response, protocolName: response.protocolName ?? '' }
})

/** The host begins with a slash, because Java prints an address without a host name in this way. */
export function clientOf({ clientId, clientHost, apiVersion }: RequestContext): Client {
  return { clientId: clientId ?? '', clientHost: `/${clientHost}`, apiVersion }
}
