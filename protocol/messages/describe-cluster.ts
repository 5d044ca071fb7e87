// DescribeCluster, API key 60 (KIP-700). Version 1 can ask for controllers (KIP-919), version 2 for fenced brokers
// (KIP-1073). Fields with tags from 1000 on are moldau's own. Kafka skips them. Each such field of the request
// is a call in broker/handlers/calls/dispatch.ts.

import { degradations } from '../health.ts'
import { api, array, bool, bytes, i8, i16, i32, i64, text, uuid } from '../schema.ts'

/** How a new connection from one node to a controller has ended. `refused`: no process listens. `rejected`: the TLS
 *  handshake or the login failed. `silent`: any other lack of a response. */
export type ProbeOutcome = 'answered' | 'refused' | 'rejected' | 'silent'

export const REGISTRY_OFF = 0

/** Something in use that Apache Kafka lacks. */
export interface OwnFeature {
  /** 'topic', 'group' or 'cluster'. */
  readonly kind: string
  /** Of the topic or the group; empty if the caller may not see it. */
  readonly name: string
  /** What is in use, and how to end it. */
  readonly text: string
}

export function ownFeatureText({ kind, name, text }: OwnFeature): string {
  return `${kind === 'cluster' ? 'the cluster' : name === '' ? `a ${kind}` : `${kind} ${name}`} ${text}`
}

/** One element: the damage on a broker's disks, and its scrub (broker/features/repair/status.ts). */
const integrity = array({
  /** The first ones of `damagedCount`. `reason` says why the repair has failed, and is empty during the first attempt. */
  damaged: array({ topic: text, topicId: uuid, partition: i32, firstOffset: i64, lastOffset: i64, reason: text }),
  damagedCount: i32,
  /** Since the start of the process. */
  repairedCount: i32,
  isScrubbing: bool,
  scrubPercent: i32,
  /** Since the end of the last round; -1 if none has ended. */
  scrubAgeMs: i64
})

const clientCounts = array({ clientId: text, principal: text, host: text, listener: text, connections: i32 })

/** Describes the nodes of the cluster. */
export const describeCluster = api({
  key: 60,
  name: 'DescribeCluster',
  versions: [0, 2],
  flexibleFrom: 0,
  listeners: ['broker', 'controller'],
  request: {
    includeClusterAuthorizedOperations: bool,
    endpointType: i8.since(1).default(1),
    includeFencedBrokers: bool.since(2),
    /** Asks the responding broker for its counters. */
    includeMeasures: bool.tag(1000, 0),
    /** Asks for the machine of each broker, and for the traffic of the responding broker's partitions. */
    includePlacement: bool.tag(1001, 0),
    /** Asks for `status`. The response then waits while the broker tries to reach the controllers. */
    includeStatus: bool.tag(1002, 0),
    includeDetails: bool.tag(1003, 0),
    includeTrafficHistory: bool.tag(1004, 0),
    /** Asks the coordinator of this group for `lagHistory`. */
    lagHistoryOf: text.orNull().tag(1005, 0).default(null),
    /** At most one request of `moldau restore` or `moldau store`, or of a backup snapshot (protocol/calls/store.ts). It is repeated with
     *  the same `jobId` until the response has a report. */
    storeRequest: array({
      action: text,
      jobId: text,
      /** Ends the work instead. */
      stops: bool,
      from: text,
      takesOver: bool,
      acceptsLosses: bool,
      keepsExpired: bool,
      readsAll: bool,
      /** The further options of the action, as JSON. */
      details: text.tag(1000, 0)
    }).tag(1020, 0),
    /** A MirrorRequest (protocol/calls/mirror.ts) as JSON. */
    mirrorRequest: bytes.orNull().tag(1030, 0).default(null),
    /** At most one request about deleted topics. The actions are the keys of UndeleteAnswers (../cluster/soft-deleted-topics.ts). */
    undeleteRequest: array({
      action: text,
      name: text,
      /** Chooses among the deleted topics of that name. */
      topicId: text.orNull().default(null),
      newName: text.orNull().default(null),
      acceptsLoss: bool,
      allowsNewReaders: bool,
      /** For `copies` and `facts`: how far the broker must have read the metadata. */
      metadataEnd: i64,
      /** ReplacementDetails, as JSON. */
      details: bytes.tag(0, 0)
    }).tag(1060, 0),
    /** At most one replica of the responding broker that is to be copied again. A query only asks for its state. */
    rebuildRequest: array({ topic: text, partition: i32, isQuery: bool }).tag(1065, 0),
    /** At most one request about the responding broker's quarantined data: `list`, `read` a file of an entry from a
     *  position on, or `remove` an entry. */
    quarantineRequest: array({ action: text, directory: text, name: text, file: text, position: i64 }).tag(1066, 0),
    /** At most one record of a share group whose backoff is to end. The responding broker must lead its partition. */
    retryRequest: array({ group: text, topic: text, partition: i32, offset: i64 }).tag(1067, 0),
    /** Asks what stands in the way of a rollback to this release. */
    rollbackTo: text.orNull().tag(1080, 0).default(null),
    /** Asks for `programs` and `ownFeatures`. */
    includePrograms: bool.tag(1040, 0),
    /** At most one request to the schema registry, as it would be sent over HTTP. */
    schemaRequest: array({ method: text, url: text, body: bytes }).tag(1006, 0)
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    errorMessage: text.orNull().default(null),
    endpointType: i8.since(1).default(1),
    clusterId: text,
    controllerId: i32.default(-1),
    brokers: array({
      brokerId: i32,
      host: text,
      port: i32,
      rack: text.orNull().default(null),
      isFenced: bool.since(2),
      machine: text.orNull().tag(1000, 0).default(null)
    }),
    clusterAuthorizedOperations: i32.default(-2147483648),
    /** The counters of the responding broker since the start of its process. Empty unless the request asked for
     *  them. */
    measures: array({
      brokerId: i32,
      version: text,
      uptimeMs: i64,
      /** Processor time of the process. */
      cpuMs: i64,
      residentBytes: i64,
      replicationBytesIn: i64,
      /** For each API, a histogram of request durations (the buckets are REQUEST_BUCKETS_MS in
       *  broker/runtime/measures.ts). */
      requests: array({ api: text, counts: array(i64) }),
      /** The records and bytes that clients wrote and read. Topics without traffic since the start are missing. */
      topics: array({ name: text, recordsIn: i64, bytesIn: i64, bytesOut: i64 })
    }).tag(1000, 0),
    /** Traffic counters of each partition that clients have used on the responding broker. Null unless the request set
     *  `includePlacement`. */
    traffic: array({ topic: text, partition: i32, bytesIn: i64, bytesOut: i64, requests: i64 })
      .orNull()
      .tag(1001, 0)
      .default(null),
    /** What the responding broker knows without a controller. Empty unless the request asked for it. */
    status: array({
      nodeId: i32,
      /** The active controller, or -1. */
      leaderId: i32,
      /** The end of the metadata that the broker has applied. */
      metadataOffset: i64,
      /** If false, `controllers` are the registered controllers, of which some may not vote. */
      knowsVoters: bool,
      /** `outcome` is a ProbeOutcome. `hasLostData`: the node runs without the metadata with which it has voted. */
      controllers: array({ nodeId: i32, address: text, outcome: text, reason: text, hasLostData: bool.tag(1000, 0) }),
      /** The log directories that take no records, because their free space is below the reserve. */
      fullDirectories: array({ directory: text, freeBytes: i64, reserveBytes: i64 }),
      /** The certificates that the listeners present. */
      certificates: array({ listener: text, subject: text, notAfterMs: i64 }),
      /** Empty without a console. The host is that of moldau.http.listener, and may stand for all addresses. */
      consoleUrl: text,
      /** One element if the broker names an object store. */
      store: array({
        place: text,
        /** Why the store cannot be used, and for how long that has been so. */
        failure: text.orNull(),
        failedMs: i64,
        /** A check of the store has begun, and the response has not waited for its end. */
        isBeingChecked: bool,
        tieredReplicas: i32,
        /** Of the partitions that the broker leads: what waits for an upload, and for how long at most. */
        pendingBytes: i64,
        pendingMs: i64,
        failingPartitions: i32,
        uploadFailure: text.orNull(),
        /** Of the disk that would be full first without uploads. `fullInMs` is -1 if none would. */
        roomBytes: i64,
        fullInMs: i64,
        /** Since the last complete back-up, or since the start. */
        backupAgeMs: i64,
        isBackupLate: bool,
        backupFailure: text.orNull(),
        isRestoring: bool,
        /** One element. `snapshotAgeMs` is -1 without a backup snapshot. `uncovered` has the first few topics for each reason. */
        coverage: array({
          isRefused: bool,
          snapshotAgeMs: i64,
          fillingFailure: text.orNull(),
          deletionFailure: text.orNull(),
          uncovered: array({ reason: text, count: i32, names: array(text) })
        }).tag(1000, 0)
      }).tag(1000, 0),
      /** One element. The times are those of broker/health/. */
      health: array({
        oldestSyncMs: i32,
        disks: array({ directory: text, waitMs: i32, medianMs: i32 }),
        links: array({ brokerId: i32, waitMs: i32, medianMs: i32, trouble: text.orNull() }),
        /** As the broker last heard from the controller. */
        degraded: degradations,
        /** The client ids of some stock kafkajs producers that write through this broker while it is degraded. */
        forwardedProducers: array(text).tag(1000, 0)
      }).tag(1005, 0),
      /** One element while the broker is saturated: its Utilization (../health.ts), and its busiest clients. */
      saturation: array({
        busyMsPerSecond: i32,
        cpuMsPerSecond: i32,
        clients: array({
          clientId: text,
          principal: text,
          host: text,
          hostCount: i32,
          connections: i32,
          requestsPerSecond: i32,
          bytesPerSecond: i64
        })
      }).tag(1006, 0),
      /** One element if a limit has lately refused connections, with the clients that have the most. */
      refusals: array({ limit: text, connections: i32, clients: clientCounts }).tag(1007, 0),
      /** The host names whose look-ups are slow or fail (NameTrouble in broker/net/network.ts). */
      nameTroubles: array({ host: text, nodeId: i32, text, hasAddress: bool }).tag(1010, 0),
      /** For each log directory that has any, the records that were quarantined after unclean elections: the number of
       *  their directories, their size, and the path of the newest. */
      truncatedRecords: array({ count: i32, bytes: i64, newest: text }).tag(1020, 0),
      /** The number of further such directories, whose records were not committed. */
      uncommittedTruncations: i32.tag(1022, 0),
      /** One element (broker/quorum/redundancy.ts). */
      redundancy: array({ expectedVoters: i32, controllerIds: array(i32), loweredTopics: i32 }).tag(1023, 0),
      /** One element: the node's own clock, how far it is ahead of the agreed time, and how far the clocks are apart if
       *  no majority agrees (broker/health/cluster-clock.ts). */
      clock: array({ clockMs: i64, offsetMs: i64, doubtMs: i64 }).tag(1021, 0),
      integrity: integrity.tag(1030, 0),
      /** The first few logs that could not be opened, by the names of their directories. */
      refusedLogs: array({ name: text, reason: text }).tag(1031, 0)
    }).tag(1002, 0),
    /** The connections and certificates of the responding broker. Empty unless the request asked for them. */
    details: array({
      connections: i32,
      /** Those with the most connections. */
      clients: clientCounts,
      certificates: array({ listener: text, store: text, subject: text, notAfterMs: i64 }),
      integrity: integrity.tag(1030, 0)
    }).tag(1003, 0),
    /** The last hour of the responding broker (broker/runtime/traffic-history.ts). Empty unless the request asked for
     *  it. */
    trafficHistory: array({
      uptimeMs: i64,
      intervals: array({ ageMs: i64, recordsIn: i64, bytesIn: i64, bytesOut: i64, produceCounts: array(i32) })
    }).tag(1004, 0),
    /** The last hour of a group (broker/runtime/lag-history.ts). */
    lagHistory: array({ ageMs: i64, topics: array({ name: text, lag: i64, behindMs: i64 }) }).tag(1005, 0),
    /** `failure` is the code of a MoldauError, with its message. Otherwise the message is the progress, until `report`
     *  has JSON. */
    storeResponse: array({ failure: text.orNull(), message: text, report: bytes }).tag(1020, 0),
    /** One entry: the code and the message of a failure, or the report as JSON. */
    mirrorResponse: array({ failure: text.orNull(), message: text, report: bytes }).tag(1030, 0),
    /** Like `mirrorResponse`. */
    undeleteResponse: array({ failure: text.orNull(), message: text, report: bytes }).tag(1060, 0),
    /** One entry. `isPending`: the old log is still in use, and stays so if the broker restarts. */
    rebuildResponse: array({
      refusal: text.orNull().default(null),
      isPending: bool,
      isInSync: bool,
      endOffset: i64,
      brokerEpoch: i64
    }).tag(1065, 0),
    /** One element. `entries` are those of storage/catalog/quarantine.ts, and `failures` says what could not be done. */
    quarantineResponse: array({
      entries: array({
        directory: text,
        name: text,
        kind: text,
        topic: text,
        partition: i32,
        modifiedMs: i64,
        files: array({ name: text, bytes: i64 })
      }),
      content: bytes,
      failures: array(text)
    }).tag(1066, 0),
    /** One entry. `isChanged` is false if the record was not waiting for a retry. */
    retryResponse: array({ errorCode: i16, isChanged: bool }).tag(1067, 0),
    /** JSON (broker/features/rollback/releases.ts). No entry if the broker does not know the release. */
    rollbackResponse: array({ findings: bytes }).tag(1080, 0),
    /** One entry for each registration of a broker or a controller. `newestLevel` is of metadata.version. */
    programs: array({ nodeId: i32, isBroker: bool, runsKafka: bool, newestLevel: i16 }).tag(1040, 0),
    ownFeatures: array({ kind: text, name: text, text }).tag(1041, 0),
    /** With `includePrograms`: the cluster has claimed a prefix in an object store. */
    ownsStore: bool.tag(1042, 0),
    /** The answer to `schemaRequest`. The status is REGISTRY_OFF if the broker's settings have turned the registry off. */
    schemaResponse: array({ status: i16, body: bytes }).tag(1006, 0)
  }
})
