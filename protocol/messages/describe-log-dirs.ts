// DescribeLogDirs, API key 35 (KIP-113). Version 3 adds a top-level error, version 4 sizes of the volume (KIP-827),
// version 5 whether the directory is cordoned (KIP-1066). Fields with tags from 1000 on are moldau's own. Kafka skips
// them.

import { api, array, bool, i16, i32, i64, text } from '../schema.ts'

/** Describes log directories and the replicas in them. */
export const describeLogDirs = api({
  key: 35,
  name: 'DescribeLogDirs',
  versions: [1, 5],
  flexibleFrom: 2,
  listeners: ['broker'],
  request: {
    topics: array({
      topic: text,
      partitions: array(i32)
    }).orNull(),
    /** Asks for the size and the age of each replica's oldest segment. Retention deletes this segment next. */
    includeOldestSegments: bool.tag(1000, 2),
    includeDevices: bool.tag(1001, 2),
    includeTiers: bool.tag(1002, 2)
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16.since(3),
    results: array({
      errorCode: i16,
      logDir: text,
      topics: array({
        name: text,
        partitions: array({
          partitionIndex: i32,
          partitionSize: i64,
          offsetLag: i64,
          isFutureKey: bool,
          oldestSegmentBytes: i64.tag(1000, 2).default(-1),
          /** The largest timestamp in the oldest segment. The segment expires when this timestamp is older than
           *  retention.ms. */
          oldestSegmentTimestamp: i64.tag(1001, 2).default(-1),
          /** One element for a tiered partition, if the request asked for it. `partitionSize` counts local bytes. */
          tiers: array({
            localStartOffset: i64,
            /** -1: no limit. */
            localRetentionMs: i64,
            localRetentionBytes: i64,
            /** At the rate of the last minutes. */
            bytesPerDay: i64,
            /** Exclusive; -1 if the store has nothing. */
            remoteEndOffset: i64,
            remoteBytes: i64,
            remoteSegments: i64,
            /** The largest timestamp of the first remote segment; -1 if only the store knows it. */
            oldestRemoteTimestamp: i64,
            /** What waits for an upload, for how long, and why the last one has failed. Only the leader knows. */
            pendingBytes: i64,
            pendingMs: i64,
            failure: text.orNull()
          }).tag(1002, 2)
        })
      }),
      totalBytes: i64.since(4).default(-1),
      usableBytes: i64.since(4).default(-1),
      isCordoned: bool.since(5),
      /** Identifies the file system: directories on the same file system of a machine have the same value. Empty if
       *  unknown. */
      device: text.tag(1000, 2),
      /** Both with `includeDevices`: how much a restore may write, and the size of the logs of soft-deleted topics. */
      spareBytes: i64.tag(1001, 2).default(-1),
      deletedBytes: i64.tag(1002, 2)
    })
  }
})
