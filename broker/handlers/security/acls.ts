// DescribeAcls, CreateAcls and DeleteAcls, versions 1-3. The response to a change is sent when all live brokers have
// applied the change. A node without an authorizer returns SECURITY_DISABLED and forwards nothing (AclApis.scala).

import { type Acl, filterRefusal, matchesFilter } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { createAcls } from '../../../protocol/messages/create-acls.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { describeAcls } from '../../../protocol/messages/describe-acls.ts'
import type { Api, RequestOf, ResponseDraft, ResponseOf } from '../../../protocol/schema.ts'
import { type Outcome, RECORDS_MAX, refused } from '../../../replication/controller/decision.ts'
import { creationSteps, decideCreateAcls, decideDeleteAcls } from '../../../replication/controller/security/acls.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Answer, Refuse } from '../base/answer.ts'
import { guardCluster, on } from '../base/check.ts'
import { type Handler, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'authorizer' | 'metadata' | 'controller' | 'channel' | 'logger'>

const DISABLED = refused(ErrorCode.SECURITY_DISABLED, 'this broker has no authorizer')
const TOO_MANY = refused(ErrorCode.POLICY_VIOLATION, `one request can create at most ${RECORDS_MAX} ACLs`)

export const onDescribeAcls = handler({
  api: describeAcls,
  permissions: { cluster: on('CLUSTER', 'DESCRIBE') },
  guard: guardCluster,
  handle: (filter, _context, services: Needs) => {
    if (!services.authorizer.isEnabled) return DISABLED
    const refusal = filterRefusal(filter)
    if (refusal !== null) return refused(ErrorCode.INVALID_REQUEST, refusal)
    const resources = new Map<string, ResponseOf<typeof describeAcls>['resources'][number]>()
    for (const acl of services.metadata.image.acls.values()) {
      if (!matchesFilter(acl, filter)) continue
      const { resourceType, patternType, resourceName } = acl
      const key = `${resourceType} ${patternType} ${resourceName}`
      const known = resources.get(key)
      if (known) known.acls.push(acl)
      else resources.set(key, { resourceType, patternType, resourceName, acls: [acl] })
    }
    return { resources: [...resources.values()] }
  }
})

export const onCreateAcls = aclChange(
  createAcls,
  async ({ creations }, { principal }, { controller, logger }) => {
    if (creations.length > RECORDS_MAX) return { results: creations.map(() => TOO_MANY) }
    const acls = creations.map(each => ({ patternType: each.resourcePatternType, ...each }))
    const results = await createInSteps(acls, controller)
    const count = results.filter(each => each.errorCode === ErrorCode.NONE).length
    if (count > 0) logger.info({ by: principal, count }, 'acls-created')
    return { results }
  },
  ({ creations }, outcome) => ({ results: creations.map(() => outcome) })
)

async function createInSteps(acls: readonly Acl[], controller: Needs['controller']): Promise<Outcome[]> {
  const outcomes = new Map<Acl, Outcome>()
  for (const step of creationSteps(acls)) {
    const decided = await controller.decide((image, rules) => decideCreateAcls(image, step, rules))
    for (const [at, acl] of step.entries()) outcomes.set(acl, decided[at]!)
  }
  // Wait for the other brokers only once, after the last step. Otherwise a slow broker would delay every step.
  return controller.decideAndShow(() => ({ records: [], response: acls.map(each => outcomes.get(each) as Outcome) }))
}

export const onDeleteAcls = aclChange(
  deleteAcls,
  async ({ filters }, { principal }, { controller, logger }) => {
    const filterResults = await controller.decideAndShow(image => decideDeleteAcls(image, filters))
    const count = new Set(filterResults.flatMap(each => each.matchingAcls ?? [])).size
    if (count > 0) logger.info({ by: principal, count }, 'acls-deleted')
    return { filterResults }
  },
  ({ filters }, outcome) => ({ filterResults: filters.map(() => outcome) })
)

/** `decide` runs on the active controller. */
function aclChange<A extends Api>(
  api: A,
  decide: (request: RequestOf<A>, context: RequestContext, services: Needs) => Promise<ResponseDraft<A>>,
  refuse: Refuse<A>
): Handler<A> {
  const handle = (request: RequestOf<A>, context: RequestContext, services: Needs): Answer<A> => {
    if (!services.authorizer.isEnabled) return refuse(request, DISABLED, context)
    const here = () => decide(request, context, services)
    return context.listener === 'controller' ? here() : services.channel.forwardRequest(api, request, context, here)
  }
  const permissions = { cluster: on('CLUSTER', 'ALTER') }
  return handler({ api, forwards: 'parts', permissions, guard: guardCluster, handle, refuse })
}
