// Refuses a change of users or ACLs that leaves no administrator, which is a user with Alter on the cluster. Whoever makes
// such a change is one, so only a change that locks out the caller needs another.
import { CLUSTER_NAME } from '../../protocol/acls.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { isScram } from '../../protocol/scram.ts'
import { type AccessRules, answerFrom, authorizerSettings } from './access-check.ts'
import { aclText, listAcls, type NamedAcl } from './requests/acls.ts'
import { hasErrorCode, type Remote } from './requests/remote.ts'
import { listUsers } from './requests/users.ts'

export interface AccessChange {
  readonly deletedUser?: string
  readonly added?: readonly NamedAcl[]
  readonly removed?: readonly NamedAcl[]
}

interface Caller {
  readonly principal: string
  readonly clientHost: string | null
}

/** By default, the caller is the user whose password `remote` logs in with. */
export async function checkAdministratorRemains(
  remote: Remote,
  change: AccessChange,
  given?: Caller | null
): Promise<void> {
  const { deletedUser, added = [], removed = [] } = change
  const login = remote.network.user
  const caller = given ?? (login ? { principal: `User:${login.name}`, clientHost: null } : null)
  if (caller === null) return
  const hasScramLogin = Boolean(given) || isScram(login?.mechanism ?? '')
  const losesLogin = hasScramLogin && deletedUser !== undefined && caller.principal === `User:${deletedUser}`
  if (!losesLogin && ![...added, ...removed].some(each => each.resourceType === 'CLUSTER')) return
  const before = await clusterRules(remote)
  const gone = new Set(removed.map(aclText))
  const after = before && { ...before, acls: [...before.acls.filter(each => !gone.has(aclText(each))), ...added] }
  if (!losesLogin && (!administers(before, caller) || administers(after, caller))) return
  // An ACL or super.users may name a principal that cannot log in, or that is a node.
  const others = (await listUsers(remote)).map(each => `User:${each.name}`).filter(each => each !== caller.principal)
  if (others.some(principal => administers(after, { principal, clientHost: null }))) return
  const advice = 'first give another user Alter on the cluster, or let another administrator make this change'
  throw new MoldauError(
    'ERR_REQUEST_FAILED',
    `this would lock out ${caller.principal}, the last known administrator; ${advice}`
  )
}

/** Null without an authorizer. */
async function clusterRules(remote: Remote): Promise<AccessRules | null> {
  try {
    return { acls: await listAcls(remote, { resourceType: 'CLUSTER' }), ...(await authorizerSettings(remote)) }
  } catch (error) {
    if (hasErrorCode(error, ErrorCode.SECURITY_DISABLED)) return null
    throw error
  }
}

function administers(rules: AccessRules | null, { principal, clientHost: host }: Caller): boolean {
  const question = { principal, host, operation: 'ALTER', resourceType: 'CLUSTER', resourceName: CLUSTER_NAME } as const
  return rules === null || answerFrom(rules, question).isAllowed
}
