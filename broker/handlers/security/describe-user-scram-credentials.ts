// DescribeUserScramCredentials, version 0 (KIP-554): returns the credentials in the metadata, without their secrets.
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import { SCRAM } from '../../../protocol/scram.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata'>

export const onDescribeUserScramCredentials = handler(
  describeUserScramCredentials,
  ({ users }, _context, services: Needs) => {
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
      const credentialInfos = own.map(({ mechanism, iterations }) => ({ mechanism, iterations }))
      return { user, errorCode: ErrorCode.NONE, credentialInfos }
    })
    return { errorCode: ErrorCode.NONE, results }
  }
)
