// Finds the settings that the previous release does not support. It ignores them, rejects further changes of their
// resource, and refuses to restore a backup that has them.
import { ResourceType } from '../../../protocol/constants.ts'
import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { SCOPES, type Scope } from '../../config/settings/table.ts'
import { BUILT_IN, keyOfListener } from '../../config/sources/sources.ts'
import type { RollbackFinding } from './releases.ts'

const KINDS: Readonly<Record<number, 'topic' | 'group' | 'broker'>> = {
  [ResourceType.TOPIC]: 'topic',
  [ResourceType.GROUP]: 'group',
  [ResourceType.BROKER]: 'broker'
}

/** The settings that this release has added or given an effect, as in `topic retention.ms`. */
export const ADDED_SETTINGS = new Set<`${Scope} ${string}`>()

function isAdded(scope: Scope, key: string): boolean {
  if (scope !== 'broker') return ADDED_SETTINGS.has(`${scope} ${key}`)
  return ADDED_SETTINGS.has(`broker ${keyOfListener(key) ?? key}`) || isAdded('broker quota', key)
}

export function dynamicSettings(image: MetadataImage): RollbackFinding[] {
  return [...image.configResources()].flatMap(({ resourceType, resourceName: name }): RollbackFinding | [] => {
    const kind = KINDS[resourceType]
    if (kind === undefined) return []
    const keys = [...image.configs(resourceType, name).keys()].filter(key => isAdded(kind, key)).sort()
    if (keys.length === 0) return []
    return {
      level: 'blocker',
      text: `${name === '' ? 'the cluster' : `${kind} ${name}`} sets ${keys.join(', ')}, which ${PREVIOUS_RELEASE} does not support`,
      commands: [['config delete', [name === '' ? kind : `${kind}:${name}`, ...keys]]],
      ...(kind !== 'broker' && { subject: { kind, name } })
    }
  })
}

export function staticSettings(config: BrokerConfig): RollbackFinding[] {
  return [...Object.keys(SCOPES.broker), ...config.prefixedKeys].flatMap((key): RollbackFinding | [] => {
    const origin = config.givenBy(key)
    if (origin === null || origin === BUILT_IN || !isAdded('broker', key)) return []
    return {
      level: 'blocker',
      text: `node ${config.nodeId} was started with ${key} (${origin}), which ${PREVIOUS_RELEASE} does not support`,
      advice: 'remove the setting there, and restart the node'
    }
  })
}
