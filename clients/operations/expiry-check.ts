// Refuses records whose timestamps the retention of their topic has already passed.
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { EXPIRY_SETTINGS } from '../../protocol/messages/describe-configs.ts'
import { keptMsOf } from '../../protocol/retention-forecast.ts'
import type { TimestampMs } from '../../protocol/types.ts'
import { ageText } from './quantities.ts'
import { timeText } from './records/record-format.ts'
import { ofTopic, settingsOf } from './requests/configs.ts'
import { isDenied } from './requests/denied.ts'
import type { Remote } from './requests/remote.ts'
import { requestCreation } from './requests/topic-changes.ts'
import { topicsOf } from './requests/topics.ts'

type Settings = readonly { readonly name: string; readonly value: string | null }[]

export interface ExpiryOptions {
  readonly settingsOf: (topic: string) => Promise<Settings>
  /** How the user gives the records the current time, or accepts their loss. */
  readonly remedy: string
  readonly warn: (text: string) => void
}

/** In seconds, these are the years 1973 to 2286. In milliseconds, they are in the first months of 1970. */
const SECONDS = { min: 1e8, max: 1e10 }
/** Kafka's default retention. */
const USUAL_KEPT_MS = 7 * 86_400_000

export class ExpiryCheck {
  readonly #o: ExpiryOptions
  /** Null if the broker does not tell, as Apache Kafka without DescribeConfigs. The import may be right then. */
  readonly #keptMs = new Map<string, number | null>()
  #hasWarned = false

  constructor(options: ExpiryOptions) {
    this.#o = options
  }

  /** `check` objects to the timestamps before this one. */
  async oldestKept(topic: string): Promise<TimestampMs> {
    if (!this.#keptMs.has(topic)) this.#keptMs.set(topic, await this.#o.settingsOf(topic).then(keptMsWith, unknown))
    return Date.now() - (this.#keptMs.get(topic) ?? USUAL_KEPT_MS)
  }

  /** Throws ERR_INVALID_RECORD. */
  async check(topic: string, timestamp: TimestampMs): Promise<void> {
    // A negative timestamp means none, and retention then goes by the time of the file.
    if (timestamp < 0 || timestamp >= (await this.oldestKept(topic))) return
    const keptMs = this.#keptMs.get(topic) ?? null
    if (keptMs !== null)
      throw new MoldauError('ERR_INVALID_RECORD', refusalOf(topic, keptMs, timestamp, this.#o.remedy))
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#o.warn(
      `the retention of topic ${topic} cannot be read, and may delete a record of ${timeText(timestamp)} at once`
    )
  }
}

function unknown(error: unknown): null {
  if (isDenied(error) || isFailure(error, 'ERR_UNSUPPORTED_VERSION')) return null
  throw error
}

function keptMsWith(settings: Settings): number {
  const values = new Map(settings.map(each => [each.name, each.value]))
  const isStampedAnew = values.get('message.timestamp.type') === 'LogAppendTime'
  return isStampedAnew ? Number.POSITIVE_INFINITY : keptMsOf(name => values.get(name))
}

function refusalOf(topic: string, keptMs: number, timestamp: TimestampMs, remedy: string): string {
  const fact = `topic ${topic} keeps records for ${ageText(keptMs)} after their timestamp`
  const loss = `retention would delete the record of ${timeText(timestamp)} at once`
  const advice =
    timestamp >= SECONDS.min && timestamp < SECONDS.max
      ? `${timestamp} looks like seconds: write milliseconds`
      : `raise the limit with 'moldau config set topic:${topic} retention.ms=-1'`
  return `${fact}, so ${loss}; ${advice}, ${remedy}`
}

export async function retentionSettings(remote: Remote, topic: string): Promise<Settings> {
  // Fails at once for an unknown topic, for which DescribeConfigs would be retried.
  await topicsOf(remote, [topic])
  return (await settingsOf(remote, [ofTopic(topic)], EXPIRY_SETTINGS, { isForWriter: true }))[0] ?? []
}

/** The settings that the target of a replay has, or will get when it is created like `topic`. */
export async function targetSettings(
  { source, target }: { readonly source: Remote; readonly target: Remote },
  topic: string,
  into: string,
  exists: boolean
): Promise<Settings> {
  if (exists) return await retentionSettings(target, into)
  const [ofSource = []] = await settingsOf(source, [ofTopic(topic)], EXPIRY_SETTINGS)
  if (source === target) return ofSource
  // The other cluster has its own defaults.
  const configs = ofSource.filter(each => each.isSetHere)
  const topics = [{ name: into, numPartitions: -1, replicationFactor: -1, configs }]
  const [planned] = await requestCreation(target, { topics, timeoutMs: 30_000, validateOnly: true })
  return planned?.configs?.length ? planned.configs : configs
}
