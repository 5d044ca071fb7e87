// ListConfigResources, versions 0-1: lists resources that have settings. Version 0 lists only client metrics
// subscriptions (KIP-714). Version 1 lists the requested resource types, or all types if the request contains none
// (KIP-1142).
import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { listConfigResources } from '../../../protocol/messages/list-config-resources.ts'
import { guardCluster, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

const ALL: readonly number[] = Object.values(ResourceType)

export const onListConfigResources = handler({
  api: listConfigResources,
  permissions: { cluster: on('CLUSTER', 'DESCRIBE_CONFIGS') },
  guard: guardCluster,
  handle: (request, { apiVersion }, services) => {
    const asked =
      apiVersion === 0
        ? [ResourceType.CLIENT_METRICS]
        : request.resourceTypes.length === 0
          ? ALL
          : request.resourceTypes
    if (asked.some(each => !ALL.includes(each))) return { errorCode: ErrorCode.UNSUPPORTED_VERSION }
    const configResources = [...new Set(asked)].flatMap(resourceType =>
      namesOf(resourceType, services).map(resourceName => ({ resourceType, resourceName }))
    )
    return { errorCode: ErrorCode.NONE, configResources }
  }
})

function namesOf(resourceType: number, { metadata: { image } }: Services): string[] {
  switch (resourceType) {
    case ResourceType.TOPIC:
      return [...image.topicsByName.keys()]
    case ResourceType.BROKER:
    case ResourceType.BROKER_LOGGER:
      return [...image.brokers.keys()].map(String)
    default:
      return [...image.configResources()]
        .filter(each => each.resourceType === resourceType)
        .map(each => each.resourceName)
  }
}
