// What a leader does with the group's failed and delayed jobs. moldau says it in each ShareFetch response. For Apache
// Kafka, the worker derives it from the group's settings.
import type { Clock } from '../../broker/runtime/clock.ts'
import { DEAD_LETTER_TOPIC } from '../../protocol/dead-letters.ts'
import { ofGroup, type RemoteSetting, settingsOf } from '../operations/requests/configs.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { SETTING_OF_OPTION } from './policy.ts'

export interface Rules {
  /** Infinite if the worker may not read it. */
  readonly deliveryLimit: number
  readonly hasDeadLetters: boolean
  readonly obeysNotBefore: boolean
  readonly isOrdered: boolean
  /** Whether a job can be released without using an attempt. */
  readonly keepsAttempts?: boolean
  readonly pipelines?: boolean
  /** Present if the leader has not sent the rules. Such a leader also ignores the delay of a release. */
  readonly derived?: {
    readonly hasOwnBackoff: boolean
    /** The leader delivers no record that is this many offsets after an unfinished one. */
    readonly windowSize: number
  }
}

/** The group's settings are read again after this time, because they can change while the worker runs. */
const REFRESH_MS = 60_000

export function rulesFrom(settings: readonly Pick<RemoteSetting, 'name' | 'value' | 'isSetHere'>[]): Rules {
  const byName = new Map(settings.map(each => [each.name, each]))
  return {
    deliveryLimit: Number(byName.get(SETTING_OF_OPTION.attempts)?.value ?? Number.POSITIVE_INFINITY),
    hasDeadLetters: Boolean(byName.get(DEAD_LETTER_TOPIC)?.value),
    // The default does not count, because during an upgrade it may be that of a newer broker than the leader.
    obeysNotBefore: settings.some(
      each => each.name === SETTING_OF_OPTION.delays && each.isSetHere && each.value === 'true'
    ),
    isOrdered: false,
    derived: {
      hasOwnBackoff: byName.get('moldau.share.retry.backoff.ms')?.isSetHere ?? false,
      windowSize: Number(byName.get('share.partition.max.record.locks')?.value ?? 2000)
    }
  }
}

/** Returns a function that reads the settings at its first call, and later refreshes them in the background. */
export function rulesReader(remote: Remote, group: string, clock: Clock): () => Promise<Rules> {
  let latest: Rules | null = null
  let reading: Promise<Rules> | null = null
  let readMs = 0
  const read = async (): Promise<Rules> => {
    readMs = clock.monotonicMs()
    const [settings] = await settingsOf(remote, [ofGroup(group)]).catch(() => [])
    if (settings !== undefined || latest === null) latest = rulesFrom(settings ?? [])
    return latest
  }
  return async () => {
    if (reading === null || clock.monotonicMs() - readMs > REFRESH_MS) reading = read()
    return latest ?? (await reading)
  }
}
