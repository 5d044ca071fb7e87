// Reads from the store what a replica needs to know about the end of a remote log. All of it is in the last segment.
import { hasSegments, type RemoteLog } from '../../../../protocol/cluster/remote-log.ts'
import { Limiter } from '../../../../storage/files/limiter.ts'
import type { RemoteEnd } from '../../../../storage/log/log.ts'
import { partitionFolder } from '../../../../storage/remote/keys.ts'
import { readExtents, readIndex, type SegmentIndex } from '../../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { RemoteCounts } from '../counts.ts'
import type { StoreAccess } from '../ports.ts'

/** A broker with a new disk needs the ends of all its partitions at once. */
const AT_ONCE = 16

export interface RemoteEndsOptions {
  readonly access: Pick<StoreAccess, 'open'>
  readonly counts: RemoteCounts
}

/** The methods reject with ERR_REMOTE_STORE or ERR_REMOTE_CORRUPT. */
export class RemoteEnds {
  readonly #o: RemoteEndsOptions
  readonly #limiter = new Limiter(AT_ONCE)

  constructor(o: RemoteEndsOptions) {
    this.#o = o
  }

  /** The index of the last segment of the partition's present remote log, which must have one. */
  lastIndex(partition: Partition): Promise<SegmentIndex> {
    const { remote } = partition
    return this.#read(partition, (store, folder) => readLastIndex(store, folder, remote))
  }

  /** The end of the partition's present remote log. */
  async end(partition: Partition): Promise<RemoteEnd> {
    const { remote } = partition
    const { startOffset, endOffset } = remote
    if (!hasSegments(remote)) return { startOffset, endOffset, epochs: [], producers: null }
    return await this.#read(partition, async (store, folder) => {
      const index = await readLastIndex(store, folder, remote)
      const [producers] = await readExtents(store, folder, index.segment, [index.producers])
      return { startOffset, endOffset, epochs: index.epochs, producers: producers as Buffer }
    })
  }

  #read<T>(
    { topicId, topicPartition }: Partition,
    read: (store: ObjectStore, folder: string) => Promise<T>
  ): Promise<T> {
    const { access, counts } = this.#o
    const { topic, partition } = topicPartition
    return this.#limiter.run(async () => {
      counts.add(topic, 'buildAuxStateRequests')
      try {
        return await read(await access.open(), partitionFolder({ topicId, partition }))
      } catch (error) {
        counts.add(topic, 'buildAuxStateErrors')
        throw error
      }
    })
  }
}

function readLastIndex(store: ObjectStore, folder: string, remote: RemoteLog): Promise<SegmentIndex> {
  return readIndex(store, folder, remote.segments.at(-1)!)
}
