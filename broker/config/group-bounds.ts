// Checks the settings of a group against the broker's bounds (GroupConfig.java, validate), for example
// consumer.session.timeout.ms against group.consumer.min.session.timeout.ms and group.consumer.max.session.timeout.ms.
import type { BrokerTexts } from './log-settings.ts'
import { readList } from './settings/setting.ts'
import { settingOf, settingRefusal } from './settings/table.ts'

/** For most settings, the name of the upper bound follows from the name of the setting. This table lists the
 *  exceptions. */
const ODD_BOUNDS: Readonly<Record<string, string>> = {
  'streams.num.standby.replicas': 'group.streams.max.standby.replicas',
  'streams.num.warmup.replicas': 'group.streams.max.warmup.replicas'
}

/** Validates the settings of a group. Returns a one-line error message, or null if they are valid. */
export function groupRefusal(overrides: ReadonlyMap<string, string>, broker: BrokerTexts): string | null {
  for (const [key, text] of overrides) {
    const refusal =
      settingRefusal('group', key, text) ??
      beyondBounds(key, Number(text), broker) ??
      assignorRefusal(key, text, broker)
    if (refusal !== null) return refusal
  }
  for (const kind of ['consumer', 'share', 'streams']) {
    const refusal = sessionRefusal(kind, overrides, broker)
    if (refusal !== null) return refusal
  }
  return null
}

/** A group can only choose an assignor that the broker has (KIP-1357). */
function assignorRefusal(key: string, text: string, broker: BrokerTexts): string | null {
  const offered = readList(broker('group.streams.assignors') ?? '')
  if (key !== 'streams.assignor.name' || offered.includes(text.trim())) return null
  return `${key}=${text}: expected one of group.streams.assignors (${offered.join(', ')})`
}

/** The session timeout must be longer than the heartbeat interval. If the group has no value for one of these two
 *  settings, the broker's value is used. */
function sessionRefusal(kind: string, overrides: ReadonlyMap<string, string>, broker: BrokerTexts): string | null {
  const keys = [`${kind}.session.timeout.ms`, `${kind}.heartbeat.interval.ms`] as const
  if (keys.every(key => !overrides.has(key))) return null
  const [session, heartbeat] = keys.map(key => Number(overrides.get(key) ?? broker(`group.${key}`))) as [number, number]
  if (session > heartbeat) return null
  return `${keys[0]} (${session}) must be above ${keys[1]} (${heartbeat})`
}

/** Clamps a group's value to the broker's bounds, which may have changed since the value was accepted. */
export function withinBounds(key: string, value: number, broker: BrokerTexts): number {
  const { least, most } = boundsOf(key, broker)
  return Math.min(Math.max(value, least?.value ?? value), most?.value ?? Infinity)
}

function beyondBounds(key: string, value: number, broker: BrokerTexts): string | null {
  const { least, most } = boundsOf(key, broker)
  if (least !== null && value < least.value) return `${key}=${value}: must be at least ${least.key} (${least.value})`
  if (most !== null && value > most.value) return `${key}=${value}: must be at most ${most.key} (${most.value})`
  return null
}

function boundsOf(key: string, broker: BrokerTexts): Record<'least' | 'most', ReturnType<typeof boundOf>> {
  const [, kind, rest] = /^(consumer|share|streams)\.(.+)$/.exec(key) ?? []
  return {
    least: boundOf(`group.${kind}.min.${rest}`, broker),
    most: boundOf(ODD_BOUNDS[key] ?? `group.${kind}.max.${rest}`, broker)
  }
}

function boundOf(key: string, broker: BrokerTexts): { key: string; value: number } | null {
  const text = settingOf('broker', key) === undefined ? null : broker(key)
  return text === null ? null : { key, value: Number(text) }
}
