// Settings with their descriptions and units, the changed ones first.
import { settingOf } from '../../../../broker/config/settings/table.ts'
import type { RemoteSetting, Resource } from '../../../operations/requests/configs.ts'
import type { Setting } from '../../contract/contract.ts'

/** Kafka's settings have their unit in their name. The first pattern that matches decides. */
const UNITS: readonly (readonly [RegExp, NonNullable<Setting['unit']>])[] = [
  [/\.ms(\.max)?$/, 'milliseconds'],
  [/(bytes\.per\.second|throttled\.rate|balance\.rate)$/, 'bytes per second'],
  [/\.(seconds|secs)$/, 'seconds'],
  [/\.minutes$/, 'minutes'],
  [/\.hours$/, 'hours'],
  [/\.bytes(\.between\.snapshots)?$|\.(buffer|receive)\.size$/, 'bytes']
]

export function describedSettings(type: Resource['type'], settings: readonly RemoteSetting[]): Setting[] {
  const rank = ({ isSetHere, source }: RemoteSetting): number => (isSetHere ? 0 : source === 'default' ? 2 : 1)
  const keepsAll = settings.some(each => each.name === 'cleanup.policy' && each.value?.includes('delete') === false)
  return settings
    .toSorted((a, b) => rank(a) - rank(b))
    .map(each => {
      const general = each.name.replace(/^listener\.name\.[^.]+\./, '')
      const known = settingOf(type, general) ?? (type === 'broker' ? settingOf('broker quota', general) : undefined)
      const isIgnoredLimit = keepsAll && /^retention\.(ms|bytes)$/.test(each.name)
      const ignored = isIgnoredLimit ? 'cleanup.policy does not include delete' : known?.ignored
      const effect = ignored ? ` Without effect: ${ignored}.` : ''
      return {
        ...each,
        description: known === undefined ? null : known.doc + effect,
        unit: UNITS.find(([pattern]) => pattern.test(each.name))?.[1] ?? null,
        isSecret: known?.type === 'password'
      }
    })
}
