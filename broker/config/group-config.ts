// The settings that apply to one group: the group's own value if it has one, otherwise the broker's value, otherwise
// the default.
import { ResourceType } from '../../protocol/constants.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from './config.ts'
import { withinBounds } from './group-bounds.ts'
import { GROUP_SYNONYMS, groupSettings } from './settings/resources.ts'
import type { Setting } from './settings/setting.ts'
import { settingRefusal } from './settings/table.ts'

export type GroupKey = keyof typeof groupSettings
type GroupValue<K extends GroupKey> = (typeof groupSettings)[K] extends Setting<infer V> ? V : never

export interface GroupConfig {
  get<K extends GroupKey>(key: K): GroupValue<K>
  /** Whether the group has a value of its own. */
  has(key: GroupKey): boolean
}

/** The result is not updated when settings change, so callers must not keep it. */
export type GroupConfigs = (groupId: string) => GroupConfig

export function groupConfigs(config: BrokerConfig, metadata: Pick<MetadataCache, 'image' | 'onChange'>): GroupConfigs {
  // All groups without settings share the key null, so group ids from requests cannot make the cache grow.
  const cache = new Map<string | null, GroupConfig>()
  metadata.onChange(() => cache.clear())
  config.onChange(() => cache.clear())
  return groupId => {
    const own = metadata.image.configs(ResourceType.GROUP, groupId)
    const key = own.size === 0 ? null : groupId
    let found = cache.get(key)
    if (found === undefined) {
      found = groupConfigOf(config, own)
      cache.set(key, found)
    }
    return found
  }
}

export function groupConfigOf(config: BrokerConfig, own: ReadonlyMap<string, string>): GroupConfig {
  const values = new Map<GroupKey, unknown>()
  return {
    has: key => own.has(key),
    get<K extends GroupKey>(key: K) {
      if (!values.has(key)) values.set(key, read(config, key, own.get(key)))
      return values.get(key) as GroupValue<K>
    }
  }
}

function read(config: BrokerConfig, key: GroupKey, own: string | undefined): unknown {
  const setting: Setting = groupSettings[key]
  if (own !== undefined && settingRefusal('group', key, own) === null) {
    const value = setting.read(own)
    return typeof value === 'number' ? withinBounds(key, value, name => config.textOf(name)) : value
  }
  const text = config.textOf(GROUP_SYNONYMS[key] ?? '') ?? setting.defaultText
  return text === null ? null : setting.read(text)
}
