// The transaction coordinator of this broker. Each partition of __transaction_state has a shard (shard.ts). For each
// request, this class finds the shard, or returns an error if this broker does not coordinate the transactional id.
import { ErrorCode } from '../../protocol/errors.ts'
import { Coordinator } from '../coordination/coordinator.ts'
import { type Outcome, refuse } from '../coordination/pending-writes.ts'
import { inSlices } from '../runtime/slices.ts'
import { CommitHold } from './commit-hold.ts'
import {
  type AddRequest,
  decideAdd,
  decideEnd,
  decideInit,
  decideVerify,
  type EndRequest,
  type InitRequest
} from './decide.ts'
import { isIdTooLong } from './limits.ts'
import type { TransactionCounts, TransactionParts } from './ports.ts'
import { type Decide, HOLD_MS_MAX, TransactionShard } from './shard.ts'
import type { Producer, Transaction } from './transaction.ts'

export class TransactionCoordinator extends Coordinator<TransactionShard> {
  readonly counts: Readonly<TransactionCounts>
  readonly #parts: TransactionParts
  #commitHold: CommitHold | null = null

  constructor(parts: TransactionParts) {
    const counts = { bytes: 0, committed: 0, aborted: 0, timedOut: 0 }
    super({
      clock: parts.clock,
      numPartitions: () => parts.numPartitions(),
      expiryIntervalMs: () => parts.settings.expiryIntervalMs,
      createShard: place => new TransactionShard({ ...parts, ...place }, counts, () => this.#commitHold)
    })
    this.counts = counts
    this.#parts = parts
  }

  initProducer(id: string, request: InitRequest): Promise<Outcome<Transaction>> {
    if (id === '' || isIdTooLong(id)) return refuse(ErrorCode.INVALID_REQUEST)
    const { timeoutMs } = request
    if (timeoutMs <= 0 || timeoutMs > this.#parts.settings.maxTimeoutMs)
      return refuse(ErrorCode.INVALID_TRANSACTION_TIMEOUT)
    return this.#run(id, (current, facts) => decideInit(current, request, facts), HOLD_MS_MAX)
  }

  /** The caller has checked that the partitions exist. */
  addPartitions(id: string, request: AddRequest, holdMs = HOLD_MS_MAX): Promise<Outcome<Transaction>> {
    return this.#run(id, (current, facts) => decideAdd(current, request, facts), holdMs)
  }

  verify(id: string, producer: Producer, holdMs: number): Promise<Outcome<Transaction>> {
    return this.#run(id, current => decideVerify(current, producer), holdMs)
  }

  endTransaction(id: string, request: EndRequest): Promise<Outcome<Transaction>> {
    return this.#run(id, (current, facts) => decideEnd(current, request, facts), HOLD_MS_MAX)
  }

  holdCommits(limitMs: number): CommitHold {
    this.#commitHold?.release()
    this.#commitHold = new CommitHold(this.#parts.clock, limitMs)
    return this.#commitHold
  }

  /** For these partitions of __transaction_state. False if one is loading, or markers are late. */
  async whenCommitsEnded(indexes: readonly number[]): Promise<boolean> {
    const haveEnded = await Promise.all(indexes.map(index => this.shards.get(index)?.whenCommitsEnded()))
    return haveEnded.every(each => each === true)
  }

  /** Returns the committed state of an id, or an error code. */
  describe(id: string): Transaction | number {
    const shard = this.#shardOf(id)
    return typeof shard === 'number' ? shard : (shard.state.committedValue(id) ?? ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
  }

  /** Calls `visit` with the committed state of each id that this broker coordinates, and resolves with an error code. The
   *  event loop can do other work meanwhile. */
  async list(
    which: 'all' | 'open',
    visit: (id: string, transaction: Transaction, ageMs: number) => void
  ): Promise<number> {
    const shards = this.activeShards()
    if (typeof shards === 'number') return shards
    // Return an error instead of an incomplete list, because admin tools consider a transaction to be hanging if no
    // coordinator lists it.
    const isComplete = this.#parts.ledPartitions().every(index => this.shards.get(index)?.status === 'active')
    if (!isComplete) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    const nowMs = this.#parts.clock.nowMs()
    const ids = function* () {
      for (const { state } of shards) for (const id of [...state[which].keys()]) yield { state, id }
    }
    await inSlices(this.#parts.clock, ids(), ({ state, id }) => {
      const transaction = state.committedValue(id)
      if (transaction !== null) visit(id, transaction, nowMs - transaction.startMs)
    })
    return ErrorCode.NONE
  }

  /** The ongoing and prepared transactions that this broker coordinates. */
  *open(): Iterable<Transaction> {
    for (const shard of this.shards.values()) if (shard.status === 'active') yield* shard.state.open.values()
  }

  #run(id: string, decide: Decide, holdMs: number): Promise<Outcome<Transaction>> {
    const shard = this.#shardOf(id)
    return typeof shard === 'number' ? refuse(shard) : shard.run(id, decide, holdMs)
  }

  #shardOf(id: string): TransactionShard | number {
    return id === '' ? ErrorCode.INVALID_REQUEST : this.activeShardOf(id)
  }
}
