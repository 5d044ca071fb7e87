// Gives new topics the offsets of years of use. No request can do that, so their leaders append empty batches.
import { emptyBatch } from '../../../protocol/records/empty-batch.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Room } from '../world/courier.ts'
import type { SimNode } from '../world/node.ts'

/** The first two pass a limit of 32 bits during the run. */
const STARTS = [2 ** 31 - 40, 2 ** 32 - 40, 3 * 2 ** 30, 5_000_000_000]
const SPAN = 2 ** 30
const LOOK_MS = 10

/** Needs a cluster without faults. A compacted log still starts at 0, as after compaction. */
export async function raiseOffsets(nodes: readonly SimNode[], { clock, random }: Room, topic: string): Promise<void> {
  const start = STARTS[random.below(STARTS.length)]!
  for (; ; await pause(clock, LOOK_MS)) {
    const leader = nodes.map(each => each.services?.partitions.locate(topic, null, 0).partition).find(Boolean)
    if (!leader) continue
    for (let from = leader.logEndOffset; from < start; from += SPAN)
      leader.appendWithOffsets(emptyBatch(from, Math.min(start, from + SPAN), leader.leaderEpoch))
    if (leader.highWatermark < start) continue
    if (!leader.log.config.compacts) leader.deleteRecordsBefore(start)
    await leader.log.recordLogStart()
    return
  }
}
