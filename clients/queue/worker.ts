// One member of a share group, from its start to its stop. It passes jobs to a loop or a handler, and lets the sessions
// fetch only while that loop or handler is ready for another job.

import { type Clock, keepingAlive, systemClock, systemRandom } from '../../broker/runtime/clock.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { findAwaiters, type Mark } from '../cluster/awaiters.ts'
import { ClusterIdentity } from '../cluster/identity.ts'
import { pause } from '../cluster/pause.ts'
import { isDenied } from '../operations/requests/denied.ts'
import { Remote } from '../operations/requests/remote.ts'
import { brokerNowMs } from './broker-clocks.ts'
import { connectionOf } from './connection.ts'
import { unconfirmedMax } from './fetch-plan.ts'
import type { Job } from './job.ts'
import { JobRunner } from './job-runner.ts'
import { discardWarning, earlyWarning } from './job-warnings.ts'
import { LastingFailures } from './lasting-failures.ts'
import type { Delivery, SharePartition } from './lock.ts'
import { Membership } from './membership.ts'
import { usageError, type WorkerOptions } from './options.ts'
import { prepareGroup, startRecreated } from './preparation.ts'
import { rulesReader } from './rules.ts'
import { Sessions } from './sessions.ts'
import { warn } from './warn.ts'

/** How long a stop waits for the brokers, and for the jobs of a loop that the application has left. A longer wait for
 *  running jobs gets a warning. */
const STOP_TIMEOUT_MS = 10_000
/** How long a stopping worker waits for the responses to its last acknowledgements. The same timeout applies to leaving
 *  the group. */
const LAST_REQUESTS_MS = 3000
/** The maximum time for which an isolated job pauses fetching, so that a long job does not leave the worker's other
 *  capacity unused. */
const ISOLATION_MS = 10_000
/** How long an isolated job waits for the requests in flight. A long poll ends sooner. */
const SETTLING_MS = 1000
/** After handlers have blocked the event loop for this long, acknowledgements and renewals get a pause to be sent. */
const BLOCKED_MS = 200
const PAUSE_MS = 10

export class Worker {
  readonly #topics: readonly string[]
  readonly #o: WorkerOptions
  readonly #clock: Clock
  readonly #runner: JobRunner
  readonly #failures = new LastingFailures()
  /** Aborted when the worker has finished stopping, to close the coordinator and metadata connections. */
  readonly #closed = new AbortController()
  #sessions: Sessions | null = null
  #membership: Membership | null = null
  /** Fetched jobs that the application has not received yet. */
  readonly #fetched: Delivery[] = []
  /** The jobs that the application has received and not finished. */
  readonly #inWork = new Set<Delivery>()
  /** The jobs whose own code awaits `close()`. */
  readonly #closing = new Set<Delivery>()
  /** Set while the body of a loop has a job. */
  #loopBody: { readonly loop: Mark; readonly delivery: Delivery } | null = null
  /** The number of jobs that may have crashed earlier workers. The worker does not fetch while there are any, because
   *  a crash would also use up deliveries of the other records. */
  #isolated = 0
  /** The partition of these jobs. */
  #isolatedSource: SharePartition | null = null
  /** When the event loop was last known to turn. */
  #turnMs = 0
  #hasReportedPostponing = false
  #wantsJob = false
  #isStopping = false
  /** True once the application has left its loop, whether or not that has begun the stop. */
  #hasLoopEnded = false
  /** True if the stop began because the application left its loop, perhaps by an exception. */
  #isLoopLeft = false
  #failure: Error | null = null
  /** Resolves when the worker has stopped, or at once if it never started. */
  #lifetime: Promise<void> = Promise.resolve()
  readonly #waiters = new Set<() => void>()

  constructor(topics: readonly string[], options: WorkerOptions, clock: Clock = systemClock) {
    this.#topics = topics
    this.#o = options
    this.#clock = clock
    this.#runner = new JobRunner(options, {
      clock,
      warn: warning => this.#warn(warning),
      until: (condition, limitMs) => this.#until(condition, limitMs),
      changed: () => this.#changed()
    })
  }

  async *jobs(loop?: Mark): AsyncGenerator<Job, void, undefined> {
    const isSequential = this.#o.concurrency === undefined
    for await (const delivery of this.#deliveries(isSequential)) {
      const { job, lock } = delivery
      this.#countUntil(delivery, this.#runner.withTimeout(delivery, lock.closed()))
      this.#loopBody = loop === undefined ? null : { loop, delivery }
      yield job
      this.#loopBody = null
      // Throws if a sequential loop has not settled its job. Waiting for the job would block forever, and releasing it
      // automatically would use up the deliveries of every record.
      if (isSequential && lock.isOpen) {
        const advice = "call accept(), release() or reject(), or set 'concurrency' to settle jobs later"
        throw usageError(`${lock.title}: the loop continued without settling the job; ${advice}`)
      }
    }
  }

  async run(handler: (job: Job) => unknown): Promise<void> {
    for await (const delivery of this.#deliveries(false))
      this.#countUntil(delivery, this.#runner.run(delivery, handler))
  }

  stop(): Promise<void> {
    this.#isStopping = true
    this.#changed()
    return this.#lifetime
  }

  /** Like `stop`, but a job whose code awaits this call is not waited for. It gets its outcome when that code has
   *  continued, and the stop ends after that. */
  async close(): Promise<void> {
    const stopped = this.stop()
    if (this.#inWork.size === 0 && this.#loopBody === null) return await stopped
    const isAwaiting = await findAwaiters()
    const callers = [...this.#runner.markers].filter(([, marker]) => isAwaiting(marker)).map(([each]) => each)
    if (this.#loopBody !== null && isAwaiting(this.#loopBody.loop)) {
      const { delivery } = this.#loopBody
      // Such a loop has usually passed its job on to other code, but it may also settle the job after this call.
      if (this.#o.concurrency !== undefined) await this.#until(() => !this.#inWork.has(delivery), STOP_TIMEOUT_MS)
      callers.push(delivery)
    }
    if (callers.length === 0) return await stopped
    for (const each of callers) this.#closing.add(each)
    this.#changed()
    // The application may exit next, so the outcomes of the other jobs have to be stored.
    await this.#until(() => this.#inWork.isSubsetOf(this.#closing) || this.#closed.signal.aborted)
    await this.#until(() => this.#sessions!.isSettled, LAST_REQUESTS_MS)
  }

  #countUntil(delivery: Delivery, finished: Promise<unknown>): void {
    this.#inWork.add(delivery)
    void finished.then(() => {
      this.#inWork.delete(delivery)
      this.#changed()
    })
  }

  /** Starts the worker and yields its deliveries. With `isSequential`, unsettled jobs are released as soon as the
   *  caller leaves its loop, because no code is still working on them. */
  async *#deliveries(isSequential: boolean): AsyncGenerator<Delivery, void, undefined> {
    if (this.#isStopping || this.#o.signal?.aborted) return
    this.#lifetime = keepingAlive(this.#live())
    try {
      for (let next = await this.#next(); next !== undefined; next = await this.#next()) {
        if (next.isIsolated) await this.#until(() => this.#sessions!.isSettled, SETTLING_MS)
        if (performance.now() - this.#turnMs > BLOCKED_MS) {
          await pause(PAUSE_MS)
          this.#turnMs = performance.now()
        }
        this.#fetched.shift()
        if (next.lock.isValid) yield next
      }
    } finally {
      this.#hasLoopEnded = true
      this.#isLoopLeft = !this.#isStopping
      // The loop may have called close() before it threw, so its job counts as failed during a stop too.
      if (isSequential) this.#sessions?.releaseOpen(true)
      const stopped = this.stop()
      while ((await this.#next()) !== undefined) this.#fetched.shift()!.lock.giveBack()
      await stopped
    }
    if (this.#failure !== null) throw this.#failure
  }

  /** Resolves with undefined when the worker has stopped. Jobs of a fetch that cannot be withdrawn are still returned
   *  during a stop, because releasing them would use up one of their deliveries. The job stays in `#fetched`, so that
   *  its place is taken while it waits for its start. */
  async #next(): Promise<Delivery | undefined> {
    if (this.#fetched.length > 0) return this.#fetched[0]
    this.#wantsJob = true
    this.#sessions?.schedule()
    await this.#until(() => this.#fetched.length > 0 || this.#closed.signal.aborted)
    this.#wantsJob = false
    return this.#fetched[0]
  }

  #receive(delivery: Delivery): void {
    const { lock } = delivery
    this.#turnMs = performance.now()
    // Each leader isolates only among its own records, and the first fetch of a session cannot be withdrawn.
    if (this.#isolated > 0 && lock.source !== this.#isolatedSource && lock.rules.keepsAttempts) {
      lock.giveBack()
      return
    }
    this.#fetched.push(delivery)
    const early = this.#o.delays === false ? null : earlyWarning(delivery, brokerNowMs(this.#o))
    if (early !== null) this.#warn(early)
    void delivery.lock.ended.then(lost => this.#reportEnd(delivery, lost !== null))
    if (delivery.isIsolated) this.#isolate(delivery)
  }

  #reportEnd(delivery: Delivery, isLost: boolean): void {
    const discard = isLost ? null : discardWarning(delivery)
    if (discard !== null) this.#warn(discard)
    if (delivery.lock.keepsAttempt && !delivery.lock.rules.keepsAttempts)
      this.#warn(
        new MoldauError(
          'ERR_UNSUPPORTED_VERSION',
          `${delivery.lock.title}: this broker counts every release as an attempt`
        )
      )
    if (delivery.lock.postponedUntilMs === null || this.#hasReportedPostponing) return
    this.#hasReportedPostponing = true
    const message = 'the broker cannot delay a released job, so this worker keeps such jobs locked until they are due'
    this.#warn(new MoldauError('ERR_UNSUPPORTED_VERSION', `${message}; their delays end if the worker stops`))
  }

  #isolate(delivery: Delivery): void {
    this.#isolated++
    this.#isolatedSource = delivery.lock.source
    let hasEnded = false
    void delivery.lock.ended.then(() => {
      hasEnded = true
      this.#changed()
    })
    void this.#until(() => hasEnded, ISOLATION_MS).then(() => {
      this.#isolated--
      this.#changed()
    })
  }

  get #isHurried(): boolean {
    return this.#isStopping || this.#isolated > 0
  }

  #places(): number {
    if (this.#isHurried) return 0
    return (this.#o.concurrency ?? 1) - this.#inWork.size - this.#fetched.length
  }

  async #live(): Promise<void> {
    const stop = (): void => void this.stop()
    this.#o.signal?.addEventListener('abort', stop)
    this.#start().catch(error => {
      if (!this.#isStopping) this.#fail(error)
    })
    await this.#until(() => this.#isStopping)
    this.#o.signal?.removeEventListener('abort', stop)
    if (this.#sessions !== null) await this.#finish(this.#sessions)
    this.#closed.abort()
    this.#changed()
  }

  async #start(): Promise<void> {
    const identity = new ClusterIdentity(message => this.#warn(new Error(message)))
    const connection = { ...(await connectionOf(this.#o)), identity }
    const remote = await Remote.connect({
      ...connection,
      signal: this.#closed.signal,
      onWait: reason => this.#noteFailure(new MoldauError('ERR_TIMEOUT', reason), true)
    })
    await prepareGroup(remote, this.#topics, this.#o, warning => this.#warn(warning))
    if (this.#isStopping) return
    const member = {
      groupId: this.#o.group,
      memberId: systemRandom.uuid(),
      clock: this.#clock,
      onFailure: (error: Error) => this.#requestFailed(error),
      onWarning: (warning: Error) => this.#warn(warning)
    }
    const sessions = new Sessions({
      ...connection,
      ...member,
      requiresOrder: this.#o.order === 'key',
      backoff: this.#o.backoff,
      derivedRules: rulesReader(remote, this.#o.group, this.#clock),
      unconfirmedMax: unconfirmedMax(this.#o.concurrency ?? 1),
      places: () => this.#places(),
      wantsJob: () => this.#wantsJob,
      isHurried: () => this.#isHurried,
      onDelivery: delivery => this.#receive(delivery),
      onSilence: () => this.#membership?.refreshRoutes(),
      onChange: () => this.#changed()
    })
    this.#sessions = sessions
    this.#membership = new Membership({
      ...member,
      remote,
      topics: this.#topics,
      onRoutes: to => sessions.route(to),
      onRecreated: topic => startRecreated(remote, topic, this.#o, member.onWarning)
    })
    await this.#membership.join()
  }

  async #finish(sessions: Sessions): Promise<void> {
    await this.#awaitJobs(sessions)
    sessions.releaseOpen(this.#isLoopLeft)
    sessions.releasePostponed()
    await this.#until(() => sessions.isIdle, LAST_REQUESTS_MS)
    let hasLeft = false
    void Promise.all([sessions.close(), this.#membership?.leave()]).then(() => {
      hasLeft = true
      this.#changed()
    })
    await this.#until(() => hasLeft, LAST_REQUESTS_MS)
    sessions.disconnect()
  }

  async #awaitJobs(sessions: Sessions): Promise<void> {
    const { stopTimeoutMs } = this.#o
    const isDone = (): boolean => sessions.hasNoWork && this.#inWork.size === 0
    // Nobody settles a job whose code has thrown, and the exception reaches the application only after this wait.
    const isWorking = (): boolean =>
      this.#inWork.size + this.#fetched.length > 0 && !(this.#hasLoopEnded && stopTimeoutMs === undefined)
    const restMs = (stopTimeoutMs ?? Number.POSITIVE_INFINITY) - STOP_TIMEOUT_MS
    await this.#until(isDone, STOP_TIMEOUT_MS + Math.min(0, restMs))
    if (!isWorking() || restMs <= 0) return
    const titles = [...this.#inWork].map(each => each.lock.title).slice(0, 3)
    this.#warn(new MoldauError('ERR_TIMEOUT', `the worker is stopping, and waits for its jobs: ${titles.join('; ')}`))
    await this.#until(() => !isWorking(), Number.isFinite(restMs) ? restMs : undefined)
  }

  #requestFailed(error: Error): void {
    if (this.#isStopping) return
    if (isDenied(error) || !isFailure(error)) {
      this.#fail(error)
      return
    }
    this.#membership?.refreshRoutes()
    this.#noteFailure(error, false)
  }

  #noteFailure(error: MoldauError, hasLasted: boolean): void {
    if (this.#failures.add(error.message, this.#clock.monotonicMs(), hasLasted)) {
      this.#warn(new MoldauError(error.code, `still trying: ${error.message}`, { cause: error }))
    }
  }

  #fail(error: Error): void {
    this.#failure ??= error
    void this.stop()
  }

  #warn(warning: Error): void {
    try {
      warn(this.#o, warning)
    } catch (error) {
      this.#fail(error as Error)
    }
  }

  #changed(): void {
    this.#sessions?.schedule()
    for (const check of this.#waiters) check()
  }

  /** Resolves when the condition holds or the timeout has expired. `#changed` checks the condition again. */
  #until(condition: () => boolean, limitMs?: number): Promise<void> {
    return new Promise(resolve => {
      const end = (): void => {
        timer?.cancel()
        this.#waiters.delete(check)
        resolve()
      }
      const check = (): void => {
        if (condition()) end()
      }
      const timer = limitMs === undefined ? null : this.#clock.after(limitMs, end)
      this.#waiters.add(check)
      check()
    })
  }
}
