// The share partitions of one partition of __share_group_state. On the leader, this class stores the decisions of
// decide.ts and prunes the log. coordination/shard.ts loads the state and appends the records.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { type MemoryLimit, NEEDS_MORE_MEMORY } from '../../../../protocol/memory-limit.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import type { Offset, Uuid } from '../../../../protocol/types.ts'
import { type Load, Shard, type ShardParts, type ShardPlace } from '../../../coordination/shard.ts'
import type { SharePartitionKey } from '../../../coordination/share-persister.ts'
import type { Decision } from '../../../runtime/machine.ts'
import { inSlices } from '../../../runtime/slices.ts'
import { decide, type Facts, snapshotOf } from './decide.ts'
import { failure, type Operation, type OperationResult } from './operations.ts'
import { type Change, encodeChange, type ShareState } from './records.ts'
import { ShareStates, stateBytes } from './state.ts'

export interface ShareStateParts extends Omit<ShardParts, keyof ShardPlace> {
  readonly settings: {
    readonly commitTimeoutMs: number
    readonly updatesPerSnapshot: number
    readonly coldSnapshotMs: number
    readonly pruneIntervalMs: number
  }
  /** The limit on the memory of all share states on this broker. */
  readonly limit: MemoryLimit
  /** The number of partitions of __share_group_state; 0 while the topic does not exist. */
  readonly numPartitions: () => number
  /** Whether this broker's metadata contains the partition. For a summary, that of a soft-deleted topic counts. */
  readonly exists: (key: SharePartitionKey, operation?: Operation) => boolean
  /** Whether the topic is deleted, and can still be undeleted. */
  readonly isSoftDeleted: (topicId: Uuid) => boolean
  /** Moves the log start offset of a partition of __share_group_state. */
  readonly deleteRecordsBefore: (topicId: Uuid, index: number, offset: Offset) => void
  /** Called when a shard begins to accept requests. */
  readonly onLoaded: () => void
}

/** New share partitions may use this fraction of the limit. The rest is kept for acknowledgements. */
const SHARE_OF_NEW_STATES = 0.75

export class ShareStateShard extends Shard<Change> {
  readonly #states: ShareStates
  readonly #parts: ShareStateParts & ShardPlace

  constructor(parts: ShareStateParts & ShardPlace) {
    const states = new ShareStates(parts.limit)
    super(parts, states, states)
    this.#states = states
    this.#parts = parts
  }

  override close(errorCode: number): void {
    super.close(errorCode)
    this.#states.release()
  }

  /** `id` is the coordinator key of `key`. */
  async run(id: string, key: SharePartitionKey, operation: Operation): Promise<OperationResult> {
    const decision = () => this.#decide(key, this.#states.get(id), operation)
    const { errorCode, response } = await (operation.kind === 'summary' ? this.submit(decision) : this.write(decision))
    return response ?? failure(errorCode)
  }

  #decide(key: SharePartitionKey, state: ShareState | null, operation: Operation): Decision<Change, OperationResult> {
    const { limit } = this.#parts
    const decision = decide(key, state, operation, this.#facts())
    const [change] = decision.records
    const growth = change ? stateBytes(change.next) - stateBytes(state) : 0
    if (limit.fits(growth, state ? 1 : SHARE_OF_NEW_STATES)) return decision
    const reason = limit.reached(`share groups have too much state: delete unused share groups, ${NEEDS_MORE_MEMORY}`)
    return { records: [], response: failure(ErrorCode.POLICY_VIOLATION, reason) }
  }

  forgetTopics(topicIds: ReadonlySet<Uuid>): Promise<void> {
    return this.#changeEach(({ key }) => (topicIds.has(key.topicId) ? { key, next: null } : null))
  }

  /** Deletes the records that are not needed any more. An idle share partition first gets a new snapshot record,
   *  because its old snapshot record prevents the deletion of all later records. */
  async expire(): Promise<void> {
    const { leadership, log } = this
    const { clock, settings, exists, isSoftDeleted, index, deleteRecordsBefore } = this.#parts
    const hasOnlySnapshots = log.logEndOffset - this.#states.oldestNeededOffset <= this.#states.size()
    await this.#changeEach(state => {
      if (Math.abs(clock.nowMs() - state.snapshot.writtenMs) < settings.coldSnapshotMs) return null
      // Write a tombstone if the topic no longer exists. That happens if the topic was deleted while this partition had
      // no active coordinator.
      if (!exists(state.key) && !isSoftDeleted(state.key.topicId)) return { key: state.key, next: null }
      return hasOnlySnapshots ? null : snapshotOf(state, this.#facts())
    })
    const { response: isCommitted } = await this.write(() => ({ records: [], response: true }))
    if (!isCommitted || leadership !== this.leadership) return
    const offset = Math.min(this.#states.oldestNeededOffset, log.highWatermark)
    if (offset > log.logStartOffset) deleteRecordsBefore(log.topicId, index, offset)
  }

  async #changeEach(changeOf: (state: ShareState) => Change | null): Promise<void> {
    if (this.status !== 'active') return
    await inSlices(this.#parts.clock, this.#states.ids(), id => {
      const state = this.#states.get(id)
      const change = state && changeOf(state)
      if (change) void this.write(() => ({ records: [change], response: null }))
    })
  }

  #facts(): Facts {
    const { clock, settings } = this.#parts
    return { nowMs: clock.nowMs(), offset: this.log.logEndOffset, updatesPerSnapshot: settings.updatesPerSnapshot }
  }

  protected encode(changes: readonly Change[]): Buffer {
    const timestamp = this.#parts.clock.nowMs()
    const records = changes.map(change => {
      const { key, value } = encodeChange(change)
      return { timestamp, key, value }
    })
    return buildBatch({ partitionLeaderEpoch: this.log.leaderEpoch, records })
  }

  protected activated(load: Load | null): void {
    const { index: partition, logger, onLoaded } = this.#parts
    if (load) logger.info({ partition, sharePartitions: this.#states.size(), ...load }, 'share-state-loaded')
    onLoaded()
  }

  // This shard has no waiting requests and no deadlines of its own.

  protected resigned(): void {}

  protected get earliestMs(): number {
    return Infinity
  }

  protected judge(): void {}
}
