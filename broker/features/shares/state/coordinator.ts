// The share coordinator of this broker. Each partition of __share_group_state has a shard (shard.ts). For each
// operation, this class validates the share partition and finds the responsible shard.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { Uuid } from '../../../../protocol/types.ts'
import { Coordinator } from '../../../coordination/coordinator.ts'
import type { SharePartitionKey } from '../../../coordination/share-persister.ts'
import { coordinatorKeyOf, failure, type Operation, type OperationResult } from './operations.ts'
import { type ShareStateParts, ShareStateShard } from './shard.ts'

/** The key of a record stores the length of the group id as an int16. */
const GROUP_ID_BYTES_MAX = 0x7fff

export class ShareCoordinator extends Coordinator<ShareStateShard> {
  readonly #parts: ShareStateParts

  constructor(parts: ShareStateParts) {
    super({
      clock: parts.clock,
      numPartitions: parts.numPartitions,
      expiryIntervalMs: () => parts.settings.pruneIntervalMs,
      createShard: place => new ShareStateShard({ ...parts, ...place })
    })
    this.#parts = parts
  }

  run(key: SharePartitionKey, operation: Operation): OperationResult | Promise<OperationResult> {
    if (key.groupId === '' || Buffer.byteLength(key.groupId) > GROUP_ID_BYTES_MAX) {
      return failure(ErrorCode.INVALID_REQUEST, `the group id must have 1 to ${GROUP_ID_BYTES_MAX} bytes`)
    }
    const id = coordinatorKeyOf(key)
    const shard = this.activeShardOf(id)
    if (typeof shard === 'number') return failure(shard)
    if (key.partition < 0) return failure(ErrorCode.INVALID_REQUEST, 'the partition is negative')
    return this.#parts.exists(key, operation)
      ? shard.run(id, key, operation)
      : failure(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  }

  async forgetTopics(topics: readonly { readonly topicId: Uuid }[]): Promise<void> {
    const topicIds = new Set(topics.map(({ topicId }) => topicId))
    for (const shard of [...this.shards.values()]) await shard.forgetTopics(topicIds)
  }
}
