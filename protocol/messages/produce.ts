// Produce, API key 0. Version 3 is the first one with batches of magic 2. Version 8 adds errors of individual records
// (KIP-467), version 10 the new leader (KIP-951), version 13 topic ids (KIP-516).

import { api, array, bool, f64, i16, i32, i64, records, struct, text, uuid } from '../schema.ts'

/** Where leaders have appended a batch that is not known to be committed. Only moldau's brokers send this, to each other,
 *  for a batch of kafkajs (broker/features/kafkajs/forwarding/copies.ts). */
const copies = array({ leaderEpoch: i32, baseOffset: i64, endOffset: i64, logAppendTimeMs: i64, logStartOffset: i64 })

/** Dates a request that a broker forwards for kafkajs, on the receiver's monotonic clock. At most one element. */
export const stamps = array({
  /** The forwarder. */
  brokerId: i32,
  /** The client has sent the request no earlier than this. */
  sentMs: f64,
  /** After this reading of the clock, the forwarder has seen that the client has not left. */
  checkedMs: f64,
  /** For how long after `sentMs` the client waits at least. */
  patienceMs: i32,
  /** True for a write with acks=1 that a former leader has acknowledged. */
  isAcknowledged: bool
})

/** A producer appends record batches to partitions. */
export const produce = api({
  key: 0,
  name: 'Produce',
  versions: [3, 13],
  flexibleFrom: 9,
  listeners: ['broker'],
  request: {
    transactionalId: text.orNull().default(null),
    acks: i16,
    timeoutMs: i32,
    topicData: array({
      name: text.until(12),
      topicId: uuid.since(13),
      partitionData: array({
        index: i32,
        records: records,
        copies: copies.tag(1000, 9)
      })
    }),
    stamps: stamps.tag(1000, 9)
  },
  response: {
    responses: array({
      name: text.until(12),
      topicId: uuid.since(13),
      partitionResponses: array({
        index: i32,
        errorCode: i16,
        baseOffset: i64,
        logAppendTimeMs: i64.default(-1),
        logStartOffset: i64.since(5).default(-1),
        recordErrors: array({
          batchIndex: i32,
          batchIndexErrorMessage: text.orNull().default(null)
        }).since(8),
        errorMessage: text.since(8).orNull().default(null),
        currentLeader: struct({
          leaderId: i32.default(-1),
          leaderEpoch: i32.default(-1)
        }).tag(0, 10),
        copies: copies.tag(1000, 9)
      })
    }),
    throttleTimeMs: i32,
    nodeEndpoints: array({
      nodeId: i32,
      host: text,
      port: i32,
      rack: text.orNull().default(null)
    }).tag(0, 10)
  }
})
