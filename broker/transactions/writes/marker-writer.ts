// Appends transaction markers to partitions that this broker leads (KafkaApis.handleWriteTxnMarkersRequest). A marker
// counts as written when it is committed. Markers are accepted even when free space is below the disk reserve, so that
// a full disk does not keep transactions open.

import { MIRRORED_PRODUCER_IDS } from '../../../protocol/calls/mirror-description.ts'
import { buildMarker, type Marker } from '../../../protocol/cluster/marker.ts'
import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import type { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import type { GroupCoordinator } from '../../groups/coordinator.ts'
import { errorCodeOf } from '../../net/error-code.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Partitions } from '../../partitions/partitions.ts'
import type { Clock } from '../../runtime/clock.ts'
import { inSlices } from '../../runtime/slices.ts'
import { COMMIT_TIMEOUT_MS } from '../setup.ts'
import type { Verdict, Verification } from './verification.ts'

export type MarkerTopics = RequestOf<typeof writeTxnMarkers>['markers'][number]['topics']
export type MarkerResult = ResponseOf<typeof writeTxnMarkers>['markers'][number]['topics']

export interface MarkerWriterParts {
  /** The clock for the timestamps of records. */
  readonly clock: Clock
  readonly partitions: Partitions
  readonly groups: GroupCoordinator
  readonly verification: Verification
}

export class MarkerWriter {
  readonly #parts: MarkerWriterParts

  constructor(parts: MarkerWriterParts) {
    this.#parts = parts
  }

  /** `isWanted` returns false when the sender has given up on this request. */
  write(marker: Marker, topics: MarkerTopics, isWanted: () => boolean = () => true): Promise<MarkerResult> {
    const { clock, partitions } = this.#parts
    const errorCode: number = ErrorCode.REQUEST_TIMED_OUT
    const result = topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex, errorCode }))
    }))
    const targets = result.flatMap(({ name, partitions: slots }, topicAt) =>
      slots.map((slot, at) => ({ name, slot, leaderEpoch: topics[topicAt]!.leaderEpochs[at] ?? Infinity }))
    )
    if (targets.length === 0) return Promise.resolve(result)
    const batch = buildMarker(marker, clock.nowMs())
    return new Promise((resolve, reject) => {
      let remaining = targets.length
      let isLate = false
      const deadline = partitions.deadlines.add(COMMIT_TIMEOUT_MS, () => {
        isLate = true
        resolve(result)
      })
      inSlices(clock, targets, ({ name, slot, leaderEpoch }) => {
        const done: Verdict = code => {
          slot.errorCode = code
          if (--remaining > 0) return
          partitions.deadlines.cancel(deadline)
          resolve(result)
        }
        if (isLate || !isWanted()) return done(ErrorCode.REQUEST_TIMED_OUT)
        const located = partitions.locate(name, null, slot.partitionIndex)
        if (located.partition === null) return done(located.errorCode)
        // A marker for epoch 4 is delayed, and the leader of epoch 5 gets it again. If this broker appended it in epoch 6,
        // it could end the producer's next transaction, which has the same producer epoch before transaction version 2.
        if (leaderEpoch < located.partition.leaderEpoch) return done(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        return this.#append(located.partition, marker, batch, done)
      }).catch(reject)
    })
  }

  #append(partition: Partition, marker: Marker, batch: Buffer, done: Verdict): void {
    const { groups, verification } = this.#parts
    if (partition.isReadOnly) {
      // A producer may have added the partition to its transaction, but has written nothing. A marker would take one of
      // the source's offsets.
      done(marker.producerId < MIRRORED_PRODUCER_IDS ? ErrorCode.NONE : ErrorCode.POLICY_VIOLATION)
      return
    }
    const refusal = partition.hasTooFewReplicas
      ? ErrorCode.NOT_ENOUGH_REPLICAS
      : partition.log.producers.checkMarker(marker)
    if (refusal !== ErrorCode.NONE) {
      done(refusal)
      return
    }
    verification.onMarker(partition, marker)
    const { topic, partition: index } = partition.topicPartition
    if (topic === CONSUMER_OFFSETS) {
      void groups
        .endTransaction(index, marker)
        .then(code => done(code === ErrorCode.NONE ? code : ErrorCode.NOT_LEADER_OR_FOLLOWER))
      return
    }
    try {
      // Append a copy, because each log writes its own offset into the batch.
      partition.whenCommitted(partition.append(Buffer.from(batch)), { done })
    } catch (error) {
      if (!isFailure(error)) throw error
      done(errorCodeOf(error))
    }
  }
}
