// The rules for changes of ACLs, users and delegation tokens.
import {
  type Acl,
  type AclFilter,
  AclOperation,
  AclPattern,
  AclPermission,
  AclResource
} from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { createAcls } from '../../../protocol/messages/create-acls.ts'
import { createDelegationToken } from '../../../protocol/messages/create-delegation-token.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { expireDelegationToken } from '../../../protocol/messages/expire-delegation-token.ts'
import { renewDelegationToken } from '../../../protocol/messages/renew-delegation-token.ts'
import { scramMechanismOf } from '../../../protocol/scram.ts'
import { tokenWith } from '../../../replication/controller/security/delegation-tokens.ts'
import type { Attempt } from '../base/attempt.ts'
import { codeOf, finderOf, rule } from './rule.ts'

/** Null matches anything in a filter. */
type AclFields = { readonly [Field in keyof Acl]?: Acl[Field] | null | undefined }

const wordFor = (words: Readonly<Record<string, number>>, id: unknown) =>
  Object.keys(words).find(each => words[each] === id)

function ofAcl(action: string, acl: AclFields, errorCode: number): Attempt {
  const name = `${wordFor(AclResource, acl.resourceType)}:${wordFor(AclPattern, acl.patternType)}:${acl.resourceName ?? ''}`
  const details = {
    principal: acl.principal,
    host: acl.host,
    operation: wordFor(AclOperation, acl.operation),
    permission: wordFor(AclPermission, acl.permissionType)
  }
  return { resource: 'acl', name, action, details, errorCode }
}

function fieldsOf(filter: AclFilter): AclFields {
  return {
    ...filter,
    resourceType: filter.resourceTypeFilter,
    patternType: filter.patternTypeFilter,
    resourceName: filter.resourceNameFilter,
    principal: filter.principalFilter,
    host: filter.hostFilter
  }
}

const forCreateAcls = rule(
  createAcls,
  ({ creations }) =>
    response =>
      creations.map((each, index) =>
        ofAcl('create', { ...each, patternType: each.resourcePatternType }, codeOf(response, response.results?.[index]))
      )
)

const forDeleteAcls = rule(deleteAcls, ({ filters }) => response => {
  const attempts = filters.flatMap((filter, index) => {
    const result = response.filterResults?.[index]
    const matches = result?.matchingAcls ?? []
    if (matches.length > 0) return matches.map(each => ofAcl('delete', each, codeOf(response, each)))
    return ofAcl('delete-matching', fieldsOf(filter), codeOf(response, result) || ErrorCode.RESOURCE_NOT_FOUND)
  })
  // Several filters can match the same ACL.
  return [...new Map(attempts.map(each => [JSON.stringify(each), each])).values()]
})

const forUsers = rule(alterUserScramCredentials, ({ upsertions, deletions }) => response => {
  const find = finderOf(response.results, each => each.user)
  const ofUsers = (action: string, credentials: typeof deletions): Attempt[] =>
    [...groupedBy(credentials, each => each.name)].map(([name, own]) => ({
      resource: 'user',
      name,
      action,
      details: { mechanisms: own.map(each => scramMechanismOf(each.mechanism)) },
      errorCode: codeOf(response, find(name))
    }))
  return [...ofUsers('delete-password', deletions), ...ofUsers('set-password', upsertions)]
})

const forCreateToken = rule(createDelegationToken, (request, { principal }) => response => {
  const { tokenId = '', errorCode = ErrorCode.NONE } = response
  const details = {
    owner: request.ownerPrincipalName ? `${request.ownerPrincipalType}:${request.ownerPrincipalName}` : principal,
    expiresMs: errorCode ? undefined : response.expiryTimestampMs,
    renewers: request.renewers.map(each => `${each.principalType}:${each.principalName}`)
  }
  return [{ resource: 'token', name: tokenId, action: 'create', details, errorCode }]
})

/** The request names the token only by its secret. */
const forExpiry = (action: string, api: typeof renewDelegationToken | typeof expireDelegationToken) =>
  rule(api, ({ hmac }, _context, { config, metadata }) => {
    const secret = config.get('delegation.token.secret.key')
    const token = secret ? tokenWith(metadata.image, secret, hmac) : undefined
    return ({ errorCode = ErrorCode.NONE, expiryTimestampMs }) => {
      const details = { owner: token?.owner, expiresMs: errorCode ? undefined : expiryTimestampMs }
      return [{ resource: 'token', name: token?.tokenId ?? '', action, details, errorCode }]
    }
  })

export const FOR_SECURITY = [
  forCreateAcls,
  forDeleteAcls,
  forUsers,
  forCreateToken,
  forExpiry('renew', renewDelegationToken),
  forExpiry('expire', expireDelegationToken)
]
