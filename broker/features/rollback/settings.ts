// Finds the settings that a release does not support. It ignores them, rejects further changes of their resource, and
// refuses to restore a backup that has them.
import { ResourceType } from '../../../protocol/constants.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { SCOPES, type Scope, settingOf } from '../../config/settings/table.ts'
import { BUILT_IN, keyOfListener } from '../../config/sources/sources.ts'
import { ADDED_SETTINGS } from './released-settings.ts'
import { isBefore, RELEASES, type Release, type RollbackFinding } from './releases.ts'

const KINDS: Readonly<Record<number, 'topic' | 'group' | 'broker'>> = {
  [ResourceType.TOPIC]: 'topic',
  [ResourceType.GROUP]: 'group',
  [ResourceType.BROKER]: 'broker'
}

/** What must happen before the setting is removed. */
const PREPARATIONS: Readonly<Record<string, string>> = {
  'moldau.share.order': 'first let the queue empty, stop its workers, and remove their option order',
  'moldau.share.paused': "first stop the queue's workers, because delivery resumes",
  'moldau.remote.store.encryption': 'first make this encryption the default of the bucket'
}

const SUPPORTED_SINCE = new Map(
  RELEASES.flatMap(release =>
    Object.entries(ADDED_SETTINGS[release]).flatMap(([scope, names]) =>
      names
        .trim()
        .split(/\s+/)
        .map(name => [`${scope} ${name}`, release])
    )
  )
)

/** False for a name that this version does not know either, because a rollback changes nothing about it. */
export function isUnsupported(target: Release, scope: Scope, key: string): boolean {
  if (scope === 'broker' && settingOf('broker quota', key)) return isUnsupported(target, 'broker quota', key)
  const name = scope === 'broker' ? (keyOfListener(key) ?? key) : key
  if (settingOf(scope, name) === undefined) return false
  const since = SUPPORTED_SINCE.get(`${scope} ${name}`)
  return since === undefined || isBefore(target, since)
}

export function dynamicSettings(target: Release, image: MetadataImage): RollbackFinding[] {
  return [...image.configResources()].flatMap(({ resourceType, resourceName: name }): RollbackFinding | [] => {
    const kind = KINDS[resourceType]
    if (kind === undefined) return []
    const keys = [...image.configs(resourceType, name).keys()].filter(key => isUnsupported(target, kind, key)).sort()
    if (keys.length === 0) return []
    return {
      level: 'blocker',
      text: `${name === '' ? 'the cluster' : `${kind} ${name}`} sets ${keys.join(', ')}, which ${target} does not support`,
      advice: keys.flatMap(key => PREPARATIONS[key] ?? []).join('; '),
      commands: [['config delete', [name === '' ? kind : `${kind}:${name}`, ...keys]]],
      ...(kind !== 'broker' && { subject: { kind, name } })
    }
  })
}

export function staticSettings(target: Release, config: BrokerConfig): RollbackFinding[] {
  return [...Object.keys(SCOPES.broker), ...config.prefixedKeys].flatMap((key): RollbackFinding | [] => {
    const origin = config.givenBy(key)
    if (origin === null || origin === BUILT_IN || !isUnsupported(target, 'broker', key)) return []
    // `moldau dev` and the test kit set this hint, and an earlier release fails only on an unknown --set.
    const isHarmless = key === 'moldau.disk.shared' && origin !== '--set'
    if (isHarmless) return { level: 'note', text: `${target} does not support ${key}, and probes the disks regardless` }
    return {
      level: 'blocker',
      text: `node ${config.nodeId} was started with ${key} (${origin}), which ${target} does not support`,
      advice: [PREPARATIONS[key] ?? [], 'remove the setting there, and restart the node'].flat().join('; ')
    }
  })
}
