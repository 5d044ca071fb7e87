// Warns when records are written with timestamps that the retention of their topic has already passed.
import { ignoreFailure } from '../../protocol/failure.ts'
import { hasExpiredAt, keptMsOf } from '../../protocol/retention-forecast.ts'
import type { TimestampMs } from '../../protocol/types.ts'
import { timeText } from '../records/record-format.ts'
import { ofTopic, settingsOf } from '../remote/configs.ts'
import type { Remote } from '../remote/remote.ts'
import { requestCreation } from '../remote/topic-changes.ts'
import { topicsOf } from '../remote/topics.ts'
import { ageText } from './quantities.ts'

type Settings = readonly { readonly name: string; readonly value: string | null }[]

export type ExpiryCheck = (topic: string, timestamp: TimestampMs | null | undefined) => Promise<void>

export interface ExpiryOptions {
  readonly settingsOf: (topic: string) => Promise<Settings>
  /** How the user gives the records the current time. */
  readonly remedy: string
  readonly warn: (text: string) => void
}

const NAMES = ['retention.ms', 'cleanup.policy', 'message.timestamp.type']
/** In seconds, these are the years 1973 to 2286. In milliseconds, they are in the first months of 1970. */
const SECONDS = { min: 1e8, max: 1e10 }

/** Returns a check that warns once. It stays silent about a topic whose settings cannot be read. */
export function expiryCheck(options: ExpiryOptions): ExpiryCheck {
  const keptMs = new Map<string, number>()
  let hasWarned = false
  return async (topic, timestamp) => {
    // A negative timestamp means none, and retention then goes by the time of the file.
    if (hasWarned || timestamp === null || timestamp === undefined || timestamp < 0) return
    if (!keptMs.has(topic)) keptMs.set(topic, keptMsWith((await options.settingsOf(topic).catch(ignoreFailure)) ?? []))
    hasWarned = hasExpiredAt(Date.now(), timestamp, keptMs.get(topic)!)
    if (hasWarned) options.warn(warningText(topic, keptMs.get(topic)!, timestamp, options.remedy))
  }
}

function keptMsWith(settings: Settings): number {
  const values = new Map(settings.map(each => [each.name, each.value]))
  const isStampedAnew = values.get('message.timestamp.type') === 'LogAppendTime'
  return isStampedAnew ? Number.POSITIVE_INFINITY : keptMsOf(name => values.get(name))
}

function warningText(topic: string, keptMs: number, timestamp: TimestampMs, remedy: string): string {
  const fact = `topic ${topic} keeps records for ${ageText(keptMs)} after their timestamp`
  const loss = `retention can delete older ones at once, such as that of ${timeText(timestamp)}`
  const advice =
    timestamp >= SECONDS.min && timestamp < SECONDS.max
      ? `${timestamp} looks like seconds: write milliseconds`
      : "raise the topic's retention.ms"
  return `${fact}, so ${loss}; ${advice}, or ${remedy}`
}

export async function retentionSettings(remote: Remote, topic: string): Promise<Settings> {
  // Fails at once for an unknown topic, for which DescribeConfigs would be retried.
  await topicsOf(remote, [topic])
  return (await settingsOf(remote, [ofTopic(topic)], NAMES))[0] ?? []
}

/** The settings that the target of a replay has, or will get when it is created like `topic`. */
export async function targetSettings(
  { source, target }: { readonly source: Remote; readonly target: Remote },
  topic: string,
  into: string,
  exists: boolean
): Promise<Settings> {
  if (exists) return await retentionSettings(target, into)
  const [ofSource = []] = await settingsOf(source, [ofTopic(topic)], NAMES)
  if (source === target) return ofSource
  // The other cluster has its own defaults.
  const configs = ofSource.filter(each => each.isSetHere)
  const topics = [{ name: into, numPartitions: -1, replicationFactor: -1, configs }]
  const [planned] = await requestCreation(target, { topics, timeoutMs: 30_000, validateOnly: true })
  return planned?.configs?.length ? planned.configs : configs
}
