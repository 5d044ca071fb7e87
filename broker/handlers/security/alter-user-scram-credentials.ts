// AlterUserScramCredentials, version 0 (KIP-554). Responds when all running brokers know the change, so that a new user
// can log in at once.
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { decideAlterUsers } from '../../../replication/controller/scram-users.ts'
import { forwarded } from '../base/handler.ts'

export const onAlterUserScramCredentials = forwarded(
  alterUserScramCredentials,
  async (request, _context, { controller }) => ({
    results: await controller.decideAndShow(image => decideAlterUsers(image, request))
  }),
  ({ deletions, upsertions }, outcome) => {
    const users = new Set([...deletions, ...upsertions].map(each => each.name))
    return { results: [...users].map(user => ({ user, ...outcome })) }
  }
)
