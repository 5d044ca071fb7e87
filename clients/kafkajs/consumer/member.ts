// A running consumer, from its first join until it stops or crashes: one generation of the group after another.
import type { Consumer, Logger, TopicOffsets, TopicPartitions } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { Coordinator } from '../../cluster/coordinator.ts'
import { Latch, pauseMsAfter } from '../../cluster/waiting.ts'
import { pause } from '../../pause.ts'
import { flatten, keyOf, type Place } from '../by-topic.ts'
import type { Failure } from '../errors.ts'
import { errorOf, isRetriable, kafkajsErrorOf } from '../errors.ts'
import { Fetcher } from '../fetch/fetcher.ts'
import { findAwaiters } from '../hooks/awaiters.ts'
import { kafkajs } from '../hooks/stock.ts'
import { Patience } from '../patience.ts'
import { withoutRepeats } from '../quiet-logger.ts'
import type { Claim, MemberIdentity } from '../siblings.ts'
import type { AssignedPartition } from './group/assigned-partition.ts'
import { Generation, type GenerationOwner } from './group/generation.ts'
import { type Joined, Membership } from './group/membership.ts'
import type { Positions } from './group/positions.ts'
import type { Subscription } from './group/subscription.ts'
import { Runner } from './handlers/runner.ts'
import { checkHandlers, type Wait } from './handlers/watchdog.ts'
import { Pauses } from './pauses.ts'
import type { RunSettings } from './settings.ts'

const CHECK_MS = 125

export class Member implements GenerationOwner {
  readonly settings: RunSettings
  readonly coordinator: Coordinator
  readonly positions: Positions
  /** Opens when the member has joined and has its positions. */
  readonly joined = new Latch()
  /** Resolves when the member has left the group, with the error if it has crashed. */
  readonly ended: Promise<Failure | undefined>
  readonly #subscription: Subscription
  readonly #patience: Patience
  readonly #fetcher: Fetcher
  readonly #runner: Runner
  readonly #logger: Logger
  /** Seeks wait here until their partition is assigned. */
  readonly #seeks = new Map<string, AssignedPartition['seek']>()
  readonly #pauses = new Pauses()
  /** For each partition that the member has lost, its identity when it last had it. */
  readonly #lost = new Map<string, MemberIdentity>()
  /** The latest generation, which may have ended. */
  #generation: Generation | undefined
  #wait: Wait | undefined
  #failure: Failure | undefined
  readonly #ending = new Latch()

  constructor(settings: RunSettings, subscription: Subscription, positions: Positions) {
    this.settings = settings
    this.positions = positions
    this.#subscription = subscription
    this.#logger = settings.logger.namespace('ConsumerGroup')
    this.#patience = new Patience(settings.retry)
    this.coordinator = new Coordinator(settings.cluster, 'group', settings.groupId, this.#patience.repeat)
    this.#fetcher = new Fetcher({
      ...settings,
      logger: withoutRepeats(this.#logger),
      onFetched: buffer => this.#runner.update(buffer),
      onFailure: error => this.fail(error)
    })
    this.#runner = new Runner(settings, this.#fetcher, positions, ({ topic, partition }, isPaused) =>
      this.setPaused([{ topic, partitions: [partition] }], isPaused)
    )
    this.ended = this.#run()
  }

  get #isEnding(): boolean {
    return this.#ending.isOpen
  }

  get isIdle(): boolean {
    return this.#fetcher.isIdle && this.#runner.running.size === 0
  }

  claimOf(place: Place): Claim | undefined {
    const key = keyOf(place)
    const task = this.#runner.running.get(key)?.task
    const generation = task?.generation ?? this.#generation
    const partition = generation?.byKey.get(key)
    const member = partition === undefined ? this.#lost.get(key) : generation!.member
    const epochBefore = (offset: number): number => partition?.buffer.epochs.before(offset) ?? -1
    return member && { member, isHandling: task !== undefined, epochBefore }
  }

  paused(): TopicPartitions[] {
    return this.#pauses.among(this.#generation?.joined.assignment ?? [])
  }

  onLocated(partition: AssignedPartition): void {
    this.#runner.update(partition)
  }

  fail(error: Failure): void {
    this.#failure ??= kafkajsErrorOf(error)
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

  /** After the end: resolves when the handlers have returned that the member did not wait for. Undefined without any. */
  get hungHandlers(): Promise<unknown> | undefined {
    const { running } = this.#runner
    return running.size === 0 ? undefined : Promise.all(Array.from(running.values(), each => each.ended.opened))
  }

  #end(): void {
    if (this.#isEnding) return
    this.#ending.open()
    this.#wait = { sinceMs: performance.now(), reason: 'stop' }
    this.#patience.setEnding(true)
    this.#generation?.end()
  }

  seek(place: Place, offset: number): void {
    const partition = this.#generation?.byKey.get(keyOf(place))
    if (partition === undefined) {
      this.#seeks.set(keyOf(place), { offset })
      return
    }
    partition.seek = { offset }
    partition.seeks++
    this.#runner.update(partition)
  }

  setPaused(topicPartitions: Parameters<Consumer['pause']>[0], isPaused: boolean): void {
    const message = `${isPaused ? 'Pausing' : 'Resuming'} fetching from ${topicPartitions.length} topics`
    this.#logger.info(message, { topicPartitions })
    this.#pauses.set(topicPartitions, isPaused)
    for (const each of this.#generation?.partitions ?? []) {
      if (each.isPaused === this.#pauses.has(each)) continue
      each.isPaused = !each.isPaused
      this.#runner.update(each)
    }
  }

  async commit(topics: TopicOffsets[]): Promise<void> {
    if (this.#generation === undefined) await Promise.race([this.joined.opened, this.ended])
    if (this.#generation === undefined)
      throw new kafkajs.KafkaJSNonRetriableError('The consumer has not joined its group')
    const { byKey } = this.#generation
    // A handler that has outlasted its generation must not rewind the partition's new owner.
    if (
      flatten(topics)
        .map(keyOf)
        .some(key => this.#runner.running.has(key) && !byKey.has(key))
    )
      throw errorOf(ErrorCode.ILLEGAL_GENERATION)
    await this.#generation.commit(topics)
  }

  async #connect(): Promise<void> {
    const { cluster, emitter } = this.settings
    await cluster.connect()
    await this.#subscription.idle()
    if (this.#isEnding) return
    emitter.emit('consumer.connect')
    await cluster.refreshMetadataIfNecessary()
  }

  async #run(): Promise<Failure | undefined> {
    const membership = new Membership(this.settings, this.coordinator, this.#subscription)
    const timer = setInterval(() => this.#check(), CHECK_MS)
    const { consumers } = this.settings.cluster.siblings
    consumers.add(this)
    try {
      await Promise.race([this.#connect(), this.#ending.opened])
      for (let failures = 0; !this.#isEnding; ) {
        const startMs = Date.now()
        this.positions.beforeJoin()
        const joined = await membership.join()
        failures = joined === undefined ? failures + 1 : 0
        await (joined === undefined ? pause(pauseMsAfter(failures)) : this.#consume(joined, startMs))
      }
    } catch (error) {
      if (!this.#isEnding) this.fail(error as Failure)
    }
    clearInterval(timer)
    this.#fetcher.close()
    await Promise.all([membership.leave(), this.#runner.close()])
    this.coordinator.close()
    // A handler that is still running must stay fenced.
    void Promise.resolve(this.hungHandlers).then(() => consumers.delete(this))
    return this.#failure
  }

  async #consume(joined: Joined, startMs: number): Promise<void> {
    if (this.#isEnding) return
    const generation = this.#open(joined)
    try {
      // Before run() resolves, so that the group gets every record that is sent afterwards.
      await generation.locate()
      if (!generation.isEnding) {
        this.#reportJoin(joined, startMs)
        this.#runner.start(generation)
        this.joined.open()
      }
      await generation.ending
    } finally {
      generation.end()
      this.#wait ??= { sinceMs: performance.now(), reason: 'rebalance' }
      await this.#runner.drain()
      await generation.close(!this.#runner.isRunning && this.#failure === undefined)
    }
    if (this.#isEnding) return
    this.#wait = undefined
    this.#reportRejoin(generation)
  }

  #open(joined: Joined): Generation {
    for (const { key, seek } of this.#generation?.partitions ?? []) {
      if (seek) this.#seeks.set(key, seek)
      this.#lost.set(key, this.#generation!.member)
    }
    const generation = new Generation(this, joined)
    this.#generation = generation
    for (const each of generation.partitions) {
      each.isPaused = this.#pauses.has(each)
      each.seek = this.#seeks.get(each.key)
      if (this.#seeks.delete(each.key)) each.seeks++
    }
    return generation
  }

  #reportJoin({ memberId, leaderId, groupProtocol, assignment }: Joined, startMs: number): void {
    const { groupId, emitter } = this.settings
    const memberAssignment = Object.fromEntries(assignment.map(each => [each.topic, [...each.partitions]]))
    const isLeader = memberId === leaderId
    const duration = Date.now() - startMs
    const payload = { groupId, memberId, leaderId, isLeader, memberAssignment, groupProtocol, duration }
    emitter.emit('consumer.group_join', payload)
    this.#logger.info('Consumer has joined the group', payload)
  }

  #reportRejoin({ joined: { memberId }, rejoinCause }: Generation): void {
    const { groupId, emitter } = this.settings
    const details = { groupId, memberId, error: rejoinCause?.message }
    if (rejoinCause?.type === 'UNKNOWN_MEMBER_ID') {
      this.#runner.logger.error('The coordinator is not aware of this member, re-joining the group', details)
      return
    }
    this.#runner.logger.warn('The group is rebalancing, re-joining', details)
    emitter.emit('consumer.rebalancing', { groupId, memberId })
  }

  #check(): void {
    const timeout = checkHandlers(this.#runner, this.#wait)
    if (timeout !== undefined) this.fail(timeout)
    const generation = this.#generation
    if (generation === undefined || generation.isEnding) return
    const { cluster } = this.settings
    generation.commitDeferred()
    generation.withdrawIfDue(false)
    if (this.joined.isOpen && this.#runner.running.size === 0) this.#fetcher.reportIfIdle()
    this.#subscription.poll(this.isIdle)
    for (const topic of this.#subscription.topics.keys()) {
      const error = cluster.errorOfTopic(topic)
      if (error !== undefined && !isRetriable(error)) this.fail(error)
    }
    const before = generation.joined.sizes
    const sizes = this.#subscription.sizes()
    if (sizes.size !== before.size || [...sizes].some(([topic, size]) => before.get(topic) !== size))
      generation.fail(errorOf(ErrorCode.REBALANCE_IN_PROGRESS))
  }
}
