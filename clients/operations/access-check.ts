// Answers whether a user may perform an operation, and by which rule. Kafka has no request for this question, so the
// ACLs and the settings are read from the cluster and evaluated with the broker's own rules.
import { judge, policyOf, type Verdict } from '../../broker/security/acls/rules.ts'
import { CLUSTER_NAME, EVERY_USER, type Operation, type ResourceKind, WILDCARD } from '../../protocol/acls.ts'
import { addressOf } from '../../protocol/address-ranges.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { aclText, coded, listAcls, type NamedAcl, named, resourceText } from './requests/acls.ts'
import { ofBroker, settingsOf } from './requests/configs.ts'
import { type Remote, ResponseError } from './requests/remote.ts'

export interface AccessQuestion {
  readonly principal: string
  readonly operation: Operation
  readonly resourceType: ResourceKind
  readonly resourceName: string
  /** The client's IP address. If it is null, only ACLs for all addresses count. */
  readonly host: string | null
}

export interface AccessAnswer {
  readonly isAllowed: boolean
  readonly reason: Verdict['reason'] | 'no-authorizer'
  readonly acl: NamedAcl | null
  /** The answer and its reason as one sentence. */
  readonly text: string
  /** Notes about facts that could not be checked and that may change the answer. */
  readonly caveats: readonly string[]
}

/** `superUsers` and `allowsIfNoAcl` are null if the broker hides the value. Apache Kafka hides both settings whenever
 *  they are set. */
export interface AccessRules {
  readonly acls: readonly NamedAcl[]
  readonly superUsers: string | null
  readonly allowsIfNoAcl: boolean | null
}

const SUPER_USERS = 'super.users'
const ALLOW_EVERYONE = 'allow.everyone.if.no.acl.found'

export async function checkAccess(remote: Remote, question: AccessQuestion): Promise<AccessAnswer> {
  const { resourceType, resourceName, host } = question
  if (host !== null && addressOf(host) === null) throw new MoldauError('ERR_USAGE', `'${host}' is not an IP address`)
  try {
    const acls = await listAcls(remote, { resourceType, resourceName, patternType: 'MATCH' })
    const ofCluster = createsTopic(question) ? await listAcls(remote, { resourceType: 'CLUSTER' }) : []
    return answerFrom({ acls: [...acls, ...ofCluster], ...(await authorizerSettings(remote)) }, question)
  } catch (error) {
    if (!(error instanceof ResponseError) || error.errorCode !== ErrorCode.SECURITY_DISABLED) throw error
    const text = sentence(question, true, 'the cluster has no authorizer, so everyone may do everything')
    return { isAllowed: true, reason: 'no-authorizer', acl: null, text, caveats: [] }
  }
}

export function answerFrom(rules: AccessRules, question: AccessQuestion): AccessAnswer {
  const verdict = verdictOf(rules, question)
  const { isAllowed, reason, acl } = verdict
  const text = sentence(question, isAllowed, reasonText(verdict))
  return { isAllowed, reason, acl: acl && named(acl), text, caveats: caveatsOf(rules, question, verdict) }
}

function verdictOf(rules: AccessRules, question: AccessQuestion): Verdict {
  const policy = policyOf(rules.acls.map(coded), rules.superUsers ?? '', rules.allowsIfNoAcl ?? false)
  const caller = { principal: question.principal, clientHost: question.host ?? WILDCARD }
  const verdict = judge(policy, caller, question.operation, question.resourceType, question.resourceName)
  if (verdict.isAllowed || !createsTopic(question)) return verdict
  // CREATE on the cluster allows creating any topic, even if an ACL denies CREATE on that topic.
  const ofCluster = judge(policy, caller, 'CREATE', 'CLUSTER', CLUSTER_NAME)
  return ofCluster.isAllowed ? ofCluster : verdict
}

function createsTopic({ operation, resourceType }: AccessQuestion): boolean {
  return operation === 'CREATE' && resourceType === 'TOPIC'
}

function caveatsOf(rules: AccessRules, question: AccessQuestion, { isAllowed, reason }: Verdict): string[] {
  const caveats: string[] = []
  if (!isAllowed && rules.superUsers === null) {
    caveats.push(`the broker does not show ${SUPER_USERS}; a user who is listed there may do everything`)
  }
  if (!isAllowed && rules.allowsIfNoAcl === null && verdictOf({ ...rules, allowsIfNoAcl: true }, question).isAllowed) {
    caveats.push(`the broker does not show ${ALLOW_EVERYONE}; if it is true, the operation is allowed`)
  }
  const own = rules.acls.filter(acl => [question.principal, EVERY_USER].includes(acl.principal))
  if (question.host === null && reason !== 'super-user' && own.some(acl => acl.host !== WILDCARD)) {
    caveats.push('ACLs for specific addresses were ignored; give the address of the client to include them')
  }
  return caveats
}

function reasonText({ isAllowed, reason, acl }: Verdict): string {
  if (acl !== null) return `the ACL "${aclText(named(acl))}" applies`
  if (reason === 'super-user') return `the user is in ${SUPER_USERS}`
  return isAllowed ? `no ACL exists for it, and ${ALLOW_EVERYONE} is true` : 'no ACL allows it'
}

function sentence(question: AccessQuestion, isAllowed: boolean, reason: string): string {
  const { principal, operation, resourceType, resourceName, host } = question
  const what = `${operation} on ${resourceText({ resourceType, resourceName })}${host === null ? '' : ` from ${host}`}`
  return `${principal} ${isAllowed ? 'may' : 'may not'} ${what}: ${reason}`
}

/** Reads the settings of one broker. All brokers of a cluster are expected to have the same settings. */
export async function authorizerSettings(remote: Remote): Promise<Omit<AccessRules, 'acls'>> {
  const hidden = { superUsers: null, allowsIfNoAcl: null }
  const [broker] = (await remote.metadata([])).brokers
  if (broker === undefined) return hidden
  try {
    const [settings = []] = await settingsOf(remote, [ofBroker(broker.nodeId)], [SUPER_USERS, ALLOW_EVERYONE])
    const values = Object.fromEntries(settings.map(each => [each.name, each.value]))
    const { [SUPER_USERS]: superUsers = '', [ALLOW_EVERYONE]: allows = 'false' } = values
    return { superUsers, allowsIfNoAcl: allows === null ? null : allows.toLowerCase() === 'true' }
  } catch (error) {
    if (error instanceof ResponseError && error.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return hidden
    throw error
  }
}
