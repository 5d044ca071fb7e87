// The places outside of this broker from which a damaged range can be copied: other replicas, and the object store.
import { ErrorCode } from '../../../protocol/errors.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import type { BrokerId, Offset } from '../../../protocol/types.ts'
import { type Piece, READ_BYTES, type Source } from '../../../storage/repair/copies.ts'
import type { ReplicaLink } from '../../partitions/fetchers/leader-link.ts'
import { DEBUGGING_CONSUMER } from '../../partitions/local-replica.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { RemoteReads } from '../tiering/reads/reads.ts'

/** The first version with topic ids. */
const FETCH_VERSION = 13
const REPLICA_MS = 3000
const STORE_MS = 10_000
const UNAVAILABLE: Piece = { kind: 'unavailable' }

/** Leaders and followers answer a debugging consumer, also those of Apache Kafka. */
export function replicaSource(brokerId: BrokerId, link: ReplicaLink, { topicId, topicPartition }: Partition): Source {
  return {
    name: `broker ${brokerId}`,
    async read(fetchOffset) {
      const partitions = [{ partition: topicPartition.partition, fetchOffset, partitionMaxBytes: READ_BYTES }]
      const request = { replicaId: DEBUGGING_CONSUMER, maxWaitMs: 0, minBytes: 0, topics: [{ topicId, partitions }] }
      const response = await link.send(fetch, FETCH_VERSION, request, REPLICA_MS).catch(ignoreFailure)
      const answer = response?.responses[0]?.partitions[0]
      if (answer === undefined) return UNAVAILABLE
      const { errorCode, records, highWatermark, damageEndOffset } = answer
      if (damageEndOffset >= 0) return { kind: 'damaged', endOffset: damageEndOffset }
      if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return { kind: 'absent' }
      if (errorCode !== ErrorCode.NONE) return UNAVAILABLE
      // Below the high watermark there is always a batch, so an empty response is one for lack of memory, or over a quota.
      if (!records?.length) return UNAVAILABLE
      return { kind: 'batches', bytes: records, startOffset: answer.logStartOffset, readableEnd: highWatermark }
    }
  }
}

export function storeSource(reads: RemoteReads, clock: Clock, partition: Partition): Source {
  return {
    name: 'the object store',
    async read(from: Offset) {
      const { startOffset, endOffset: upto } = partition.remote
      if (from < startOffset || from >= upto) return { kind: 'absent' }
      const o = { upto, maxBytes: READ_BYTES, minOneMessage: true }
      const read = await reads.readStored(partition, from, o, clock.monotonicMs() + STORE_MS).catch(ignoreFailure)
      return read === null ? UNAVAILABLE : { kind: 'batches', bytes: Buffer.concat(read.records), readableEnd: upto }
    }
  }
}
