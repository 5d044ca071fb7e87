// The APIs for the quotas of clients.

import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { describeClientQuotas } from '../../../protocol/messages/describe-client-quotas.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import {
  byAnswerOrder,
  decideAlterClientQuotas,
  ENTITY_TYPES,
  inAnswerOrder,
  type QuotaEntity
} from '../../../replication/controller/security/client-quotas.ts'
import type { Refuse } from '../base/answer.ts'
import { guardCluster, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata'>

type Component = RequestOf<typeof describeClientQuotas>['components'][number]

/** Values of `matchType`: the given name, the default (a null name), or any name. */
const Match = { EXACT: 0, DEFAULT: 1, SPECIFIED: 2 } as const

const refuseQuotaList: Refuse<typeof describeClientQuotas> = (_request, outcome) => ({
  ...outcome,
  entries: null
})

/** DescribeClientQuotas, versions 0-1 (KIP-546): returns the quotas in the metadata. */
export const onDescribeClientQuotas = handler({
  api: describeClientQuotas,
  permissions: { cluster: on('CLUSTER', 'DESCRIBE_CONFIGS') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseQuotaList),
  handle: ({ components, strict }, _context, services: Needs) => {
    const refusal = refusalOf(components)
    if (refusal !== null) return { ...refusal, entries: null }
    const { clientQuotas } = services.metadata.image
    const found = [...clientQuotas.values()].filter(({ entity }) => isMatch(entity, components, strict))
    const entries = found.map(({ entity, values }) => ({
      entity: inAnswerOrder(entity),
      values: [...values].sort(([one], [other]) => byAnswerOrder(one, other)).map(([key, value]) => ({ key, value }))
    }))
    return { errorCode: ErrorCode.NONE, entries }
  }
})

/** Returns the error for an invalid filter, or null (ClientQuotasImage.describe). */
function refusalOf(components: readonly Component[]): { errorCode: number; errorMessage: string } | null {
  const invalid = (errorMessage: string) => ({ errorCode: ErrorCode.INVALID_REQUEST, errorMessage })
  const types = components.map(each => each.entityType)
  for (const [index, { entityType, matchType, match }] of components.entries()) {
    if (!ENTITY_TYPES.includes(entityType)) {
      if (entityType === '') return invalid('each filter needs an entity type')
      return {
        errorCode: ErrorCode.UNSUPPORTED_VERSION,
        errorMessage: `there are no quotas for the entity type ${entityType}`
      }
    }
    if (types.indexOf(entityType) !== index) return invalid(`${entityType} is repeated`)
    if (!(Object.values(Match) as number[]).includes(matchType)) return invalid(`there is no match type ${matchType}`)
    if ((matchType === Match.EXACT) !== (match !== null))
      return invalid(`match type 0 needs a name, and the other match types must not have one`)
  }
  return types.includes('ip') && types.length > 1 ? invalid('ip cannot be combined with user or client-id') : null
}

function isMatch(entity: QuotaEntity, components: readonly Component[], strict: boolean): boolean {
  if (strict && entity.length !== components.length) return false
  return components.every(({ entityType, matchType, match }) =>
    entity.some(each => each.entityType === entityType && (matchType === Match.SPECIFIED || each.entityName === match))
  )
}

/** AlterClientQuotas, versions 0-1 (KIP-546): sets and removes quotas. Responds when the live brokers know the
 *  change. */
export const onAlterClientQuotas = handler({
  api: alterClientQuotas,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'ALTER_CONFIGS') },
  guard: guardCluster,
  handle: async (request, _context, { controller }) => ({
    entries: await controller.decideAndShow(image => decideAlterClientQuotas(image, request))
  }),
  refuse: ({ entries }, outcome) => ({ entries: entries.map(({ entity }) => ({ entity, ...outcome })) })
})
