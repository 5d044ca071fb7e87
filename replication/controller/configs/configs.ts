// Changes of dynamic settings (metadata/.../ConfigurationControlManager.java). A request either changes some settings
// of a resource (KIP-339) or, in its legacy form, replaces all of them. The change of each resource succeeds or fails
// independently. All new settings of a resource are validated together.

import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { configResourceKey } from '../../metadata/delta.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { chosenOneEntry, MIN_ISR } from '../../metadata/min-isr.ts'
import { deliveryLimitRefusal, ownSettingRefusal } from '../../metadata/own-features.ts'
import { kafkaNodes } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { CLUSTER_ID } from '../activation.ts'
import { type Decision, DONE, isElrEnabled, type Outcome, type Rules, recordFor, refused } from '../decision.ts'
import { protectionSettingRefusal } from '../deletions/soft-deleted-entries.ts'
import { clearOutdatedElr } from '../elections/lowered-min-isr.ts'
import { emptiedRemoteLogs } from '../object-store/store-state.ts'
import { isTiered, tieredBrokerRefusal, tieredTopicRefusal } from '../object-store/tiering-checks.ts'

/** AlterConfigOp.OpType */
export const ConfigOperation = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const

export interface ConfigAlteration {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly {
    readonly name: string
    readonly configOperation: number
    readonly value: string | null
  }[]
}

export interface ConfigReplacement {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly { readonly name: string; readonly value: string | null }[]
}

export interface AlteredConfig extends Outcome {
  readonly resourceType: number
  readonly resourceName: string
}

type Changes = Map<string, string | null>

export function decideIncrementalAlterConfigs(
  image: MetadataImage,
  resources: readonly ConfigAlteration[],
  validateOnly: boolean,
  rules: Rules
): Decision<AlteredConfig[]> {
  return decideEach(image, resources, validateOnly, rules, resource => incremental(image, resource, rules))
}

export function decideAlterConfigs(
  image: MetadataImage,
  resources: readonly ConfigReplacement[],
  validateOnly: boolean,
  rules: Rules
): Decision<AlteredConfig[]> {
  return decideEach(image, resources, validateOnly, rules, resource => replacement(image, resource))
}

function decideEach<R extends ConfigAlteration | ConfigReplacement>(
  image: MetadataImage,
  resources: readonly R[],
  validateOnly: boolean,
  rules: Rules,
  changesOf: (resource: R) => Changes | Outcome
): Decision<AlteredConfig[]> {
  const records: MetadataRecord[] = []
  const counts = new Map<string, number>()
  for (const resource of resources)
    counts.set(configResourceKey(resource), (counts.get(configResourceKey(resource)) ?? 0) + 1)
  const response = resources.map(resource => {
    const { resourceType, resourceName } = resource
    const isTwice = counts.get(configResourceKey(resource)) !== 1
    const outcome = isTwice
      ? refused(ErrorCode.INVALID_REQUEST, 'Each resource must appear at most once.')
      : changeOne(image, resourceType, resourceName, changesOf(resource), records, rules)
    if (outcome === DONE && choosesOne(image, resource, rules)) records.push(chosenOneEntry.record(image, true))
    return { resourceType, resourceName, ...outcome }
  })
  return { records: validateOnly ? [] : records.concat(clearOutdatedElr(image, records, rules)), response }
}

/** Whether the request sets the cluster's min.insync.replicas to 1. The legacy request has to repeat the stored value
 *  to change any other setting, which is no choice. Kafka's snapshots would lack the entry. */
function choosesOne(image: MetadataImage, resource: ConfigAlteration | ConfigReplacement, rules: Rules): boolean {
  const { resourceType, resourceName, configs } = resource
  const setting = configs.find(each => each.name === MIN_ISR)
  if (resourceType !== ResourceType.BROKER || resourceName !== '' || Number(setting?.value) !== 1) return false
  const isChoice =
    'configOperation' in setting!
      ? setting.configOperation === ConfigOperation.SET
      : Number(image.configs(resourceType, '').get(MIN_ISR)) !== 1
  return isChoice && kafkaNodes(image, rules.voters).length === 0
}

function changeOne(
  image: MetadataImage,
  resourceType: number,
  resourceName: string,
  changes: Changes | Outcome,
  records: MetadataRecord[],
  rules: Rules
): Outcome {
  if (!(changes instanceof Map)) return changes
  const current = image.configs(resourceType, resourceName)
  const all = new Map(current)
  for (const [name, value] of changes) {
    if (value === null) all.delete(name)
    else all.set(name, value)
  }
  const refusal =
    rules.configRefusal(resourceType, resourceName, all) ??
    minIsrRefusal(image, resourceType, resourceName, changes) ??
    clusterIdRefusal(resourceType, changes) ??
    ownSettingRefusal(image, resourceType, changes, rules.voters) ??
    (resourceType === ResourceType.GROUP ? deliveryLimitRefusal(image, changes, rules) : null) ??
    (resourceType === ResourceType.BROKER ? tieredBrokerRefusal(image, resourceName, all) : null) ??
    (resourceType === ResourceType.TOPIC
      ? (protectionSettingRefusal(image, changes, rules.voters) ??
        tieredTopicRefusal(image, resourceName, all, rules.voters))
      : null)
  if (refusal !== null) return refused(ErrorCode.INVALID_CONFIG, refusal)
  const missing = existenceRefusal(image, resourceType, resourceName)
  if (missing) return missing
  for (const [name, value] of changes) {
    // Some settings name a file, such as a key store. A broker reloads the file whenever a record for that setting
    // arrives (KAFKA-14136). So for broker settings, the record is written even if the value is unchanged.
    if ((current.get(name) ?? null) === value && resourceType !== ResourceType.BROKER) continue
    records.push(recordFor(image)('ConfigRecord', { resourceType, resourceName, name, value }))
  }
  if (resourceType === ResourceType.TOPIC && isTiered(current) && !isTiered(all)) {
    for (const record of emptiedRemoteLogs(image, resourceName)) records.push(record)
  }
  return DONE
}

/** Eligible leader replicas require the same min.insync.replicas on all brokers, and the setting must always exist. */
function minIsrRefusal(
  image: MetadataImage,
  resourceType: number,
  resourceName: string,
  changes: Changes
): string | null {
  if (resourceType !== ResourceType.BROKER || !changes.has(MIN_ISR) || !isElrEnabled(image)) return null
  if (resourceName !== '') return `Broker-level ${MIN_ISR} cannot be altered while ELR is enabled.`
  return changes.get(MIN_ISR) === null ? `Cluster-level ${MIN_ISR} cannot be removed while ELR is enabled.` : null
}

/** The cluster id is stored as a setting, but requests must not change that setting: without the right id, no broker
 *  could register any more. */
function clusterIdRefusal(resourceType: number, changes: Changes): string | null {
  return resourceType === ResourceType.BROKER && changes.has(CLUSTER_ID) ? `${CLUSTER_ID} cannot be altered.` : null
}

function incremental(image: MetadataImage, resource: ConfigAlteration, rules: Rules): Changes | Outcome {
  const { resourceType, resourceName } = resource
  const changes: Changes = new Map()
  for (const { name, configOperation, value } of resource.configs) {
    if (changes.has(name)) {
      return refused(ErrorCode.INVALID_REQUEST, `Error due to duplicate config keys: ${name}`)
    }
    if (configOperation === ConfigOperation.DELETE) {
      changes.set(name, null)
      continue
    }
    if (value === null) return refused(ErrorCode.INVALID_REQUEST, `Null value not supported for : ${name}`)
    if (configOperation === ConfigOperation.SET) {
      changes.set(name, value)
      continue
    }
    const isAppend = configOperation === ConfigOperation.APPEND
    if (!isAppend && configOperation !== ConfigOperation.SUBTRACT) {
      return refused(ErrorCode.INVALID_REQUEST, `Unknown operation type ${configOperation}`)
    }
    const fallback = rules.listDefault(resourceType, name)
    if (fallback === null) {
      const what = isAppend ? 'APPEND' : 'SUBTRACT'
      return refused(ErrorCode.INVALID_CONFIG, `Can't ${what} to key ${name} because its type is not LIST.`)
    }
    const before = partsOf(image.configs(resourceType, resourceName).get(name) ?? fallback)
    const parts = partsOf(value)
    const after = isAppend ? [...before, ...without([...new Set(parts)], before)] : without(before, parts)
    changes.set(name, after.join(','))
  }
  return changes
}

function replacement(image: MetadataImage, resource: ConfigReplacement): Changes | Outcome {
  const changes: Changes = new Map()
  for (const { name, value } of resource.configs) {
    if (value === null) return refused(ErrorCode.INVALID_REQUEST, `Null value not supported for : ${name}`)
    changes.set(name, value)
  }
  for (const name of image.configs(resource.resourceType, resource.resourceName).keys()) {
    if (!changes.has(name) && name !== CLUSTER_ID) changes.set(name, null)
  }
  return changes
}

/** Settings can be stored for groups and client metrics that do not exist, but not for unknown topics and brokers
 *  (QuorumController.ConfigResourceExistenceChecker). */
function existenceRefusal(image: MetadataImage, resourceType: number, resourceName: string): Outcome | null {
  if (resourceType === ResourceType.TOPIC) {
    return image.topicsByName.has(resourceName) ? null : refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  }
  if (resourceType !== ResourceType.BROKER || resourceName === '') return null
  if (!/^\d{1,10}$/.test(resourceName)) {
    return refused(ErrorCode.INVALID_REQUEST, `Unable to parse broker name as a base 10 number: ${resourceName}`)
  }
  const nodeId = Number(resourceName)
  if (image.brokers.has(nodeId) || image.controllers.has(nodeId)) return null
  return refused(ErrorCode.BROKER_ID_NOT_REGISTERED, `No node with id ${nodeId} found.`)
}

function partsOf(list: string): string[] {
  return list.split(',').filter(part => part !== '')
}

function without(list: readonly string[], removed: readonly string[]): string[] {
  const set = new Set(removed)
  return list.filter(each => !set.has(each))
}
