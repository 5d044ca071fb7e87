// Decides which settings of the source's topic its copy gets.
import { isDeepStrictEqual } from 'node:util'
import { type BrokerTexts, inheritedText } from '../../../config/log-settings.ts'
import { settingRefusal } from '../../../config/settings/table.ts'
import type { SourceSetting } from '../source/settings.ts'

export interface Target {
  readonly broker: BrokerTexts
  readonly replicationFactor: number
  readonly copiesSchemas: boolean
  readonly isTiered: boolean
}

export interface CopiedSettings {
  readonly settings: Record<string, string>
  /** About those that the source has, and that cannot be set here. */
  readonly notes: string[]
}

/** These decide which records a topic keeps or accepts, so other defaults must not change them. */
export const INHERITED = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'delete.retention.ms',
  'min.compaction.lag.ms',
  'max.compaction.lag.ms',
  'max.message.bytes',
  'message.timestamp.type'
] as const

/** Each cluster has its own brokers and its own store. */
export const OF_ONE_CLUSTER = /\.throttled\.replicas$|^(moldau\.)?remote\.|^local\.retention\./
export const MIN_ISR = 'min.insync.replicas'
const OF_SCHEMAS = /\.(schema|subject)\./

/** If the source's settings are unknown, the copy only deletes what the source has deleted. */
export const KEEPS_ALL = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' } as const

/** Whether a copy may have got these settings because the source does not show its own. */
export function mayBeHidden(settings: Readonly<Record<string, string>>): boolean {
  return isDeepStrictEqual(settings, KEEPS_ALL)
}

export function copiedSettings(found: readonly SourceSetting[], target: Target): CopiedSettings {
  const copied: CopiedSettings = { settings: {}, notes: [] }
  for (const { name, value, isOwn } of found.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    if (name === 'remote.storage.enable' && value === 'true' && !target.isTiered)
      copied.notes.push(
        'tiered at the source; here all records stay on the disks, unless you set remote.storage.enable=true'
      )
    if (value === null || OF_ONE_CLUSTER.test(name)) continue
    if (name === MIN_ISR) {
      copyMinIsr(copied, Number(value), isOwn, target)
      continue
    }
    const inherited = INHERITED.find(each => each === name)
    if (!isOwn && (inherited === undefined || inheritedText(inherited, target.broker) === value)) continue
    if (fits(name, value, target)) copied.settings[name] = value
    else copied.notes.push(`${name} is not copied`)
  }
  return copied
}

/** An inherited value is copied only if it is higher than the one here. */
function copyMinIsr(
  copied: CopiedSettings,
  wanted: number,
  isOwn: boolean,
  { broker, replicationFactor }: Target
): void {
  const inherited = Number(inheritedText(MIN_ISR, broker))
  // A topic that needs all its replicas would stop with each restart of a broker.
  const possible = Math.min(wanted, Math.max(1, replicationFactor - 1))
  if (possible > inherited || (isOwn && possible === wanted)) copied.settings[MIN_ISR] = String(possible)
  const here = Math.max(possible, inherited)
  if (here < wanted)
    copied.notes.push(`${MIN_ISR} is ${here} instead of ${wanted}, which would need ${wanted + 1} replicas`)
}

function fits(name: string, value: string, { copiesSchemas }: Target): boolean {
  return settingRefusal('topic', name, value) === null && (copiesSchemas || !OF_SCHEMAS.test(name))
}
