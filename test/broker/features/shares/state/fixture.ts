// A share coordinator with a simulated clock and one log in memory, and a short notation for state batches.

import type { CoordinatorLog } from '../../../../../broker/coordination/ports.ts'
import type { SharePartitionKey } from '../../../../../broker/coordination/share-persister.ts'
import { ShareCoordinator } from '../../../../../broker/features/shares/state/coordinator.ts'
import type { Operation, OperationResult } from '../../../../../broker/features/shares/state/operations.ts'
import type { StateBatch, StateWrite } from '../../../../../protocol/cluster/share-state.ts'
import { errorName } from '../../../../../protocol/errors.ts'
import { MemoryLimit } from '../../../../../protocol/memory-limit.ts'
import { SimulatedClock } from '../../../../harness/clock.ts'
import { MemoryLog, MemorySnapshots } from '../../../groups/world.ts'

export const KEY: SharePartitionKey = { groupId: 'g', topicId: 'AQIDBAUGBwgREhMUFRYXGA', partition: 0 }
export const PRUNE_MS = 60_000
export const AVAILABLE = 0
export const ACKNOWLEDGED = 2

export function batch(
  firstOffset: number,
  lastOffset: number,
  deliveryState: number,
  deliveryCount = 1,
  notBeforeMs = 0
): StateBatch {
  return { firstOffset, lastOffset, deliveryState, deliveryCount, notBeforeMs, isOwnDelay: false }
}

export function writeOf(fields: Partial<StateWrite> = {}): StateWrite {
  return { stateEpoch: 1, leaderEpoch: 0, startOffset: 0, deliveryCompleteCount: 0, stateBatches: [], ...fields }
}

export class StateWorld {
  readonly clock = new SimulatedClock()
  readonly log = new MemoryLog(this.clock)
  readonly snapshots = new MemorySnapshots()
  logStartOffset = 0
  hasTopic = true
  coordinator: ShareCoordinator = this.#create()

  /** Returns a world in which KEY is initialized with state epoch 1. */
  static async start(): Promise<StateWorld> {
    const world = new StateWorld()
    await world.restart()
    await world.initialize(1, 0)
    return world
  }

  /** Starts a new leader epoch, and returns the log for that epoch. */
  nextLog(): CoordinatorLog {
    return Object.defineProperty(this.log.lead(), 'logStartOffset', { get: () => this.logStartOffset })
  }

  /** Replaces the coordinator, as after a crash. */
  async restart(log: CoordinatorLog = this.nextLog()): Promise<void> {
    this.coordinator.dropPartition(0)
    this.log.truncate()
    this.log.isHeld = false
    this.coordinator = this.#create()
    await this.settled(this.coordinator.electPartition(0, log))
  }

  async settled<T>(work: T | Promise<T>): Promise<T> {
    await this.clock.settle()
    return work
  }

  run(operation: Operation, key = KEY): Promise<OperationResult> {
    return this.settled(this.coordinator.run(key, operation))
  }

  async initialize(stateEpoch: number, startOffset: number, key = KEY): Promise<string> {
    return errorName((await this.run({ kind: 'initialize', fields: { stateEpoch, startOffset } }, key)).errorCode)
  }

  async write(fields: Partial<StateWrite> = {}, key = KEY): Promise<string> {
    return errorName((await this.run({ kind: 'write', fields: writeOf(fields) }, key)).errorCode)
  }

  state(key = KEY): Promise<OperationResult> {
    return this.run({ kind: 'summary' }, key)
  }

  #create(): ShareCoordinator {
    const { clock, snapshots } = this
    return new ShareCoordinator({
      limit: new MemoryLimit(),
      clock,
      snapshots,
      awakeMs: clock.awakeMs,
      logger: { info() {}, warn() {}, error() {} },
      settings: { commitTimeoutMs: 5_000, updatesPerSnapshot: 3, coldSnapshotMs: PRUNE_MS, pruneIntervalMs: PRUNE_MS },
      numPartitions: () => 1,
      isSoftDeleted: () => false,
      exists: () => this.hasTopic,
      deleteRecordsBefore: (_topicId, _index, offset) => {
        this.logStartOffset = offset
      },
      onLoaded() {}
    })
  }
}
