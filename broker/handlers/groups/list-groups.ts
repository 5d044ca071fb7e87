// ListGroups, versions 0-5: lists the groups that this broker coordinates.
import { listGroups } from '../../../protocol/messages/list-groups.ts'
import { handler } from '../base/handler.ts'

export const onListGroups = handler(listGroups, (request, _context, { groups }) => groups.listGroups(request))
