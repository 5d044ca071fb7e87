// ListGroups, API key 16. Version 4 filters by state (KIP-518), version 5 by type (KIP-848).

import { api, array, bool, i16, i32, text } from '../schema.ts'

/** Lists the groups that a broker coordinates. */
export const listGroups = api({
  key: 16,
  name: 'ListGroups',
  versions: [0, 5],
  flexibleFrom: 3,
  listeners: ['broker'],
  request: {
    statesFilter: array(text).since(4),
    typesFilter: array(text).since(5),
    /** moldau's own. Asks for `isIdle`. */
    marksIdle: bool.tag(1000, 5)
  },
  response: {
    throttleTimeMs: i32.since(1),
    errorCode: i16,
    groups: array({
      groupId: text,
      protocolType: text,
      groupState: text.since(4),
      groupType: text.since(5),
      /** moldau's own. The group has no members, and has not been used for the retention time of offsets. */
      isIdle: bool.tag(1000, 5)
    })
  }
})
