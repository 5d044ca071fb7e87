// DeleteGroups, versions 0-3: deletes empty groups with their offsets (KIP-229). Version 3 adds an error message for
// failures of plug-ins. This broker has no plug-ins, so the message is always null.
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { handler } from '../base/handler.ts'

export const onDeleteGroups = handler(deleteGroups, async (request, _context, { groups }) => ({
  results: await groups.deleteGroups(request.groupsNames)
}))
