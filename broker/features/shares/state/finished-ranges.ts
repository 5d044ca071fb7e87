// Stores and reads ranges of finished records for tools. A leader sees them when it next loads the state.
import type { StateBatch } from '../../../../protocol/cluster/share-state.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { Persister, SharePartitionKey, StateResult } from '../../../coordination/share-persister.ts'

const AVAILABLE = 0
const ACKNOWLEDGED = 2
const ARCHIVED = 4

interface Finished {
  readonly from: Offset
  /** Exclusive. */
  readonly to: Offset
}

type Delayed = Finished & Pick<StateBatch, 'deliveryCount' | 'notBeforeMs' | 'isOwnDelay'>

export async function storeFinished(
  persister: Persister,
  key: SharePartitionKey,
  ranges: readonly Finished[],
  delayed: readonly Delayed[] = []
): Promise<StateResult> {
  const summary = await persister.summary(key)
  if (summary.errorCode !== ErrorCode.NONE) return summary
  const { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount } = summary
  const count = ranges.reduce((sum, { from, to }) => sum + to - from, 0)
  const states = [
    ...ranges.map(({ from, to }) => ({ from, to, deliveryState: ACKNOWLEDGED, deliveryCount: 1 })),
    ...delayed.map(each => ({ ...each, deliveryState: AVAILABLE }))
  ].sort((a, b) => a.from - b.from)
  const result = await persister.write(key, {
    stateEpoch,
    leaderEpoch,
    startOffset,
    // The request may be a repeated one. The leader corrects the count with its first write.
    deliveryCompleteCount: Math.min(2 ** 31 - 1, Math.max(deliveryCompleteCount, count)),
    stateBatches: states.map(({ from, to, ...state }) => ({ firstOffset: from, lastOffset: to - 1, ...state }))
  })
  // The summary had the leader epoch 0, and the leader of epoch 1 has loaded the state since.
  if (result.errorCode === ErrorCode.FENCED_LEADER_EPOCH) return await storeFinished(persister, key, ranges, delayed)
  return result
}

/** `leaderEpoch` is the stored one, so that no leader is fenced. A state in pages may have further finished records. */
export async function readFinished(persister: Persister, key: SharePartitionKey, leaderEpoch: number) {
  const { errorCode, errorMessage, stateBatches } = await persister.read(key, leaderEpoch)
  const batches = stateBatches.filter(each => each.deliveryState === ACKNOWLEDGED || each.deliveryState === ARCHIVED)
  return {
    errorCode,
    errorMessage,
    finished: batches.map(each => ({ from: each.firstOffset, to: each.lastOffset + 1 }))
  }
}
