// Implements the Persister. Each share partition has at most one operation in flight, which is retried while the
// coordinator is unavailable. Later operations on the same share partition wait, so that they take effect in order.

import type { StateWrite } from '../../../../protocol/cluster/share-state.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { LeaderEpoch } from '../../../../protocol/types.ts'
import type { Initialization, Persister, SharePartitionKey } from '../../../coordination/share-persister.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Logger } from '../../../runtime/logger.ts'
import { QuietPeriods } from '../../../runtime/quiet-periods.ts'
import { coordinatorKeyOf, failure, type Operation, type OperationResult } from './operations.ts'

export interface PersisterOptions {
  readonly clock: Clock
  readonly logger: Logger
  /** Whether this broker's metadata contains the partition. For a summary, that of a soft-deleted topic counts. */
  readonly exists: (key: SharePartitionKey, operation?: Operation) => boolean
  /** Resolves with null if no coordinator responds. */
  readonly attempt: (key: SharePartitionKey, operation: Operation) => Promise<OperationResult | null>
}

/**
 * How long an operation is retried, counted from the call. This time is enough for an unresponsive coordinator to be
 * replaced, and the last attempt still ends within the 30 s that clients wait for a response.
 */
export const RETRY_LIMIT_MS = 15_000
/** The backoff between attempts starts at PAUSE_MS and doubles up to PAUSE_MS_MAX. */
const PAUSE_MS = 5
const PAUSE_MS_MAX = 250

/**
 * The errors that are retried. UNKNOWN_TOPIC_OR_PARTITION is among them: if this broker knows the partition, the
 * coordinator's metadata is only lagging.
 */
const RETRIED: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
])

export class OrderedPersister implements Persister {
  readonly #o: PersisterOptions
  readonly #quiet: QuietPeriods
  /** For each share partition with an operation in progress: the result of the last call for that share partition. */
  readonly #lastCalls = new Map<string, Promise<OperationResult>>()
  /** One function for each backoff in progress. Calling the function ends that backoff early. */
  readonly #pauses = new Set<() => void>()
  #isClosed = false

  constructor(options: PersisterOptions) {
    this.#o = options
    this.#quiet = new QuietPeriods(options.clock)
  }

  initialize(key: SharePartitionKey, fields: Initialization): Promise<OperationResult> {
    return this.#call(key, { kind: 'initialize', fields })
  }

  read(key: SharePartitionKey, leaderEpoch: LeaderEpoch): Promise<OperationResult> {
    return this.#call(key, { kind: 'read', fields: { leaderEpoch } })
  }

  write(key: SharePartitionKey, fields: StateWrite): Promise<OperationResult> {
    return this.#call(key, { kind: 'write', fields })
  }

  delete(key: SharePartitionKey): Promise<OperationResult> {
    return this.#call(key, { kind: 'delete' })
  }

  summary(key: SharePartitionKey): Promise<OperationResult> {
    return this.#call(key, { kind: 'summary' })
  }

  /** Called when a coordinator may have become available. */
  retryNow(): void {
    for (const end of this.#pauses) end()
  }

  close(): void {
    this.#isClosed = true
    this.retryNow()
  }

  async #call(key: SharePartitionKey, operation: Operation): Promise<OperationResult> {
    const id = coordinatorKeyOf(key)
    const untilMs = this.#o.clock.monotonicMs() + RETRY_LIMIT_MS
    const run = (): Promise<OperationResult> => this.#run(key, operation, untilMs)
    const result = this.#lastCalls.get(id)?.then(run, run) ?? run()
    this.#lastCalls.set(id, result)
    try {
      return await result
    } catch (error) {
      this.#o.logger.error({ ...key, operation: operation.kind, err: error }, 'request-failed')
      return failure(ErrorCode.UNKNOWN_SERVER_ERROR)
    } finally {
      if (this.#lastCalls.get(id) === result) this.#lastCalls.delete(id)
    }
  }

  async #run(key: SharePartitionKey, operation: Operation, untilMs: number): Promise<OperationResult> {
    const { clock, logger, exists, attempt } = this.#o
    let reason: string | null = null
    for (let pauseMs = PAUSE_MS; !this.#isClosed && clock.monotonicMs() < untilMs; pauseMs *= 2) {
      if (!exists(key, operation)) return failure(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      const result = await attempt(key, operation)
      if (result !== null && !RETRIED.has(result.errorCode)) return result
      reason = result?.errorMessage ?? null
      if (!this.#isClosed) await this.#pause(Math.min(pauseMs, PAUSE_MS_MAX))
    }
    if (!this.#isClosed && this.#quiet.mayLog(operation.kind)) {
      logger.warn({ ...key, operation: operation.kind, reason: reason ?? 'no response' }, 'share-state-unavailable')
    }
    return failure(ErrorCode.COORDINATOR_NOT_AVAILABLE, 'the share coordinator is not available')
  }

  #pause(ms: number): Promise<void> {
    return new Promise(resolve => {
      const end = (): void => {
        timer.cancel()
        this.#pauses.delete(end)
        resolve()
      }
      const timer = this.#o.clock.after(ms, end)
      this.#pauses.add(end)
    })
  }
}
