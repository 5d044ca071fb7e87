// kafka-configs: shows and changes the settings of topics, brokers and groups. client-configs.ts has the other entities.
import { describeConfigs } from '../../protocol/messages/describe-configs.ts'
import { readClientProperties } from '../commands/base/connection-flags.ts'
import { printLine } from '../commands/base/print.ts'
import { ALL_BROKERS, alterSettings, RESOURCE_TYPES, type Resource, titleOf } from '../operations/requests/configs.ts'
import { groupNames } from '../operations/requests/groups.ts'
import { type Remote, throwIfError } from '../operations/requests/remote.ts'
import { topicsOf } from '../operations/requests/topics.ts'
import { alterClient, type Changes, describeClients, type Entity } from './client-configs.ts'
import { CONNECTION_FLAGS, withCluster } from './cluster-access.ts'
import { Flags, pairOf, refuse } from './flags.ts'

const TYPES = ['topic', 'broker', 'group', 'user', 'client', 'ip']
const NAMES = {
  withValue: [
    ...CONNECTION_FLAGS,
    ...TYPES,
    'entity-type',
    'entity-name',
    'add-config',
    'add-config-file',
    'delete-config'
  ],
  switches: ['describe', 'alter', 'all', 'force', 'entity-default', ...TYPES.map(type => `${type}-defaults`)]
}
/** ConfigEntry.ConfigSource in Kafka, by number. */
const SOURCES = [
  'UNKNOWN',
  'DYNAMIC_TOPIC_CONFIG',
  'DYNAMIC_BROKER_CONFIG',
  'DYNAMIC_DEFAULT_BROKER_CONFIG',
  'STATIC_BROKER_CONFIG',
  'DEFAULT_CONFIG',
  'DYNAMIC_BROKER_LOGGER_CONFIG',
  'DYNAMIC_CLIENT_METRICS_CONFIG',
  'DYNAMIC_GROUP_CONFIG'
]

export async function run(args: readonly string[]): Promise<void> {
  const flags = new Flags(args, NAMES)
  const changes = flags.action('describe', 'alter') === 'alter' ? changesOf(flags) : null
  const entities = entitiesOf(flags)
  const { type, name } = entities[0] ?? refuse('--entity-type is missing')
  if (changes !== null && entities.some(each => each.name === undefined)) {
    refuse('--alter needs --entity-name or --entity-default')
  }
  const isResource = type === 'topic' || type === 'broker' || type === 'group'
  if (
    entities.length > 1 &&
    entities
      .map(each => each.type)
      .sort()
      .join() !== 'client,user'
  ) {
    refuse('only users and clients can be named together')
  }
  if (name === null && isResource && type !== 'broker') refuse(`${type}s have no default entity`)
  if (type === 'broker' && typeof name === 'string' && !/^\d{1,9}$/.test(name)) refuse(`'${name}' is not a broker id`)
  await withCluster(flags, async remote => {
    if (changes === null && !isResource) return await describeClients(remote, entities)
    if (changes === null && isResource) {
      const resources = name === undefined ? await allOf(remote, type) : [{ type, name: name ?? '' } as const]
      for (const each of resources) await describe(remote, each, flags.has('all'))
    }
    if (changes === null) return
    const set = [...changes.set].map(([key, value]) => ({ name: key, value }))
    if (isResource) await alterSettings(remote, { type, name: name ?? '' }, set, changes.unset)
    else await alterClient(remote, entities, changes)
    const what = name === null ? `default config for ${type}s in the cluster` : `config for ${type} ${name}`
    printLine(`Completed updating ${what}.`)
  })
}

/** The first --entity-name or --entity-default belongs to the first --entity-type, and so on. */
function entitiesOf(flags: Flags): Entity[] {
  const names = flags.given
    .filter(([flag]) => flag === 'entity-name' || flag === 'entity-default')
    .map(([flag, value]) => (flag === 'entity-name' ? value : null))
  const types = flags.all('entity-type').map(text => {
    return TYPES.find(type => `${type}s` === text) ?? refuse(`--entity-type ${text} is not supported`)
  })
  if (names.length > types.length) refuse('each --entity-name needs an --entity-type')
  const entities = [
    ...types.map((type, index) => ({ type, name: names[index] })),
    ...TYPES.flatMap(type => flags.all(type).map(name => ({ type, name }))),
    ...TYPES.filter(type => flags.has(`${type}-defaults`)).map(type => ({ type, name: null }))
  ]
  return entities.some(each => each.name === '') ? refuse('the name of the entity is empty') : entities
}

/** In --add-config, a value that contains commas is in square brackets. */
function changesOf(flags: Flags): Changes {
  const file = flags.one('add-config-file')
  const pairs = flags.all('add-config').flatMap(text => text.match(/(?:\[[^\]]*\]|[^,])+/g) ?? [])
  const listed = pairs
    .map(text => pairOf(text, 'add-config'))
    .map(([key, value]) => [key, value.trim().replace(/^\[(.*)\]$/s, '$1')] as const)
  const set = new Map([...(file === undefined ? [] : readClientProperties(file, '--add-config-file')), ...listed])
  const unset = flags.all('delete-config').flatMap(text => text.split(',').map(each => each.trim()))
  return set.size + unset.length > 0 ? { set, unset } : refuse('--alter needs --add-config or --delete-config')
}

async function allOf(remote: Remote, type: Resource['type']): Promise<Resource[]> {
  if (type === 'topic') return (await topicsOf(remote, null)).map(({ name }) => ({ type, name }))
  if (type === 'group') return (await groupNames(remote)).map(name => ({ type, name }))
  return [...(await remote.metadata([])).brokers.map(({ nodeId }) => ({ type, name: `${nodeId}` })), ALL_BROKERS]
}

async function describe(remote: Remote, { type, name }: Resource, isAll: boolean): Promise<void> {
  const resources = [{ resourceType: RESOURCE_TYPES[type], resourceName: name, configurationKeys: null }]
  const request = { resources, includeSynonyms: true }
  const isOneBroker = type === 'broker' && name !== ''
  const { results } = await (isOneBroker
    ? remote.to(Number(name), describeConfigs, request)
    : remote.any(describeConfigs, request))
  for (const { errorCode, errorMessage, configs } of results) {
    throwIfError(errorCode, titleOf({ type, name }), errorMessage, 'DESCRIBE_CONFIGS')
    const kind = isAll ? 'All' : 'Dynamic'
    printLine(
      name === '' ? 'Default configs for brokers in the cluster are:' : `${kind} configs for ${type} ${name} are:`
    )
    const own = `DYNAMIC_${name === '' ? 'DEFAULT_' : ''}${type.toUpperCase()}_CONFIG`
    for (const each of configs.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      if (!isAll && SOURCES[each.configSource] !== own) continue
      const synonyms = each.synonyms.map(other => `${SOURCES[other.source]}:${other.name}=${other.value}`)
      printLine(`  ${each.name}=${each.value} sensitive=${each.isSensitive} synonyms={${synonyms.join(', ')}}`)
    }
  }
}
