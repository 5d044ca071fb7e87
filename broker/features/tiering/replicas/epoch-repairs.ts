// Completes the leader epochs of a log from the store. Recovery rebuilds a lost leader-epoch-checkpoint from the batches,
// but finds only those that are on the disk. The replica keeps its role meanwhile.
import { backoffMs } from '../../../../protocol/backoff.ts'
import { hasSegments } from '../../../../protocol/cluster/remote-log.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Logger } from '../../../runtime/logger.ts'
import type { RemoteEnds } from './remote-ends.ts'

const SHORTEST_BACKOFF_MS = 100
const LONGEST_BACKOFF_MS = 10_000

export class EpochRepairs {
  readonly #ends: RemoteEnds
  readonly #o: { readonly clock: Clock; readonly logger: Logger }
  readonly #running = new Set<Partition>()

  constructor(ends: RemoteEnds, o: { readonly clock: Clock; readonly logger: Logger }) {
    this.#ends = ends
    this.#o = o
  }

  /** Returns whether the epochs are complete. If not, their repair begins. */
  check(partition: Partition): boolean {
    if (!needsRepair(partition)) return true
    if (this.#running.has(partition)) return false
    this.#running.add(partition)
    void this.#repair(partition).then(() => this.#running.delete(partition))
    return false
  }

  async #repair(partition: Partition): Promise<void> {
    const { clock, logger } = this.#o
    for (let tries = 1; needsRepair(partition); tries++) {
      try {
        await this.#adopt(partition)
      } catch (error) {
        const facts = { err: error, ...partition.topicPartition }
        if (tries === 1 && needsRepair(partition)) logger.warn(facts, 'epochs-incomplete')
      }
      if (!needsRepair(partition)) return
      const waitMs = backoffMs(tries, SHORTEST_BACKOFF_MS, LONGEST_BACKOFF_MS)
      await pause(clock, waitMs)
    }
  }

  async #adopt(partition: Partition): Promise<void> {
    const { epochs, segment } = await this.#ends.lastIndex(partition)
    const { log, remote, isLeader } = partition
    if (!needsRepair(partition) || remote.endOffset < segment.endOffset) return
    // A follower may have records that it has yet to truncate, and their epochs are the proof of that.
    const upto = Math.min(segment.endOffset, isLeader ? log.logEndOffset : log.localStartOffset)
    if (log.adoptEpochs(epochs, upto)) this.#o.logger.info({ ...partition.topicPartition, upto }, 'epochs-restored')
  }
}

function needsRepair({ log, remote, isLeader, isFollower }: Partition): boolean {
  if (!hasSegments(remote) || log.isOffline || !(isLeader || isFollower)) return false
  return log.lacksEpochs || (isLeader && log.logEndOffset >= remote.endOffset && !log.continues(remote))
}
