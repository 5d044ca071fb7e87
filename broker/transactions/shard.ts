// The transactions of one partition of __transaction_state. On the leader, this class stores the decisions of decide.ts,
// sends the markers of prepared transactions, and aborts transactions that time out. coordination/shard.ts loads
// the state and appends the records.
import { backoffMs } from '../../protocol/backoff.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import type { Offset } from '../../protocol/types.ts'
import { pause } from '../../storage/files/pause.ts'
import { expiryMs, latestMs } from '../../storage/files/storage-clock.ts'
import { type Outcome, refuse } from '../coordination/pending-writes.ts'
import { type Load, Shard, type ShardPlace } from '../coordination/shard.ts'
import { Deadlines } from '../runtime/deadlines.ts'
import { inSlices } from '../runtime/slices.ts'
import type { CommitHold } from './commit-hold.ts'
import { completed, type Decision, decideFence, type Facts } from './decide.ts'
import { exceededLimit } from './limits.ts'
import type { TransactionCounts, TransactionParts } from './ports.ts'
import { TransactionsState } from './state.ts'
import { encodeRecord, isOpen, isPrepared, type Transaction, type TransactionRecord } from './transaction.ts'

export type Decide = (current: Transaction | undefined, facts: Facts) => Decision

/** The backoff between attempts to write markers starts at RETRY_MS and doubles up to RETRY_MS_MAX. */
const RETRY_MS = 10
const RETRY_MS_MAX = 250
/**
 * Requests stop waiting for a transaction's markers once the markers have been pending for this long. A delay this long
 * means that a partition is unavailable, and a waiting request would only delay the later responses on its connection.
 */
export const HOLD_MS_MAX = 2_000

/** A prepared transaction whose markers this broker is writing. */
interface Ending {
  readonly sinceMs: number
  /** The callbacks that resume the requests waiting for these markers, in arrival order. */
  readonly held: Set<() => void>
}

export class TransactionShard extends Shard<TransactionRecord> {
  readonly state: TransactionsState
  readonly #parts: TransactionParts & ShardPlace
  readonly #counts: TransactionCounts
  readonly #commitHold: () => CommitHold | null
  readonly #holds: Deadlines
  readonly #endings = new Map<string, Ending>()
  /** The time, by `awakeMs`, at which each ongoing transaction times out. */
  readonly #timeouts = new Map<string, number>()
  #checkAtMs = Infinity
  /** The log end offset when this broker became the coordinator. */
  #loadedEnd: Offset = 0

  constructor(parts: TransactionParts & ShardPlace, counts: TransactionCounts, commitHold: () => CommitHold | null) {
    const state = new TransactionsState(counts)
    super(parts, state, state)
    this.state = state
    this.#parts = parts
    this.#counts = counts
    this.#commitHold = commitHold
    this.#holds = new Deadlines(parts.clock)
  }

  /** Decides on a request, and resolves with the state of the id when the decision is committed. Where Kafka responds
   *  with CONCURRENT_TRANSACTIONS, the request waits up to `holdMs` for the markers of the previous transaction. */
  async run(id: string, decide: Decide, holdMs: number): Promise<Outcome<Transaction>> {
    const { leadership } = this
    const parts = this.#parts
    const untilMs = this.awakeMs() + holdMs
    let freshProducerId: number | null = null
    while (leadership === this.leadership) {
      if (this.log.hasTooFewReplicas) return refuse(ErrorCode.COORDINATOR_NOT_AVAILABLE)
      const current = this.state.all.get(id)
      const decision = decide(current, { nowMs: latestMs(parts.clock), level: parts.level(), freshProducerId })
      const hold = this.#commitHold()
      if (hold?.isHolding && decision.kind === 'accept' && decision.next.state === 'PrepareCommit') {
        await hold.whenReleased()
        continue
      }
      if (decision.kind === 'accept') return await this.#store(id, decision.next)
      if (decision.kind === 'refuse') {
        // Wait until all appended records are committed before refusing, because the refusal may depend on one of these
        // records.
        const { errorCode } = await this.submit(() => ({ records: [], response: null }))
        return refuse(errorCode === ErrorCode.NONE ? decision.errorCode : errorCode)
      }
      if (decision.kind === 'wait') {
        if (decision.next !== current) void this.#store(id, decision.next)
        freshProducerId = null
        if (!(await this.#whenEnded(id, untilMs))) return refuse(ErrorCode.CONCURRENT_TRANSACTIONS)
      } else {
        const { errorCode, producerId } = await parts.nextProducerId()
        if (errorCode !== ErrorCode.NONE) return refuse(errorCode)
        freshProducerId = producerId
      }
    }
    return refuse(ErrorCode.NOT_COORDINATOR)
  }

  /** Resolves with true when the commits that are decided by now have all their markers. */
  async whenCommitsEnded(): Promise<boolean> {
    const { leadership } = this
    if (this.status !== 'active') return false
    const ids = [...this.#endings.keys()].filter(id => this.state.all.get(id)?.state === 'PrepareCommit')
    const haveEnded = await Promise.all(ids.map(id => this.#whenEnded(id, Infinity)))
    return !haveEnded.includes(false) && leadership === this.leadership
  }

  /** Removes the ids that have no open transaction and have not been used for transactional.id.expiration.ms. */
  async expire(): Promise<void> {
    if (this.status !== 'active') return
    const { clock, settings } = this.#parts
    const oldestMs = expiryMs(clock) - settings.idExpirationMs
    await inSlices(clock, this.state.all.keys(), id => {
      const current = this.state.all.get(id)
      if (current === undefined || isOpen(current) || current.updatedMs > oldestMs) return
      void this.write(() => ({ records: [{ id, value: null }], response: null }))
    })
  }

  override close(errorCode: number): void {
    super.close(errorCode)
    this.state.clear()
  }

  #store(id: string, next: Transaction): Promise<Outcome<Transaction>> {
    const current = this.state.all.get(id) ?? null
    if (next === current) return this.#confirm(id, next)
    const reason = exceededLimit(id, current, next, this.#counts, this.#parts.settings)
    if (reason !== null) {
      this.#parts.onRefused(id, reason)
      return refuse(ErrorCode.POLICY_VIOLATION)
    }
    const outcome = this.submit(() => ({ records: [{ id, value: next }], response: next }))
    // Continue only if the append has succeeded; a failed append leaves the state unchanged.
    if (this.state.all.get(id) === next) this.#continue(id, next)
    return outcome
  }

  /** Resolves when the current state of an id is committed. If it is already, the records of other ids do not delay the
   *  response. `committedValue` takes loaded records for committed, which they are only below the high watermark. */
  #confirm(id: string, current: Transaction): Promise<Outcome<Transaction>> {
    const isLoadCommitted = this.status === 'active' && this.log.highWatermark >= this.#loadedEnd
    if (isLoadCommitted && this.state.committedValue(id) === current) {
      return Promise.resolve({ errorCode: 0, response: current })
    }
    return this.submit(() => ({ records: [], response: current }))
  }

  /** Starts the work that the coordinator does by itself for a transaction in this state. */
  #continue(id: string, transaction: Transaction): void {
    const { clock, settings } = this.#parts
    if (isPrepared(transaction)) {
      this.#timeouts.delete(id)
      void this.#end(id, transaction)
    } else if (transaction.state === 'Ongoing' && !this.#timeouts.has(id)) {
      const nowMs = this.awakeMs()
      // The start time may come from an earlier coordinator's clock, and so may be in the future.
      const ageMs = Math.max(0, expiryMs(clock) - transaction.startMs)
      this.#timeouts.set(id, nowMs + transaction.timeoutMs - ageMs)
      this.#checkAtMs = Math.min(this.#checkAtMs, nowMs + settings.timeoutCheckIntervalMs)
      this.schedule()
    }
  }

  /** Writes the markers until every partition of the transaction has a marker, or until another broker becomes the
   *  coordinator. */
  async #end(id: string, prepared: Transaction): Promise<void> {
    const { clock } = this.#parts
    const { leadership } = this
    const ending: Ending = { sinceMs: this.awakeMs(), held: new Set() }
    this.#endings.set(id, ending)
    // Send no marker until the decision is committed, because until then the next coordinator could decide the
    // opposite.
    if (!(await this.whenCommitted())) return
    const { producerId, producerEpoch, clientVersion: transactionVersion } = prepared
    const commits = prepared.state === 'PrepareCommit'
    let missing = prepared.partitions
    for (let attempt = 1; leadership === this.leadership; attempt++) {
      const marker = { producerId, producerEpoch, commits, coordinatorEpoch: this.log.leaderEpoch, transactionVersion }
      if (missing.size > 0) missing = await this.#parts.writeMarkers(marker, missing, prepared.startMs)
      if (leadership !== this.leadership) return
      if (missing.size === 0) void this.#store(id, completed(prepared, latestMs(clock)))
      if (this.state.all.get(id) !== prepared) {
        this.#counts[commits ? 'committed' : 'aborted']++
        this.#endings.delete(id)
        for (const resume of ending.held) resume()
        return
      }
      await pause(clock, backoffMs(attempt, RETRY_MS, RETRY_MS_MAX))
    }
  }

  /** Resolves with true when the markers are written or the leadership has ended, or with false at the time limit. */
  #whenEnded(id: string, untilMs: number): Promise<boolean> | false {
    const ending = this.#endings.get(id)
    if (ending === undefined) return false
    const leftMs = Math.min(untilMs, ending.sinceMs + HOLD_MS_MAX) - this.awakeMs()
    if (leftMs <= 0) return false
    return new Promise(resolve => {
      const deadline = this.#holds.add(leftMs, () => {
        ending.held.delete(resume)
        resolve(false)
      })
      const resume = (): void => {
        this.#holds.cancel(deadline)
        resolve(true)
      }
      ending.held.add(resume)
    })
  }

  protected activated(load: Load | null): void {
    const { all, open } = this.state
    const { index: partition, logger } = this.#parts
    this.#loadedEnd = this.log.logEndOffset
    if (load) logger.info({ partition, ids: all.size, open: open.size, ...load }, 'transactions-loaded')
    for (const [id, transaction] of open) this.#continue(id, transaction)
  }

  protected resigned(): void {
    for (const { held } of this.#endings.values()) for (const resume of held) resume()
    this.#endings.clear()
    this.#timeouts.clear()
    this.#checkAtMs = Infinity
  }

  protected encode(records: readonly TransactionRecord[]): Buffer {
    const timestamp = this.#parts.clock.nowMs()
    const drafts = records.map(record => {
      const { key, value } = encodeRecord(record, this.#parts.level())
      return { timestamp, key, value }
    })
    return buildBatch({ partitionLeaderEpoch: this.log.leaderEpoch, records: drafts })
  }

  protected get earliestMs(): number {
    return this.#checkAtMs
  }

  protected judge(nowMs: number): void {
    if (nowMs < this.#checkAtMs) return
    const { clock, settings } = this.#parts
    this.#checkAtMs = this.#timeouts.size === 0 ? Infinity : nowMs + settings.timeoutCheckIntervalMs
    void inSlices(clock, this.#timeouts, ([id, atMs]) => {
      if (atMs <= nowMs) void this.#timeOut(id, nowMs)
    })
  }

  async #timeOut(id: string, nowMs: number): Promise<void> {
    // Check the timeout again each time the decision runs, because the producer may end the transaction while the abort
    // waits for a new producer id.
    const decide: Decide = (current, facts) =>
      current !== undefined && (this.#timeouts.get(id) ?? Infinity) <= nowMs
        ? decideFence(current, facts)
        : { kind: 'refuse', errorCode: ErrorCode.INVALID_TXN_STATE }
    const { response } = await this.run(id, decide, 0)
    if (response === null) return
    this.#counts.timedOut++
    const { producerId, timeoutMs } = response
    this.#parts.logger.info({ transactionalId: id, producerId, timeoutMs }, 'transaction-timed-out')
  }
}
