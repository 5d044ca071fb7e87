// ShareAcknowledge, API key 79 (KIP-932). Version 2 adds lock renewal (KIP-1222).

import { api, array, bool, i8, i16, i32, i64, struct, text, uuid } from '../schema.ts'

/** A longer `workerError` is cut off. */
export const WORKER_ERROR_CHARACTERS = 500
/** The header of a dead letter that has the `workerError` of the record's last delivery. */
export const WORKER_ERROR_HEADER = 'moldau.worker.error'

/** Also in ShareFetch, where moldau's own fields need `groupRules.pipelines`. */
export const acknowledgementBatches = array({
  firstOffset: i64,
  lastOffset: i64,
  acknowledgeTypes: array(i8),
  /** moldau's own, skipped by Kafka: why the worker releases or rejects these records. */
  workerError: text.tag(1000, 1),
  /** moldau's own: the released records are not delivered for this long, whatever the group's backoff is. */
  delayMs: i64.tag(1001, 1).default(-1),
  /** moldau's own: the backoff for the released records if the group has no setting for it. */
  defaultDelayMs: i64.tag(1002, 1).default(-1),
  /** moldau's own: this delivery of the released records does not count. */
  keepsAttempt: bool.tag(1003, 1)
})

/** A member of a share group acknowledges records. */
export const shareAcknowledge = api({
  key: 79,
  name: 'ShareAcknowledge',
  versions: [1, 2],
  flexibleFrom: 0,
  listeners: ['broker'],
  request: {
    groupId: text.orNull().default(null),
    memberId: text.orNull(),
    shareSessionEpoch: i32,
    isRenewAck: bool.since(2),
    topics: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: i32,
        acknowledgementBatches
      })
    })
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    errorMessage: text.orNull().default(null),
    acquisitionLockTimeoutMs: i32.since(2),
    responses: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: i32,
        errorCode: i16,
        errorMessage: text.orNull().default(null),
        currentLeader: struct({
          leaderId: i32,
          leaderEpoch: i32
        })
      })
    }),
    nodeEndpoints: array({
      nodeId: i32,
      host: text,
      port: i32,
      rack: text.orNull().default(null)
    })
  }
})
