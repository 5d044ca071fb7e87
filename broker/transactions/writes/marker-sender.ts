// Sends the marker of a prepared transaction to the leaders of its partitions (TransactionMarkerChannelManager.scala).
import type { Marker } from '../../../protocol/cluster/marker.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { NO_LEADER } from '../../../replication/metadata/partition.ts'
import { BrokerCalls, type CallOptions } from '../../coordination/broker-calls.ts'
import type { PartitionSet } from '../transaction.ts'
import type { MarkerResult, MarkerTopics, MarkerWriter } from './marker-writer.ts'

const VERSION = 2

export interface MarkerSenderOptions extends CallOptions {
  readonly nodeId: BrokerId
  readonly writer: MarkerWriter
}

export class MarkerSender {
  readonly #o: MarkerSenderOptions
  readonly #calls: BrokerCalls<RequestOf<typeof writeTxnMarkers>['markers'][number], MarkerResult>

  constructor(options: MarkerSenderOptions) {
    this.#o = options
    this.#calls = new BrokerCalls(options, {
      keyOf: marker => marker.producerId,
      async send(link, markers) {
        const response = await link.send(writeTxnMarkers, VERSION, { markers })
        options.denials.note(writeTxnMarkers.name, response.markers[0]?.topics[0]?.partitions[0]?.errorCode)
        return marker => response.markers.find(each => each.producerId === marker.producerId)?.topics
      }
    })
  }

  /** Makes one attempt. Resolves with the partitions in which the marker may still be missing. */
  async send(marker: Marker, partitions: PartitionSet): Promise<PartitionSet> {
    const missing = new Map<string, Set<number>>()
    const attempts = Array.from(this.#byLeader(partitions), ([leader, topics]) => ({
      topics,
      response: this.#sendTo(leader, marker, topics)
    }))
    for (const { topics, response } of attempts) {
      const results = new Map((await response)?.map(each => [each.name, each.partitions]))
      for (const { name, partitionIndexes } of topics) {
        const codes = new Map(results.get(name)?.map(each => [each.partitionIndex, each.errorCode]))
        for (const index of partitionIndexes) {
          if (isDone(codes.get(index))) continue
          missing.set(name, (missing.get(name) ?? new Set<number>()).add(index))
        }
      }
    }
    return missing
  }

  close(): void {
    this.#calls.close()
  }

  /** Groups the partitions by leader, and leaves out the partitions of deleted topics. */
  #byLeader(partitions: PartitionSet): Map<BrokerId, MarkerTopics> {
    const byLeader = new Map<BrokerId, { name: string; partitionIndexes: number[]; leaderEpochs: number[] }[]>()
    for (const [name, indexes] of partitions) {
      const topic = this.#o.metadata.image.topicsByName.get(name)
      for (const index of indexes) {
        const partition = topic?.partitions[index]
        if (partition === undefined) continue
        const topics = byLeader.get(partition.leader) ?? []
        byLeader.set(partition.leader, topics)
        if (topics.at(-1)?.name !== name) topics.push({ name, partitionIndexes: [], leaderEpochs: [] })
        topics.at(-1)!.partitionIndexes.push(index)
        topics.at(-1)!.leaderEpochs.push(partition.leaderEpoch)
      }
    }
    return byLeader
  }

  #sendTo(leader: BrokerId, marker: Marker, topics: MarkerTopics): Promise<MarkerResult | null> | null {
    if (leader === NO_LEADER) return null
    if (leader === this.#o.nodeId) return this.#o.writer.write(marker, topics)
    const partitions = topics.flatMap(each => each.partitionIndexes.map(partition => ({ topic: each.name, partition })))
    return this.#calls.call({ leader, partitions }, { ...marker, transactionResult: marker.commits, topics })
  }
}

/**
 * Whether the marker needs no retry. INVALID_PRODUCER_EPOCH counts as done, because no retry could succeed: either this
 * coordinator has been replaced, and so cannot complete the transaction anyway, or an admin tool has ended the
 * transaction in that partition with its own marker.
 */
function isDone(errorCode: number | undefined): boolean {
  return errorCode === ErrorCode.NONE || errorCode === ErrorCode.INVALID_PRODUCER_EPOCH
}
