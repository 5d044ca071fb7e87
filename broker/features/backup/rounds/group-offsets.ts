// Reads the committed offsets of the groups that this broker coordinates, and the start offsets of its share groups.
import { ErrorCode, errorName } from '../../../../protocol/errors.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { Refusal } from '../../../groups/assigned/context.ts'
import { ShareGroup } from '../../../groups/share/group.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { BackupParts } from '../parts.ts'
import type { SavedGroup } from '../stored/groups.ts'

const AT_ONCE = 4
const GROUPS_PER_TURN = 64

export class GroupOffsetsReader {
  readonly #o: BackupParts
  /** Unlike those of share groups, committed offsets change only with a record in their partition. */
  readonly #committed = new WeakMap<Partition, { readonly version: string; readonly groups: readonly SavedGroup[] }>()

  constructor(o: BackupParts) {
    this.#o = o
  }

  /** `partition` is one of __consumer_offsets. Null if its coordinator is loading, or has changed. */
  async read(partition: Partition, kind: 'consumer' | 'share'): Promise<readonly SavedGroup[] | null> {
    const { leaderEpoch, highWatermark } = partition
    const isShare = kind === 'share'
    const version = `${leaderEpoch} ${highWatermark}`
    const known = isShare ? undefined : this.#committed.get(partition)
    if (known?.version === version) return known.groups
    const listed = this.#o.groups.groupsIn(partition.topicPartition.partition)
    if (listed === null || highWatermark < (partition.epochStartOffset ?? 0)) return null
    const groups: SavedGroup[] = []
    for (const [at, { groupId }] of listed
      .filter(each => (each.groupType.toLowerCase() === 'share') === isShare)
      .entries()) {
      const topics = await (isShare ? this.#startOffsets(groupId) : this.#committedOffsets(groupId))
      if (!partition.isLeader || partition.leaderEpoch !== leaderEpoch) return null
      if (topics.length > 0) groups.push({ groupId, isShare, topics })
      if ((at + 1) % GROUPS_PER_TURN === 0) await new Promise<void>(resolve => this.#o.clock.endOfTurn(resolve))
    }
    if (!isShare) this.#committed.set(partition, { version, groups })
    return groups
  }

  async #committedOffsets(groupId: string): Promise<SavedGroup['topics']> {
    const { groups, metadata } = this.#o
    const { errorCode, response } = await groups.fetchOffsets({ groupId, topics: null, requireStable: false })
    this.#check(groupId, errorCode)
    return (response ?? []).flatMap(({ name, partitions }) => {
      const topicId = metadata.image.topicsByName.get(name)?.topicId
      const known = partitions.filter(each => each.committedOffset >= 0)
      const offsets = known.map(each => [each.partitionIndex, each.committedOffset, each.metadata] as const)
      return topicId === undefined || offsets.length === 0 ? [] : { topicId, offsets }
    })
  }

  async #startOffsets(groupId: string): Promise<SavedGroup['topics']> {
    const { groups, persister, metadata } = this.#o
    const used = await groups.ask(ShareGroup, groupId, false, (group, context) => group.existingTopics(context.topics))
    if (used instanceof Refusal) this.#check(groupId, used.errorCode)
    const topics = await severalAtOnce(
      AT_ONCE,
      used instanceof Refusal ? [] : used,
      async ({ topicId, partitions }) => {
        const summaries = partitions.map(async partition => {
          const { errorCode, startOffset } = await persister.summary({ groupId, topicId, partition })
          if (metadata.image.topicsById.has(topicId)) this.#check(groupId, errorCode)
          return [partition, errorCode === ErrorCode.NONE ? startOffset : -1, ''] as const
        })
        return { topicId, offsets: (await Promise.all(summaries)).filter(([, offset]) => offset >= 0) }
      }
    )
    return topics.filter(each => each.offsets.length > 0)
  }

  #check(groupId: string, errorCode: number): void {
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return
    throw new MoldauError(
      'ERR_REQUEST_FAILED',
      `the offsets of group ${groupId} cannot be read: ${errorName(errorCode)}`
    )
  }
}
