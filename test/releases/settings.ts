// The settings of the brokers that write and open the archives.
import { mkdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

export type Settings = Readonly<Record<string, string | number | boolean>>

const YEAR_MS = 365 * 86_400_000

/** Records and committed offsets do not expire, however old an archive is. */
export const NO_EXPIRY: Settings = { 'log.retention.ms': -1, 'offsets.retention.minutes': 50_000_000 }

/** Also keeps the internal topics small. */
export const SMALL: Settings = {
  ...NO_EXPIRY,
  'offsets.topic.num.partitions': 2,
  'transaction.state.log.num.partitions': 2,
  'share.coordinator.state.topic.num.partitions': 2,
  'group.initial.rebalance.delay.ms': 0
}

/** Also retains backup snapshots and soft-deleted topics. For a deleted topic, ten years are the maximum. */
export const LONG_HISTORY: Settings = {
  ...SMALL,
  'moldau.deleted.topics.retention.ms': 10 * YEAR_MS,
  'moldau.remote.backup.history.ms': 50 * YEAR_MS
}

/** Adds an object store in `directory` to the settings, and creates the directory if necessary. */
export function withStore(settings: Settings, directory: string): Settings {
  mkdirSync(directory, { recursive: true })
  return {
    ...settings,
    'moldau.remote.store': pathToFileURL(directory).href,
    'remote.log.manager.task.interval.ms': 100,
    'moldau.remote.backup.interval.ms': 2000,
    'log.retention.check.interval.ms': 200
  }
}

/** Retention deletes segments without delay. */
export const PROMPT_RETENTION: Settings = {
  'log.initial.task.delay.ms': 0,
  'log.retention.check.interval.ms': 200,
  'log.segment.delete.delay.ms': 0
}
