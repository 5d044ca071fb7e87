// Refuses a change of users or ACLs that leaves no administrator, which is a user with Alter on the cluster. Whoever makes
// such a change is one, so only a change that locks out the caller needs another. A count of all administrators would not
// do, because the nodes are super users too.
import { policyOf } from '../../broker/security/acls/rules.ts'
import { CLUSTER_NAME } from '../../protocol/acls.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { isScram } from '../../protocol/scram.ts'
import { type AccessRules, answerFrom, authorizerSettings } from './access-check.ts'
import { type Action, Claim, readClaim } from './claims.ts'
import { aclText, listAcls, type NamedAcl } from './requests/acls.ts'
import { isAllowedOnCluster } from './requests/cluster-permissions.ts'
import { hasErrorCode, type Remote } from './requests/remote.ts'
import { listUsers } from './requests/users.ts'

export interface AccessChange {
  readonly deletedUser?: string | undefined
  readonly added?: readonly NamedAcl[]
  readonly removed?: readonly NamedAcl[]
}

interface Caller {
  readonly principal: string
  readonly clientHost: string | null
}

const ACTION: Action = { text: 'change of administrators', resource: '', isOfGroup: false, identity: 'access' }

/** Calls `make` unless the change locks out the last administrator. `user` is the one for whom the console acts. */
export async function keepingAdministrator<T>(
  remote: Remote,
  change: AccessChange,
  make: () => Promise<T>,
  user: Caller | null = null
): Promise<T> {
  const { deletedUser, added = [], removed = [] } = change
  const matters = deletedUser !== undefined || [...added, ...removed].some(each => each.resourceType === 'CLUSTER')
  const mayChange = matters && (await remote.persist(() => isAllowedOnCluster(remote, 'ALTER')))
  const caller = mayChange ? (user ?? (await callerOf(remote))) : null
  if (caller === null) return await make()
  // This is read before the wait for the claim, in which another administrator may delete the caller.
  const mayUseScram = user !== null || isScram(remote.network.user?.mechanism ?? '')
  const usesScram = mayUseScram && (await scramPrincipals(remote)).includes(caller.principal)
  const claim = await Claim.take(remote, ACTION, null)
  try {
    if (await leavesNone(remote, change, caller, usesScram)) {
      const advice = 'first give another user Alter on the cluster, or let another administrator make this change'
      const text = `this would lock out ${caller.principal}, the last known administrator; ${advice}`
      throw new MoldauError('ERR_REQUEST_FAILED', text)
    }
    return await make()
  } finally {
    await claim.end()
  }
}

async function leavesNone(remote: Remote, change: AccessChange, caller: Caller, usesScram: boolean): Promise<boolean> {
  const { deletedUser, added = [], removed = [] } = change
  const before = await clusterRules(remote)
  const gone = new Set(removed.map(aclText))
  const after = before && { ...before, acls: [...before.acls.filter(each => !gone.has(aclText(each))), ...added] }
  const users = await scramPrincipals(remote, deletedUser)
  if (!usesScram || users.includes(caller.principal)) {
    if (!administers(before, caller) || administers(after, caller)) return false
    // Apache Kafka hides its super users. They have every permission, also the one that only nodes need.
    if (before?.superUsers === null && (await isAllowedOnCluster(remote, 'CLUSTER_ACTION'))) return false
  }
  const others = [...users, ...otherLogins(after, usesScram)].filter(each => each !== caller.principal)
  return !others.some(principal => administers(after, { principal, clientHost: null }))
}

/** The principals that presumably log in without SCRAM. A super user with a certificate is taken for a node, and where the
 *  caller uses SCRAM, a plain name is taken for that of a deleted user. */
function otherLogins(rules: AccessRules | null, usesScram: boolean): string[] {
  const isSubject = (principal: string): boolean => principal.includes('=')
  const inAcls = rules?.acls.map(each => each.principal) ?? []
  if (usesScram) return inAcls.filter(isSubject)
  const superUsers = policyOf([], rules?.superUsers ?? '', false).superUsers
  return [...inAcls, ...[...superUsers].filter(each => !isSubject(each))]
}

/** Apache Kafka does not tell the principal, so there only a login with a password has a known one. */
async function callerOf(remote: Remote): Promise<Caller | null> {
  const login = remote.network.user
  return (await readClaim(remote, ACTION)) ?? (login ? { principal: `User:${login.name}`, clientHost: null } : null)
}

async function scramPrincipals(remote: Remote, except?: string): Promise<string[]> {
  return (await listUsers(remote)).filter(each => each.name !== except).map(each => `User:${each.name}`)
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
