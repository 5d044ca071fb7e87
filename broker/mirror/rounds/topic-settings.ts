// Decides which settings of the source's topic its copy gets.
import { type BrokerTexts, inheritedText } from '../../config/log-settings.ts'
import { settingRefusal } from '../../config/settings/table.ts'

export interface SourceSetting {
  readonly name: string
  readonly value: string | null
  /** False if the topic inherits it from its brokers. */
  readonly isOwn: boolean
}

export interface Target {
  readonly broker: BrokerTexts
  readonly replicationFactor: number
  readonly copiesSchemas: boolean
}

export interface CopiedSettings {
  readonly settings: Record<string, string>
  /** The names of those that are set at the source, and cannot be set here. */
  readonly refused: string[]
}

/** These decide which records a topic keeps or accepts, so other defaults must not change them. */
const INHERITED = [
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
const OF_ONE_CLUSTER = /\.throttled\.replicas$|^(moldau\.)?remote\.|^local\.retention\./
const OF_SCHEMAS = /\.(schema|subject)\./

/** If the source's settings are unknown, the copy only deletes what the source has deleted. */
export const KEEPS_ALL = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' } as const

export function copiedSettings(found: readonly SourceSetting[], target: Target): CopiedSettings {
  const copied: CopiedSettings = { settings: {}, refused: [] }
  for (const { name, value, isOwn } of found.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    if (value === null || OF_ONE_CLUSTER.test(name)) continue
    const inherited = INHERITED.find(each => each === name)
    if (!isOwn && (inherited === undefined || inheritedText(inherited, target.broker) === value)) continue
    if (fits(name, value, target)) copied.settings[name] = value
    else copied.refused.push(name)
  }
  return copied
}

function fits(name: string, value: string, { replicationFactor, copiesSchemas }: Target): boolean {
  if (settingRefusal('topic', name, value) !== null) return false
  // A topic that needs all its replicas would stop with each restart of a broker.
  if (name === 'min.insync.replicas') return Number(value) < Math.max(2, replicationFactor)
  return copiesSchemas || !OF_SCHEMAS.test(name)
}
