// One node's registry: brings the state up to date for a request, runs its route, and commits what the route decides.

import { backoffMs } from '../../../../protocol/backoff.ts'
import { ignoreFailure, isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { Replication } from '../../../../replication/controller/topics/auto-create.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { Random } from '../../../runtime/clock.ts'
import type { RegistryRequest, RegistryResponse } from '../registry/calls.ts'
import type { Level } from '../registry/config.ts'
import { RegistryError, timedOut } from '../registry/errors.ts'
import type { Permissions } from '../registry/permissions.ts'
import type { Reading } from '../registry/reading.ts'
import { Request } from '../registry/request.ts'
import { type Route, routeOf } from '../registry/routes/routes.ts'
import type { Decision } from '../registry/routes/situation.ts'
import { Brokers, type BrokersOptions } from './brokers.ts'
import { ChangeQueue } from './change-queue.ts'
import { IdRange } from './id-range.ts'
import { LongWork, type LongWorkOptions, Turns } from './long-work.ts'
import { type ReaderOptions, TopicReader } from './reader.ts'
import { TopicWriter } from './writer.ts'

export interface RegistrySettings extends Pick<BrokersOptions, 'nodeId' | 'address' | 'topic'> {
  readonly clusterId: string
  readonly defaultLevel: Level
  readonly ignoredGroups: readonly string[]
  /** Nothing is added to a state with more bytes. */
  readonly bytesMax: number
}

export interface RegistryOptions
  extends RegistrySettings,
    Pick<BrokersOptions, 'network' | 'clock'>,
    LongWorkOptions,
    Omit<ReaderOptions, 'brokers' | 'work'> {
  readonly random: Random
  readonly failoverMs?: () => number
  /** The number of replicas for a new topic. */
  readonly replication: () => Replication
}

/** Longer than the failover after a hang, and shorter than the time limits of the clients. */
const REQUEST_MS = 15_000
/** How long a request waits for the newest state before a schema of the present state is given. */
const PREFERRED_MS = 1000

/** Called before each attempt to write. The changes of an attempt replace those of the one before. */
type OnWrite = (changes: Decision['changes']) => void

interface Task {
  readonly request: Request
  readonly route: Route
  readonly permissions: Permissions
  readonly beganMs: number
  readonly turns: Turns
  readonly onWrite: OnWrite | undefined
}

export class Registry {
  readonly #o: RegistryOptions
  readonly #brokers: Brokers
  readonly #reader: TopicReader
  readonly #writer: TopicWriter
  readonly #idRange: IdRange
  readonly #work: LongWork
  readonly #changes: ChangeQueue

  constructor(options: RegistryOptions) {
    this.#o = options
    this.#brokers = new Brokers(options)
    this.#work = new LongWork(options)
    this.#reader = new TopicReader({ ...options, work: this.#work, brokers: this.#brokers })
    this.#writer = new TopicWriter({ ...options, brokers: this.#brokers, reader: this.#reader })
    this.#idRange = new IdRange(this.#brokers, this.#reader, options.clock)
    this.#changes = new ChangeQueue({ ...options, reader: this.#reader, writer: this.#writer })
  }

  /** Rejects only with a bug. */
  async answer(given: RegistryRequest, permissions: Permissions, onWrite?: OnWrite): Promise<RegistryResponse> {
    try {
      const request = new Request(given)
      const body = await this.#run({
        request,
        route: routeOf(request),
        permissions,
        onWrite,
        turns: new Turns(this.#o.clock),
        beganMs: this.#o.clock.monotonicMs()
      })
      return { status: body === '' ? 204 : 200, body }
    } catch (error) {
      if (error instanceof RegistryError) return error.response
      throw error
    }
  }

  /** Called when the topic's leader may have changed. Gives up the requests to a former leader, which may be frozen. */
  partitionChanged(): void {
    this.#reader.findLeader().catch(() => {})
  }

  close(): void {
    this.#reader.close()
    this.#brokers.close()
  }

  async #run(task: Task): Promise<string> {
    const { currency } = task.route
    if (currency === 'none') return (await this.#decide(task)).body
    const found = currency === 'miss' ? await this.#foundNow(task) : null
    if (found !== null && !found.needsNewest) return found.body
    const instead = await this.#retry(task, failedMs => this.#catchUpOrFind(task, failedMs))
    if (instead !== null) return instead.body
    // Covers the ids that another program has written.
    this.#idRange.update().catch(ignoreFailure).catch(this.#o.onFailed)
    const caughtUp = this.#reader.reading
    const { changes, body } = await this.#decide(task)
    if (changes.length === 0) return body
    await this.#retry(task, () => this.#prepareToWrite())
    const reading = caughtUp.topicId === null ? this.#reader.reading : caughtUp
    await this.#retry(task, this.#idRange.update)
    const decide = (): Decision => {
      const decision = this.#decideNow(task, reading)
      task.onWrite?.(decision.changes)
      return decision
    }
    const wanted = { decide, reading, deadlineMs: task.beganMs + REQUEST_MS }
    const committed = await this.#work.finish(() => this.#changes.commit(wanted), wanted.deadlineMs)
    await this.#idRange.update().catch(ignoreFailure)
    return committed
  }

  /** Resolves with null if the state is the newest, and else with a response that an older state may give. */
  async #catchUpOrFind(task: Task, failedMs: number): Promise<Decision | null> {
    if (task.route.currency !== 'always' && failedMs >= PREFERRED_MS) {
      const known = (await this.#foundNow(task)) ?? (await this.#reader.readReplicas().then(() => this.#foundNow(task)))
      if (known !== null) return known
    }
    await this.#reader.catchUp()
    return null
  }

  /** The response from the present state, if that is a success without changes. */
  async #foundNow(task: Task): Promise<Decision | null> {
    if (!this.#reader.reading.hasCaughtUp) return null
    try {
      const decision = await this.#decide(task)
      return decision.changes.length === 0 ? decision : null
    } catch (error) {
      if (error instanceof RegistryError) return null
      throw error
    }
  }

  async #retry<T>({ beganMs }: Task, attempt: (failedMs: number) => Promise<T>): Promise<T> {
    const { clock } = this.#o
    for (let failures = 0; ; failures++) {
      try {
        return await attempt(failures === 0 ? 0 : clock.monotonicMs() - beganMs)
      } catch (error) {
        if (!isFailure(error)) throw error
        if (this.#brokers.isClosed || clock.monotonicMs() - beganMs > REQUEST_MS) {
          throw timedOut(`The schemas cannot be reached: ${error.message}`)
        }
        await pause(clock, backoffMs(failures, 10, 250))
      }
    }
  }

  async #prepareToWrite(): Promise<void> {
    try {
      await this.#writer.checkMayWrite()
    } catch (error) {
      // The next attempt leaves out a broker that has failed meanwhile.
      if (isFailure(error)) await this.#reader.findLeader()
      throw error
    }
    if (this.#reader.leader !== null) return
    await this.#writer.createTopic(this.#o.replication())
    await this.#reader.catchUp()
    if (this.#reader.leader === null) throw new MoldauError('ERR_NOT_LEADER', `topic ${this.#o.topic} is being created`)
  }

  #decide(task: Task): Promise<Decision> {
    // A reading that replaces this one between two turns has not caught up.
    const { reading } = this.#reader
    return this.#work.finish(() => this.#decideNow(task, reading), task.beganMs + REQUEST_MS)
  }

  #decideNow({ request, route, permissions, turns }: Task, reading: Reading): Decision {
    const { clock, defaultLevel, clusterId } = this.#o
    const { parser, comparisons } = this.#work
    const ids = { idFloor: this.#idRange.floorOf(reading), failoverMs: this.#o.failoverMs?.() ?? -1 }
    const known = { state: reading.state, parser, comparisons, defaultLevel, clusterId, ...ids }
    return route.decide({ ...known, nowMs: clock.nowMs(), request, checkTime: turns.begin() }, permissions)
  }
}
