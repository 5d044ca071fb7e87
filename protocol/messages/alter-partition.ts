// AlterPartition, API key 56 (KIP-497). Version 2 names topics by id, version 3 adds broker epochs (KIP-903).

import { api, array, bytes, i8, i16, i32, i64, text, uuid } from '../schema.ts'

/** A partition leader asks the controller to change the in-sync replicas. */
export const alterPartition = api({
  key: 56,
  name: 'AlterPartition',
  versions: [2, 3],
  flexibleFrom: 0,
  listeners: ['controller'],
  request: {
    brokerId: i32,
    brokerEpoch: i64.default(-1),
    topics: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: i32,
        leaderEpoch: i32,
        newIsr: array(i32).until(2),
        newIsrWithEpochs: array({
          brokerId: i32,
          brokerEpoch: i64.default(-1)
        }).since(3),
        leaderRecoveryState: i8,
        partitionEpoch: i32
      })
    }),
    /** moldau's own: changes of the state of the object store (replication/controller/object-store/store-state.ts). */
    storeChanges: array({
      resource: text,
      name: text,
      expectedSequence: i64,
      value: text.orNull(),
      leaderEpoch: i32
    }).tag(1000, 2),
    /** A RestoreStep of replication/controller/restore.ts as JSON. Nothing else in the request counts then. */
    restoreStep: bytes.orNull().tag(1020, 2).default(null),
    /** A MirrorStep (replication/controller/mirrors/steps.ts) as JSON. */
    mirrorStep: bytes.orNull().tag(1030, 2).default(null),
    /** An UndeleteStep (replication/controller/undelete/steps.ts) as JSON. */
    undeleteStep: bytes.orNull().tag(1060, 2).default(null)
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    topics: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: i32,
        errorCode: i16,
        leaderId: i32,
        leaderEpoch: i32,
        isr: array(i32),
        leaderRecoveryState: i8,
        partitionEpoch: i32
      })
    }),
    /** One for each store change. `metadataEnd` is an offset below which the change and all earlier ones lie. */
    storeOutcomes: array({ errorCode: i16, metadataEnd: i64 }).tag(1000, 2),
    /** What the controller has refused of the restore step. */
    restoreRefusals: array(text).orNull().tag(1020, 2).default(null),
    /** One entry if the controller knows mirrors. */
    mirrorOutcome: array({ refusals: array(text), metadataEnd: i64 }).tag(1030, 2),
    /** One entry if the controller keeps deleted topics. */
    undeleteOutcome: array({ refusal: text.orNull(), notes: array(text), metadataEnd: i64 }).tag(1060, 2)
  }
})
