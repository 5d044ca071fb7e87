// When a whole cluster starts again, its brokers are in service before the followers have rejoined the in-sync replicas.
// Until then a partition may be below min.insync.replicas, and refuses writes. If that hits a SyncGroup request, kafkajs
// joins again as a new member, and the group waits a whole session timeout for the old one. So a cluster that is started
// as a whole counts as ready only when its replicas are in sync.
import { pause } from '../../cluster/pause.ts'

export interface Replicas {
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

/** The partitions as one node knows them, or null if the node does not respond. */
export type PartitionsOfNode = readonly Replicas[] | null

/** A replica may stay behind for long, for example during a throttled move. That must not prevent the start. */
export const IN_SYNC_LIMIT_MS = 10_000
const POLL_MS = 20

const isInSync = (partitions: PartitionsOfNode): boolean =>
  partitions?.every(({ replicas, isr }) => replicas.every(each => isr.includes(each))) === true

/** Waits until every node knows all replicas to be in sync, and returns false if that takes longer than the limit. One
 *  node is not enough, because its metadata may be from before another node's registration. */
export async function becomesInSync(
  askNodes: () => Promise<readonly PartitionsOfNode[]> | readonly PartitionsOfNode[],
  limitMs = IN_SYNC_LIMIT_MS
): Promise<boolean> {
  const end = performance.now() + limitMs
  while (!(await askNodes()).every(isInSync)) {
    if (performance.now() > end) return false
    await pause(POLL_MS)
  }
  return true
}
