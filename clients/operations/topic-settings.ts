// Reads a few settings of many topics, with the values that each of them overrides.
import { ErrorCode } from '../../protocol/errors.ts'
import { describeConfigs } from '../../protocol/messages/describe-configs.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { RESOURCE_TYPES } from './requests/configs.ts'
import type { Requests } from './requests/remote.ts'

export type LayeredSetting = ResponseOf<typeof describeConfigs>['results'][number]['configs'][number]

const ASKED_MAX = 250

/** A topic that is missing from the result has been deleted, or the user may not read its settings. `broker` is the one
 *  whose defaults apply; null for any. */
export async function layeredSettings(
  remote: Requests,
  topics: readonly string[],
  names: readonly string[],
  broker: BrokerId | null = null
): Promise<ReadonlyMap<string, readonly LayeredSetting[]>> {
  const found = new Map<string, readonly LayeredSetting[]>()
  for (let from = 0; from < topics.length; from += ASKED_MAX) {
    const resources = topics
      .slice(from, from + ASKED_MAX)
      .map(resourceName => ({ resourceType: RESOURCE_TYPES.topic, resourceName, configurationKeys: names }))
    const request = { resources, includeSynonyms: true }
    const { results } = await remote.persist(() =>
      broker === null ? remote.any(describeConfigs, request) : remote.to(broker, describeConfigs, request)
    )
    for (const each of results) if (each.errorCode === ErrorCode.NONE) found.set(each.resourceName, each.configs)
  }
  return found
}
