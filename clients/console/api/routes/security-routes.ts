// /api/users, /api/acls, /api/quotas and /api/certificates.

import { Type } from 'typebox'
import { plainBytes } from '../../../../broker/config/units.ts'
import { WILDCARD } from '../../../../protocol/acls.ts'
import { rangeOf } from '../../../../protocol/address-ranges.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { checkAccess } from '../../../operations/access-check.ts'
import { expiryLevel } from '../../../operations/checks/expiry.ts'
import { keepingAdministrator } from '../../../operations/last-administrator.ts'
import { aclText, addAcls, listAcls, principalOf, removeAcls } from '../../../operations/requests/acls.ts'
import { alterQuota, entityText, listQuotas, type QuotaEntity } from '../../../operations/requests/quotas.ts'
import { ResponseError } from '../../../operations/requests/remote.ts'
import { deleteUser, generatePassword, listUsers, setPassword } from '../../../operations/requests/users.ts'
import { javaSettings, kafkajsCode, librdkafkaSettings } from '../../../operations/secure/client-settings.ts'
import { checkAclNames, checkUnpadded } from '../../../operations/typed-names.ts'
import {
  AccessAnswer,
  AccessQuestion,
  Acl,
  AclList,
  CertificateList,
  NewPassword,
  PasswordDraft,
  QuotaChange,
  QuotaList,
  UserDraft,
  UserList
} from '../../contract/security.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { Done, type Route, route } from './route.ts'

const Named = Type.Object({ user: Type.String() })
const DESCRIBE = 'Describe on the cluster'
const ALTER = 'Alter on the cluster'

export const securityRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/users',
    summary: 'The SCRAM users',
    needs: DESCRIBE,
    response: UserList,
    handle: async (_, cluster) => {
      const users = await listUsers(await cluster.remote())
      return {
        users: users.map(({ name, credentials }) => ({ name, mechanisms: credentials.map(each => each.mechanism) }))
      }
    }
  }),
  route({
    method: 'POST',
    url: '/api/users',
    summary: 'Add a user',
    needs: ALTER,
    body: UserDraft,
    response: NewPassword,
    handle: async ({ body: { name, password } }, cluster) => {
      checkUnpadded(name)
      const remote = await cluster.remote()
      const [existing] = await listUsers(remote, [name])
      if (existing !== undefined)
        throw new ResponseError(ErrorCode.DUPLICATE_RESOURCE, `user ${name}`, 'the user exists already')
      return await givePassword(cluster, name, password)
    }
  }),
  route({
    method: 'PATCH',
    url: '/api/users/:user',
    summary: 'Replace the password of a user',
    needs: ALTER,
    params: Named,
    body: PasswordDraft,
    response: NewPassword,
    handle: async ({ params: { user }, body }, cluster) => {
      const remote = await cluster.remote()
      const [existing] = await listUsers(remote, [user])
      if (existing === undefined) throw new MoldauError('ERR_UNKNOWN_NAME', `there is no user '${user}'`)
      return await givePassword(cluster, user, body.password)
    }
  }),
  route({
    method: 'DELETE',
    url: '/api/users/:user',
    summary: 'Delete a user. Its ACLs and quotas remain',
    needs: ALTER,
    params: Named,
    response: Done,
    handle: async ({ params: { user } }, cluster) => {
      const remote = await cluster.remote()
      await keepingAdministrator(remote, { deletedUser: user }, () => deleteUser(remote, user), cluster.caller)
      return { done: true }
    }
  }),
  route({
    method: 'GET',
    url: '/api/acls',
    summary: 'The ACLs, ordered by user and resource',
    needs: DESCRIBE,
    query: Type.Object({
      search: Type.Optional(Type.String({ description: 'Words that must all occur in an ACL: alice write orders' })),
      offset: Type.Optional(Type.Integer({ minimum: 0 })),
      limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 1000 }))
    }),
    response: AclList,
    handle: async ({ query: { search = '', offset = 0, limit = 200 } }, cluster) => {
      const words = search.toLowerCase().split(/\s+/)
      const all = await listAcls(await cluster.remote())
      const acls = all.filter(acl => words.every(word => aclText(acl).toLowerCase().includes(word)))
      return { total: acls.length, acls: acls.slice(offset, offset + limit) }
    }
  }),
  route({
    method: 'POST',
    url: '/api/acls',
    summary: 'Add ACLs that allow or deny',
    needs: ALTER,
    body: Type.Object({ acls: Type.Array(Acl, { minItems: 1, maxItems: 1000 }) }),
    response: Done,
    handle: async ({ body }, cluster) => {
      const remote = await cluster.remote()
      const added = body.acls.map(checkedAcl)
      await keepingAdministrator(remote, { added }, () => addAcls(remote, added), cluster.caller)
      return { done: true }
    }
  }),
  route({
    method: 'DELETE',
    url: '/api/acls',
    summary: 'Remove one ACL',
    needs: ALTER,
    query: Acl,
    response: Done,
    handle: async ({ query }, cluster) => {
      // A principal that already has a type prefix is not normalized, so that every listed ACL can be removed.
      const acl = query.principal.includes(':') ? query : { ...query, principal: principalOf(query.principal) }
      const remote = await cluster.remote()
      const remove = () => removeAcls(remote, [acl])
      const removed = await keepingAdministrator(remote, { removed: [acl] }, remove, cluster.caller)
      if (removed.length === 0) throw new MoldauError('ERR_UNKNOWN_NAME', `there is no ACL "${aclText(acl)}"`)
      return { done: true }
    }
  }),
  route({
    method: 'GET',
    url: '/api/acls/check',
    summary: 'Whether a user may perform an operation from an address, and by which rule',
    needs: DESCRIBE,
    query: AccessQuestion,
    response: AccessAnswer,
    handle: async ({ query }, cluster) => {
      const question = { ...withPrincipals(query), host: query.host ?? null }
      const answer = await checkAccess(await cluster.remote(), question)
      return { ...answer, caveats: [...answer.caveats] }
    }
  }),
  route({
    method: 'GET',
    url: '/api/quotas',
    summary: 'The quotas of users, client ids and addresses',
    needs: 'DescribeConfigs on the cluster',
    response: QuotaList,
    handle: async (_, cluster) => {
      const quotas = await listQuotas(await cluster.remote())
      return { quotas: quotas.map(each => ({ ...each, text: entityText(each.entity) })) }
    }
  }),
  route({
    method: 'PATCH',
    url: '/api/quotas',
    summary: 'Set or remove limits of one quota',
    needs: 'AlterConfigs on the cluster',
    body: QuotaChange,
    response: Done,
    handle: async ({ body: { entity, limits } }, cluster) => {
      if (Object.values(limits).some(each => each !== null)) checkEntity(entity)
      const values = Object.entries(limits).map(([name, text]) => [name, text === null ? null : limitOf(name, text)])
      await alterQuota(await cluster.remote(), entity, Object.fromEntries(values))
      return { done: true }
    }
  }),
  route({
    method: 'GET',
    url: '/api/certificates',
    summary: 'The certificates of the responding broker, ordered by expiry',
    needs: DESCRIBE,
    response: CertificateList,
    handle: async (_, { mayDescribeCluster, certificates }) => {
      if (!mayDescribeCluster) throw new ResponseError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 'certificates')
      const sorted = certificates.toSorted((a, b) => a.notAfterMs - b.notAfterMs)
      return { certificates: sorted.map(each => ({ ...each, level: expiryLevel(each.notAfterMs, Date.now()) })) }
    }
  })
]

/** Sets the user's password. The response contains the password only if it was generated here. */
async function givePassword(cluster: ClusterAccess, name: string, chosen: string | undefined): Promise<NewPassword> {
  const password = chosen ?? generatePassword()
  await setPassword(await cluster.remote(), name, password)
  const shown = chosen === undefined ? password : null
  const { scramAddress } = cluster.options
  if (scramAddress === null) return { password: shown, snippets: {} }
  const login = { servers: [scramAddress], user: name, password: shown ?? 'PASSWORD', authorityFile: 'AUTHORITY.pem' }
  const snippets = {
    Java: javaSettings(login),
    librdkafka: librdkafkaSettings(login),
    kafkajs: kafkajsCode(login, 'password.txt')
  }
  return { password: shown, snippets }
}

/** Refuses an ACL that could never match a request, although a broker would accept it. */
function checkedAcl(acl: Acl): Acl {
  const { host, resourceName, patternType } = acl
  if (host !== WILDCARD && rangeOf(host) === null) {
    throw new MoldauError('ERR_USAGE', `'${host}' is not an IP address or a range such as 10.0.0.0/8`)
  }
  if (resourceName.includes(WILDCARD) && (resourceName !== WILDCARD || patternType === 'PREFIXED')) {
    throw new MoldauError(
      'ERR_USAGE',
      `'${resourceName}' would be compared literally; use * alone, or a prefix without *`
    )
  }
  checkAclNames(acl)
  return withPrincipals(acl)
}

/** Adds the prefix `User:` to a user name that has no principal type. */
function withPrincipals<T extends Acl | AccessQuestion>(subject: T): T {
  const { principal, resourceType, resourceName } = subject
  const isUser = resourceType === 'USER' && resourceName !== WILDCARD
  return {
    ...subject,
    principal: principalOf(principal),
    resourceName: isUser ? principalOf(resourceName) : resourceName
  }
}

/** Refuses the wildcard `*` and the prefix `User:`. They are valid in an ACL, but in a quota they would match no
 *  client. */
function checkEntity(entity: QuotaEntity): void {
  for (const name of Object.values(entity)) checkUnpadded(name ?? '')
  if (Object.values(entity).includes(WILDCARD))
    throw new MoldauError('ERR_USAGE', 'a quota has no wildcard; set the default instead')
  if (entity.user?.startsWith('User:')) throw new MoldauError('ERR_USAGE', "omit 'User:' from the user of a quota")
}

function limitOf(name: string, text: string): number {
  const value = Number(name.endsWith('_byte_rate') ? plainBytes(text) : text)
  if (Number.isFinite(value) && value > 0) return value
  throw new MoldauError('ERR_USAGE', `${name} must be a number above 0, not '${text}'`)
}
