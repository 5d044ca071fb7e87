// Guards of ShareFetch and ShareAcknowledge. Topics are checked at each use, because a request does not name all topics
// of its session, and a right may be revoked while the request waits.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import type { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import type { Api, RequestOf } from '../../../protocol/schema.ts'
import type { Guard } from '../base/check.ts'

function guardOfMember<A extends Api>(groupOf: (request: RequestOf<A>) => string | null): Guard<A, 'group' | 'topic'> {
  return (request, check) => {
    const errorCode = check.refusal('group', groupOf(request) ?? '')
    if (errorCode !== ErrorCode.NONE) return check.refuse(request, errorCode)
    return check.pass(request, name => check.refusalById('topic', name))
  }
}

export const guardShareFetch = guardOfMember<typeof shareFetch>(request => request.groupId)
export const guardShareAcknowledge = guardOfMember<typeof shareAcknowledge>(request => request.groupId)
