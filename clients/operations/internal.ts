// The topics and groups in which the cluster keeps its own state. An ordinary deletion refuses them.

import { INTERNAL_TOPICS, REDRIVE_SUFFIX } from '../../protocol/constants.ts'
import { ignoreFailure, MoldauError } from '../../protocol/failure.ts'
import { describeConfigs } from '../../protocol/messages/describe-configs.ts'
import { isAllowedOnCluster } from './requests/cluster-permissions.ts'
import { RESOURCE_TYPES } from './requests/configs.ts'
import type { Remote } from './requests/remote.ts'

/** Other registries have the same default, so it also serves for Apache Kafka. */
const SCHEMAS = '_schemas'

/** Returns the name of the share group whose start offsets store the redrive progress of `group`. A consumer group is
 *  not used for this, because a consumer group's committed offsets expire, and the next redrive would then send
 *  everything again. */
export const progressGroupOf = (group: string): string => group + REDRIVE_SUFFIX

export const isProgressGroup = ({ group, type }: { group: string; type: string }): boolean =>
  type === 'share' && group.endsWith(REDRIVE_SUFFIX)

/** To Kafka's clients, the registry's topic is an ordinary one. */
export async function schemasTopicOf(remote: Remote): Promise<string> {
  // A broker would log the denial.
  if (!(await isAllowedOnCluster(remote, 'DESCRIBE_CONFIGS'))) return SCHEMAS
  // Any broker knows it, so one that has just failed is not waited for.
  for (const { nodeId } of (await remote.metadata([])).brokers) {
    const configurationKeys = ['moldau.schema.registry.topic']
    const resources = [{ resourceType: RESOURCE_TYPES.broker, resourceName: String(nodeId), configurationKeys }]
    const response = await remote.to(nodeId, describeConfigs, { resources }, { timeoutMs: 2000 }).catch(ignoreFailure)
    if (response !== null) return response.results[0]?.configs[0]?.value ?? SCHEMAS
  }
  return SCHEMAS
}

/** What the loss of the topic's records means. Null for an ordinary topic. */
export function internalLoss(topic: string, schemasTopic: string): string | null {
  if (topic === schemasTopic) return 'all schemas would be lost, and the records that use them unreadable'
  return INTERNAL_TOPICS.has(topic) ? 'groups or transactions would lose their state permanently' : null
}

/** `override` is how the user asks for the deletion all the same. */
export function refuseInternalTopic({ name }: { readonly name: string }, schemasTopic: string, override: string): void {
  const loss = internalLoss(name, schemasTopic)
  if (loss !== null) throw refusal(`topic ${name}`, loss, override)
}

export function refuseInternalGroup(info: { readonly group: string; readonly type: string }, override: string): void {
  if (!isProgressGroup(info)) return
  const owner = info.group.slice(0, -REDRIVE_SUFFIX.length)
  const loss = `all redriven and dismissed dead letters of ${owner} would be pending again`
  throw refusal(`group ${info.group}`, loss, override)
}

function refusal(subject: string, loss: string, override: string): MoldauError {
  return new MoldauError('ERR_NOT_CONFIRMED', `${subject} is internal: ${loss}; if you mean that, add ${override}`)
}
