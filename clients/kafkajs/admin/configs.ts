// Reads and changes the settings of topics, brokers and groups.
import type { DescribeConfigResponse } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterConfigs as alterApi } from '../../../protocol/messages/alter-configs.ts'
import { describeConfigs as describeApi } from '../../../protocol/messages/describe-configs.ts'
import { incrementalAlterConfigs as incrementalApi } from '../../../protocol/messages/incremental-alter-configs.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { Requests } from '../../cluster/requests.ts'
import {
  askAboutResources,
  CONFIG_OPERATIONS,
  type CodedResource,
  receiverOf
} from '../../operations/requests/configs.ts'
import type { ConfigChange } from '../types.ts'
import { invalid, type OptionsOf } from './arguments.ts'
import { newError, type Outcome, settle, succeeded } from './failures.ts'

/** ConfigEntry.ConfigSource in Kafka. */
const DEFAULT_SOURCE = 5

export async function describeConfigs(requests: Requests, options: OptionsOf<'describeConfigs'>) {
  const resources = options.resources.map(({ type, name, configNames }) => {
    return { resourceType: type, resourceName: name, configurationKeys: configNames?.length ? configNames : null }
  })
  const request = { resources, includeSynonyms: Boolean(options.includeSynonyms) }
  const results = await resultsOf(requests, resources, async () =>
    (await askAboutResources(requests, describeApi, request)).flatMap(each => each.results)
  )
  const described = results.map(({ configs, ...resource }) => ({ ...resource, configEntries: configs.map(entryOf) }))
  return { resources: described } as DescribeConfigResponse
}

function entryOf(config: ResponseOf<typeof describeApi>['results'][number]['configs'][number]) {
  return {
    configName: config.name,
    configValue: config.value,
    readOnly: config.readOnly,
    isDefault: config.configSource === DEFAULT_SOURCE,
    configSource: config.configSource,
    isSensitive: config.isSensitive,
    configSynonyms: config.synonyms.map(each => ({
      configName: each.name,
      configValue: each.value,
      configSource: each.source
    }))
  }
}

export async function alterConfigs(requests: Requests, options: OptionsOf<'alterConfigs'>) {
  const resources = options.resources.map(({ type, name, configEntries }) => {
    return { resourceType: type, resourceName: name, configs: configEntries }
  })
  return await alter(requests, alterApi, resources, options.validateOnly)
}

export async function incrementalAlterConfigs(requests: Requests, options: OptionsOf<'incrementalAlterConfigs'>) {
  if (!Array.isArray(options?.resources)) throw invalid('resources', options?.resources, 'an array')
  // The errors omit the values, which may be passwords.
  const resources = options.resources.map(resource => {
    if (
      !Number.isInteger(resource?.type) ||
      typeof resource.name !== 'string' ||
      !Array.isArray(resource.configEntries)
    )
      throw invalid('resource', resource?.name, 'a numeric type, a name, and an array configEntries')
    return { resourceType: resource.type, resourceName: resource.name, configs: resource.configEntries.map(changeOf) }
  })
  return await alter(requests, incrementalApi, resources, options.validateOnly)
}

function changeOf(change: ConfigChange) {
  if (typeof change?.name !== 'string') throw invalid('setting name', change?.name, 'a string')
  const { name, value = null, operation = 'set', ...others } = change
  // Otherwise a misspelt `operation` would overwrite the setting.
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) throw invalid('field', unknown, 'name, value or operation')
  if (!Object.hasOwn(CONFIG_OPERATIONS, operation))
    throw invalid('operation', operation, 'set, delete, append or subtract')
  if (operation === 'delete') return { name, value: null, configOperation: CONFIG_OPERATIONS.delete }
  if (typeof value !== 'string') throw invalid('value of', name, 'a string')
  return { name, value, configOperation: CONFIG_OPERATIONS[operation] }
}

async function alter(
  requests: Requests,
  api: typeof alterApi | typeof incrementalApi,
  resources: readonly CodedResource[],
  validateOnly = false
) {
  const attempt = async () =>
    (await askAboutResources(requests, api, { resources, validateOnly })).flatMap(each => each.responses)
  return { resources: await resultsOf(requests, resources, attempt) }
}

/** An unknown topic or broker is not retried. */
async function resultsOf<T extends Outcome>(
  requests: Requests,
  resources: readonly CodedResource[],
  attempt: () => Promise<T[]>
): Promise<T[]> {
  const { brokers } = await requests.persist(() => requests.metadata([]))
  const absent = resources.map(receiverOf).find(id => id !== null && !brokers.some(each => each.nodeId === id))
  if (absent !== undefined) throw newError('KafkaJSBrokerNotFound', `The cluster has no running broker ${absent}`)
  return succeeded(await settle(requests, [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION], attempt))
}
