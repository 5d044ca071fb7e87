// DescribeConfigs, versions 1-4: returns settings of topics, this broker, groups and client metrics subscriptions, and
// log levels. If the list of keys is empty or null, all settings are returned. Version 3 adds documentation and types
// (KIP-569).

import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { ConfigSource, describeConfigs, EXPIRY_SETTINGS } from '../../../protocol/messages/describe-configs.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { topicNameRefusal } from '../../../protocol/topic-names.ts'
import { usableMachines } from '../../../replication/controller/partitions/placement.ts'
import {
  type DescribedConfig,
  describeBroker,
  describeClientMetrics,
  describeClusterDefaults,
  describeGroup,
  topicDescriber,
  withDefault,
  withMinIsr
} from '../../config/describe.ts'
import { ResponseEntries } from '../../limits/response-entries.ts'
import { divide, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { configRefusal, onConfigs, refusedResource } from './config-permissions.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'nodeId' | 'config' | 'logger' | 'metadata' | 'limits'>

type Resource = RequestOf<typeof describeConfigs>['resources'][number]

interface Refusal {
  readonly errorCode: number
  readonly errorMessage: string
}

const NO_SYNONYMS: DescribedConfig['synonyms'] = []
/** A setting with its documentation, or of a broker or a group, takes this much longer to describe or to encode. */
const LONG_ENTRIES = 4

export const onDescribeConfigs = handler({
  api: describeConfigs,
  permissions: {
    ...onConfigs('DESCRIBE_CONFIGS'),
    writer: on('TOPIC', 'WRITE', "instead, for moldau's check of an import")
  },
  guard: async (request, check) => {
    const isWriterOf = ({ resourceType, resourceName }: Resource): boolean =>
      request.isForWriter && resourceType === ResourceType.TOPIC && check.has('writer', resourceName)
    const silent: Pick<typeof check, 'refusal'> = { refusal: (key, name) => check.silentRefusal(key, name) }
    const refusalOf = (each: Resource): number =>
      isWriterOf(each) ? ErrorCode.NONE : configRefusal(each, request.isOptional ? silent : check)
    const { allowed, merged } = divide(request.resources, refusalOf, refusedResource)
    const { results } = await check.responseTo({ ...request, resources: allowed })
    return { results: merged(results) }
  },
  handle: (request, _context, services: Needs) => {
    const entries = new ResponseEntries(services.limits, 'at once')
    const describeTopic = topicDescriber(services.config)
    const find = (resource: Resource): DescribedConfig[] | Refusal => {
      const found = configsOf(resource, describeTopic, services)
      if (!Array.isArray(found)) return found
      const isShort = resource.resourceType === ResourceType.TOPIC && !request.includeDocumentation
      return entries.take(found.length * (isShort ? 1 : LONG_ENTRIES)) ?? found
    }
    return {
      results: request.resources.map(resource => {
        const { resourceType, resourceName } = resource
        const configurationKeys = request.isForWriter ? EXPIRY_SETTINGS : resource.configurationKeys
        const found = entries.take(0) ?? find(resource)
        if (!Array.isArray(found)) return { ...found, resourceType, resourceName, configs: [] }
        const wanted = configurationKeys === null || configurationKeys.length === 0 ? null : new Set(configurationKeys)
        const configs = found
          .filter(each => wanted === null || wanted.has(each.name))
          .map(({ name, value, readOnly, configSource, isSensitive, synonyms, configType, documentation }) => ({
            name,
            value,
            readOnly,
            configSource,
            isSensitive,
            configType,
            synonyms: request.includeSynonyms ? synonyms : NO_SYNONYMS,
            documentation: request.includeDocumentation ? documentation : null
          }))
        return { errorCode: ErrorCode.NONE, errorMessage: null, resourceType, resourceName, configs }
      })
    }
  }
})

function configsOf(
  { resourceType, resourceName }: Resource,
  describeTopic: ReturnType<typeof topicDescriber>,
  services: Needs
): DescribedConfig[] | Refusal {
  const { config, metadata, nodeId } = services
  const own = metadata.image.configs(resourceType, resourceName)
  switch (resourceType) {
    case ResourceType.TOPIC: {
      const reason = topicNameRefusal(resourceName)
      if (reason !== null) return refusal(ErrorCode.INVALID_TOPIC_EXCEPTION, reason)
      const topic = metadata.image.topicsByName.get(resourceName)
      return topic
        ? withMinIsr(describeTopic(own), metadata.image, own, topic.partitions)
        : refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    }
    case ResourceType.BROKER:
      if (resourceName === '') return describeClusterDefaults(config)
      return resourceName === String(nodeId)
        ? brokerSettings(services)
        : invalid(`this is broker ${nodeId}; ask broker '${resourceName}' for its own settings`)
    case ResourceType.BROKER_LOGGER:
      return resourceName === String(nodeId)
        ? [rootLevel(services)]
        : invalid(`this is broker ${nodeId}; ask broker '${resourceName}' for its own log levels`)
    case ResourceType.CLIENT_METRICS:
      return resourceName === '' ? invalid('a client metrics subscription needs a name') : describeClientMetrics(own)
    case ResourceType.GROUP:
      return resourceName === '' ? invalid('a group needs a name') : describeGroup(config, own)
    default:
      return invalid(`resource type ${resourceType} has no settings`)
  }
}

/** Some tools create topics with the factor that they read here, so it is one that the cluster can give. */
function brokerSettings({ config, metadata }: Needs): DescribedConfig[] {
  const key = 'default.replication.factor'
  if (config.isGiven(key)) return describeBroker(config)
  const machines = Math.max(1, usableMachines(metadata.image))
  return withDefault(describeBroker(config), key, Math.min(config.get(key), machines))
}

/** All loggers of the broker share one level (KIP-412). */
function rootLevel({ logger }: Needs): DescribedConfig {
  return {
    name: 'root',
    value: logger.level.toUpperCase(),
    readOnly: false,
    configSource: ConfigSource.DYNAMIC_BROKER_LOGGER,
    isSensitive: false,
    synonyms: [],
    configType: 0,
    documentation: 'The lowest level of log lines that are written.'
  }
}

function invalid(message: string): Refusal {
  return refusal(ErrorCode.INVALID_REQUEST, message)
}

function refusal(errorCode: number, message = errorMessage(errorCode)): Refusal {
  return { errorCode, errorMessage: message }
}
