// Starts and stops a consumer, and restarts it after a crash, with the events and log messages of kafkajs.
import type { ConsumerRunConfig, Logger, TopicPartitions } from 'kafkajs'
import type { TopicPartition } from '../../../protocol/types.ts'
import { keyOf } from '../../cluster/by-topic.ts'
import { Latch, within } from '../../cluster/waiting.ts'
import type { Failure } from '../errors.ts'
import { hasTransientCause, isRetriable } from '../errors.ts'
import { warnOfMisplaced } from '../misplaced-options.ts'
import type { ConsumerStatus } from '../options.ts'
import { ENDING_MS, RETRY_DEFAULTS } from '../retry-policy.ts'
import { Controls } from './controls.ts'
import { Positions } from './group/positions.ts'
import type { Subscription } from './group/subscription.ts'
import { Identity } from './identity.ts'
import { Member } from './member.ts'
import { type RunSettings, runSettingsOf, type Settings } from './settings.ts'

const HUNG_REMINDER_MS = 60_000
/** A member that has lasted this long did not fail at its start. */
const WORKING_MS = 30_000

/** One call of run(), with its restarts. */
interface Run {
  readonly settings: RunSettings
  readonly positions: Positions
  readonly controls: Controls
  readonly cancelled: Latch
  /** What the members before the current one have left. */
  assignment: TopicPartitions[]
  progressAt: number | null
  lag?: number
  /** The members in a row that have crashed soon after their start, without progress. */
  failedStarts: number
  /** Set when no restart is promised. */
  crash?: Failure | undefined
}

export class Lifecycle {
  /** Undefined before run(), after stop(), and between a crash and the restart. */
  member: Member | undefined
  readonly #settings: Settings
  readonly #subscription: Subscription
  readonly #logger: Logger
  readonly #identity: Identity
  #run: Run | undefined

  constructor(settings: Settings, subscription: Subscription, logger: Logger) {
    this.#settings = settings
    this.#subscription = subscription
    this.#logger = logger
    this.#identity = new Identity(settings.isIncremental)
  }

  /** As in kafkajs, this also resolves if the start fails. The event CRASH reports that. Only a cluster without
   *  the requested protocol makes it reject. */
  async run(config: ConsumerRunConfig): Promise<void> {
    if (this.member !== undefined) {
      this.#logger.warn('consumer#run was called, but the consumer is already running', {
        groupId: this.#settings.groupId
      })
      return
    }
    warnOfMisplaced(this.#logger, 'consumer.run()', config)
    const settings = runSettingsOf(this.#settings, config)
    this.#subscription.exclude(settings.deadLetter?.topic)
    this.#run?.cancelled.open()
    this.#run = {
      settings,
      positions: new Positions(settings, this.#subscription),
      controls: new Controls(),
      cancelled: new Latch(),
      assignment: [],
      progressAt: null,
      failedStarts: 0
    }
    const run = this.#run
    await this.#start(run)
    if (settings.isIncremental && run.crash?.name === 'KafkaJSServerDoesNotSupportApiKey') throw run.crash
  }

  /** Undefined before run() and after stop(). */
  get #controls(): Controls | undefined {
    return this.member !== undefined || this.#run?.cancelled.isOpen === false ? this.#run!.controls : undefined
  }

  get isRunning(): boolean {
    return this.#controls !== undefined
  }

  setPaused(topics: Parameters<Member['setPaused']>[0], isPaused: boolean): void {
    const target = this.member ?? this.#controls
    target?.setPaused(topics, isPaused)
  }

  paused(): TopicPartitions[] {
    return this.#controls?.pausedAmong(this.member?.assignment ?? this.#run!.assignment) ?? []
  }

  seek(place: TopicPartition, offset: number): void {
    if (this.member === undefined) this.#controls?.seeks.set(keyOf(place), { offset })
    else this.member.seek(place, offset)
  }

  status(): ConsumerStatus {
    const whileAbsent = this.#run?.crash === undefined ? 'restarting' : 'crashed'
    const {
      state = this.isRunning ? whileAbsent : 'stopped',
      partitions = [],
      lag = this.isRunning ? (this.#run!.lag ?? 0) : 0,
      lastProgressAt
    } = this.member?.status() ?? {}
    return { state, partitions, lag, lastProgressAt: lastProgressAt ?? this.#run?.progressAt ?? null }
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
    const { cluster } = this.#settings
    await within(ENDING_MS, cluster.brokers.idle())
    await cluster.disconnect(false)
    this.#settings.emitter.emit('consumer.disconnect')
  }

  #start(run: Run): Promise<void> {
    this.#logger.info('Starting', { groupId: this.#settings.groupId })
    const member = new Member(run.settings, this.#identity, this.#subscription, run.positions, run.controls)
    run.crash = undefined
    this.member = member
    return Promise.race([member.joined.opened, this.#supervise(run, member)])
  }

  async #supervise(run: Run, member: Member): Promise<void> {
    const { groupId, emitter } = this.#settings
    const startMs = performance.now()
    const error = await member.ended
    const hasWorked = member.status().lastProgressAt !== null || performance.now() > startMs + WORKING_MS
    run.failedStarts = hasWorked ? 0 : run.failedStarts + 1
    if (error !== undefined) {
      const { name, message, retryCount, stack } = error
      this.#logger.error(`Crash: ${name}: ${message}`, { groupId, retryCount, stack })
    }
    run.assignment = member.assignment ?? run.assignment
    run.progressAt = this.status().lastProgressAt
    run.lag = this.status().lag
    this.member = undefined
    emitter.emit('consumer.stop')
    this.#logger.info('Stopped', { groupId })
    if (error === undefined) return
    if (!run.cancelled.isOpen) await this.#closeConnections()
    const mayRestart = !run.cancelled.isOpen && (await this.#mayRestart(error))
    const timeout = mayRestart ? await member.awaitHandlers(run.cancelled) : undefined
    const restart = mayRestart && !run.cancelled.isOpen
    // After `handlerTimeout`, a handler may never return. Applications exit or raise an alarm only if no restart is promised.
    run.crash = restart ? timeout : error
    if (restart) void this.#restart(run, member, error)
    emitter.emit('consumer.crash', { error: timeout ?? error, groupId, restart: run.crash === undefined })
  }

  async #mayRestart(error: Failure): Promise<boolean> {
    const { retry, groupId } = this.#settings
    // The error of a handler is always wrapped, and follows the rule of kafkajs.
    if (!hasTransientCause(error) && !isRetriable(error)) return false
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
    { hungHandlers, lateCallbacks }: Member,
    { retryCount, retryTime: errorMs }: Failure
  ): Promise<void> {
    const { retry, groupId, handlerTimeout } = this.#settings
    const firstMs = retry.initialRetryTime || RETRY_DEFAULTS.initialRetryTime
    const longestMs = Math.max(firstMs, retry.maxRetryTime || RETRY_DEFAULTS.maxRetryTime)
    const retryTime = errorMs || Math.min(firstMs * 2 ** Math.max(0, run.failedStarts - 1), longestMs)
    if (lateCallbacks !== undefined) await within(handlerTimeout, Promise.race([lateCallbacks, run.cancelled.opened]))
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
