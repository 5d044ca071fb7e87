// The requests about ACLs, with the protocol's numeric codes.
import type { Acl, AclFilter, Operation } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { createAcls } from '../../../protocol/messages/create-acls.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { describeAcls } from '../../../protocol/messages/describe-acls.ts'
import { throwIfError } from '../../cluster/errors.ts'
import type { Requests } from '../../cluster/requests.ts'

/** Apache Kafka reports some invalid ACLs as UNKNOWN_SERVER_ERROR, so that error ends a creation after this many attempts. */
const SERVER_ERRORS = 6

export function findAcls(remote: Requests, filter: AclFilter) {
  return remote.persist(async () => {
    const response = await remote.any(describeAcls, filter)
    check(response, 'DESCRIBE')
    return response.resources
  })
}

export async function storeAcls(remote: Requests, acls: readonly Acl[]): Promise<void> {
  const creations = acls.map(({ patternType, ...rest }) => ({ ...rest, resourcePatternType: patternType }))
  let serverErrors = 0
  const refusal = await remote.persist(async () => {
    const failed = (await remote.any(createAcls, { creations })).results.find(each => each.errorCode !== ErrorCode.NONE)
    const isInvalid = failed?.errorCode === ErrorCode.UNKNOWN_SERVER_ERROR && ++serverErrors === SERVER_ERRORS
    if (failed !== undefined && !isInvalid) check(failed, 'ALTER')
    return failed
  })
  if (refusal !== undefined) check(refusal, 'ALTER')
}

/** One attempt. Returns what it has deleted for each filter. */
export async function deleteMatchingAcls(remote: Requests, filters: readonly AclFilter[]) {
  const { filterResults } = await remote.any(deleteAcls, { filters })
  for (const result of [...filterResults, ...filterResults.flatMap(each => each.matchingAcls)]) check(result, 'ALTER')
  return filterResults
}

function check(
  { errorCode, errorMessage }: { errorCode: number; errorMessage: string | null },
  needed: Operation
): void {
  const disabled = "the cluster checks no permissions; set authorizer.class.name, or run 'moldau secure'"
  throwIfError(errorCode, 'ACLs', errorCode === ErrorCode.SECURITY_DISABLED ? disabled : errorMessage, needed)
}
