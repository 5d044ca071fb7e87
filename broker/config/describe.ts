// Describes settings for the responses to DescribeConfigs and CreateTopics: the value, its source, and all sources that
// have a value (KIP-226, KIP-569; core/.../ConfigHelper.scala).
import { ConfigSource } from '../../protocol/messages/describe-configs.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { MIN_ISR, minIsrOf, type Replicas } from '../../replication/metadata/min-isr.ts'
import type { BrokerConfig, Origin } from './config.ts'
import { inheritedText, synonymsOf } from './log-settings.ts'
import { GROUP_SYNONYMS } from './settings/resources.ts'
import { canonicalText, type Setting, type SettingType } from './settings/setting.ts'
import { SCOPES, type Scope, settingOf } from './settings/table.ts'
import { TOPIC_SYNONYMS, type TopicKey } from './settings/topics.ts'
import { keyOfListener } from './sources/sources.ts'

/** DescribeConfigsResponse.ConfigType */
const TYPE_IDS: Readonly<Record<SettingType, number>> = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9
}

const SOURCE_OF: Readonly<Record<Origin, number>> = {
  'dynamic broker': ConfigSource.DYNAMIC_BROKER,
  'dynamic default': ConfigSource.DYNAMIC_DEFAULT_BROKER,
  static: ConfigSource.STATIC_BROKER,
  default: ConfigSource.DEFAULT
}

/**
 * In Kafka these settings belong to the authorizer, so DescribeConfigs lists them for a broker only if they are set.
 */
const OF_AUTHORIZER = ['super.users', 'allow.everyone.if.no.acl.found']

export interface Synonym {
  readonly name: string
  readonly value: string | null
  readonly source: number
}

export interface DescribedConfig {
  readonly name: string
  readonly value: string | null
  readonly readOnly: boolean
  readonly configSource: number
  readonly isSensitive: boolean
  readonly synonyms: readonly Synonym[]
  readonly configType: number
  readonly documentation: string
}

/** For a request about many topics. Each setting that topics inherit from the broker is described only once. */
export function topicDescriber(config: BrokerConfig): (own: ReadonlyMap<string, string>) => DescribedConfig[] {
  const broker = (key: string) => config.textOf(key)
  const known = new Map<string, DescribedConfig>()
  return own =>
    shownKeys('topic', own).map(name => {
      const same = own.has(name) ? undefined : known.get(name)
      if (same !== undefined) return same
      const value = own.get(name) ?? inheritedText(name as TopicKey, broker)
      const inherited = synonymsIn(
        config,
        synonymsOf(name).map(([key]) => key)
      )
      const result = described('topic', name, value, [...ownSynonym(name, own, ConfigSource.TOPIC), ...inherited])
      if (!own.has(name)) known.set(name, result)
      return result
    })
}

/** Replaces the value of a setting whose default depends on the cluster. */
export function withDefault(all: DescribedConfig[], name: string, value: number): DescribedConfig[] {
  const synonyms = [{ name, value: String(value), source: ConfigSource.DEFAULT }]
  return all.map(each =>
    each.name === name ? { ...each, value: String(value), configSource: ConfigSource.DEFAULT, synonyms } : each
  )
}

/** Tools compare the in-sync replicas with min.insync.replicas, so they get the default for this number of replicas. */
export function withMinIsr(
  all: DescribedConfig[],
  image: MetadataImage,
  own: ReadonlyMap<string, string>,
  partitions: readonly Replicas[]
): DescribedConfig[] {
  const minIsr = partitions.reduce((max, each) => Math.max(max, minIsrOf(image, own, each, 1)), 1)
  return minIsr > 1 ? withDefault(all, MIN_ISR, minIsr) : all
}

/** All settings of this broker. */
export function describeBroker(config: BrokerConfig): DescribedConfig[] {
  const broker = Object.keys(SCOPES.broker)
    .filter(name => config.isGiven(name) || !(settingOf('broker', name)?.internal || OF_AUTHORIZER.includes(name)))
    .map(name => described('broker', name, config.textOf(name), synonymsIn(config, brokerNames(name))))
  const throttles = [...config.throttles].map(([name, value]) =>
    described('broker', name, value, synonymsIn(config, [name]))
  )
  const { ofBroker, ofCluster } = config.unknown
  const unknown = [...new Set([...ofBroker.keys(), ...ofCluster.keys()])].map(name => {
    const value = ofBroker.get(name) ?? ofCluster.get(name) ?? null
    const own = [
      ...synonym('broker', name, ofBroker, ConfigSource.DYNAMIC_BROKER),
      ...synonym('broker', name, ofCluster, ConfigSource.DYNAMIC_DEFAULT_BROKER),
      ...synonymsIn(config, [keyOfListener(name) ?? name])
    ]
    return described('broker', name, value, own)
  })
  const prefixed = config.prefixedKeys.map(name => {
    const synonyms = [name, keyOfListener(name) as string].flatMap(key => synonymsIn(config, [key]))
    return described('broker', name, config.textOf(name), synonyms)
  })
  return [...broker, ...prefixed, ...throttles, ...unknown]
}

/** The cluster-wide dynamic defaults, without the other settings. */
export function describeClusterDefaults(config: BrokerConfig): DescribedConfig[] {
  const all = new Map([...config.clusterDefaults, ...config.unknown.ofCluster])
  return [...all].map(([name, value]) =>
    described('broker', name, value, synonym('broker', name, all, ConfigSource.DYNAMIC_DEFAULT_BROKER))
  )
}

export function describeGroup(config: BrokerConfig, own: ReadonlyMap<string, string>): DescribedConfig[] {
  return shownKeys('group', own).map(name => {
    const synonym = GROUP_SYNONYMS[name]
    const fallback =
      (synonym === undefined ? undefined : config.textOf(synonym)) ?? settingOf('group', name)?.defaultText ?? null
    const inherited =
      synonym === undefined ? [{ name, value: fallback, source: ConfigSource.DEFAULT }] : synonymsIn(config, [synonym])
    return described('group', name, own.get(name) ?? fallback, [
      ...ownSynonym(name, own, ConfigSource.GROUP),
      ...inherited
    ])
  })
}

export function describeClientMetrics(own: ReadonlyMap<string, string>): DescribedConfig[] {
  return shownKeys('client metrics', own).map(name => {
    const value = own.get(name) ?? settingOf('client metrics', name)?.defaultText ?? null
    return described('client metrics', name, value, ownSynonym(name, own, ConfigSource.CLIENT_METRICS))
  })
}

/** The names of the settings that are always listed, and of the others that have a value. */
function shownKeys(scope: Scope, own: ReadonlyMap<string, string>): string[] {
  const settings = SCOPES[scope]
  return Object.keys(settings).filter(name => own.has(name) || !(settings[name]?.internal || settings[name]?.onlyIfSet))
}

function described(scope: Scope, name: string, value: string | null, synonyms: readonly Synonym[]): DescribedConfig {
  const setting = known(scope, name)
  return {
    name,
    value: shown(scope, name, value),
    readOnly:
      scope === 'broker' &&
      ((settingOf(scope, name) ?? settingOf('broker quota', name))?.update ?? 'read-only') === 'read-only',
    configSource: synonyms[0]?.source ?? ConfigSource.DEFAULT,
    isSensitive: isSensitive(setting),
    synonyms,
    configType: setting === undefined ? 0 : TYPE_IDS[setting.type],
    documentation: setting === undefined ? '' : documentation(setting)
  }
}

function documentation({ doc, ignored }: Setting): string {
  return ignored === null ? doc : `${doc} Without effect: ${ignored}.`
}

/** A listener-specific setting has the type of the general setting (KafkaConfig.configType). */
function known(scope: Scope, name: string): Setting | undefined {
  if (scope !== 'broker') return settingOf(scope, name)
  return settingOf(scope, keyOfListener(name) ?? name) ?? settingOf('broker quota', name)
}

/** Whether the value must be hidden. This is true for passwords, and also for unknown settings, which may be passwords
 *  (KafkaConfig.maybeSensitive). */
function isSensitive(setting: Setting | undefined): boolean {
  return setting === undefined || setting.type === 'password'
}

export function isSensitiveSetting(scope: Scope, name: string): boolean {
  return isSensitive(known(scope, name))
}

function shown(scope: Scope, name: string, value: string | null): string | null {
  const setting = known(scope, name)
  if (setting === undefined || isSensitive(setting) || value === null) return null
  return canonicalText(setting, value)
}

function ownSynonym(name: string, own: ReadonlyMap<string, string>, source: number): Synonym[] {
  const value = own.get(name)
  return value === undefined ? [] : [{ name, value, source }]
}

function synonym(scope: Scope, name: string, own: ReadonlyMap<string, string>, source: number): Synonym[] {
  const value = own.get(name)
  return value === undefined ? [] : [{ name, value: shown(scope, name, value), source }]
}

/** Some settings exist in several units: log.retention.ms, .minutes and .hours. Returns all names of such a setting. */
function brokerNames(name: string): readonly string[] {
  const family = Object.values(TOPIC_SYNONYMS).find(each => each[0][0] === name)
  return family === undefined ? [name] : family.map(([key]) => key)
}

/** Returns the values that the broker has for these keys, sorted by source and then by key. Values that would come
 *  before the first value of `keys[0]` are omitted (ConfigHelper.configSynonyms). */
function synonymsIn(config: BrokerConfig, keys: readonly string[]): Synonym[] {
  const found = keys.flatMap(key => config.sourcesOf(key))
  const all = Object.entries(SOURCE_OF).flatMap(([origin, source]) =>
    found
      .filter(each => each.origin === origin)
      .map(({ key, text }) => ({ name: key, value: shown('broker', key, text), source }))
  )
  const first = all.findIndex(each => each.name === keys[0])
  return first < 0 ? [] : all.slice(first)
}
