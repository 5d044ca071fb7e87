// The APIs for the SCRAM credentials of users.

import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import { SCRAM } from '../../../protocol/scram.ts'
import { decideAlterUsers } from '../../../replication/controller/security/scram-users.ts'
import type { Refuse } from '../base/answer.ts'
import { guardCluster, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata'>

const refuseUserList: Refuse<typeof describeUserScramCredentials> = ({ users }, outcome) => ({
  ...outcome,
  results: users?.map(() => outcome)
})

/** DescribeUserScramCredentials, version 0 (KIP-554): returns the credentials in the metadata, without their
 *  secrets. */
export const onDescribeUserScramCredentials = handler({
  api: describeUserScramCredentials,
  permissions: { cluster: on('CLUSTER', 'DESCRIBE') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseUserList),
  handle: ({ users, wantsSalts }, _context, services: Needs) => {
    const credentials = services.metadata.image.scramCredentials
    const asked = users === null || users.length === 0 ? null : users.map(each => each.name)
    const counts = new Map<string, number>()
    for (const name of asked ?? [...credentials.values()].map(each => each.name))
      counts.set(name, (counts.get(name) ?? 0) + 1)
    const results = [...counts].map(([user, count]) => {
      const refused = (errorCode: number, errorMessage: string) => ({ user, errorCode, errorMessage })
      if (asked !== null && count > 1) {
        return refused(ErrorCode.DUPLICATE_RESOURCE, `${user} is repeated`)
      }
      const own = Object.values(SCRAM).flatMap(({ id }) => credentials.get(`${id} ${user}`) ?? [])
      if (own.length === 0) return refused(ErrorCode.RESOURCE_NOT_FOUND, `${user} has no SCRAM credentials`)
      const credentialInfos = own.map(({ mechanism, iterations, salt }) => ({
        mechanism,
        iterations,
        ...(wantsSalts && { salt })
      }))
      return { user, errorCode: ErrorCode.NONE, credentialInfos }
    })
    return { errorCode: ErrorCode.NONE, results }
  }
})

/** AlterUserScramCredentials, version 0 (KIP-554). Responds when all running brokers know the change, so that a new
 *  user can log in at once. */
export const onAlterUserScramCredentials = handler({
  api: alterUserScramCredentials,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'ALTER') },
  guard: guardCluster,
  handle: async (request, _context, { controller }) => ({
    results: await controller.decideAndShow(image => decideAlterUsers(image, request))
  }),
  refuse: ({ deletions, upsertions }, outcome) => {
    const users = new Set([...deletions, ...upsertions].map(each => each.name))
    return { results: [...users].map(user => ({ user, ...outcome })) }
  }
})
