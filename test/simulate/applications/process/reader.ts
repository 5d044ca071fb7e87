// The consumer of a process, with its handlers, callbacks and listeners.

import { ignore } from '../../../../clients/cluster/waiting.ts'
import type * as Client from '../../../../clients/kafkajs/types.ts'
import type { GroupHistory, Member } from '../checks/group.ts'
import { Positions } from '../checks/handlers.ts'
import type { Place } from '../checks/ledger.ts'
import { Sequence } from '../checks/sequence.ts'
import type { Transfer } from '../checks/transfer.ts'
import { type Consuming, TOPICS } from '../plan/plan.ts'
import { ENDING_MS } from '../plan/times.ts'
import type { Instance } from './instance.ts'
import { isGivingUp } from './machine.ts'
import { optionsOf } from './option-values.ts'
import { Receipts, type Received } from './receipts.ts'
import { nameOf } from './values.ts'

export class Reader implements Member {
  readonly consumer: Client.ExtendedConsumer
  readonly group: GroupHistory
  readonly part: Consuming
  readonly positions: Positions
  readonly sequence: Sequence
  /** The pauses that the application has not undone yet. */
  pauseCount = 0
  /** True from `run()` to `stop()` or `disconnect()`. */
  isRunning = false
  /** The last crash, `stop()` or `disconnect()`. Each ends the open calls. */
  endedMs = Number.NEGATIVE_INFINITY
  joinedMs = Number.POSITIVE_INFINITY
  readonly #instance: Instance
  readonly #receipts: Receipts | undefined
  /** The handlers and callbacks that are running. */
  readonly #running = new Set<{ readonly beganMs: number }>()
  /** The start of the callback that is running. */
  #callbackMs = Number.POSITIVE_INFINITY
  #busyMs = 0
  #longestWorkMs = 0
  #hasThrown = false
  #isStopping = false

  constructor(instance: Instance, part: Consuming) {
    this.#instance = instance
    this.part = part
    this.group = instance.supervisor.group!
    this.positions = new Positions(instance.machine)
    this.sequence = new Sequence(instance.machine)
    const callback = () => this.#whileBusy(() => this.#callback())
    const callbacks = part.callbacks && { onPartitionsAssigned: callback, onPartitionsRevoked: callback }
    const options = optionsOf(instance, 'consumer', part.options, { groupId: this.group.groupId, ...callbacks })
    this.consumer = instance.kafka.consumer(options) as Client.ExtendedConsumer
    instance.machine.clientCount++
    if (part.commits === 'transaction' || part.commits === 'later') this.#receipts = new Receipts(instance)
    this.#listen()
  }

  get name(): string {
    return this.#instance.machine.name
  }

  get isAbsent(): boolean {
    return this.#instance.machine.isCutOff || this.#isStopping
  }

  get transfer(): Transfer {
    return this.#instance.machine.transfer
  }

  get isWorking(): boolean {
    return this.#running.size > 0
  }

  get workingSinceMs(): number {
    return Math.min(this.#instance.site.nowMs, ...Array.from(this.#running, each => each.beganMs))
  }

  get isBusy(): boolean {
    return this.isWorking || this.pauseCount > 0 || this.#receipts?.isBusy === true
  }

  /** Whether the application has worked on records since that time, or has some that it has yet to commit. */
  wasBusySince(sinceMs: number): boolean {
    return this.isBusy || this.#busyMs >= sinceMs
  }

  status(): Client.ConsumerStatus {
    return this.consumer.status()
  }

  async start(): Promise<void> {
    const instance = this.#instance
    const { machine } = instance
    const { topics, fromBeginning = false, hasPattern } = this.part
    const names = topics.map(topic => (topic === TOPICS[0] && hasPattern ? /^orders/ : topic))
    const expectation = {
      needsBroker: true,
      retriesMs: instance.times.connectRetriesMs,
      mayFail: () => instance.isStopping
    }
    this.#joinGroup()
    await this.#receipts?.writer.connect()
    if (!instance.isStopping) await machine.call('consumer.connect', expectation, () => this.consumer.connect())
    if (!instance.isStopping)
      await machine.call('subscribe', expectation, () => this.consumer.subscribe({ topics: names, fromBeginning }))
    if (this.part.commits === 'later') void this.#receipts!.keepFlushing()
    await this.run()
    await instance.perform('start')
  }

  async run(): Promise<void> {
    const instance = this.#instance
    if (instance.isStopping || instance.machine.isDead) return
    const { hasBatches, commits, run } = this.part
    const handlers = hasBatches
      ? { eachBatch: (payload: Client.EachBatchPayload) => this.#eachBatch(payload) }
      : { eachMessage: (payload: Client.EachMessagePayload) => this.#eachMessage(payload) }
    this.#joinGroup()
    this.isRunning = true
    const options = optionsOf(instance, 'run', run, { autoCommit: commits === undefined, ...handlers })
    // It waits for the other members, whose handlers may be slow.
    const progressMs = () => (this.group.settledMs === 0 ? instance.site.nowMs : 0)
    await instance.machine.call('run', { progressMs }, () => this.consumer.run(options))
    if (!instance.machine.isDead) this.group.noteStarts()
  }

  /** Stops the consumer. A handler may await this. */
  async end(method: 'stop' | 'disconnect'): Promise<void> {
    const { machine, site } = this.#instance
    const sessionMs = this.#lastSessionMs
    const wasCalm = machine.isCalmSince(site.nowMs) && this.status().state === 'running'
    const startedMs = site.nowMs
    this.isRunning = false
    this.endedMs = startedMs
    this.#isStopping = true
    this.group.membersChanged(0)
    const progressMs = () => (this.isWorking ? site.nowMs : this.#busyMs)
    try {
      await machine.call(`consumer.${method}`, { limitMs: () => ENDING_MS, progressMs }, () => this.consumer[method]())
    } finally {
      const hasLeft = wasCalm && machine.isCalmSince(startedMs) && !this.part.options?.groupInstanceId
      this.#leaveGroup(hasLeft ? 0 : sessionMs)
      this.group.hasUnstoredLeave = this.part.options?.groupProtocol !== 'consumer' && this.group.members.size > 0
    }
  }

  async shutDown(): Promise<void> {
    const isEarly = this.#instance.machine.host.random.isOneIn(2)
    if (isEarly) await this.#receipts?.flush()
    await this.end('disconnect').catch(ignore)
    await this.#receipts?.flush()
    await this.#receipts?.writer.disconnect()
  }

  exited(): void {
    const { transactionMs } = this.#instance.times
    if (this.#receipts) this.group.disturb(transactionMs + ENDING_MS)
    this.#leaveGroup(this.#lastSessionMs)
  }

  /** For how long the coordinator keeps a member that cannot leave. After a join, its session begins with the generation. */
  get #lastSessionMs(): number {
    const { sessionMs, rebalanceMs } = this.#instance.times
    const isClassic = this.part.options?.groupProtocol !== 'consumer'
    return sessionMs + (isClassic && this.status().state !== 'running' ? rebalanceMs : 0)
  }

  #joinGroup(): void {
    this.#isStopping = false
    if (this.group.members.has(this)) return
    this.group.members.add(this)
    this.group.membersChanged(0)
  }

  #leaveGroup(excusedMs: number): void {
    this.positions.forget()
    this.sequence.forget()
    if (this.group.members.delete(this)) this.group.membersChanged(excusedMs)
  }

  #listen(): void {
    const instance = this.#instance
    const { consumer, group } = this
    const { events } = consumer
    instance.machine.fetchesSingleBatches = this.part.options?.maxBytes === 1
    instance.machine.onLog = ({ resetTo, topic, partition }) => {
      if (resetTo !== undefined) group.lossReported({ topic, partition } as Place)
    }
    for (const event of [events.GROUP_JOIN, events.REBALANCING, events.CRASH, events.STOP])
      consumer.on(event, () => {
        this.sequence.forget()
        this.transfer.restart()
      })
    consumer.on(events.GROUP_JOIN, ({ payload }) => {
      instance.site.trace(`${this.name} has joined with ${JSON.stringify(payload.memberAssignment)}`)
      group.hasUnstoredLeave = false
      this.joinedMs = Math.min(this.joinedMs, instance.site.nowMs)
    })
    for (const event of [events.GROUP_JOIN, events.REBALANCING, events.COMMIT_OFFSETS, events.END_BATCH_PROCESS])
      consumer.on(event, () => void instance.perform('listener'))
    consumer.on(events.CRASH, ({ payload }) => {
      this.endedMs = instance.site.nowMs
      const blamesHandler = /^The handler for offset/.test(payload.error.message)
      if (blamesHandler && !this.#mayHaveHung && !instance.service.mistake)
        instance.site.fail('consumer-survives', `${this.name} has crashed with ${payload.error}`)
      if (!payload.restart && this.isRunning && !instance.machine.isDead) this.#crashed(payload.error)
    })
  }

  get #mayHaveHung(): boolean {
    const { site, times } = this.#instance
    return Math.max(this.#longestWorkMs, site.nowMs - this.workingSinceMs) >= times.handlerMs
  }

  #crashed(error: Error & { type?: string }): void {
    const instance = this.#instance
    const { service, supervisor } = instance
    const retries = [service.client?.retry, this.part.options?.retry] as (Client.RetryOptions | undefined)[]
    const hasDeclined = retries.some(each => String(each?.restartOnFailure) === 'declines')
    // Of two processes with one id, the one that joins last stays.
    const hasSuccessor = supervisor.rivalsOf(instance).some(each => (each.reader?.joinedMs ?? 0) > instance.startedMs)
    const isReplaced = error.type === 'FENCED_INSTANCE_ID' && hasSuccessor
    if (!service.mistake && !hasDeclined && !this.#mayHaveHung && !isReplaced && !(this.#hasThrown && this.#receipts))
      instance.site.fail('consumer-survives', `${this.name} has ended with ${error}`)
    instance.exit('its consumer has crashed')
  }

  async #whileBusy(work: () => Promise<void>): Promise<void> {
    const { site } = this.#instance
    const own = { beganMs: site.nowMs }
    this.#running.add(own)
    try {
      await work()
    } catch (error) {
      this.#hasThrown = true
      this.group.disturb(this.group.times.longestPauseMs)
      throw error
    } finally {
      this.#running.delete(own)
      this.#busyMs = site.nowMs
      this.#longestWorkMs = Math.max(this.#longestWorkMs, site.nowMs - own.beganMs)
    }
  }

  async #callback(): Promise<void> {
    const startMs = this.#instance.site.nowMs
    this.#callbackMs = Math.min(this.#callbackMs, startMs)
    try {
      await this.#instance.perform('callback')
      await this.#instance.work('callback', this.part.callbacks)
    } finally {
      if (this.#callbackMs === startMs) this.#callbackMs = Number.POSITIVE_INFINITY
    }
  }

  async #handle(place: Place, work: () => Promise<void>): Promise<void> {
    const { machine, supervisor } = this.#instance
    if (machine.isDead) await machine.wait(0)
    const end = supervisor.handlers!.begin(machine, place, this.#callbackMs)
    try {
      await this.#whileBusy(work)
    } finally {
      end()
    }
  }

  async #eachMessage({ topic, partition, message, heartbeat, pause }: Client.EachMessagePayload): Promise<void> {
    await this.#handle({ topic, partition }, async () => {
      await this.#process([this.#received(topic, partition, message)], pause)
      if (Number(message.offset) % 10 === 0) await heartbeat()
    })
  }

  async #eachBatch(payload: Client.EachBatchPayload): Promise<void> {
    const { topic, partition, messages } = payload.batch
    const records = messages.map(each => this.#received(topic, partition, each))
    const units = this.part.commits === 'transaction' ? [records] : records.map(each => [each])
    await this.#handle({ topic, partition }, async () => {
      for (const unit of units) {
        if (!payload.isRunning() || payload.isStale()) return
        await this.#process(unit, payload.pause, payload.isStale)
        payload.resolveOffset(String(unit.at(-1)!.offset))
        if (this.part.commits === undefined && payload.uncommittedOffsets()) await payload.commitOffsetsIfNecessary()
        await payload.heartbeat()
      }
    })
  }

  #received(topic: string, partition: number, message: Client.KafkaMessage): Received {
    const { site, supervisor } = this.#instance
    const value = nameOf(message.value)
    if (site.ledger.uncommitted.has(value) && !this.part.options?.readUncommitted && !this.#instance.service.mistake)
      site.fail('exactly-once', `${this.name} has got ${value}, which is not committed`)
    const moves = supervisor.handlers!.movesOf({ topic, partition })
    return { topic, partition, offset: Number(message.offset), value, moves }
  }

  async #process(records: Received[], pause: () => () => void, isStale = () => false): Promise<void> {
    const instance = this.#instance
    const { commits, handler, options } = this.part
    const record = records[0]!
    const beganMs = instance.site.nowMs
    instance.site.trace(`${this.name} handles ${record.topic}-${record.partition}@${record.offset} (${records.length})`)
    for (const each of instance.service.mistake ? [] : records) this.sequence.handles(each, each.offset)
    await instance.perform('handler')
    if (commits === 'later')
      return this.#receipts!.collect({ ...record, moves: instance.supervisor.handlers!.movesOf(record) })
    if (commits === 'transaction') return await this.#receipts!.write(records)
    await instance.work('handler', handler, () => {
      if (options?.deadLetter) this.group.mayBeWritten(record.value)
      if (record.offset % 2 === 0) this.resumeAfter(1000, pause())
    })
    if (instance.machine.isDead) return
    this.group.handled(record.value, record)
    if (this.#keepsOwnPosition(record) && !isStale()) this.positions.handled(record, record.offset)
    else if (!isStale()) this.positions.forget()
    if (commits !== 'manually') return
    // A stop can continue without this handler. If the consumer runs again and commits 104, the handler of 79 still asks for 80.
    if (this.endedMs > beganMs && this.isRunning) this.group.commits.mayRewind(record, record.offset + 1)
    await this.commit([{ ...record, offset: record.offset + 1 }])
  }

  /** Whether no commit and no other member can decide where this one continues. */
  #keepsOwnPosition(place: Place): boolean {
    const { commits, fromBeginning, options, callbacks } = this.part
    const { site, service, supervisor } = this.#instance
    // With these options, the client expects a commit.
    const mayCommit = callbacks !== undefined || options?.commitInitialOffsets === true
    // Without a seek, the member returns to its provisional start for as long as that is stored.
    const hasOwnStart = options?.commitInitialOffsets === false || this.positions.wasSought(place)
    const isWithoutOffsets = commits === 'never' && !fromBeginning && !mayCommit && hasOwnStart
    return (
      isWithoutOffsets && !service.mistake && !this.#hasThrown && supervisor.hasOneProcess && !site.hasChangedOffsets
    )
  }

  resumeAfter(ms: number, resume: () => void): void {
    const { machine } = this.#instance
    this.pauseCount++
    void machine.wait(ms).then(() => {
      this.pauseCount--
      this.group.disturb()
      if (this.isRunning) machine.call('resume', {}, resume).catch(ignore)
    })
  }

  /** A commit fails if the group has rebalanced, which the application ignores. */
  async commit(positions: readonly (Place & { offset: number })[]): Promise<void> {
    const offsets = positions.map(({ topic, partition, offset }) => ({ topic, partition, offset: String(offset) }))
    const { machine, times } = this.#instance
    const { nowMs } = machine.site
    const mayFail = (error: Error): boolean => !isGivingUp(error) || !this.isRunning || this.endedMs >= nowMs
    await machine
      .call('commitOffsets', { mayFail, retriesMs: times.consumerRetriesMs }, () =>
        this.consumer.commitOffsets(offsets)
      )
      .catch(ignore)
  }
}
