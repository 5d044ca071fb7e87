// Starts and stops a consumer, and restarts it after a crash, with the events and log messages of kafkajs.
import type { ConsumerRunConfig, Logger } from 'kafkajs'
import { Latch, within } from '../../cluster/waiting.ts'
import type { Failure } from '../errors.ts'
import { isRetriable } from '../errors.ts'
import { RETRY_DEFAULTS } from '../patience.ts'
import { Positions } from './group/positions.ts'
import type { Subscription } from './group/subscription.ts'
import { Member } from './member.ts'
import { type RunSettings, runSettingsOf, type Settings } from './settings.ts'

const HUNG_REMINDER_MS = 60_000

/** One call of run(), with its restarts. */
interface Run {
  readonly settings: RunSettings
  readonly positions: Positions
  readonly cancelled: Latch
}

export class Lifecycle {
  /** Undefined before run(), after stop(), and between a crash and the restart. */
  member: Member | undefined
  readonly #settings: Settings
  readonly #subscription: Subscription
  readonly #logger: Logger
  #run: Run | undefined

  constructor(settings: Settings, subscription: Subscription, logger: Logger) {
    this.#settings = settings
    this.#subscription = subscription
    this.#logger = logger
  }

  /** As in kafkajs, this also resolves if the start fails. The event CRASH reports that. */
  async run(config: ConsumerRunConfig): Promise<void> {
    if (this.member !== undefined) {
      this.#logger.warn('consumer#run was called, but the consumer is already running', {
        groupId: this.#settings.groupId
      })
      return
    }
    const settings = runSettingsOf(this.#settings, config)
    this.#run?.cancelled.open()
    this.#run = { settings, positions: new Positions(settings, this.#subscription), cancelled: new Latch() }
    await this.#start(this.#run)
  }

  async stop(): Promise<void> {
    const { member } = this
    this.#run?.cancelled.open()
    await member?.stop()
    await member?.ended
  }

  async disconnect(): Promise<void> {
    await this.stop()
    await this.#closeConnections()
  }

  async #closeConnections(): Promise<void> {
    await this.#settings.cluster.disconnect()
    this.#settings.emitter.emit('consumer.disconnect')
  }

  #start(run: Run): Promise<void> {
    this.#logger.info('Starting', { groupId: this.#settings.groupId })
    const member = new Member(run.settings, this.#subscription, run.positions)
    this.member = member
    return Promise.race([member.joined.opened, this.#supervise(run, member)])
  }

  async #supervise(run: Run, member: Member): Promise<void> {
    const { groupId, emitter } = this.#settings
    const error = await member.ended
    if (error !== undefined) {
      const { name, message, retryCount, stack } = error
      this.#logger.error(`Crash: ${name}: ${message}`, { groupId, retryCount, stack })
    }
    this.member = undefined
    emitter.emit('consumer.stop')
    this.#logger.info('Stopped', { groupId })
    if (error === undefined) return
    if (!run.cancelled.isOpen) await this.#closeConnections()
    const restart = !run.cancelled.isOpen && (await this.#mayRestart(error)) && !run.cancelled.isOpen
    const { hungHandlers } = member
    if (restart) void this.#restart(run, hungHandlers, error)
    // A handler may never return, and applications exit or raise an alarm only if no restart is promised.
    emitter.emit('consumer.crash', { error, groupId, restart: restart && hungHandlers === undefined })
  }

  async #mayRestart(error: Failure): Promise<boolean> {
    const { retry, groupId } = this.#settings
    const causes = new Set([error])
    for (const each of causes) if (each.cause) causes.add(each.cause as Failure)
    // The error of a handler is always wrapped, and follows the rule of kafkajs.
    const hasTransientCause = error.name === 'KafkaJSNumberOfRetriesExceeded' || [...causes].at(-1)!.retriable === true
    if (!hasTransientCause && !isRetriable(error)) return false
    try {
      return !retry.restartOnFailure || Boolean(await retry.restartOnFailure(error))
    } catch (thrown) {
      const details = { error: (thrown as Error | undefined)?.message ?? thrown, cause: error.message, groupId }
      this.#logger.error('restartOnFailure has failed, so the consumer restarts', details)
      return true
    }
  }

  async #restart(
    run: Run,
    hungHandlers: Promise<unknown> | undefined,
    { retryCount, retryTime: errorMs }: Failure
  ): Promise<void> {
    const { retry, groupId } = this.#settings
    const retryTime = errorMs || retry.initialRetryTime || RETRY_DEFAULTS.initialRetryTime
    if (hungHandlers !== undefined) {
      const remind = () => this.#logger.error('The consumer cannot restart until its handler returns', { groupId })
      const timer = setInterval(remind, HUNG_REMINDER_MS)
      await Promise.race([hungHandlers, run.cancelled.opened])
      clearInterval(timer)
    }
    if (run.cancelled.isOpen) return
    this.#logger.error(`Restarting the consumer in ${retryTime}ms`, { retryCount, retryTime, groupId })
    await within(retryTime, run.cancelled.opened)
    if (!run.cancelled.isOpen) await this.#start(run)
  }
}
