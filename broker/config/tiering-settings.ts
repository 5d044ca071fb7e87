// The settings of a tiered topic: their effective values, and Kafka's checks of them (LogConfig.java, KIP-950,
// KIP-1241). The checks that need the state of the cluster are in replication/controller/object-store/tiering-checks.ts.
import type { TieringConfig } from '../../storage/log/segments/config.ts'
import type { TopicKey, topicSettings } from './settings/topics.ts'

/** The topic's own value, else the inherited one. */
export type TopicValues = <K extends TopicKey>(key: K) => ReturnType<(typeof topicSettings)[K]['read']>

type Unit = 'ms' | 'bytes'

const UNITS: readonly Unit[] = ['ms', 'bytes']
const AS_RETENTION = -2
const NO_LIMIT = -1

/** Null for a topic that is not tiered. */
export function tieringOf(value: TopicValues, overrides: ReadonlyMap<string, string>): TieringConfig | null {
  if (!value('remote.storage.enable')) return null
  const copyLagMs = copyLag(value, 'ms')
  const copyLagBytes = copyLag(value, 'bytes')
  const ageMs = orInfinity(value('moldau.remote.upload.max.age.ms'))
  // An age that the topic only inherits must not undo a lag that was asked for.
  const waits = copyLagBytes > 0 && !overrides.has('moldau.remote.upload.max.age.ms')
  return {
    localRetentionMs: localRetention(value, 'ms'),
    localRetentionBytes: localRetention(value, 'bytes'),
    copies: !value('remote.log.copy.disable'),
    copyLagMs,
    copyLagBytes,
    uploadAgeMs: waits ? Math.max(ageMs, copyLagMs) : ageMs
  }
}

export function tieringRefusal(value: TopicValues): string | null {
  if (!value('remote.storage.enable')) return null
  if (value('cleanup.policy').includes('compact'))
    return 'remote.storage.enable=true: a compacted topic cannot be tiered; cleanup.policy must be delete or empty'
  return UNITS.map(unit => limitsRefusal(value, unit)).find(each => each !== null) ?? null
}

function limitsRefusal(value: TopicValues, unit: Unit): string | null {
  const total = value(`retention.${unit}`)
  const local = value(`local.retention.${unit}`)
  const lag = value(`remote.copy.lag.${unit}`)
  if (total >= 0 && orInfinity(local) > total && local !== AS_RETENTION) {
    const shown = local === NO_LIMIT ? '-1, no limit' : local
    return `local.retention.${unit} (${shown}) must not be above retention.${unit} (${total})`
  }
  if (value('remote.log.copy.disable') && local !== AS_RETENTION && local !== total)
    return `with remote.log.copy.disable=true, local.retention.${unit} (${local}) must be -2 or equal to retention.${unit} (${total})`
  const kept = localRetention(value, unit)
  if (lag > orInfinity(kept))
    return `remote.copy.lag.${unit} (${lag}) must not be above local.retention.${unit} (${kept})`
  return null
}

function localRetention(value: TopicValues, unit: Unit): number {
  const local = value(`local.retention.${unit}`)
  const followsTotal = local === AS_RETENTION || value('remote.log.copy.disable')
  return Math.max(NO_LIMIT, followsTotal ? value(`retention.${unit}`) : local)
}

function copyLag(value: TopicValues, unit: Unit): number {
  const lag = value(`remote.copy.lag.${unit}`)
  return orInfinity(lag < 0 ? localRetention(value, unit) : lag)
}

function orInfinity(limit: number): number {
  return limit < 0 ? Infinity : limit
}
