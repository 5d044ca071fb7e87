// Replaces the entry of a partition, as its leader.
import { formatRemoteLog } from '../../../../protocol/cluster/remote-log.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { resourceOf } from '../../../../replication/metadata/store-state.ts'
import type { Attempt } from '../../../partitions/preparations.ts'
import type { StoreState } from '../../tiering/ports.ts'
import { partitionIdOf } from '../../tiering/segment-writer.ts'
import { type Copy, ENTRIES, type Kind } from './folders.ts'

/** Rejects with ERR_NOT_LEADER unless the entry was `from`. */
export async function commitEntry(
  state: StoreState,
  { partition, leaderEpoch }: Pick<Attempt, 'partition' | 'leaderEpoch'>,
  kind: Kind,
  from: Copy,
  to: Copy
): Promise<void> {
  const change = { resource: resourceOf(partitionIdOf(partition)), name: ENTRIES[kind], value: formatRemoteLog(to) }
  if (!(await state.commit({ ...change, expectedSequence: from.sequence, leaderEpoch })))
    throw new MoldauError('ERR_NOT_LEADER', `the controller has rejected the entry of ${partition}`)
}
