// Chooses how controller_mutation_rate applies to a request that creates or deletes partitions (KIP-599).
import type { Api } from '../../protocol/schema.ts'
import type { RequestContext } from '../net/request-context.ts'
import { type ExemptionNeeds, isExempt } from './exemptions.ts'
import { type Mutations, type Quotas, UNLIMITED_MUTATIONS } from './quotas.ts'

/** The first version of each API whose clients know the error THROTTLING_QUOTA_EXCEEDED. */
const STRICT_SINCE: Readonly<Record<string, number>> = { CreateTopics: 6, CreatePartitions: 3, DeleteTopics: 5 }

export function mutationsFor(
  api: Api,
  request: object,
  context: RequestContext,
  needs: ExemptionNeeds & { readonly quotas: Quotas }
): Mutations {
  const { quotas } = needs
  const changesNothing = 'validateOnly' in request && request.validateOnly === true
  if (!quotas.hasClientQuotas || changesNothing || isExempt(api, request, context, needs)) return UNLIMITED_MUTATIONS
  return quotas.mutationsOf(context, context.apiVersion >= (STRICT_SINCE[api.name] ?? 0) ? 'strict' : 'permissive')
}
