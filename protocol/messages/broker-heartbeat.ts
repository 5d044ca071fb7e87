// BrokerHeartbeat, API key 63 (KIP-631). Version 1 reports offline directories (KIP-858), version 2 cordoned ones
// (KIP-1066). The fields with tags from 1000 on are moldau's own. Kafka skips these fields, and so do releases of
// moldau that do not know them.

import { degradations, healthReports } from '../health.ts'
import { api, array, bool, i16, i32, i64, type RequestOf, type ResponseOf, uuid } from '../schema.ts'

/** At most one entry (LogDetails in replication/controller/elections/best-log.ts). `leaderEpoch` is the epoch without a leader in
 *  which the log was described. */
const logDetails = array({
  leaderEpoch: i32,
  startOffset: i64,
  highWatermark: i64,
  epochs: array({ epoch: i32, startOffset: i64 }),
  wasInSync: bool,
  isDamaged: bool
})

/** A broker renews its session with the controller and asks to be unfenced or to stop. */
export const brokerHeartbeat = api({
  key: 63,
  name: 'BrokerHeartbeat',
  versions: [0, 2],
  flexibleFrom: 0,
  listeners: ['controller'],
  request: {
    brokerId: i32,
    brokerEpoch: i64.default(-1),
    currentMetadataOffset: i64,
    wantFence: bool,
    wantShutDown: bool,
    offlineLogDirs: array(uuid).tag(0, 1),
    cordonedLogDirs: array(uuid).orNull().tag(1, 2).default(null),
    /** Directories whose disk has less free space than moldau.disk.reserve.bytes. They accept no records from
     *  clients. */
    fullLogDirs: array(uuid).tag(1000, 0),
    /** Replicas whose log cannot be read from the disk. `isRefused`: the log is not even open, so it cannot lead.
     *  `leaderEpochs`: for each partition, the epoch that must end before the broker replaces the log, or -1. */
    unreadableReplicas: array({
      topicId: uuid,
      partitions: array(i32),
      isRefused: bool.tag(1000, 0),
      leaderEpochs: array(i32).tag(1001, 0)
    }).tag(1001, 0),
    /** The broker's recent client traffic, in bytes per second (broker/runtime/load.ts). */
    load: i64.tag(1002, 0),
    /** The memory that the broker has for the metadata and its replicas (broker/limits/limits.ts). */
    metadataBytesMax: i64.tag(1003, 0),
    health: healthReports.tag(1004, 0),
    /** These two repeat the last response, so that a new controller knows what the previous one has decided. */
    degraded: degradations.tag(1005, 0),
    controllerEpoch: i32.tag(1006, 0),
    /** The answers to `askedLogEnds` of the last response. Null from a broker that does not know that field. */
    logEnds: array({
      topicId: uuid,
      partitionId: i32,
      lastEpoch: i32,
      endOffset: i64,
      details: logDetails.tag(1000, 0)
    })
      .orNull()
      .tag(1020, 0)
      .default(null),
    /** The broker's own wall clock, for a controller-only node, which sends no pings. 0 if it is not told. */
    clockMs: i64.tag(1021, 0),
    /** The room for copies that nobody has asked for, and the sizes of led partitions that are to get more. Both are sent only while a topic
     *  lacks replicas (replication/controller/partitions/added-replicas.ts). */
    spareBytes: i64.tag(1022, 0),
    shortPartitions: array({ topicId: uuid, partitionId: i32, bytes: i64 }).tag(1023, 0)
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    isCaughtUp: bool,
    isFenced: bool.default(true),
    shouldShutDown: bool,
    degraded: degradations.tag(1005, 0),
    /** The epoch of the quorum. */
    controllerEpoch: i32.tag(1006, 0),
    /** The partitions for which an election compares the logs (replication/controller/elections/leaderless.ts). */
    askedLogEnds: array({ topicId: uuid, partitionId: i32 }).tag(1020, 0)
  }
})

export type AskedLogEnds = ResponseOf<typeof brokerHeartbeat>['askedLogEnds']
export type LogEnds = NonNullable<RequestOf<typeof brokerHeartbeat>['logEnds']>
