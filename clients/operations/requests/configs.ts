// Reads and changes the settings of topics, brokers and groups, with DescribeConfigs and IncrementalAlterConfigs.
import { groupedBy } from '../../../protocol/grouped.ts'
import { describeConfigs } from '../../../protocol/messages/describe-configs.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { throwIfError } from '../../cluster/errors.ts'
import { unlessDenied } from './denied.ts'
import type { Requests } from './remote.ts'

/** ConfigResource.Type in Kafka. */
export const RESOURCE_TYPES = { topic: 2, broker: 4, group: 32 } as const
const BROKER_LOGGER = 8

export interface Resource {
  readonly type: keyof typeof RESOURCE_TYPES
  /** The topic, broker id or group. Empty for the defaults of all brokers. */
  readonly name: string
}

export const ALL_BROKERS: Resource = { type: 'broker', name: '' }
export const ofTopic = (name: string): Resource => ({ type: 'topic', name })
export const ofBroker = (id: BrokerId): Resource => ({ type: 'broker', name: String(id) })
export const ofGroup = (name: string): Resource => ({ type: 'group', name })

export interface RemoteSetting {
  readonly name: string
  /** Null if the value is secret or missing. */
  readonly value: string | null
  readonly source: string
  /** True if the value was set for this topic, broker or group. False if it is a default or comes from a wider
   *  scope. */
  readonly isSetHere: boolean
  readonly isReadOnly: boolean
}

/** ConfigEntry.ConfigSource in Kafka, by number. */
const SOURCES = [
  'unknown',
  'this topic',
  'this broker',
  'all brokers',
  "the broker's file",
  'default',
  'logger',
  'client metrics',
  'this group'
]
const SET_HERE: Readonly<Record<Resource['type'], readonly number[]>> = { topic: [1], broker: [2, 3], group: [8] }
/** The maximum number of resources in one request. Larger requests would delay other clients of the broker. */
const ASKED_MAX = 100
/** AlterConfigOp.OpType in Kafka. */
export const CONFIG_OPERATIONS = { set: 0, delete: 1, append: 2, subtract: 3 } as const

export interface CodedResource {
  readonly resourceType: number
  readonly resourceName: string
}

/** A request about one broker goes to that broker, because only that broker knows its properties file and its loggers. */
export function receiverOf({ resourceType, resourceName }: CodedResource): BrokerId | null {
  const isOfBroker = resourceType === RESOURCE_TYPES.broker || resourceType === BROKER_LOGGER
  return isOfBroker && /^\d+$/.test(resourceName) ? Number(resourceName) : null
}

/** Divides a request among the brokers that are responsible for its resources, and returns their responses. One attempt. */
export function askAboutResources<A extends Api>(
  remote: Requests,
  api: A,
  request: RequestDraft<A> & { readonly resources: readonly CodedResource[] }
): Promise<ResponseOf<A>[]> {
  const responses = Array.from(groupedBy(request.resources, receiverOf), ([nodeId, resources]) => {
    const part = { ...request, resources }
    return nodeId === null ? remote.any(api, part) : remote.to(nodeId, api, part)
  })
  return Promise.all(responses)
}

/** Returns the settings of each resource, ordered by name: all of them, or only those in `names`. */
export async function settingsOf(
  remote: Requests,
  resources: readonly Resource[],
  names: readonly string[] | null = null,
  options: { readonly isForWriter?: boolean; readonly isOptional?: boolean } = {}
): Promise<readonly (readonly RemoteSetting[])[]> {
  if (resources.length > ASKED_MAX) {
    const first = await settingsOf(remote, resources.slice(0, ASKED_MAX), names, options)
    return [...first, ...(await settingsOf(remote, resources.slice(ASKED_MAX), names, options))]
  }
  if (resources.length === 0) return []
  return await remote.persist(async () => {
    const request = {
      resources: resources.map(({ type, name }) => ({
        resourceType: RESOURCE_TYPES[type],
        resourceName: name,
        configurationKeys: names
      })),
      includeSynonyms: false,
      ...options
    }
    const results = (await askAboutResources(remote, describeConfigs, request)).flatMap(each => each.results)
    return resources.map(({ type, name }) => {
      const found = results.find(each => each.resourceType === RESOURCE_TYPES[type] && each.resourceName === name)
      if (found === undefined) return []
      throwIfError(found.errorCode, titleOf({ type, name }), found.errorMessage, 'DESCRIBE_CONFIGS')
      return found.configs
        .map(each => ({
          name: each.name,
          value: each.value,
          source: SOURCES[each.configSource] ?? 'unknown',
          isSetHere: SET_HERE[type].includes(each.configSource),
          isReadOnly: each.readOnly
        }))
        .sort((a, b) => (a.name < b.name ? -1 : 1))
    })
  })
}

/** For a check that can be left out. Undefined if the user may not describe the settings, which moldau does not log. */
export async function optionalSettingsOf(
  remote: Requests,
  resource: Resource,
  names: readonly string[] | null = null
): Promise<readonly RemoteSetting[] | undefined> {
  const [settings] = await unlessDenied(settingsOf(remote, [resource], names, { isOptional: true }), [])
  return settings
}

export async function alterSettings(
  remote: Requests,
  resource: Resource,
  set: readonly { readonly name: string; readonly value: string }[],
  unset: readonly string[],
  { validateOnly = false } = {}
): Promise<void> {
  const configs = [
    ...set.map(({ name, value }) => ({ name, value, configOperation: CONFIG_OPERATIONS.set })),
    ...unset.map(name => ({ name, value: null, configOperation: CONFIG_OPERATIONS.delete }))
  ]
  await alter(remote, resource, configs, validateOnly)
}

/** Undefined if the user may not read the topic's settings. */
export async function isCompacted(remote: Requests, topic: string): Promise<boolean | undefined> {
  const settings = await optionalSettingsOf(remote, ofTopic(topic), ['cleanup.policy'])
  return settings?.some(each => each.value?.includes('compact'))
}

/** Changes a list without overwriting the entries that another client adds at the same time. */
export async function alterList(
  remote: Requests,
  resource: Resource,
  name: string,
  operation: 'append' | 'subtract',
  entries: readonly string[]
): Promise<void> {
  if (entries.length === 0) return
  await alter(
    remote,
    resource,
    [{ name, value: entries.join(','), configOperation: CONFIG_OPERATIONS[operation] }],
    false
  )
}

async function alter(
  remote: Requests,
  resource: Resource,
  configs: readonly { name: string; value: string | null; configOperation: number }[],
  validateOnly: boolean
): Promise<void> {
  const resources = [{ resourceType: RESOURCE_TYPES[resource.type], resourceName: resource.name, configs }]
  await remote.persist(async () => {
    const parts = await askAboutResources(remote, incrementalAlterConfigs, { resources, validateOnly })
    for (const { errorCode, errorMessage } of parts.flatMap(each => each.responses)) {
      throwIfError(errorCode, titleOf(resource), errorMessage, 'ALTER_CONFIGS')
    }
  })
}

export function titleOf({ type, name }: Resource): string {
  return name === '' ? 'the defaults of all brokers' : `${type} ${name}`
}
