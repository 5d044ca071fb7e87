// Schedules the handlers. Partitions with buffered records take turns, at most `concurrency` at a time, and each has at
// most one task, also across generations. A partition that waits for a retry does not count towards the concurrency.

import { AsyncResource } from 'node:async_hooks'
import type { Logger } from 'kafkajs'
import type { Marker } from '../../../cluster/awaiters.ts'
import { createMarker, findCallers, markerByHeartbeat } from '../../../cluster/awaiters.ts'
import { Latch } from '../../../cluster/waiting.ts'
import { read } from '../../decoding/read.ts'
import type { Failure } from '../../errors.ts'
import { kafkajsErrorOf } from '../../errors.ts'
import type { Fetcher } from '../../fetcher.ts'
import type { Selection } from '../controls.ts'
import type { AssignedPartition } from '../group/assigned-partition.ts'
import type { Generation } from '../group/generation.ts'
import { requiresRejoin } from '../group/membership.ts'
import type { Positions } from '../group/positions.ts'
import type { RunSettings } from '../settings.ts'
import { DeadLetters } from './dead-letters.ts'
import { decideRetry, pauseMsAfter } from './retries.ts'
import { type HandlerFailure, rests, Task, type TaskOwner } from './task.ts'

/** A handler that resolves no offset gets the same batch again after this time. */
const REDELIVERY_MS = 5
/** The same for a handler whose commit the group has refused. */
const REFUSED_MS = 250

export interface Running {
  readonly task: Task
  readonly marker: Marker
  /** Opens when the task has ended. */
  readonly ended: Latch
  /** Opens when the task has ended, or its generation has stopped waiting for it. */
  readonly released: Latch
  /** The `progressMs` for which a warning was logged. */
  reportedMs?: number
}

interface Attempts {
  /** At most `offset`, because markers or gaps may precede the record. */
  readonly position: number
  readonly offset: number
  readonly count: number
  /** A batch that has failed is halved, to find the record at fault. */
  readonly halved?: { readonly lastOffset: number; readonly limit: number } | undefined
  /** Set when the record is to be written to the dead-letter topic. */
  readonly finalError?: Failure
  readonly failedWrites?: number
}

export class Runner implements TaskOwner {
  readonly settings: RunSettings
  readonly logger: Logger
  readonly setPaused: TaskOwner['setPaused']
  readonly positions: Positions
  /** By the key of the partition. */
  readonly running = new Map<string, Running>()
  isRunning = true
  yieldedMs = 0
  progressAt: number | null = null
  readonly #fetcher: Fetcher
  readonly #deadLetters: DeadLetters
  readonly #ready = new Set<AssignedPartition>()
  readonly #attempts = new Map<string, Attempts>()
  readonly #timers = new Map<AssignedPartition, NodeJS.Timeout>()
  readonly #markers: Marker[] = []
  /** Handlers run in the asynchronous context of run(), not in that of a caller of resume() or seek(). */
  readonly #context = new AsyncResource('KafkaConsumer')
  #generation: Generation | undefined

  constructor(settings: RunSettings, fetcher: Fetcher, positions: Positions, setPaused: TaskOwner['setPaused']) {
    this.settings = settings
    this.logger = settings.logger.namespace('Runner')
    this.setPaused = setPaused
    this.#fetcher = fetcher
    this.positions = positions
    this.#deadLetters = new DeadLetters(settings)
  }

  /** Must be called when partitions have become ready or revoked. */
  follow(generation: Generation): void {
    if (generation.isEnding) return
    this.#generation = generation
    for (const each of generation.partitions) this.update(each)
    this.#fetcher.assign(generation.partitions.filter(each => each.isReady && !each.isRevoked).map(each => each.buffer))
  }

  /** Called when the application pauses, which a handler may be doing. */
  notePause(selections: Selection[]): void {
    if (this.running.size === 0) return
    const isCaller = findCallers()
    for (const { task, marker } of this.running.values()) if (isCaller(marker)) task.paused.push(...selections)
  }

  /** Starts no further task. */
  stop(): void {
    this.#generation = undefined
    this.#fetcher.assign([])
    this.#ready.clear()
    for (const timer of this.#timers.values()) clearTimeout(timer)
    this.#timers.clear()
  }

  close(): Promise<void> {
    return this.#deadLetters.close()
  }

  /** Must be called after any change to a partition or its buffer. */
  update({ key }: { key: string }): void {
    const generation = this.#generation
    const partition = generation?.byKey.get(key)
    if (generation === undefined || partition === undefined || generation.isEnding) return
    if (!partition.isReady || partition.isRevoked) {
      this.#ready.delete(partition)
      return
    }
    const { buffer } = partition
    const isBusy = this.running.has(key)
    if (!isBusy && partition.position >= 0 && partition.seek === undefined) {
      if (this.positions.adoptOverdue(partition)) generation.autoCommit()
      buffer.moveTo(partition.position)
    }
    buffer.isSuspended =
      partition.isPaused || partition.isBackingOff || partition.needsPosition || isBusy !== buffer.isInUse
    if (partition.needsPosition) void generation.locate()
    if (!isBusy && !buffer.isSuspended && (buffer.chunks.length > 0 || buffer.failure)) this.#ready.add(partition)
    else this.#ready.delete(partition)
    this.#fetcher.wake(buffer)
    // No limit counts decoded messages, so only running partitions have any. Like Java's consumer with
    // max.poll.records, a partition keeps its turn until it has delivered them.
    if (rests.has(partition) && this.#ready.has(partition)) this.#startTasks([partition])
    if (!this.running.has(key)) rests.delete(partition)
    this.#startTasks()
  }

  #startTasks(partitions: Iterable<AssignedPartition> = this.#ready): void {
    const generation = this.#generation
    for (const partition of partitions) {
      if (generation === undefined || generation.isEnding || this.running.size >= this.settings.concurrency) return
      this.#ready.delete(partition)
      void this.#context.runInAsyncScope(() => this.#execute(new Task(this, generation, partition)))
    }
  }

  async #execute(task: Task): Promise<void> {
    const { partition, generation } = task
    const running = {
      task,
      marker: this.#markers.pop() ?? createMarker('consumer'),
      ended: new Latch(),
      released: new Latch()
    }
    markerByHeartbeat.set(task.heartbeat, running.marker)
    this.running.set(partition.key, running)
    partition.buffer.isInUse = true
    this.#fetcher.wake(partition.buffer)
    await running.marker(() => this.#attempt(task)).catch(generation.fail)
    task.stampProgress()
    partition.buffer.isInUse = false
    this.running.delete(partition.key)
    this.#markers.push(running.marker)
    generation.afterTask(partition)
    running.ended.open()
    running.released.open()
    this.update(partition)
    this.#startTasks()
  }

  async #attempt(task: Task): Promise<void> {
    const { partition } = task
    const { buffer, position, key } = partition
    if (buffer.chunks.length === 0 && buffer.failure) throw kafkajsErrorOf(buffer.failure)
    // After a rewind, the limit of a halved batch would apply all the way to its end.
    if (position < (this.#attempts.get(key)?.position ?? 0)) this.#attempts.delete(key)
    const earlier = this.#attempts.get(key)
    if (earlier?.finalError) return await this.#writeDeadLetter(task, earlier, earlier.finalError)
    const { eachMessage, maxBatchRecords } = this.settings
    const limit = earlier?.halved?.limit ?? (eachMessage ? undefined : maxBatchRecords)
    const failure = await task.run(limit ?? Number.POSITIVE_INFINITY)
    if (task.hasCalledHandler) this.positions.initial.noteHandler(partition, failure !== undefined)
    if (failure !== undefined) return await this.#recover(task, failure)
    if (task.hasCalledHandler) partition.noteFailure(undefined)
    if (task.hasCalledHandler && partition.position === position && earlier?.halved) {
      // A handler that resolves only whole groups of records would never get enough of them. The whole may fail again.
      this.#attempts.set(key, { ...earlier, halved: undefined })
      this.#backOff(task, pauseMsAfter(Math.max(1, earlier.count), this.settings, true))
    } else if (partition.position === position) this.#backOff(task, REDELIVERY_MS)
    else if (earlier !== undefined && partition.position > (earlier.halved?.lastOffset ?? earlier.offset))
      this.#attempts.delete(key)
  }

  async #recover(task: Task, { error, offsets }: HandlerFailure): Promise<void> {
    const { partition, generation } = task
    const { deadLetter } = this.settings
    // The partition's next owner tries the record again.
    if (partition.isRevoked) return
    // From a heartbeat or a commit in the handler. It must not count as an attempt of the record.
    const fencing = [error, error.cause as Failure | undefined].find(each => each?.type === 'FENCED_INSTANCE_ID')
    if (fencing !== undefined) return generation.fail(fencing)
    if (requiresRejoin(error)) {
      generation.noteRefusal(error)
      return this.#backOff(task, REFUSED_MS)
    }
    // The record is not at fault if the handler fails because the application is shutting down.
    if (deadLetter && (generation.isEnding || offsets.length === 0)) return
    const { key, position } = partition
    const earlier = this.#attempts.get(key)
    const offset = offsets[0] ?? position
    const count = (earlier?.offset === offset ? earlier.count : 0) + 1
    const hasTransactions = this.settings.cluster.siblings.producers.size > 0
    const failed = {
      error,
      attempts: count,
      records: offsets.length,
      isRepeated: earlier !== undefined,
      hasTransactions
    }
    const decision = decideRetry(failed, this.settings)
    if (decision.action === 'halve') {
      const halved = { lastOffset: offsets.at(-1)!, limit: Math.ceil(offsets.length / 2) }
      this.#attempts.set(key, { position, offset, count: count - 1, halved })
      return
    }
    const isAlone = offsets.length === 1
    const halved = isAlone && !this.settings.eachMessage ? { lastOffset: offset, limit: 1 } : undefined
    const attempts = { position, offset, count, halved }
    this.#attempts.set(key, decision.action === 'dead-letter' ? { ...attempts, finalError: error } : attempts)
    if (isAlone) partition.noteFailure({ offset, attempts: count, error })
    if (decision.action === 'retry') this.#backOff(task, decision.pauseMs)
    if (decision.action !== 'crash') return
    // The restart takes the place of the handler's pause. An application may rely on that, and never resume.
    if (task.paused.length > 0) this.setPaused(task.paused, false)
    throw decision.error
  }

  /** The record is decoded again, because handlers can modify their messages. */
  async #writeDeadLetter(task: Task, attempts: Attempts, cause: Failure): Promise<void> {
    const { partition } = task
    const { offset, count } = attempts
    const { messages, endOffset } = await read(partition.buffer, partition.position, { maxBytes: 1, maxMessages: 1 })
    const message = messages[0]
    if (message === undefined) {
      partition.position = endOffset
      return
    }
    this.#attempts.delete(partition.key)
    if (Number(message.offset) !== offset) return
    try {
      await this.#deadLetters.write(partition, message, count, cause)
      partition.position = offset + 1
    } catch (thrown) {
      const error = thrown as Failure
      const failedWrites = (attempts.failedWrites ?? 0) + 1
      this.logger.error(error.message, { groupId: this.settings.groupId, stack: error.stack })
      this.#attempts.set(partition.key, { ...attempts, failedWrites })
      partition.noteFailure({ offset, attempts: count + failedWrites, error })
      this.#backOff(task, pauseMsAfter(failedWrites, this.settings, true))
    }
  }

  #backOff({ partition, generation }: Task, ms: number): void {
    if (generation.isEnding) return
    partition.isBackingOff = true
    this.#timers.set(
      partition,
      setTimeout(() => this.endBackOff(partition), ms)
    )
  }

  /** Also for a seek, which should not wait for the next attempt of the record that it leaves. */
  endBackOff(partition: AssignedPartition): void {
    clearTimeout(this.#timers.get(partition))
    this.#timers.delete(partition)
    partition.isBackingOff = false
    this.update(partition)
  }
}
