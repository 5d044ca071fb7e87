// A running consumer, from its first join until it stops or crashes: one generation of the group after another.
import type { Logger, TopicOffsets, TopicPartitions } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { findAwaiters } from '../../cluster/awaiters.ts'
import { byTopic, flatten, keyOf } from '../../cluster/by-topic.ts'
import { Coordinator } from '../../cluster/coordinator.ts'
import { pause } from '../../cluster/pause.ts'
import { ignore, Latch, pauseMsAfter, SILENCE_MS, within } from '../../cluster/waiting.ts'
import type { Failure } from '../errors.ts'
import { errorOf, isRetriable, kafkajsErrorOf } from '../errors.ts'
import { Fetcher } from '../fetcher.ts'
import { kafkajs } from '../hooks/stock.ts'
import type { ConsumerStatus } from '../options.ts'
import { logRetry, withoutRepeats } from '../quiet-logger.ts'
import { ENDING_MS, RetryPolicy } from '../retry-policy.ts'
import type { Claim } from '../siblings.ts'
import type { Controls, Selection } from './controls.ts'
import type { AssignedPartition } from './group/assigned-partition.ts'
import { Generation, type GenerationOwner } from './group/generation.ts'
import type { Membership, Session } from './group/membership.ts'
import type { Positions } from './group/positions.ts'
import type { Subscription } from './group/subscription.ts'
import { Runner } from './handlers/runner.ts'
import { checkHandlers, type Wait } from './handlers/watchdog.ts'
import { Handover } from './handover.ts'
import type { Identity } from './identity.ts'
import { ClassicMembership } from './protocols/classic.ts'
import { IncrementalMembership } from './protocols/incremental.ts'
import { realTimers } from './real-timers.ts'
import type { RunSettings } from './settings.ts'
import { Lags } from './status.ts'

const CHECK_MS = 125
/** With KIP-848, partitions follow the join. run() waits this long for the first ones, because a member may get none. */
const FIRST_PARTITIONS_MS = 5000
/** The other process may have been killed, and its session then ends by itself. */
const INSTANCE_RETRY_MS = 2000

export class Member implements GenerationOwner {
  readonly settings: RunSettings
  readonly coordinator: Coordinator
  readonly positions: Positions
  /** Opens when the member has joined and has its positions. */
  readonly joined = new Latch()
  /** Resolves when the member has left the group, with the error if it has crashed. */
  readonly ended: Promise<Failure | undefined>
  readonly #subscription: Subscription
  readonly #retryPolicy: RetryPolicy
  readonly #fetcher: Fetcher
  readonly #runner: Runner
  readonly #logger: Logger
  readonly #controls: Controls
  readonly #lags: Lags
  readonly #identity: Identity
  /** The latest generation, which may have ended. */
  #generation: Generation | undefined
  #handover: Handover | undefined
  #wait: Wait | undefined
  #failure: Failure | undefined
  readonly #ending = new Latch()
  /** Opens when the end has waited too long for the brokers. */
  readonly #deadline = new Latch()
  /** Counted, not timed, so that a handler that blocks the process does not use up the wait. */
  #checksWaited = 0
  #lastRequest: object | undefined

  constructor(
    settings: RunSettings,
    identity: Identity,
    subscription: Subscription,
    positions: Positions,
    controls: Controls
  ) {
    this.#identity = identity
    this.#controls = controls
    controls.onPausesChanged = () => this.#applyPauses()
    this.#lags = new Lags(settings)
    this.settings = settings
    this.positions = positions
    this.#subscription = subscription
    this.#logger = settings.logger.namespace('ConsumerGroup')
    this.#retryPolicy = new RetryPolicy(settings.retry, this.#logger)
    this.coordinator = new Coordinator(settings.cluster, 'group', settings.groupId, this.#retryPolicy.repeat)
    this.coordinator.assume(subscription.takeCoordinator())
    this.#fetcher = new Fetcher({
      ...settings,
      logger: withoutRepeats(this.#logger),
      onFetched: buffer => this.#runner.update(buffer),
      onFailure: error => this.fail(error)
    })
    this.#runner = new Runner(settings, this.#fetcher, positions, (topics, isPaused) =>
      this.#setPaused(topics, isPaused)
    )
    this.ended = this.#run()
  }

  get #isEnding(): boolean {
    return this.#ending.isOpen
  }

  get groupId(): string {
    return this.settings.groupId
  }

  get isStopped(): boolean {
    return !this.#runner.isRunning && this.#failure === undefined
  }

  get isIdle(): boolean {
    return this.joined.isOpen && !this.#handover?.isChanging && this.#fetcher.isIdle && this.#runner.running.size === 0
  }

  claimOf(place: TopicPartition): Claim | undefined {
    const key = keyOf(place)
    const task = this.#runner.running.get(key)?.task
    const generation = task?.generation ?? this.#generation
    const partition = task?.partition ?? generation?.byKey.get(key)
    if (generation === undefined || partition === undefined) return undefined
    if (task === undefined && generation.heartbeats.isStopped) return undefined
    return {
      get member() {
        return generation.member
      },
      get isReleased() {
        return !generation.owns(partition) || generation.heartbeats.isStopped
      },
      isHandling: task !== undefined,
      withCurrentEpoch: generation.withCurrentEpoch,
      epochBefore: offset => partition.buffer.epochs.before(offset),
      noteCommitted() {
        partition.sought = undefined
      }
    }
  }

  /** Of the latest generation. kafkajs reports the partitions in the order of their texts. */
  get assignment(): TopicPartitions[] | undefined {
    return (
      this.#generation &&
      byTopic([...this.#generation.partitions]).map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(each => each.partition).sort()
      }))
    )
  }

  status(): Omit<ConsumerStatus, 'lag'> & { lag: number | undefined } {
    const generation = this.#generation
    const held = generation?.heartbeats.isStopped === false ? generation.partitions : []
    return {
      state: this.#state(),
      partitions: held.map(each => this.#lags.statusOf(each)),
      lag: generation && this.#lags.sumOf(generation.partitions),
      lastProgressAt: this.#runner.progressAt
    }
  }

  #state(): ConsumerStatus['state'] {
    if (this.#isEnding) return 'stopping'
    if (!this.joined.isOpen) return 'joining'
    if (this.#generation!.isEnding) return 'rebalancing'
    return this.#generation!.heartbeats.mayHaveExpired ? 'unreachable' : 'running'
  }

  onHeartbeat(): void {
    if (this.settings.isIncremental) this.#handover?.reconcile()
  }

  onLocated(partition: AssignedPartition): void {
    this.#runner.update(partition)
  }

  fail(error: Failure): void {
    if (!this.#deadline.isOpen) this.#failure ??= explained(kafkajsErrorOf(error), this.settings)
    this.#end()
  }

  /** Starts the stop. The caller must await the result directly, and then `ended`. */
  async stop(): Promise<void> {
    this.#runner.isRunning = false
    this.#end()
    if (this.#runner.running.size === 0) return
    const isAwaiting = await findAwaiters()
    for (const each of this.#runner.running.values()) if (isAwaiting(each.marker)) each.released.open()
  }

  abandonHandlers(): void {
    for (const each of this.#runner.running.values()) each.released.open()
  }

  /** After the end: resolves when the handlers have returned that the member did not wait for. Undefined without any. */
  get hungHandlers(): Promise<unknown> | undefined {
    const { running } = this.#runner
    return running.size === 0 ? undefined : Promise.all(Array.from(running.values(), each => each.ended.opened))
  }

  /** After the end: waits for those handlers until they return or `cancelled` opens. Resolves with an error as soon as
   *  one has exceeded `handlerTimeout`. */
  async awaitHandlers(cancelled: Latch): Promise<Failure | undefined> {
    while (this.#runner.running.size > 0 && !cancelled.isOpen) {
      const timeout = checkHandlers(this.#runner, undefined)
      if (timeout !== undefined) return timeout
      await pause(CHECK_MS)
    }
    return undefined
  }

  /** After the end: resolves when the callbacks have returned that the member did not wait for. */
  get lateCallbacks(): Promise<unknown> | undefined {
    return this.#handover?.lateCallbacks
  }

  #end(): void {
    if (this.#isEnding) return
    this.#ending.open()
    this.#wait = { sinceMs: performance.now(), reason: 'stop' }
    this.#retryPolicy.setEnding(true)
    if (this.#generation?.isEnding !== false) return
    this.#generation.isLeaving = this.settings.isIncremental && this.settings.groupInstanceId === null
    this.#generation.end()
  }

  seek(place: TopicPartition, offset: number): void {
    const partition = this.#generation?.byKey.get(keyOf(place))
    if (partition === undefined || this.#generation!.heartbeats.isStopped) {
      this.#controls.seeks.set(keyOf(place), { offset })
      this.#limitSeeks()
      return
    }
    partition.seek = { offset }
    partition.seeks++
    this.#runner.endBackOff(partition)
  }

  /** A seek waits only for the assignment that is under way. In a later one, it would undo another member's progress. */
  #limitSeeks(): void {
    const generation = this.#generation
    if (generation?.hasStarted && !generation.isEnding) this.#controls.limitSeeks(generation.member.groupGenerationId)
  }

  setPaused(topicPartitions: Selection[], isPaused: boolean): void {
    if (isPaused) this.#runner.notePause(topicPartitions)
    this.#setPaused(topicPartitions, isPaused)
  }

  #setPaused(topicPartitions: Selection[], isPaused: boolean): void {
    const message = `${isPaused ? 'Pausing' : 'Resuming'} fetching from ${topicPartitions.length} topics`
    this.#logger.info(message, { topicPartitions })
    this.#controls.setPaused(topicPartitions, isPaused)
  }

  #applyPauses(): void {
    for (const each of this.#generation?.partitions ?? []) {
      if (each.isPaused === this.#controls.isPaused(each)) continue
      each.isPaused = !each.isPaused
      this.#runner.update(each)
    }
  }

  async commit(topics: TopicOffsets[]): Promise<void> {
    if (this.#generation === undefined) await Promise.race([this.joined.opened, this.ended])
    if (this.#generation === undefined)
      throw new kafkajs.KafkaJSNonRetriableError('The consumer has not joined its group')
    const { byKey } = this.#generation
    const mayRewind = (key: string): boolean => this.#runner.running.has(key) && !byKey.has(key)
    // A handler that has outlasted its generation must not rewind the partition's new owner.
    if (flatten(topics).map(keyOf).some(mayRewind)) throw errorOf(ErrorCode.ILLEGAL_GENERATION)
    const hasMoved = (place: TopicPartition): boolean =>
      this.#identity.everAssigned.has(keyOf(place)) && !byKey.has(keyOf(place))
    const moved = this.settings.isIncremental ? flatten(topics).filter(hasMoved).map(keyOf) : []
    if (moved.length === 0) return await this.#generation.commit(topics)
    // The coordinator would accept these too.
    this.#logger.warn('The offsets of partitions that have moved to another member are not committed', { moved })
    await this.#generation.commit(byTopic(flatten(topics).filter(each => !hasMoved(each))))
  }

  async #connect(): Promise<void> {
    const { cluster, emitter } = this.settings
    await cluster.connect()
    await this.#subscription.idle()
    if (this.#isEnding) return
    emitter.emit('consumer.connect')
    await cluster.refreshMetadataIfNecessary()
    if (!this.#isEnding) await this.positions.noteAddedTopics(this.coordinator)
  }

  async #run(): Promise<Failure | undefined> {
    const { settings, coordinator } = this
    const membership: Membership = settings.isIncremental
      ? new IncrementalMembership(settings, coordinator, this.#subscription, this.#identity)
      : new ClassicMembership(settings, coordinator, this.#subscription, this.#identity, this.#retryPolicy)
    const timer = realTimers.setInterval(() => this.#check(), CHECK_MS)
    const { consumers } = this.settings.cluster.siblings
    consumers.add(this)
    const logger = withoutRepeats(this.#logger)
    let joining: Promise<Session | undefined> | undefined
    try {
      await Promise.race([this.#connect(), this.#ending.opened])
      for (let failures = 0; !this.#isEnding;) {
        const startMs = Date.now()
        this.positions.noteTopics()
        joining = membership.join()
        await Promise.race([joining, this.#ending.opened])
        // A join can wait for the whole rebalance. A quick one is awaited, so that the member knows its id and can leave.
        const joined = await (this.#isEnding ? within(SILENCE_MS, joining) : joining)
        failures = joined === undefined ? failures + 1 : 0
        if (membership.failure)
          logRetry(logger, failures, membership.failure, { groupId: this.groupId }, 'Joining the group')
        await (joined === undefined ? pause(pauseMsAfter(failures)) : this.#consume(joined, startMs))
      }
    } catch (error) {
      if (!this.#isEnding) this.fail(error as Failure)
    }
    this.#fetcher.close()
    // After `handlerTimeout`, other members are to take over.
    const isHung = this.#failure !== undefined && this.#runner.running.size > 0
    await Promise.all([
      membership.leave(settings.groupInstanceId !== null && !isHung),
      Promise.race([Promise.all([joining?.catch(ignore), this.#runner.close()]), this.#deadline.opened])
    ])
    realTimers.clearInterval(timer)
    if (this.#deadline.isOpen) await settings.cluster.disconnect(false)
    this.coordinator.close()
    // A handler that is still running must stay fenced.
    void Promise.resolve(this.hungHandlers).then(() => consumers.delete(this))
    return this.#failure
  }

  async #consume(session: Session, joinMs: number): Promise<void> {
    if (this.#isEnding) return
    const generation = new Generation(this, session)
    let startMs = joinMs
    let isReported = false
    const onChanged = (): void => {
      isReported = true
      for (const { key } of generation.partitions) this.#identity.everAssigned.add(key)
      this.#reportJoin(session, startMs)
    }
    const onChanging = (): void => {
      if (!isReported) return
      startMs = Date.now()
      this.#reportRebalance(generation)
    }
    const handover = new Handover(generation, this.#runner, this.#controls, { onChanging, onChanged })
    this.#generation = generation
    this.#handover = handover
    try {
      handover.reconcile()
      // Before run() resolves, so that the group gets every record that is sent afterwards.
      const started = Promise.race([handover.started.opened, generation.ending])
      if (this.settings.isIncremental && session.shapes.size > 0) await within(FIRST_PARTITIONS_MS, started)
      if (handover.isChanging) await started
      if (this.settings.isIncremental && !this.joined.isOpen && !generation.isEnding)
        await within(SILENCE_MS, this.positions.awaitPartitions(generation.partitions).catch(ignore))
      if (!generation.isEnding && !isReported) onChanged()
      if (isReported && this.#failure === undefined) this.joined.open()
      // The first partitions may be those of a killed predecessor, which come with a later epoch. Seeks wait for them.
      if (this.settings.isIncremental)
        await within(Math.max(this.settings.rebalanceTimeout, session.timing.sessionTimeout), started)
      generation.hasStarted = true
      this.#limitSeeks()
      await generation.ending
    } finally {
      generation.end()
      this.#wait ??= { sinceMs: performance.now(), reason: 'rebalance' }
      await handover.finish()
      await generation.close()
      for (const { key, seek } of generation.heldToEnd) if (seek) this.#controls.seeks.set(key, seek)
    }
    if (this.#isEnding) return
    this.#wait = undefined
    this.#reportRebalance(generation)
  }

  #reportJoin({ member: { memberId }, leaderId, groupProtocol }: Session, startMs: number): void {
    const { groupId, emitter } = this.settings
    const memberAssignment = Object.fromEntries(this.assignment!.map(each => [each.topic, each.partitions]))
    const isLeader = memberId === leaderId
    const duration = Date.now() - startMs
    const payload = { groupId, memberId, leaderId, isLeader, memberAssignment, groupProtocol, duration }
    emitter.emit('consumer.group_join', payload)
    this.#logger.info('Consumer has joined the group', payload)
  }

  #reportRebalance({ member: { memberId }, rejoinCause }: Generation): void {
    const { groupId, emitter } = this.settings
    const details = { groupId, memberId, error: rejoinCause?.message }
    if (rejoinCause?.type === 'UNKNOWN_MEMBER_ID') {
      this.#runner.logger.error('The coordinator is not aware of this member, re-joining the group', details)
      return
    }
    if (rejoinCause !== undefined) this.#runner.logger.warn('The group is rebalancing, re-joining', details)
    emitter.emit('consumer.rebalancing', { groupId, memberId })
  }

  #check(): void {
    const timeout = checkHandlers(this.#runner, this.#wait)
    if (timeout !== undefined) this.fail(timeout)
    if (this.#isEnding) this.#checkDeadline()
    const generation = this.#generation
    if (generation === undefined || generation.isEnding) return
    const { cluster } = this.settings
    generation.withdrawIfDue(false)
    generation.renewIfDue()
    if (this.#runner.running.size > 0) generation.commitProgressIfDue()
    if (this.joined.isOpen && this.#runner.running.size === 0) this.#fetcher.reportIfIdle()
    this.#subscription.poll(this.isIdle)
    for (const topic of this.#subscription.topics.keys()) {
      const error = cluster.errorOfTopic(topic)
      if (error !== undefined && !isRetriable(error)) this.fail(error)
    }
    void this.#lags.poll(generation.partitions, this.#handover!.isCalling)
    if (!this.settings.isIncremental && this.#subscription.differsFrom(generation.session.shapes))
      generation.fail(errorOf(ErrorCode.REBALANCE_IN_PROGRESS))
  }

  /** The wait begins when the application's code has returned, or itself waits for the coordinator. */
  #checkDeadline(): void {
    const isHandling = [...this.#runner.running.values()].some(each => !each.released.isOpen && !each.task.isWaiting)
    const request = this.#generation?.applicationRequest
    const isWorking =
      (isHandling || this.#handover?.isCalling) && (request === undefined || request !== this.#lastRequest)
    this.#lastRequest = request
    this.#checksWaited = isWorking ? 0 : this.#checksWaited + 1
    if (this.#checksWaited * CHECK_MS < ENDING_MS && !this.#deadline.isOpen) return
    const { cluster, groupId } = this.settings
    if (!this.#deadline.isOpen)
      this.#logger.warn(`The brokers have not responded for ${ENDING_MS} ms, so the consumer stops without them`, {
        groupId
      })
    this.#deadline.open()
    this.coordinator.close()
    // At each check, because a later step of the stop may have connected again.
    void cluster.disconnect(false)
  }
}

function explained(error: Failure, { groupId, groupInstanceId }: RunSettings): Failure {
  if (error.type !== 'FENCED_INSTANCE_ID' && error.type !== 'UNRELEASED_INSTANCE_ID') return error
  const inUse = `Another process in the group ${groupId} has the groupInstanceId ${groupInstanceId}`
  if (error.type === 'FENCED_INSTANCE_ID')
    return Object.assign(error, { message: `${inUse}, and has replaced this one. Each process needs its own id` })
  const message = `${inUse}. This one can join when the other has stopped, or its session has expired`
  return Object.assign(error, { message, retriable: true, retryTime: INSTANCE_RETRY_MS })
}
