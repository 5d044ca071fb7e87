// Lists and changes the quotas of users, client ids and addresses (KIP-546).
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { describeClientQuotas } from '../../../protocol/messages/describe-client-quotas.ts'
import { type Remote, throwIfError } from './remote.ts'

const ENTITY_TYPES = ['user', 'client-id', 'ip'] as const

/** The entity that a quota applies to. A null name selects the default entity of that type. An IP address cannot be
 *  combined with a user or a client id. */
export type QuotaEntity = { readonly [type in (typeof ENTITY_TYPES)[number]]?: string | null }

export interface Quota {
  readonly entity: QuotaEntity
  /** By Kafka's names, such as producer_byte_rate. */
  readonly limits: Readonly<Record<string, number>>
}

export async function listQuotas(remote: Remote): Promise<Quota[]> {
  const entries = await remote.persist(async () => {
    const response = await remote.any(describeClientQuotas, { components: [], strict: false })
    throwIfError(response.errorCode, 'quotas', response.errorMessage, 'DESCRIBE_CONFIGS')
    return response.entries ?? []
  })
  return entries
    .map(({ entity, values }) => ({
      entity: Object.fromEntries(entity.map(each => [each.entityType, each.entityName])),
      limits: Object.fromEntries(
        values.toSorted((a, b) => (a.key < b.key ? -1 : 1)).map(each => [each.key, each.value])
      )
    }))
    .sort((a, b) => (entityText(a.entity) < entityText(b.entity) ? -1 : 1))
}

/** Sets the given limits, and removes those that are null. Other limits of the entity remain. */
export async function alterQuota(
  remote: Remote,
  entity: QuotaEntity,
  limits: Readonly<Record<string, number | null>>
): Promise<void> {
  const entry = {
    entity: Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName })),
    ops: Object.entries(limits).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }))
  }
  await remote.persist(async () => {
    const { entries } = await remote.any(alterClientQuotas, { entries: [entry], validateOnly: false })
    for (const { errorCode, errorMessage } of entries) {
      throwIfError(errorCode, `quota of ${entityText(entity)}`, errorMessage, 'ALTER_CONFIGS')
    }
  })
}

/** Formats an entity: "user alice, default client-id". */
export function entityText(entity: QuotaEntity): string {
  return ENTITY_TYPES.filter(type => entity[type] !== undefined)
    .map(type => (entity[type] === null ? `default ${type}` : `${type} ${entity[type]}`))
    .join(', ')
}
