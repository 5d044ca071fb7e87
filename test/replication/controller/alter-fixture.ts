// Creates AlterPartition requests like those of a leader, for tests.
import { errorName } from '../../../protocol/errors.ts'
import { decideAlterPartition } from '../../../replication/controller/partitions/alter-partition.ts'
import { type ControllerState, partition, run } from './cluster.ts'

export const epochOf = (on: ControllerState, id: number): number => on.image.brokers.get(id)?.brokerEpoch ?? -1
export const topicIdOf = (on: ControllerState): string => on.image.topicsByName.get('a')?.topicId ?? ''

/** Sends an AlterPartition request of broker `from` (by default the leader) with the current epochs. */
export function alter(on: ControllerState, isr: readonly number[], change: object = {}, from = partition(on).leader) {
  const { leaderEpoch, partitionEpoch } = partition(on)
  const asked = {
    partitionIndex: 0,
    leaderEpoch,
    partitionEpoch,
    leaderRecoveryState: 0,
    newIsr: [],
    newIsrWithEpochs: isr.map(brokerId => ({ brokerId, brokerEpoch: epochOf(on, brokerId) })),
    ...change
  }
  const topics = [{ topicId: topicIdOf(on), partitions: [asked] }]
  const response = run(
    on,
    decideAlterPartition(on.image, { brokerId: from, brokerEpoch: epochOf(on, from), topics }, on.rules)
  )
  const answer = response.topics?.[0]?.partitions?.[0]
  return { ...answer, error: errorName(answer?.errorCode ?? response.errorCode ?? 0) }
}
