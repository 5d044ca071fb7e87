// The permissions on settings, which depend on the type of the resource.

import type { Operation } from '../../../protocol/acls.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import type { Api } from '../../../protocol/schema.ts'
import { refused } from '../../../replication/controller/decision.ts'
import type { ConfigResource } from '../../../replication/metadata/delta.ts'
import { type Check, on, type Permission } from '../base/check.ts'

type ConfigKey = 'topic' | 'group' | 'cluster'

export function onConfigs(operation: Operation): Record<ConfigKey, Permission> {
  return {
    topic: on('TOPIC', operation, 'for a topic'),
    group: on('GROUP', operation, 'for a group'),
    cluster: on('CLUSTER', operation, 'for brokers, log levels and client metrics')
  }
}

export function configRefusal(
  { resourceType, resourceName }: ConfigResource,
  check: Pick<Check<Api, ConfigKey>, 'refusal'>
): number {
  if (resourceType === ResourceType.TOPIC) return check.refusal('topic', resourceName)
  if (resourceType === ResourceType.GROUP) return check.refusal('group', resourceName)
  return check.refusal('cluster')
}

export function refusedResource({ resourceType, resourceName }: ConfigResource, errorCode: number) {
  return { resourceType, resourceName, ...refused(errorCode) }
}
