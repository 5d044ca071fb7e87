// Guards of ShareFetch and ShareAcknowledge.

import type { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import type { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import type { Guard } from './check.ts'

export const guardShareFetch: Guard<typeof shareFetch, 'group' | 'topic'> = (request, check) => check.pass(request)

export const guardShareAcknowledge: Guard<typeof shareAcknowledge, 'group' | 'topic'> = (request, check) =>
  check.pass(request)
