// What /api accepts and returns about sessions, users, ACLs, quotas and certificates.
import { type Static, Type } from 'typebox'
import { AclOperation, OPERATIONS_OF, type Operation, type ResourceKind } from '../../../protocol/acls.ts'
import { nullable, orNull } from './contract.ts'

const oneOf = <const T extends string>(words: readonly T[]) => Type.Unsafe<T>({ type: 'string', enum: words })
const name = (description: string) => Type.String({ minLength: 1, maxLength: 4096, description })

const OPERATIONS = Object.keys(AclOperation).filter(each => each !== 'ANY' && each !== 'ALL') as Operation[]
const Subject = {
  principal: name('User:alice, or alice'),
  resourceType: oneOf(Object.keys(OPERATIONS_OF) as ResourceKind[]),
  resourceName: name('For the cluster: kafka-cluster')
}

export const Session = Type.Object({
  bootstrap: Type.String({ description: 'The address for clients' }),
  /** Null on a broker without security. */
  caller: nullable(
    Type.Object({
      principal: Type.String(),
      clientHost: Type.String(),
      knownBy: oneOf(['nothing', 'header', 'session', 'certificate'])
    })
  )
})

const Operations = Type.Array(oneOf(OPERATIONS))
const OnResources = Type.Array(Type.Object({ name: Type.String(), operations: Operations }))
/** The operations that the caller may perform. `someTopic` has those that are allowed on at least one topic name. */
export const Permissions = Type.Object({
  cluster: Operations,
  someTopic: Operations,
  topics: OnResources,
  groups: OnResources
})

export const User = Type.Object({ name: Type.String(), mechanisms: Type.Array(Type.String()) })
export const UserList = Type.Object({ users: Type.Array(User) })
export const PasswordDraft = Type.Object({ password: Type.Optional(name('If missing, one is generated')) })
export const UserDraft = Type.Object({
  name: name('The user name'),
  ...PasswordDraft.properties
})
export const NewPassword = Type.Object({
  password: nullable(Type.String({ description: 'The generated password, which cannot be read again' })),
  snippets: Type.Record(Type.String(), Type.String(), { description: 'Settings for this user, by client library' })
})

export const Acl = Type.Object({
  ...Subject,
  permission: oneOf(['ALLOW', 'DENY']),
  operation: oneOf(['ALL', ...OPERATIONS]),
  patternType: oneOf(['LITERAL', 'PREFIXED']),
  host: name('An IP address, a range, or *')
})
export const AclList = Type.Object({ total: Type.Integer({ description: 'ACLs that match' }), acls: Type.Array(Acl) })

export const AccessQuestion = Type.Object({
  ...Subject,
  operation: oneOf(OPERATIONS),
  host: Type.Optional(name('The IP address of the client'))
})
export const AccessAnswer = Type.Object({
  isAllowed: Type.Boolean(),
  reason: Type.String(),
  acl: nullable(Acl),
  text: Type.String({ description: 'The answer and its reason as one sentence' }),
  caveats: Type.Array(Type.String({ description: 'Facts that could not be checked and may change the result' }))
})

const EntityName = Type.Optional(orNull(name('Null stands for the default')))
const QuotaEntity = Type.Object({ user: EntityName, 'client-id': EntityName, ip: EntityName }, { minProperties: 1 })
export const Quota = Type.Object({
  entity: QuotaEntity,
  text: Type.String({ description: 'The entity in words' }),
  limits: Type.Record(Type.String(), Type.Number())
})
export const QuotaList = Type.Object({ quotas: Type.Array(Quota) })
export const QuotaChange = Type.Object({
  entity: QuotaEntity,
  limits: Type.Record(Type.String(), orNull(name('A number, or bytes such as 5MB. Null removes the limit')))
})

export const Certificate = Type.Object({
  listener: Type.String(),
  store: oneOf(['key', 'trust']),
  subject: Type.String(),
  notAfterMs: Type.Integer({ description: 'The expiry time, in milliseconds since 1970' })
})
export const CertificateList = Type.Object({
  certificates: Type.Array(Type.Object({ ...Certificate.properties, level: oneOf(['ok', 'warning', 'problem']) }))
})

export type Session = Static<typeof Session>
export type Permissions = Static<typeof Permissions>
export type User = Static<typeof User>
export type UserList = Static<typeof UserList>
export type NewPassword = Static<typeof NewPassword>
export type Acl = Static<typeof Acl>
export type AclList = Static<typeof AclList>
export type AccessQuestion = Static<typeof AccessQuestion>
export type AccessAnswer = Static<typeof AccessAnswer>
export type Quota = Static<typeof Quota>
export type QuotaList = Static<typeof QuotaList>
export type Certificate = Static<typeof Certificate>
export type CertificateList = Static<typeof CertificateList>
