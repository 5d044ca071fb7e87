// The broker settings that the group coordinator uses.

/** The settings are read at each use, because most of them can change while the broker runs. The session limits and the
 *  group size do not change. */
export interface GroupSettings {
  readonly minSessionTimeoutMs: number
  readonly maxSessionTimeoutMs: number
  readonly initialRebalanceDelayMs: number
  readonly maxSize: number
  readonly offsetMetadataMax: number
  readonly offsetsRetentionMs: number
  /** True unless offsets.retention.minutes is set. */
  readonly keepsIdleOffsets: boolean
  readonly retentionCheckIntervalMs: number
  readonly commitTimeoutMs: number
}

type Key =
  | 'group.min.session.timeout.ms'
  | 'group.max.session.timeout.ms'
  | 'group.initial.rebalance.delay.ms'
  | 'group.max.size'
  | 'offset.metadata.max.bytes'
  | 'offsets.retention.minutes'
  | 'offsets.retention.check.interval.ms'
  | 'offsets.commit.timeout.ms'

/** Returns the settings of the coordinator. Each use reads the current value of the broker setting. */
export function groupSettings(get: (key: Key) => number, isGiven: (key: Key) => boolean): GroupSettings {
  return {
    get minSessionTimeoutMs() {
      return get('group.min.session.timeout.ms')
    },
    get maxSessionTimeoutMs() {
      return get('group.max.session.timeout.ms')
    },
    get initialRebalanceDelayMs() {
      return get('group.initial.rebalance.delay.ms')
    },
    get maxSize() {
      return get('group.max.size')
    },
    get offsetMetadataMax() {
      return get('offset.metadata.max.bytes')
    },
    get offsetsRetentionMs() {
      return get('offsets.retention.minutes') * 60_000
    },
    get keepsIdleOffsets() {
      return !isGiven('offsets.retention.minutes')
    },
    get retentionCheckIntervalMs() {
      return get('offsets.retention.check.interval.ms')
    },
    get commitTimeoutMs() {
      return get('offsets.commit.timeout.ms')
    }
  }
}
