// Sets and removes client quotas (KIP-546), with the checks and error codes of ClientQuotaControlManager.java. All
// changes of one entity succeed or fail together, independently of the other entities in the request.
import { addressOf } from '../../../protocol/address-ranges.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { type MetadataImage, quotaKeyOf } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type Decision, DONE, type Outcome, RECORDS_MAX, recordFor, refused } from '../decision.ts'

type Request = RequestOf<typeof alterClientQuotas>
type Entry = Request['entries'][number]

/** The entity to which a quota applies. A null name stands for the default of its entity type. */
export type QuotaEntity = Entry['entity']

export interface AlteredEntity extends Outcome {
  readonly entity: QuotaEntity
}

export const ENTITY_TYPES: readonly string[] = ['user', 'client-id', 'ip']
/** The quotas of users and client ids. */
export const CLIENT_QUOTAS = [
  'producer_byte_rate',
  'consumer_byte_rate',
  'request_percentage',
  'controller_mutation_rate'
] as const
export type ClientQuota = (typeof CLIENT_QUOTAS)[number]
export const ADDRESS_QUOTA = 'connection_creation_rate'

/** The upper limits of the quotas whose values must be whole numbers. */
const WHOLE_MAX: ReadonlyMap<string, number> = new Map([
  ['producer_byte_rate', 2 ** 63],
  ['consumer_byte_rate', 2 ** 63],
  [ADDRESS_QUOTA, 2 ** 31 - 1]
])
const ROUNDING_ERROR = 1e-6

/** Kafka lists the parts of an entity, and the quotas, in the order of its hash maps. Tests that were written against
 *  Kafka compare them as lists. */
const ANSWER_ORDER: readonly string[] = [
  'client-id',
  'user',
  'consumer_byte_rate',
  'controller_mutation_rate',
  'request_percentage',
  'producer_byte_rate'
]

export function byAnswerOrder(one: string, other: string): number {
  return ANSWER_ORDER.indexOf(one) - ANSWER_ORDER.indexOf(other)
}

export function inAnswerOrder(entity: QuotaEntity): QuotaEntity {
  return entity.toSorted((one, other) => byAnswerOrder(one.entityType, other.entityType))
}

export function decideAlterClientQuotas(image: MetadataImage, request: Request): Decision<AlteredEntity[]> {
  const records: MetadataRecord[] = []
  const entries = [...groupedBy(request.entries, ({ entity }) => quotaKeyOf(entity)).values()]
  const response = entries.map(([entry, twice]): AlteredEntity => {
    const entity = inAnswerOrder(entry.entity)
    const refusal = twice ? 'the request names this entity more than once' : refusalOf(entry)
    if (refusal !== null) return { entity, ...refused(ErrorCode.INVALID_REQUEST, refusal) }
    records.push(...changesOf(image, entry))
    return { entity, ...DONE }
  })
  if (records.length <= RECORDS_MAX) return { records: request.validateOnly ? [] : records, response }
  const tooMany = refused(ErrorCode.POLICY_VIOLATION, `one request can change at most ${RECORDS_MAX} quotas`)
  return { records: [], response: response.map(({ entity }) => ({ entity, ...tooMany })) }
}

function changesOf(image: MetadataImage, { entity, ops }: Entry): MetadataRecord[] {
  const present = image.clientQuotas.get(quotaKeyOf(entity))?.values
  const make = recordFor(image)
  return ops
    .filter(({ key, value, remove }) => present?.get(key) !== (remove ? undefined : value))
    .map(({ key, value, remove }) => make('ClientQuotaRecord', { entity, key, value: remove ? 0 : value, remove }))
}

function refusalOf({ entity, ops }: Entry): string | null {
  const ofEntity = entityRefusal(entity)
  if (ofEntity !== null) return ofEntity
  if (new Set(ops.map(({ key }) => key)).size < ops.length) return 'the request names a quota of this entity twice'
  const ip = entity.find(({ entityType }) => entityType === 'ip')
  // Removals are not checked, because Apache Kafka may have stored a quota for a host name, and that quota must be
  // removable.
  for (const { key, value } of ops.filter(({ remove }) => !remove)) {
    if (ip?.entityName && addressOf(ip.entityName) === null) {
      return 'the name of an ip entity must be an IPv4 or IPv6 address'
    }
    const ofValue = valueRefusal(key, value, ip ? [ADDRESS_QUOTA] : CLIENT_QUOTAS)
    if (ofValue !== null) return ofValue
  }
  return null
}

function entityRefusal(entity: QuotaEntity): string | null {
  if (entity.length === 0) return 'the entity is empty'
  const types = entity.map(({ entityType }) => entityType)
  for (const [index, { entityType, entityName }] of entity.entries()) {
    if (!ENTITY_TYPES.includes(entityType)) return `the entity type must be one of ${ENTITY_TYPES.join(', ')}`
    if (types.indexOf(entityType) !== index) return `${entityType} is repeated`
    if (entityName === '') return `the name of the ${entityType} is empty`
  }
  return types.includes('ip') && types.length > 1 ? 'ip cannot be combined with user or client-id' : null
}

function valueRefusal(key: string, value: number, keys: readonly string[]): string | null {
  if (!keys.includes(key)) return `this entity can only have these quotas: ${keys.join(', ')}`
  if (!Number.isFinite(value) || value <= 0) return `${key} must be a finite number above 0`
  const max = WHOLE_MAX.get(key)
  if (max === undefined) return null
  if (value > max) return `${key} is too large`
  return value % 1 > ROUNDING_ERROR ? `${key} must be a whole number` : null
}
