// Refuses delayed jobs that would run early, or that retention could delete before they are due.
import { MoldauError } from '../../../protocol/failure.ts'
import { notBeforeOf } from '../../../protocol/not-before.ts'
import { keptMsOf } from '../../../protocol/retention-forecast.ts'
import { ageText } from '../../operations/quantities.ts'
import { brokerViews } from '../../operations/queue-settings.ts'
import { ofTopic, optionalSettingsOf } from '../../operations/requests/configs.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { brokerNowMs } from '../broker-clocks.ts'
import { type QueueOptions, usageError } from '../options.ts'
import { namingOptions, SETTING_OF_OPTION } from '../policy.ts'
import type { JobRecord } from './new-job.ts'

/** A successful check is reused for this long, so that adding a delayed job rarely needs a further request. */
const VALID_MS = 10_000
/** A job needs some time to run after it is due. This also refuses a delay that equals the retention. */
const SHARE_OF_RETENTION = 0.99

export const hasDelay = ({ headers }: JobRecord): boolean => headers !== undefined && notBeforeOf(headers) > 0

export class DelayCheck {
  readonly #remote: Remote
  readonly #o: QueueOptions
  /** By topic. Rejected if no delay is possible. */
  readonly #limitsMs = new Map<string, Promise<number>>()
  /** The topics whose retention may not be read. They are not asked for again, because brokers log each denial. */
  readonly #denied = new Set<string>()
  #validUntilMs = 0

  constructor(remote: Remote, options: QueueOptions) {
    this.#remote = remote
    this.#o = options
  }

  /** Returns the error for each call that is refused. */
  async refusals<Call extends { readonly records: readonly JobRecord[] }>(
    calls: readonly Call[]
  ): Promise<Map<Call, unknown>> {
    if (performance.now() > this.#validUntilMs) {
      this.#limitsMs.clear()
      this.#validUntilMs = performance.now() + VALID_MS
    }
    const refusals = new Map<Call, unknown>()
    for (const call of calls) await this.#check(call.records).catch(error => refusals.set(call, error))
    // The user may correct the setting and try again at once.
    if (refusals.size > 0) this.#limitsMs.clear()
    return refusals
  }

  async #check(records: readonly JobRecord[]): Promise<void> {
    const nowMs = brokerNowMs(this.#o)
    for (const { topic, headers } of records) {
      const delayMs = (notBeforeOf(headers ?? []) || 0) - nowMs
      if (delayMs <= 0) continue
      if (!this.#limitsMs.has(topic)) this.#limitsMs.set(topic, this.#readLimitMs(topic))
      const limitMs = await this.#limitsMs.get(topic)!
      if (delayMs < limitMs * SHARE_OF_RETENTION) continue
      const reason = `it is due in ${ageText(delayMs)}, and topic ${topic} keeps records for only ${ageText(limitMs)}`
      throw new MoldauError('ERR_CONFIG', `queue: the job was not added, because ${reason}; raise its retention.ms`)
    }
  }

  async #readLimitMs(topic: string): Promise<number> {
    await checkGroup(this.#remote, this.#o)
    if (this.#denied.has(topic)) return Number.POSITIVE_INFINITY
    const settings = await optionalSettingsOf(this.#remote, ofTopic(topic))
    if (settings === undefined) this.#denied.add(topic)
    const values = new Map(settings?.map(each => [each.name, each.value]))
    return keptMsOf(name => values.get(name))
  }
}

async function checkGroup(remote: Remote, { group, delays }: QueueOptions): Promise<void> {
  const refusal = 'queue: the job was not added, because its delay would be ignored'
  if (delays === false) throw new MoldauError('ERR_USAGE', `${refusal}: the option 'delays' is false`)
  if (group === undefined)
    throw usageError("a delayed job needs the option 'group', to check that the workers' group obeys its delay")
  const views = await brokerViews(remote, group, [SETTING_OF_OPTION.delays]).catch(error => {
    throw namingOptions("'delayMs', 'at'", error)
  })
  for (const { nodeId, settings } of views) {
    const value = settings.get(SETTING_OF_OPTION.delays)?.value
    if (!value) throw new MoldauError('ERR_UNSUPPORTED_VERSION', `${refusal}: broker ${nodeId} does not run moldau`)
    if (value.toLowerCase() === 'true') continue
    throw new MoldauError('ERR_CONFIG', `${refusal}; run 'moldau group configure ${group} --not-before'`)
  }
}
